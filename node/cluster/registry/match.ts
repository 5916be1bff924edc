/**
 * Tracks whether two friends have had the same entries since their link opened. From then on, each of them forwards
 * every new entry in order, so an answer on that link arrives after all entries that its sender had.
 *
 * The whole registries may never be equal while entries are in transit, so each bucket counts once it has been equal.
 */

export class Match {
  /** How often this peer has left out entries because the link was congested. Each message carries the number. */
  skips = 0
  /** Increases whenever entries were left out in either direction. Earlier answers then prove nothing. */
  breaks = 0
  #friendSkips = 0
  /** The buckets that have not been equal yet. Undefined stands for all buckets. */
  #differing: ReadonlySet<number> | undefined
  #hasPrint = false

  get isComplete(): boolean {
    return this.#differing?.size === 0
  }

  onPrint(): void {
    this.#hasPrint = true
  }

  /** Call this when the friend's last fingerprint equals ours. */
  onLevel(): void {
    if (this.#hasPrint && !this.isComplete) this.#differing = new Set()
  }

  onBuckets(differing: ReadonlySet<number>): void {
    this.#differing = this.#differing?.intersection(differing) ?? differing
  }

  onSkipped(): void {
    this.skips++
    this.#break()
  }

  onFriendSkips(skips: number): void {
    if (skips <= this.#friendSkips) return
    this.#friendSkips = skips
    this.#hasPrint = false
    this.#break()
  }

  #break(): void {
    this.#differing = undefined
    this.breaks++
  }
}
