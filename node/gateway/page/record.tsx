/**
 * This page of the web console shows one record. It also shows how the record spread, which peers store it, and its
 * state in each group.
 */
import { treeOfSights } from '../../base/spread/tree.ts'
import type { PeerId, QueueSummary, RecordSight } from '../../base/types.ts'
import type { BrowsedJson } from '../http/api/queue.ts'
import type { ShownRecords } from '../http/search.ts'
import { linkTo } from './address.ts'
import { get, post } from './api.ts'
import { may } from './may.ts'
import { Empty, Failure, Loading, Named, Peer, Title } from './parts.tsx'
import { refOf } from './queue-records.tsx'
import { type ListedRecord, shownOf, Whole } from './records.tsx'
import { withWhole } from './search.tsx'
import { Spread } from './spread.tsx'
import { useLoaded, usePolled } from './state.ts'
import { Table } from './table.tsx'
import { many, when } from './text.ts'

export function OneRecord({ id }: { id: string }) {
  const sights = usePolled<RecordSight[]>(`/v1/why?id=${encodeURIComponent(id)}`, 5_000)
  const topic = sights?.[0]?.topic
  const offset = sights?.find((sight) => sight.held === 'here' && sight.offset !== undefined)?.offset
  const isReadable = topic !== undefined && may(['GET /v1/records', { topic }])
  const { value: record, failure } = useLoaded(`${isReadable} ${offset}`, async () =>
    isReadable && offset !== undefined ? findRecord(id, topic, offset) : undefined,
  )
  if (sights === undefined) return <Loading />
  const time = sights.find((sight) => sight.time !== undefined)?.time
  const [first, ...others] = sights
  const tree = first && treeOfSights([first, ...others])
  const branches = new Map(tree?.map((branch) => [branch.peer, branch]))
  return (
    <>
      <Title
        text="Record"
        path={
          topic && (
            <>
              <a href={linkTo('topics')}>Topics</a> / <Named view="topics" name={topic} />
            </>
          )
        }
      />
      <p class="soft">
        {id}
        {time !== undefined && `, published ${when(time)}`}
      </p>
      {sights.length === 0 && <Empty>No reachable peer knows this record.</Empty>}
      {record !== undefined && topic !== undefined && <Whole source={topic} record={record} />}
      <Failure text={failure} />
      {tree?.some(({ from }) => from) && <Spread tree={tree} />}
      {sights.length > 0 && (
        <>
          <h2>Replicas</h2>
          <Table
            label="Replicas of the record"
            rows={sights}
            keyOf={({ peer }) => peer}
            columns={[
              { head: 'Peer', cell: ({ peer }) => <Peer id={peer} /> },
              { head: 'Stored', cell: ({ held }) => (held === 'here' ? 'yes' : 'no longer') },
              { head: 'Received from', cell: ({ peer, publisher, from }) => <Source {...{ peer, publisher, from }} /> },
              { head: 'Way', cell: ({ way }) => way ?? '–' },
              { head: 'Hops', cell: ({ peer }) => branches.get(peer)?.hops ?? '–' },
              { head: 'Received at', cell: ({ at }) => (at === undefined ? '–' : when(at)) },
              { head: 'Groups', cell: ({ groups }) => groups.map(standingOf).join('; ') || '–' },
            ]}
          />
        </>
      )}
    </>
  )
}

function Source({ peer, publisher, from }: { peer: PeerId; publisher: PeerId; from: PeerId | undefined }) {
  if (peer === publisher) return <>published here</>
  return from === undefined ? <>–</> : <Peer id={from} />
}

function standingOf({ group, done, attempts }: RecordSight['groups'][number]): string {
  const name = group === '_queue' ? 'queue' : group
  return `${name}: ${done ? 'acknowledged' : attempts === 0 ? 'waiting' : `unacknowledged after ${many(attempts, 'delivery', 'deliveries')}`}`
}

/** The offset is only approximate, because it may come from another peer, where the record has another offset. */
async function findRecord(id: string, topic: string, offset: number): Promise<ListedRecord | undefined> {
  const from = Math.max(0, offset - 200)
  const { records } = await get<ShownRecords>('/v1/records', { topic, offset: String(from), max: '500' })
  const record = records.find((each) => each.id === id)
  if (record !== undefined) return withWhole({ topic }, record)
  const [queue] = await get<QueueSummary[]>('/v1/queues', { name: topic })
  const browsed = queue && (await post<BrowsedJson>('/v1/queue/browse', { ...refOf(queue), offset, max: 1 }))
  return browsed?.records.map(shownOf).find((each) => each.id === id)
}
