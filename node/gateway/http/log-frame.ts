/** The WebSocket messages for logs. `frame.ts` describes the framing. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { LogRecord, RawLogRecord } from '../../base/types.ts'
import { encodeBlock } from '../../base/wire/block.ts'
import { blockRecordOf } from '../../base/wire/raw-record.ts'
import { packFrame } from './frame.ts'
import { encodeAnyRecords, unusualRecords } from './unusual-records.ts'

const whole = z.int().min(0)
const offsets = z.array(z.tuple([whole, whole])).max(limits.logPartitionsMax)

/**
 * The header of a WebSocket message that contains records to append. `log` defaults to the log in the connection's
 * first message. The client numbers its records consecutively. `id` is the number of this message's first record.
 */
export const appendHead = z.strictObject({
  log: z.string().optional(),
  count: z.int().min(1).max(limits.batchRecordsMax),
  id: whole,
  partition: whole.optional(),
  expect: whole.nullable().optional(),
  timeoutMs: z.number().positive().optional(),
})

/** The first message on `/v1/log/read`. After a reconnect, `next` gives the offset at which each partition resumes. */
export const readOpening = z.strictObject({
  log: z.string(),
  from: z
    .union([z.literal(['earliest', 'latest']), z.strictObject({ time: z.number() }), z.strictObject({ offset: whole })])
    .optional(),
  partition: whole.optional(),
  next: offsets.optional(),
  /** If true, the body of each message is a batch in Kafka's format. */
  raw: z.boolean().optional(),
})

/** Reports how many bytes the client has processed. */
export const readerMessage = z.strictObject({ type: z.literal('taken'), bytes: whole })

/** The messages that the peer sends to a reader. In `start`, `next` lists the first offset of each partition. */
export const logMessage = z.discriminatedUnion('type', [
  z.object({ type: z.literal('start'), next: offsets }),
  z.object({ type: z.literal('error'), code: z.string(), message: z.string(), data: z.unknown() }),
])

/**
 * The header of a WebSocket message that contains consecutive records of one partition. `time` is the earliest
 * timestamp among those records.
 */
export const logHead = z.object({
  partition: whole,
  offset: whole,
  count: z.int().min(1),
  time: z.number(),
  unusual: unusualRecords,
})

export function packRawRecords(records: readonly [RawLogRecord, ...RawLogRecord[]]): Uint8Array {
  const [{ partition, offset, time }] = records
  const exact = records.map((record) => blockRecordOf(record, record.offset))
  const block = encodeBlock(exact, { first: offset, next: offset + records.length })
  return packFrame({ partition, offset, count: records.length, time }, block)
}

export function packLogRecords(records: readonly [LogRecord<Uint8Array>, ...LogRecord<Uint8Array>[]]): Uint8Array {
  const [{ partition, offset }] = records
  const time = records.reduce((least, record) => Math.min(least, record.time), Number.POSITIVE_INFINITY)
  const { body, unusual } = encodeAnyRecords(records, time)
  return packFrame({ partition, offset, count: records.length, time, unusual }, body)
}
