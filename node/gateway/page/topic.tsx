/** The console page for one topic. It shows the topic's records, groups, subscriptions and settings. */

import type { SubscriptionSummary } from '../http/broker.ts'
import { place } from './address.ts'
import { post } from './api.ts'
import { Chart, useHistory } from './chart.tsx'
import { useMembers } from './cluster.ts'
import { Ask } from './forms.tsx'
import { GroupTable, NewGroup, topicGroupRow } from './groups.tsx'
import { commaList, Empty, Fact, Loading, Named, NamedTitle, ownerOf, Peer, Tabs } from './parts.tsx'
import { Search } from './search.tsx'
import { useGroups, useLinks, usePolled, useQueue } from './state.ts'
import { nameText } from './stored-name.ts'
import { Table } from './table.tsx'
import { allOf, bytes, count, rate } from './text.ts'
import { Delete, Settings } from './topic-settings.tsx'
import { Publish, useTopics } from './topics.tsx'

export function Topic({ name }: { name: string }) {
  const part = place.value.names[1]
  const topics = useTopics()
  const topic = topics?.find((each) => each.name === name)
  const isStored = topic !== undefined && topic.held === 'carry'
  const isQueue = useQueue(name)?.some((each) => each.name === name)
  const history = useHistory(`topic/${name}`)
  return (
    <>
      <NamedTitle list="Topics" name={name}>
        {topic !== undefined && <Delete name={name} kind="topic" records={isStored ? topic.records : undefined} />}
      </NamedTitle>
      {topics !== undefined && topic === undefined && <Empty>This topic does not exist yet.</Empty>}
      <div class="charts">
        <Chart
          title="Records per second"
          history={history}
          show={rate}
          lines={[{ label: 'published', samples: history?.values.published, now: topic?.rate }]}
        />
        <dl>
          {isStored && <Fact name="Records">{count(topic.records)}</Fact>}
          {isStored && <Fact name="Size">{bytes(topic.bytes)}</Fact>}
          {topic !== undefined && <Replicas name={name} />}
          {isQueue && (
            <Fact name="Stores the queue">
              <Named view="queues" name={name} />
            </Fact>
          )}
        </dl>
      </div>
      <Tabs
        at={['topics', name]}
        parts={[
          ['', 'Records'],
          ['readers', 'Groups and subscriptions'],
          ['settings', 'Settings'],
        ]}
      />
      {part === 'readers' ? (
        <Readers name={name} />
      ) : part === 'settings' ? (
        <Settings kind="topic" name={name} />
      ) : (
        <>
          {topic !== undefined && <Publish name={name} />}
          <Search source={{ topic: name }} end={topic?.endOffset ?? 0} />
        </>
      )}
    </>
  )
}

function Replicas({ name }: { name: string }) {
  const peers = useMembers()?.filter(({ state, topics }) => state === 'running' && topics.some((each) => each === name))
  if (peers === undefined) return null
  return (
    <Fact name="Running replicas">
      {commaList(peers.map(({ id }) => <Peer key={id} id={id} />))}
      {peers.length === 1 && <div class="bad">The topic would be lost with this peer.</div>}
    </Fact>
  )
}

function Readers({ name }: { name: string }) {
  const groups = useGroups(name)
  const subscriptions = usePolled<SubscriptionSummary[]>(`/v1/subscriptions?topic=${encodeURIComponent(name)}`, 5_000)
  const links = useLinks()
  if (groups === undefined || subscriptions === undefined) return <Loading />
  const remove = async (subscription: string) => {
    await post('/v1/subscription/delete', { topic: name, name: subscription })
    return `The subscription ${subscription} was deleted.`
  }
  return (
    <>
      <div class="actions">
        <NewGroup topic={name} existing={groups} />
      </div>
      {groups.length + subscriptions.length === 0 && (
        <Empty>No group and no named subscription reads this topic.</Empty>
      )}
      {groups.length > 0 && <GroupTable label={`Groups of ${nameText(name)}`} groups={groups.map(topicGroupRow)} />}
      {subscriptions.length > 0 && (
        <Table
          label={`Subscriptions of ${nameText(name)}`}
          rows={subscriptions}
          keyOf={(each) => each.name}
          columns={[
            { head: 'Subscription', by: (each) => each.name, cell: (each) => each.name },
            { head: 'Lag', by: ({ lag }) => lag },
            {
              head: '',
              cell: (each) =>
                ownerOf(each.name, links) ?? (
                  <Ask
                    label="Delete…"
                    title={`Delete ${each.name}`}
                    verb="Delete"
                    needs={['/v1/subscription/delete', { topic: name }]}
                    isDanger
                    act={() => remove(each.name)}
                  >
                    <p>
                      This deletes the position of the subscription on all peers. It has{' '}
                      {allOf(each.lag, 'unread record')}. The records remain in the topic.
                    </p>
                  </Ask>
                ),
            },
          ]}
        />
      )}
    </>
  )
}
