/** This page of the web console shows the lag, the consumers and the dead letters of one group on a topic. */

import type { GroupSummary } from '../../base/types.ts'
import { goTo, linkTo } from './address.ts'
import { post } from './api.ts'
import { ackRate, Chart, useHistory } from './chart.tsx'
import { DeadLetters } from './dead-letters.tsx'
import { Ask, Choice, changesOf, NumberField, namedOptions, numberIn, textIn } from './forms.tsx'
import { groupTypes } from './groups.tsx'
import { Empty, Fact, Loading, Missing, Named, ownerOf, Peer, Title } from './parts.tsx'
import { deliveryLimit } from './queue-rules.tsx'
import { Seek } from './seek.tsx'
import { useGroups, useLinks, useOtherQueues } from './state.ts'
import { nameText } from './stored-name.ts'
import { Table } from './table.tsx'
import { allOf, duration, exactDuration, many, rate } from './text.ts'

export function Group({ topic, name }: { topic: string; name: string }) {
  const groups = useGroups(topic)
  const group = groups?.find((each) => each.topic === topic && each.name === name)
  const owner = ownerOf(name, useLinks())
  const history = useHistory(`group/${topic}/${name}`)
  const published = useHistory(`topic/${topic}`)?.values.published
  return (
    <>
      <Title
        text={name}
        path={
          <>
            <a href={linkTo('groups')}>Groups</a> on topic <Named view="topics" name={topic} />
          </>
        }
      >
        {group !== undefined &&
          (owner ?? (
            <>
              <Seek
                name={name}
                lag={group.lag}
                parts={[{ path: '/v1/records', query: { topic }, lag: group.lag }]}
                needs={['/v1/group/seek', refOf(group)]}
              />
              <Change group={group} />
              <DeleteGroup name={name} from={topic} lag={group.lag} needs={['/v1/group/delete', refOf(group)]} />
            </>
          ))}
      </Title>
      {groups === undefined && <Loading />}
      {groups !== undefined && group === undefined && <Missing noun="group" />}
      {group !== undefined && (
        <>
          <div class="charts">
            <Chart
              title="Backlog"
              history={history}
              lines={[
                { label: 'lag', samples: history?.values.lag, now: group.lag },
                { label: 'in flight', samples: history?.values.inFlight, now: group.inFlight },
              ]}
            />
            <Chart
              title="Records per second"
              history={history}
              show={rate}
              lines={[
                { label: 'published', samples: published },
                { label: 'acknowledged', samples: ackRate(published, history, 'lag') },
              ]}
            />
          </div>
          {group.skipped > 0 && (
            <p class="bad">
              Retention has removed {many(group.skipped, 'record')} that the group had not acknowledged.
            </p>
          )}
          <h2>Settings</h2>
          <Settings {...group} />
          <h2>Consumers</h2>
          <Members label={`Consumers of ${name}`} {...group} />
          <DeadLetters name={name} from={topic} to={group.settings.deadLetter} kind="topic" group={refOf(group)} />
        </>
      )}
    </>
  )
}

function Settings({ settings: { type, leaseMs, maxReceives, deadLetter } }: GroupSummary) {
  return (
    <dl>
      <Fact name="Type">{groupTypes[type]}</Fact>
      <Fact name="Lease">A record is redelivered if it is not acknowledged within {exactDuration(leaseMs)}.</Fact>
      <Fact name="Delivery limit">{deliveryLimit(maxReceives, 'record')}</Fact>
      <Fact name="Dead letters">Moved to the queue {nameText(deadLetter)}.</Fact>
    </dl>
  )
}

function Members({ label, members }: { label: string; members: GroupSummary['members'] }) {
  if (members.length === 0) return <Empty>No consumer is connected.</Empty>
  return (
    <Table
      label={label}
      rows={members}
      keyOf={({ peer }) => peer}
      columns={[
        { head: 'Active peer', cell: ({ peer }) => <Peer id={peer} /> },
        { head: 'In flight', by: ({ inFlight }) => inFlight },
        { head: 'Last heard', by: ({ silentMs }) => silentMs, cell: ({ silentMs }) => `${duration(silentMs)} ago` },
      ]}
    />
  )
}

const refOf = ({ topic, name }: GroupSummary) => ({ topic, group: name, options: {} })

interface DeleteProps {
  name: string
  /** The topic or log that the group reads. */
  from: string
  lag: number | undefined
  needs: readonly [path: string, body: object]
  /** Kafka's consumers keep their group from being deleted. */
  kafkaConsumers?: number
}

export function DeleteGroup({ name, from, lag, needs, kafkaConsumers = 0 }: DeleteProps) {
  const act = async () => {
    await post(...needs)
    goTo('groups')
    return `The group ${name} was deleted.`
  }
  if (kafkaConsumers > 0)
    return <span class="soft">To delete the group, stop its {many(kafkaConsumers, 'consumer')}.</span>
  return (
    <Ask label="Delete…" title={`Delete ${name}`} verb="Delete the group" needs={needs} isDanger act={act}>
      <p>
        This deletes the position of the group on all peers and stops its consumers. No record is removed from{' '}
        {nameText(from)}.{lag !== undefined && ` The group has ${allOf(lag, 'unacknowledged record')}.`}
      </p>
    </Ask>
  )
}

function Change({ group }: { group: GroupSummary }) {
  const { leaseMs, maxReceives, deadLetter } = group.settings
  const queues = useOtherQueues(group.topic)
  const change = async (form: FormData) => {
    const current = { leaseMs, maxReceives, deadLetter }
    const wanted = changesOf(current, {
      leaseMs: numberIn(form, 'lease', 1_000),
      maxReceives: numberIn(form, 'receives'),
      deadLetter: textIn(form, 'dead'),
    })
    const before = Object.fromEntries(Object.entries(current).filter(([name]) => name in wanted))
    // The peer ignores settings that equal the last settings requested through it, even if another peer has changed the
    // group in the meantime. So send the group's current settings first. The new settings then differ from the last
    // request, and take effect.
    for (const options of [before, wanted]) await post('/v1/group', { ...refOf(group), options })
    return `The settings of ${group.name} were changed.`
  }
  return (
    <Ask
      label="Settings…"
      title={`Settings of ${group.name}`}
      verb="Save"
      needs={['/v1/group', { ...refOf(group), options: { leaseMs } }]}
      act={change}
    >
      <NumberField label="Lease in seconds" name="lease" value={leaseMs} unit={1_000} min={1} />
      <NumberField label="Delivery limit (0 for no limit)" name="receives" value={maxReceives} max={1_000} />
      <Choice
        label="Dead-letter queue"
        name="dead"
        options={namedOptions([deadLetter, ...queues])}
        value={deadLetter}
      />
    </Ask>
  )
}
