/**
 * Pulsar's message ids. The entry id is the first offset of the stored entry, and a message's offset is the entry id
 * plus its index in the batch. The ledger id identifies the log, so it changes only if the topic is created again.
 */

import { type Long, longOf, type Message } from '../../base/wire/pulsar-fields.ts'
import type { Extent, OffsetRange, Position } from '../../broker/log-groups.ts'
import type { Topic } from './topics.ts'

const placeFields = {
  ledgerId: [1, 'int', 'required'],
  entryId: [2, 'int', 'required'],
  partition: [3, 'int'],
  batchIndex: [4, 'int'],
  /** One bit for each message of a batch, which is set while the message is not acknowledged. */
  ackSet: [5, 'long', 'repeated'],
} as const
export const messageIdFields = { ...placeFields, firstChunk: [7, placeFields] } as const
export type MessageId = Message<typeof messageIdFields>

/** Clients name the latest message by the highest 64-bit number. */
const latestFrom = 2 ** 62

export function ledgerOf({ log }: Pick<Topic, 'log'>): number {
  return Number.parseInt(log.id.slice(0, 7), 16)
}

/** Returns the id of the last message of an extent, or the id that precedes all messages if there is no extent. */
export function lastIdIn(topic: Topic, extent: Extent | null): MessageId {
  if (extent === null) return { ledgerId: -1, entryId: -1, partition: topic.index }
  const [first, end, isBatch] = extent
  return {
    ledgerId: ledgerOf(topic),
    entryId: first,
    partition: topic.index,
    batchIndex: isBatch ? end - first - 1 : -1,
  }
}

/** Returns the position of an id's entry. An id from a deleted topic of the same name precedes all messages. */
export function positionOf(
  topic: Pick<Topic, 'log'>,
  { ledgerId, entryId }: Pick<MessageId, 'ledgerId' | 'entryId'>,
): Position {
  if (ledgerId >= latestFrom) return 'latest'
  return ledgerId === ledgerOf(topic) && entryId >= 0 ? { offset: entryId } : 'earliest'
}

/** Encodes the open offsets of the entry that begins at `first`. */
export function ackSetOf(open: readonly OffsetRange[], first: number): Long[] {
  const bits = Buffer.alloc(8 * Math.ceil(((open.at(-1)?.[1] ?? first) - first) / 64))
  for (const [from, to] of open)
    for (let at = from - first; at < to - first; at++) bits[at >> 3] = (bits[at >> 3] as number) | (1 << (at & 7))
  return Array.from({ length: bits.length / 8 }, (_, word) => longOf(bits.readBigInt64LE(8 * word)))
}

/** Returns the offsets of an entry that an `ackSet` acknowledges. Without an `ackSet`, those are all offsets. */
export function acknowledgedBy(ackSet: readonly Long[] | undefined, [first, end]: OffsetRange): OffsetRange[] {
  if (ackSet === undefined) return [[first, end]]
  const bits = Buffer.alloc(8 * Math.ceil((end - first) / 64))
  for (const [word, value] of ackSet.slice(0, bits.length / 8).entries()) bits.writeBigInt64LE(BigInt(value), 8 * word)
  const ranges: [number, number][] = []
  for (let at = 0; at < end - first; at++) {
    if ((bits[at >> 3] as number) & (1 << (at & 7))) continue
    const last = ranges.at(-1)
    if (last?.[1] === first + at) last[1]++
    else ranges.push([first + at, first + at + 1])
  }
  return ranges
}
