/**
 * This page of the web console shows the state, replicas and connections of one peer. It also lets the user remove the
 * peer from the cluster.
 */

import type { FriendStatus, Member } from '../../base/types.ts'
import { goTo, linkTo, place } from './address.ts'
import { post } from './api.ts'
import { Chart, useHistory } from './chart.tsx'
import { type KnownPeer, peerLabel, type SeenPeer } from './cluster.ts'
import { Ask, Check } from './forms.tsx'
import { isAdministrator } from './me.ts'
import { commaList, Empty, Fact, Loading, Named, Peer, Title } from './parts.tsx'
import { refresh, say, usePolled, useStatus } from './state.ts'
import { Table } from './table.tsx'
import { bytes, duration, many, messageOf, ms } from './text.ts'

/** How long the dialog waits for the removal of a peer. A removal that takes longer continues in the background. */
const removalWaitMs = 8_000

export function PeerState({ member, seen }: KnownPeer) {
  if (member?.isRemoving) return <span class="state risk">being removed</span>
  if (member?.isExcluded) return <span class="state risk">excluded</span>
  if (member?.state === 'absent') return <span class="state wrong">absent</span>
  if (member?.state === 'stopped') return <span class="state wrong">stopped</span>
  if (seen?.missed !== undefined) return <span class="state risk">not responding</span>
  return <span class="state fine">{seen?.role === 'guest' ? 'guest' : 'running'}</span>
}

export function PeerDetails({ id, peers }: { id: string; peers: KnownPeer[] | undefined }) {
  const peer = peers?.find((each) => each.id === id)
  const isSelf = useStatus()?.id === id
  return (
    <>
      <Title text={peerLabel(id)} path={<a href={linkTo('peers')}>Peers</a>}>
        {peer?.member !== undefined && <Remove member={peer.member} isSelf={isSelf} />}
      </Title>
      {peers === undefined && <Loading />}
      {peers !== undefined && peer === undefined && <Empty>The peer {id} is not in the cluster.</Empty>}
      {peer !== undefined && (
        <>
          <div class="charts">
            <Facts peer={peer} />
            {isSelf && <Traffic />}
          </div>
          <div class="columns">
            <Replicas peer={peer} all={peers ?? []} />
            {peer.seen !== undefined && <Connections {...peer.seen} />}
          </div>
        </>
      )}
    </>
  )
}

function Facts({ peer }: { peer: KnownPeer }) {
  const { id, member, seen } = peer
  const unreached = useStatus()?.reachability?.unreached.find((each) => each.id === id)
  const whyRelayed = usePolled<FriendStatus[]>('/v1/friends')?.find((each) => each.id === id)?.whyRelayed
  const votes = [...Map.groupBy(member?.votes ?? [], ({ log }) => log)]
  return (
    <dl>
      <Fact name="State">
        <PeerState {...peer} />
        {member?.isExcluded
          ? ' (left out when the cluster secret was rotated)'
          : member?.state === 'absent' && ' (crashed or unreachable)'}
      </Fact>
      {unreached && <Fact name="Not reachable from here">{unreached.reason}</Fact>}
      {whyRelayed && <Fact name="Relayed from here">{whyRelayed}</Fact>}
      {member?.left && (
        <Fact name="Left to move">
          {many(member.left.votes, 'vote')} and {many(member.left.topics, 'topic')}
        </Fact>
      )}
      {member?.zone !== undefined && <Fact name="Zone">{member.zone}</Fact>}
      <Fact name="Id">{id}</Fact>
      {seen !== undefined && (
        <>
          <Fact name="Version">{seen.version}</Fact>
          <Fact name="Uptime">{duration(seen.time - seen.since)}</Fact>
          <Fact name="Stored">
            {bytes(seen.bytes.stored)}
            {member && (member.isInMemory ? ' in memory' : ' on disk')}
          </Fact>
          <Fact name="Addresses">
            {seen.addresses.map((address) => (
              <div key={address}>{address}</div>
            ))}
          </Fact>
        </>
      )}
      {votes.length > 0 && (
        <Fact name="Votes on logs">
          {commaList(
            votes.map(([log, all]) => (
              <span key={log}>
                <Named view="logs" name={log} /> <small>{many(all.length, 'partition')}</small>
              </span>
            )),
          )}
        </Fact>
      )}
      {member?.isArbiter && (
        <Fact name="Council">This peer votes on who owns a name, such as the name of a new log.</Fact>
      )}
    </dl>
  )
}

function Traffic() {
  const history = useHistory('peer')
  const lines = ['sent', 'received'].map((label) => ({ label, samples: history?.values[label] }))
  return <Chart title="Network traffic per second" history={history} show={bytes} isBytes lines={lines} />
}

function Replicas({ peer: { id, member, seen }, all }: { peer: KnownPeer; all: KnownPeer[] }) {
  const topics = member?.topics ?? seen?.topics.map(({ name }) => name) ?? []
  const others = all.flatMap((each) =>
    each.id !== id && each.member?.state === 'running' ? [new Set<string>(each.member.topics)] : [],
  )
  const rows = topics.map((name) => ({ name, others: others.filter((stored) => stored.has(name)).length }))
  return (
    <section>
      <h2>Topics and queues</h2>
      {rows.length === 0 ? (
        <Empty>This peer stores no topic and no queue.</Empty>
      ) : (
        <Table
          label="Topics and queues"
          rows={rows.sort((a, b) => a.others - b.others || a.name.localeCompare(b.name))}
          keyOf={({ name }) => name}
          columns={[
            { head: 'Name', cell: ({ name }) => <Named view="topics" name={name} /> },
            {
              head: 'Replicas on other running peers',
              by: ({ others }) => others,
              cell: ({ others }) => others || <span class="bad">none</span>,
            },
          ]}
        />
      )}
    </section>
  )
}

function Connections({ friends }: SeenPeer) {
  return (
    <section>
      <h2>Connections</h2>
      {friends.length === 0 ? (
        <Empty>This peer is not connected to any other peer.</Empty>
      ) : (
        <Table
          label="Connections"
          rows={friends}
          keyOf={({ id }) => id}
          columns={[
            { head: 'Peer', cell: ({ id }) => <Peer id={id} /> },
            {
              head: 'Route',
              cell: ({ relay }) =>
                relay ? (
                  <>
                    relayed by <Peer id={relay} />
                  </>
                ) : (
                  'direct'
                ),
            },
            { head: 'Round trip', by: ({ rttMs }) => rttMs, cell: ({ rttMs }) => ms(rttMs) },
            { head: 'Records received', by: ({ records }) => records },
          ]}
        />
      )}
    </section>
  )
}

export function Remove({ member: { id, state, isRemoving }, isSelf }: { member: Member; isSelf: boolean }) {
  const label = peerLabel(id)
  const remove = async (form: FormData) => {
    const removal = post('/v1/peers/remove', { peer: id, force: form.has('force') }).then(
      () => `The peer ${label} was removed from the cluster.`,
    )
    const result = await Promise.race([removal, new Promise<void>((resolve) => setTimeout(resolve, removalWaitMs))])
    if (place.value.view === 'peers') goTo('peers')
    if (result !== undefined) return result
    void removal.catch(messageOf).then(say).then(refresh)
    return `The removal of ${label} continues in the background.`
  }
  return (
    <Ask
      needs={isAdministrator()}
      isForRepair
      label={isRemoving ? 'Finish the removal…' : 'Remove from the cluster…'}
      title={`Remove ${label}`}
      verb="Remove the peer"
      isDanger
      act={remove}
    >
      <p>
        {state === 'running'
          ? 'The peer hands its replicas and its votes over to other peers, and then stops.'
          : 'Other peers take over the votes of this peer, and restore its replicas from the remaining replicas.'}{' '}
        A removal cannot be undone, and the peer cannot rejoin with its current data directory.
      </p>
      {isSelf && <p class="bad">This peer serves the console, so the console will stop working.</p>}
      {state !== 'running' && (
        <Check name="force">Force the removal, even if records that only this peer has are lost</Check>
      )}
    </Ask>
  )
}
