/** The console page that shows the peers of the cluster in a table and in a diagram. */

import { useEffect, useRef, useState } from 'preact/hooks'
import { goTo } from './address.ts'
import { type KnownPeer, peerLabel, type SeenPeer, useKnownPeers, useMesh } from './cluster.ts'
import { Drawing } from './drawing.ts'
import { Loading, Peer, Title } from './parts.tsx'
import { PeerDetails, PeerState } from './peer.tsx'
import { Rebalance } from './repair.tsx'
import { useStatus } from './state.ts'
import { nameText } from './stored-name.ts'
import { type Column, Table } from './table.tsx'
import { bytes, count, duration, many, sum } from './text.ts'

export function Peers({ id }: { id?: string | undefined }) {
  const [peers, mesh] = [useKnownPeers(), useMesh()]
  if (id !== undefined) return <PeerDetails key={id} id={id} peers={peers} />
  return (
    <>
      <Title text="Peers">
        <Rebalance />
      </Title>
      {peers === undefined ? <Loading /> : <PeerTable isMain peers={peers} />}
      <p class="soft">
        To add a peer, run <code>grapevine invite</code> on this machine. Then run{' '}
        <code>GRAPEVINE_JOIN=INVITE grapevine up</code> on the new machine. To remove a peer, select its name.
      </p>
      {mesh !== undefined && <Connections mesh={mesh} />}
    </>
  )
}

export function PeerTable({ peers, isMain = false }: { peers: KnownPeer[]; isMain?: boolean }) {
  const self = useStatus()?.id
  const byName = peers.toSorted((a, b) => peerLabel(a.id).localeCompare(peerLabel(b.id), 'en', { numeric: true }))
  return (
    <Table
      isMain={isMain}
      label="Peers"
      rows={byName}
      keyOf={({ id }) => id}
      textOf={isMain && peers.length > 10 ? ({ id }) => `${peerLabel(id)} ${id}` : undefined}
      columns={[
        {
          head: 'Peer',
          by: ({ id }) => peerLabel(id),
          cell: ({ id }) => (
            <>
              <Peer id={id} />
              {id === self && <span class="tag">this peer</span>}
            </>
          ),
        },
        { head: 'State', cell: (peer) => <PeerState {...peer} /> },
        ...(peers.some(({ member }) => member?.zone !== undefined)
          ? [{ head: 'Zone', cell: ({ member }: KnownPeer) => member?.zone ?? '–' }]
          : []),
        { head: 'Version', cell: ({ seen }) => seen?.version ?? '–' },
        reported('Uptime', ({ time, since }) => time - since, duration),
        { head: 'Topics and queues', by: ({ member, seen }) => member?.topics.length ?? seen?.topicCount },
        { head: 'Log votes', by: ({ member }) => member?.votes.length },
        reported('Stored', (seen) => seen.bytes.stored, bytes),
        reported('Free disk', (seen) => seen.freeBytes, bytes),
        ...(isMain ? trafficColumns : []),
      ]}
    />
  )
}

/**
 * Builds a table column for a number that each peer reports about itself. The cell shows a dash for an unreachable
 * peer.
 */
function reported(
  head: string,
  figureOf: (seen: SeenPeer) => number | undefined,
  show: (value: number) => string,
): Column<KnownPeer> {
  const by = ({ seen }: KnownPeer) => seen && figureOf(seen)
  const cell = (peer: KnownPeer) => {
    const figure = by(peer)
    return figure === undefined ? '–' : show(figure)
  }
  return { head, by, cell }
}

const trafficColumns = [
  reported('Connections', ({ friends }) => friends.length, count),
  reported('Sent', (seen) => seen.bytes.sent, bytes),
  reported('Received', (seen) => seen.bytes.received, bytes),
]

function Connections({ mesh }: { mesh: SeenPeer[] }) {
  const [topic, setTopic] = useState('')
  const connections = sum(mesh.map(({ friends }) => friends.length)) / 2
  const names = [...new Set(mesh.flatMap((each) => each.topics.map(({ name }) => name)))].sort()
  return (
    <>
      <h2>Connections</h2>
      <div class="bar">
        <p>
          Reachable peers: <strong data-testid="peers">{count(mesh.length)}</strong>. Connections:{' '}
          <strong data-testid="friendships">{count(connections)}</strong>.
        </p>
        {names.length > 0 && (
          <label>
            Highlight the replicas of{' '}
            <select value={topic} onChange={(event) => setTopic(event.currentTarget.value)}>
              <option value="">no topic</option>
              {names.map((name) => (
                <option key={name} value={name}>
                  {nameText(name)}
                </option>
              ))}
            </select>
          </label>
        )}
      </div>
      <Drawn peers={mesh} topic={topic} />
      <ul class="legend">
        <li class="self">this peer</li>
        <li class="peer">other peer</li>
        {mesh.some(({ role }) => role === 'guest') && <li class="guest">guest (holds no replicas)</li>}
        {topic !== '' && <li class="carrier">stores {nameText(topic)}</li>}
        <li class="drop">records in transit</li>
      </ul>
    </>
  )
}

function Drawn({ peers, topic }: { peers: SeenPeer[]; topic: string }) {
  const place = useRef<HTMLDivElement>(null)
  const drawing = useRef<Drawing>(null)
  useEffect(() => {
    const drawn = new Drawing(place.current as HTMLElement, (id) => goTo('peers', id))
    drawing.current = drawn
    return () => drawn.end()
  }, [])
  useEffect(() => drawing.current?.show(peers), [peers])
  useEffect(() => drawing.current?.light(topic), [topic])
  return (
    <div
      class="drawing"
      ref={place}
      role="img"
      aria-label={`${many(peers.length, 'peer')} and their connections. The view of each peer lists the same connections.`}
    />
  )
}
