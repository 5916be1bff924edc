/** Takes the records of a log as a member of a consumer group, which divides the partitions and keeps the progress. */
import { linkHeaders } from '../../base/message/headers.ts'
import type { LogSettings } from '../../base/types.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import { partitionOfKey } from '../log/access/key-hash.ts'
import type { PublicLogGroup } from '../log-group/group.ts'
import type { DeliveredLogRecord } from '../log-group/record.ts'
import { type Birth, Births, birthIn } from './birth.ts'
import { FlowBlocked, type Source } from './forwarder.ts'
import type { Origins } from './origins.ts'
import type { Content, Parcel } from './parcel.ts'

export type LogSourceRecord = DeliveredLogRecord<Uint8Array>

interface Taken extends Parcel {
  readonly record: LogSourceRecord
}

type Partitioning = Pick<LogSettings, 'partitions' | 'keyHash'>

export interface LogSourceOptions {
  /** The id of the log. */
  readonly id: string
  readonly group: PublicLogGroup<Uint8Array>
  readonly origins: Origins
  contentOf(record: LogSourceRecord): Content
  /** Returns how the log divides keys now. Needed only if the destination is a log. */
  partitioning?(): Partitioning | undefined
}

export function openLogSource({ id, group, origins, contentOf, partitioning }: LogSourceOptions): Source<Taken> {
  const consumer = group.forward()
  const held = new Set<LogSourceRecord>()
  const births = new Births()
  const birthOf = (record: LogSourceRecord, stretch: string, log: Partitioning | undefined): Birth => {
    const { exact, time, value, partition, offset, seek } = record
    // A link stores its copies in blocks.
    const header = exact?.headers.length ? record.headers[linkHeaders.birth] : undefined
    const kept = header === undefined ? undefined : birthIn(header, { logId: id, time, value })
    const birth = kept ?? births.next(stretch, { partition, placedAmong: placedAmong(record, log), position: offset })
    return seek ? { ...birth, isSought: true } : birth
  }
  const settled = ({ record }: Taken) => {
    held.delete(record)
    return record
  }
  const originsOf = async (taken: readonly LogSourceRecord[]) => {
    const named = Array.from(
      Map.groupBy(taken, ({ partition }) => partition),
      async ([partition, own]) => {
        const last = own.reduce((most, { offset }) => Math.max(most, offset), 0)
        return [partition, await origins.upTo(logTopicOf(id, partition), last)] as const
      },
    )
    return new Map(await Promise.all(named))
  }
  return {
    async take(max) {
      const taken: LogSourceRecord[] = []
      let record = (await consumer.next()).value
      for (; record !== undefined; record = taken.length < max ? consumer.nextReady() : undefined) {
        taken.push(record)
        held.add(record)
      }
      if (taken.length === 0) throw new FlowBlocked(`the group on log ${group.log} has ended`)
      const named = await originsOf(taken)
      const log = partitioning?.()
      return taken.map((record) => {
        const { partition, offset, seek, redriven } = record
        const stretch = `${named.get(partition)?.(offset)}`
        // A seek and a redrive ask for a record again, so the destination must not know it.
        const origin = `${stretch}.${seek}${redriven === undefined ? '' : '.redriven'}`
        const { value, key, headers, time, partition: to, exact } = contentOf(record)
        const birth = redriven === undefined ? birthOf(record, stretch, log) : undefined
        return { origin, position: redriven ?? offset, value, key, headers, time, partition: to, exact, birth, record }
      })
    },
    ack: (parcels) => Promise.all(parcels.map((parcel) => settled(parcel).ack())),
    reject: (parcel, reason) => settled(parcel).reject({ reason }),
    async close() {
      consumer.end()
      for (const record of held) record.returnUnused()
      await group.drain()
    },
  }
}

/** Kafka's clients choose the partition themselves, and not all use the log's hash. */
function placedAmong({ exact, key, partition }: LogSourceRecord, log: Partitioning | undefined): number {
  const bytes = (exact === undefined ? key : exact.key) ?? undefined
  if (log === undefined || bytes === undefined) return 0
  return partitionOfKey(bytes, log) === partition ? 0 : log.partitions
}
