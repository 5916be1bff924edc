/**
 * Follows how recently a consumer has heard from its peer, which pings three times in each `#periodMs`. After a
 * silence, the socket can still hold deliveries that the peer has taken back.
 */
import { limits } from '../base/limits.ts'

const ticks = 6

export class Hearing {
  /** The visibility timeout, as far as the consumer knows. */
  visibilityMs: number = limits.groupLeaseMs
  readonly #timer: NodeJS.Timeout
  #heardAt = performance.now()
  #longestSilenceMs = 0
  /** Counted in ticks, because a process that was blocked has not read its socket yet. */
  #silentMs = 0

  constructor(onSilent: () => void) {
    const tickMs = limits.apiSilenceMs / ticks
    const onTick = (): void => {
      this.#silentMs += tickMs
      if (this.#silentMs > Math.max(limits.apiSilenceMs, this.visibilityMs)) onSilent()
    }
    this.#timer = setInterval(onTick, tickMs).unref()
  }

  /** Whether only the peer can say if a delivery is still valid. */
  get isInDoubt(): boolean {
    return Math.max(this.#longestSilenceMs, performance.now() - this.#heardAt) > this.#periodMs / 2
  }

  get #periodMs(): number {
    return Math.min(this.visibilityMs, limits.apiSilenceMs)
  }

  onHeard(): void {
    const now = performance.now()
    this.#longestSilenceMs = Math.max(this.#longestSilenceMs, now - this.#heardAt)
    this.#heardAt = now
    this.#silentMs = 0
  }

  /** Call this when the peer has answered a request. All that it had sent before has then arrived. */
  onCaughtUp(): void {
    this.#longestSilenceMs = 0
  }

  close(): void {
    clearInterval(this.#timer)
  }
}
