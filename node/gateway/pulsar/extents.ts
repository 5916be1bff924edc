/** Translates the message ids that a consumer sends into offsets. An id names only the first offset of its entry. */

import { limits } from '../../base/limits.ts'
import { type Loan, type OffsetRange, OffsetSet, type Position } from '../../broker/log-groups.ts'
import { acknowledgedBy, ledgerOf, type MessageId, positionOf } from './ids.ts'
import type { Topic } from './topics.ts'

interface Known {
  readonly first: number
  readonly end: number
  /** If set, the consumer received only these offsets of the entry. */
  readonly open?: readonly OffsetRange[] | undefined
}

interface Settling {
  readonly isCumulative?: boolean
  readonly isInTransaction?: boolean
}

/** Keeps each call to the leader short. */
const locatedAtOnceMax = 500

export class Extents {
  readonly #topic: Topic
  /** The entries that the consumer has received and not settled, oldest first. */
  readonly #known = new Map<number, Known>()

  constructor(topic: Topic) {
    this.#topic = topic
  }

  add({ first, end, open }: Pick<Loan, 'first' | 'end' | 'open'>): void {
    const before = this.#known.get(first)?.open
    this.#known.set(first, { first, end, open: open && before ? new OffsetSet([...before, ...open]).ranges() : open })
    if (this.#known.size <= limits.pulsarExtentsMax) return
    for (const oldest of [...this.#known.keys()].slice(0, limits.pulsarExtentsMax / 10)) this.#known.delete(oldest)
  }

  /**
   * Returns the offsets that the ids settle, and forgets the entries that are settled as a whole. Returns a promise if
   * the leader must be asked, for example about a message that the consumer received over an earlier connection.
   */
  take(given: readonly MessageId[], how: Settling = {}): OffsetRange[] | Promise<OffsetRange[]> {
    const ledger = ledgerOf(this.#topic)
    const ids = given.filter(({ ledgerId, entryId }) => ledgerId === ledger && entryId >= 0)
    const found = ids.map(({ entryId }) => this.#known.get(entryId))
    const rangesOf = () => ids.flatMap((id, at) => this.#settle(id, found[at], how))
    return found.includes(undefined) ? this.#locate(ids, found).then(rangesOf) : rangesOf()
  }

  #settle(
    { entryId, ackSet }: MessageId,
    known: Known | undefined,
    { isCumulative, isInTransaction }: Settling,
  ): OffsetRange[] {
    if (known === undefined) return isCumulative ? [[0, entryId + 1]] : []
    const { first, end, open } = known
    const ranges = acknowledgedBy(ackSet, [first, end])
    if (ackSet === undefined) this.#known.delete(first)
    if (isCumulative) {
      for (const older of this.#known.keys()) if (older >= first || !this.#known.delete(older)) break
      return [[0, first], ...ranges]
    }
    if (first !== entryId) return []
    // Outside a transaction, clients also mark the messages that they have not received as acknowledged.
    if (isInTransaction && ackSet !== undefined) return ranges
    const received = open && new OffsetSet(open)
    return received === undefined ? ranges : ranges.flatMap((range) => received.ranges(...range))
  }

  async #locate(ids: readonly MessageId[], found: (Known | undefined)[]): Promise<void> {
    const missing = [...found.keys()].filter((at) => found[at] === undefined)
    for (let from = 0; from < missing.length; from += locatedAtOnceMax) {
      const some = missing.slice(from, from + locatedAtOnceMax)
      const extents = await this.#topic.partition.groups.locate(some.map((at) => (ids[at] as MessageId).entryId))
      for (const [index, extent] of extents.entries())
        if (extent !== null) found[some[index] as number] = { first: extent[0], end: extent[1] }
    }
  }
}

/**
 * Returns the position from which a consumer receives the message with this id. Clients subtract 1 from an entry id to
 * name the previous entry, which they have already processed. That number lies within the previous batch.
 */
export async function startAt(topic: Topic, id: MessageId): Promise<Position> {
  const position = positionOf(topic, id.firstChunk ?? id)
  if (typeof position === 'string' || !('offset' in position)) return position
  const [extent] = await topic.partition.groups.locate([position.offset])
  if (!extent) return position
  const [first, end] = extent
  const [skipped] = id.ackSet === undefined ? [] : acknowledgedBy(id.ackSet, [first, end])
  return { offset: first < position.offset ? end : skipped?.[0] === first ? skipped[1] : first }
}
