/**
 * This page of the web console shows one record. It also shows which peers store the record, and the record's state in
 * each group.
 */
import { useEffect, useState } from 'preact/hooks'
import type { PeerId, RecordSight } from '../../base/types.ts'
import type { ShownRecord, ShownRecords } from '../http/search.ts'
import { linkTo } from './address.ts'
import { get } from './api.ts'
import { useDecoded } from './decoded.ts'
import { Empty, Loading, Named, Peer, Title } from './parts.tsx'
import { Whole } from './records.tsx'
import { usePolled } from './state.ts'
import { Table } from './table.tsx'
import { many, when } from './text.ts'

export function OneRecord({ id }: { id: string }) {
  const sights = usePolled<RecordSight[]>(`/v1/why?id=${encodeURIComponent(id)}`, 5_000)
  const topic = sights?.[0]?.topic
  const offset = sights?.find((sight) => sight.held === 'here' && sight.offset !== undefined)?.offset
  const stored = useRecord(id, topic, offset)
  const [record] = useDecoded(topic ?? '', stored === undefined ? [] : [stored])
  if (sights === undefined) return <Loading />
  const time = sights.find((sight) => sight.time !== undefined)?.time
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
      {record !== undefined && <Whole record={record} />}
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

/**
 * Fetches the record with this id, by searching the records around `offset`. The offset is only approximate, because it
 * may come from another peer, and a record has different offsets on different peers.
 */
function useRecord(id: string, topic: string | undefined, offset: number | undefined): ShownRecord | undefined {
  const [record, setRecord] = useState<ShownRecord>()
  useEffect(() => {
    if (topic === undefined || offset === undefined) return
    const from = Math.max(0, offset - 200)
    get<ShownRecords>(`/v1/records?${new URLSearchParams({ topic, offset: String(from), max: '500' })}`).then(
      ({ records }) => setRecord(records.find((each) => each.id === id)),
      // The trace is still shown, without the value.
      () => undefined,
    )
  }, [id, topic, offset])
  return record
}
