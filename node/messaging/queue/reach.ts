/** Tracks whether this peer would have heard of a change of a queue's rules. */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'

export interface ReachOptions {
  me: PeerId
  clock: Clock
  /** Returns the members that have a disk, whether they are present or absent. */
  peers(): PeerId[]
  isHere(peer: PeerId): boolean
  onChange(): void
}

export class Reach {
  /** Whether at least half of the members have been here for long enough to exchange the registry. */
  isInformed: boolean
  readonly #options: ReachOptions
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: ReachOptions) {
    this.#options = options
    this.isInformed = options.peers().every((peer) => peer === options.me)
  }

  /** Call this at the start, and when a peer has come or gone, or has been removed. */
  look(): void {
    const { clock, peers, isHere } = this.#options
    const all = peers()
    if (2 * all.filter(isHere).length < all.length) this.#set(false)
    else if (!this.isInformed && !this.#isClosed)
      this.#timer ??= clock.after(limits.queueRecheckMs, () => this.#set(true))
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #set(isInformed: boolean): void {
    this.#timer?.cancel()
    this.#timer = undefined
    if (isInformed === this.isInformed) return
    this.isInformed = isInformed
    this.#options.onChange()
  }
}
