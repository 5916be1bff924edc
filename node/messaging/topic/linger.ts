/**
 * Decides whether a batch lingers, that is, waits for more records before it is sent.
 * See docs/internals/topics.md, "Publishing and confirmation".
 */

import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { SteadyClock } from '../../storage/feed/steady.ts'
import { BatchPacing } from './batch-pacing.ts'

export interface Waiting {
  bytes: number
  isFull: boolean
  isFilling: boolean
}

export class BatchLinger {
  readonly #clock: Clock
  #pacing = new BatchPacing()
  /** True during the event loop turn in which publishes are resolved. */
  #isConfirming = false
  /**
   * True if a queued record was published in reaction to a confirmation. Its publisher is probably waiting for each
   * publish in turn, so lingering would collect no more records.
   */
  #isAwaited = false
  #end: (() => void) | undefined
  #sealedAt = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = new SteadyClock(clock)
  }

  /** Returns undefined if the batch should be sealed now, or else a promise that resolves when to call `wait` again. */
  wait({ bytes, isFull, isFilling }: Waiting): Promise<void> | undefined {
    const now = this.#clock.now()
    // Giving `publishMany` another turn of the event loop makes a fan-out a sixth faster.
    if (isFilling && !isFull && now < this.#sealedAt + limits.fillMsMax) return this.#pause(0)
    const ms = this.#isEnough(bytes) ? 0 : this.#pacing.waitMs(now)
    return ms > 0 ? this.#pause(ms) : undefined
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(ms, resolve)
      this.#end = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  onQueued(queuedBytes: number): void {
    this.#isAwaited ||= this.#isConfirming
    if (this.#isEnough(queuedBytes)) this.end()
  }

  end(): void {
    this.#end?.()
    this.#end = undefined
  }

  onFeed(): void {
    this.#pacing = new BatchPacing()
  }

  /**
   * Records a sealed batch, and returns true if friends may delay its confirmation. `isAwaited` is true if a publish is
   * waiting for friends to store the batch.
   */
  onSealed(seq: number, bytes: number, isAwaited: boolean): boolean {
    this.#isAwaited = false
    this.#sealedAt = this.#clock.now()
    return this.#pacing.onSealed({ seq, bytes, isAwaited }, this.#sealedAt)
  }

  onStored(friend: PeerId, seq: number, isBusy: boolean): void {
    this.#pacing.onStored(friend, { seq, isBusy }, this.#clock.now())
  }

  /** Call it when publishes resolve. Records published before the next event loop turn count as reactions to that. */
  onConfirmed(): void {
    if (this.#isConfirming || this.#pacing.waitMs(this.#clock.now()) <= 0) return
    this.#isConfirming = true
    this.#clock.after(0, () => {
      this.#isConfirming = false
    })
  }

  #isEnough(queuedBytes: number): boolean {
    return this.#isAwaited || queuedBytes >= limits.gatherBytesMax
  }
}
