/**
 * Lets senders wait while a new peer fetches the registry for the first time. Until then, the peer may know a queue but
 * not its rules, or an exchange but not its bindings. The wait outlasts a lost connection.
 */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'

export class FirstSync {
  readonly #timer: Timer
  #wait: PromiseWithResolvers<void> | undefined
  #hasEnded = false
  #hold: PromiseWithResolvers<void> | undefined

  constructor(clock: Clock) {
    this.#timer = clock.after(limits.registryFirstSyncMs, () => this.end())
  }

  /** Undefined unless this peer is known to lack entries. */
  get pending(): Promise<void> | undefined {
    return (this.#hold ?? this.#wait)?.promise
  }

  get isHeld(): boolean {
    return this.#hold !== undefined
  }

  /** Makes senders wait without a deadline, because this peer is known to have lost entries. */
  hold(): void {
    this.#hold ??= Promise.withResolvers()
  }

  release(): void {
    this.#hold?.resolve()
    this.#hold = undefined
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  onDifference(): void {
    if (!this.#hasEnded) this.#wait ??= Promise.withResolvers()
  }

  end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#timer.cancel()
    this.#wait?.resolve()
    this.#wait = undefined
  }
}
