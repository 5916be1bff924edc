/** Limits the rate at which a leader lends one group's records. A large entry is lent whole, and delays the next. */
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Pace, Rate } from './calls.ts'

const busyIn = new WeakMap<object, Map<DispatchRate, number>>()

export class DispatchRate {
  /** The groups of the partition that have wanted records lately, with the time. They share the partition's rate. */
  readonly #busy: Map<DispatchRate, number>
  /** What has been lent beyond the rate. The group waits while this exceeds the allowance of one second. */
  #used = { records: 0, bytes: 0 }
  #rate: Rate | undefined
  #at = 0

  constructor(partition: object) {
    this.#busy = getOrAdd(busyIn, partition, () => new Map())
  }

  get hasRoom(): boolean {
    const [rate, used] = [this.#rate, this.#used]
    return rate === undefined || (used.records < rate.records && used.bytes < rate.bytes)
  }

  /** Call this before each round of lending. */
  update({ groupRate, partitionRate }: Pick<Pace, 'groupRate' | 'partitionRate'>, now: number): void {
    if (groupRate === undefined && partitionRate === undefined && this.#rate === undefined) return
    if (!this.hasRoom) this.#busy.set(this, now)
    for (const [other, at] of this.#busy) if (now - at > 1_000) this.#busy.delete(other)
    const shares = this.#busy.size + Number(!this.#busy.has(this))
    const perSecond = (unit: keyof Rate) =>
      Math.min(
        groupRate?.[unit] ?? Number.POSITIVE_INFINITY,
        (partitionRate?.[unit] ?? Number.POSITIVE_INFINITY) / shares,
      )
    const rate = (groupRate ?? partitionRate) && { records: perSecond('records'), bytes: perSecond('bytes') }
    const left = (unit: keyof Rate) =>
      rate === undefined ? 0 : Math.max(0, this.#used[unit] - (rate[unit] * (now - this.#at)) / 1_000)
    ;[this.#used, this.#rate, this.#at] = [{ records: left('records'), bytes: left('bytes') }, rate, now]
  }

  onLent(records: number, bytes: number): void {
    if (this.#rate === undefined) return
    this.#used.records += records
    this.#used.bytes += bytes
    this.#busy.set(this, this.#at)
  }
}
