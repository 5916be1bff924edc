/** The locks of one member in one partition, and the acknowledgements that end them. This file does no IO. */
import { type OffsetRange, OffsetSet, sizeOf } from '../../../broker/log-groups.ts'
import type { Request } from '../codec.ts'
import { fail } from '../errors.ts'

export type AckBatch =
  Request<'shareAcknowledge'>['topics'][number]['partitions'][number]['acknowledgementBatches'][number]

/** Consecutive records that have been delivered equally often, including the current delivery. */
export interface Acquired {
  readonly range: OffsetRange
  readonly deliveries: number
}

export interface Ack {
  readonly range: OffsetRange
  readonly type: number
}

/** A gap is an offset without a record. */
export const ackTypes = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

interface Lock {
  readonly offsets: OffsetSet
  readonly deliveries: number
  readonly endsAt: number
}

export class Locks {
  #locks: Lock[] = []
  readonly #all = new OffsetSet()

  get isEmpty(): boolean {
    return this.#all.size === 0
  }

  has([from, to]: OffsetRange): boolean {
    return sizeOf(this.#all.ranges(from, to)) === to - from
  }

  add(acquired: readonly Acquired[], endsAt: number): void {
    for (const [deliveries, same] of Map.groupBy(acquired, (each) => each.deliveries))
      this.#locks.push({ offsets: new OffsetSet(same.map(({ range }) => range)), deliveries, endsAt })
    for (const { range } of acquired) this.#all.add(...range)
  }

  /** Ends the locks on these offsets, and returns their records. */
  take(ranges: readonly OffsetRange[]): Acquired[] {
    const wanted = new OffsetSet(ranges)
    return this.#takeWhere(({ offsets }) => offsets.ranges().flatMap((range) => wanted.ranges(...range)))
  }

  takeExpired(now: number): Acquired[] {
    return this.#takeWhere(({ offsets, endsAt }) => (endsAt <= now ? offsets.ranges() : []))
  }

  #takeWhere(rangesIn: (lock: Lock) => OffsetRange[]): Acquired[] {
    const taken = this.#locks.flatMap((lock) =>
      rangesIn(lock).map((range) => {
        lock.offsets.remove(...range)
        this.#all.remove(...range)
        return { range, deliveries: lock.deliveries }
      }),
    )
    if (taken.length > 0) this.#locks = this.#locks.filter(({ offsets }) => offsets.size > 0)
    return taken
  }
}

/** Validates the batches of a request, and returns the runs of offsets that have the same type. */
export function acksIn(batches: readonly AckBatch[], hasRenewals: boolean): Ack[] {
  const acks: { range: [number, number]; type: number }[] = []
  for (const { firstOffset: first, lastOffset: last, acknowledgeTypes: types } of batches) {
    if (first > last || first < (acks.at(-1)?.range[1] ?? -1))
      fail('INVALID_REQUEST', 'Acknowledgements must be in ascending order, and must not overlap.')
    if (types.length !== 1 && types.length !== last - first + 1)
      fail('INVALID_REQUEST', 'A batch of acknowledgements needs one type, or one for each offset.')
    for (const [at, type] of types.entries()) {
      if (type < ackTypes.gap || type > (hasRenewals ? ackTypes.renew : ackTypes.reject))
        fail('INVALID_REQUEST', `The type ${type} of an acknowledgement is not valid in this request.`)
      const [from, to] = [first + at, types.length === 1 ? last + 1 : first + at + 1]
      const previous = acks.at(-1)
      if (previous?.type === type && previous.range[1] === from) previous.range[1] = to
      else acks.push({ range: [from, to], type })
    }
  }
  return acks
}
