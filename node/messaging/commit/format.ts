/** The records of the commit journal. The file is pure. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { commitDedupPrefix, sendHeaders } from '../../base/message/headers.ts'
import type { Headers, Outgoing, TopicName } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import type { DoneRanges } from '../topic/done-ranges.ts'

/** A message after routing: one record for one topic. */
export interface Write {
  readonly topic: TopicName
  readonly key: string | undefined
  readonly headers: Headers
  readonly value: Uint8Array
}

/** Identifies a delivery of a durable queue on any peer. */
export interface QueueReceipt {
  readonly queue: TopicName
  readonly receipt: string
}

export interface Commit {
  readonly writes: readonly Write[]
  readonly acks: readonly QueueReceipt[]
  /** The receipts of queues on logs. The commit happens only if their leaders reserve all of these messages for it. */
  readonly reserved: readonly QueueReceipt[]
}

/** `run` is random for each start of a peer, and `number` counts the commits of that run from 0. */
export interface CommitId {
  readonly run: string
  readonly number: number
}

export interface PartLabel extends CommitId {
  readonly part: number
  readonly parts: number
}

/** For each run, the numbers of its finished commits. */
export type Finished = Map<string, DoneRanges>

const count = z.int().min(0)
const topic = z.custom<TopicName>((name) => typeof name === 'string' && isTopicName(name))
/** zod's own record type would lose a header named `__proto__`. */
const headers = z.custom<Headers>((given) => Object.values(given ?? [0]).every((each) => typeof each === 'string'))
const receipts = z.array(z.tuple([topic, z.string()]))
const contents = z.object({
  /** [topic, key, headers, start of the value, length of the value] */
  writes: z.array(z.tuple([topic, z.string().nullable(), headers, count, count])),
  acks: receipts,
  reserved: receipts.default([]),
})
const finished = z.array(z.tuple([z.string().max(32), count, z.array(z.tuple([count, count]))]))
/** `RUN.NUMBER PART/PARTS`. Joined, the parts are one line of JSON (`contents`), followed by the values. */
const partKey = /^([0-9a-f]{16})\.(\d{1,15}) (\d{1,4})\/(\d{1,4})$/
/** The key of a JSON record that lists the ranges of finished commit numbers for each run. */
export const finishedKey = 'finished'

export function textOf({ run, number }: CommitId): string {
  return `${run}.${number}`
}

/** Gives each write a deduplication id, so that a write that two peers apply is delivered once. */
export function withDedupIds(id: CommitId, writes: readonly Write[]): Write[] {
  const prefix = `${commitDedupPrefix}${textOf(id)}.`
  return writes.map((write, i) => ({ ...write, headers: { [sendHeaders.dedup]: `${prefix}${i}`, ...write.headers } }))
}

/** Splits a commit into journal records. A value that goes to several topics is stored once. */
export function partsOf(id: CommitId, { writes, acks, reserved }: Commit): Outgoing<Uint8Array>[] {
  const starts = new Map<Uint8Array, number>()
  let end = 0
  const table = writes.map(({ topic, key, headers, value }) => {
    if (!starts.has(value)) {
      starts.set(value, end)
      end += value.length
    }
    return [topic, key ?? null, headers, starts.get(value), value.length]
  })
  const pairOf = ({ queue, receipt }: QueueReceipt) => [queue, receipt]
  const conditions = reserved.length > 0 && { reserved: reserved.map(pairOf) }
  const json = JSON.stringify({ writes: table, acks: acks.map(pairOf), ...conditions })
  const bytes = Buffer.concat([Buffer.from(`${json}\n`), ...starts.keys()])
  const parts = Math.ceil(bytes.length / limits.commitPartBytes)
  return Array.from({ length: parts }, (_, part) => ({
    key: `${textOf(id)} ${part}/${parts}`,
    value: bytes.subarray(part * limits.commitPartBytes, (part + 1) * limits.commitPartBytes),
  }))
}

export function labelOf(key: string | undefined): PartLabel | undefined {
  const [, run, number, part, parts] = partKey.exec(key ?? '') ?? []
  if (run === undefined || Number(part) >= Number(parts)) return undefined
  return { run, number: Number(number), part: Number(part), parts: Number(parts) }
}

/** Returns undefined if the parts are malformed. */
export function commitOf(parts: readonly Uint8Array[]): Commit | undefined {
  const bytes = Buffer.concat(parts)
  const start = bytes.indexOf('\n') + 1
  const parsed = jsonOf(bytes.subarray(0, start), contents)
  return (
    parsed && {
      writes: parsed.writes.map(([topic, key, headers, from, length]) => {
        return { topic, key: key ?? undefined, headers, value: bytes.subarray(start + from, start + from + length) }
      }),
      acks: parsed.acks.map(([queue, receipt]) => ({ queue, receipt })),
      reserved: parsed.reserved.map(([queue, receipt]) => ({ queue, receipt })),
    }
  )
}

export function finishedRecordOf(runs: Finished): Outgoing<Uint8Array> {
  const list = Array.from(runs, ([run, { low, ranges }]) => [run, low, ranges])
  return { key: finishedKey, value: Buffer.from(JSON.stringify(list)) }
}

export function finishedIn(value: Uint8Array): Finished {
  return new Map(jsonOf(value, finished)?.map(([run, low, ranges]) => [run, { low, ranges }]))
}
