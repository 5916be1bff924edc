/**
 * Moves the records of one history into another, when two parts of a cluster have gone on apart. A failure repeats
 * records, and loses none. See docs/internals/logs.md, "When histories merge".
 */
import { limits } from '../../../base/limits.ts'
import { expecting } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { encodeBlock } from '../../../base/wire/block.ts'
import type { RecordInput } from '../../../base/wire/body.ts'
import { partitionOf } from '../catalog/entries.ts'
import type { LogContext } from '../context.ts'
import type { Replica } from '../contract.ts'
import type { Finished } from '../snapshot/base-move.ts'
import type { LogPart } from '../state/log-part.ts'

export interface Salvaged {
  readonly records: readonly RecordInput[]
  readonly hasBlocks: boolean
}

/** Yields the committed records from an offset on, except the finished messages of a queue. */
export async function* recordsFrom(replica: Replica, from: number, finished?: Finished): AsyncGenerator<Salvaged> {
  for (let offset = Math.max(from, replica.start); offset < replica.stableEnd; ) {
    const part = await replica.read(offset)
    if (part === undefined) throw new Error(`offset ${offset} of ${replica.topic} cannot be read`)
    const first = part.indexFrom(offset)
    const places = Array.from({ length: part.count - first }, (_, at) => first + at)
    const open = places.filter((at) => !finished?.isDone(part.offsetOf(at)))
    if (open.length > 0) yield salvagedOf(part, open)
    offset = part.next
  }
}

/** A new block has no producer, because the sequence numbers belong to the other history. */
function salvagedOf({ records, exact }: LogPart, places: readonly number[]): Salvaged {
  if (exact === undefined) {
    const copyOf = (at: number) => ({ value: records.value(at), key: records.key(at), headers: records.headers(at) })
    return { records: places.map(copyOf), hasBlocks: false }
  }
  const renumbered = places.flatMap((at, offset) => (exact[at] === undefined ? [] : { ...exact[at], offset }))
  return { records: [{ value: encodeBlock(renumbered, { first: 0, next: renumbered.length }) }], hasBlocks: true }
}

/** Resolves when the partition has committed the records. A queue takes them even above its limit. */
export async function appendAgain(
  logs: Pick<LogContext, 'appender' | 'clock'>,
  topic: TopicName,
  { records, hasBlocks }: Salvaged,
): Promise<void> {
  for (;;) {
    const appender = logs.appender(topic, partitionOf(topic), topic, { hasBlocks, isQueue: true })
    const sending = Promise.all(records.map((record) => appender.send([record], limits.confirmTimeoutMs, true)))
    if (await sending.catch(expecting('ConfirmTimeout', 'NoMajority', 'BacklogFull'))) return
    await logs.clock.tasks.sleep(limits.logKnownMs)
  }
}
