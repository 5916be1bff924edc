/** Keeps the long-running tasks going that the registry gives to this peer. */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { flowErrors } from './forwarder.ts'

/** Resolves soon after `signal` has aborted. If it ends earlier, it is started again. */
export type Duty = (signal: AbortSignal) => Promise<unknown>

export class Duties {
  readonly #clock: Clock
  readonly #list: () => ReadonlyMap<string, Duty | undefined>
  readonly #isPolled: boolean
  readonly #running = new Map<string, { stop: AbortController; ended: Promise<unknown> }>()
  #checking: Timer | undefined
  #isClosed = false

  /**
   * `list` returns all duties of the cluster by name, with undefined for those of other peers. Without `isPolled`, the
   * owner must call `watch` after each change of the list.
   */
  constructor(clock: Clock, list: () => ReadonlyMap<string, Duty | undefined>, { isPolled = true } = {}) {
    this.#isPolled = isPolled
    this.#clock = clock
    this.#list = list
  }

  /** Call this when a duty may have been added. The checks end when the cluster has no duty left. */
  watch(): void {
    if (this.#isClosed || this.#checking !== undefined || this.#list().size + this.#running.size === 0) return
    this.#checking = this.#clock.every(limits.logBindingRetryMs, () => this.check())
  }

  check(): void {
    if (this.#isClosed) return
    const all = this.#list()
    for (const [name, { stop }] of this.#running) if (all.get(name) === undefined) stop.abort()
    for (const [name, duty] of all) {
      if (duty === undefined || this.#running.has(name)) continue
      const stop = new AbortController()
      const ended = duty(stop.signal)
        .catch(this.#clock.tasks.reporting('forward messages', flowErrors))
        .then(() => {
          this.#running.delete(name)
          this.watch()
        })
      this.#running.set(name, { stop, ended })
    }
    if (this.#isPolled && all.size > 0) {
      this.watch()
      return
    }
    this.#checking?.cancel()
    this.#checking = undefined
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Resolves when all duties have ended. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#checking?.cancel()
    for (const { stop } of this.#running.values()) stop.abort()
    await Promise.all(Array.from(this.#running.values(), ({ ended }) => ended))
  }
}
