/** Holds one connection to its fair share and to the rates of its namespaces, by telling it when to stop reading. */

import { limits } from '../../base/limits.ts'
import type { Usage } from '../../broker/usage.ts'
import type { Clock, Timer } from '../contract.ts'

export class Throttle {
  readonly #usage: Pick<Usage, 'charge' | 'wait'>
  readonly #clock: Clock
  readonly #onChange: () => void
  readonly #publisher = { id: this, waitMsMax: limits.fairWaitMsMax, weight: 1 }
  #timer: Timer | undefined
  #endsAt = 0
  #uncharged = 0
  /** Whether the client has published since the last charge. Acknowledgements alone never count as a flood. */
  isPublishing = false

  constructor(usage: Pick<Usage, 'charge' | 'wait'>, clock: Clock, onChange: () => void) {
    this.#usage = usage
    this.#clock = clock
    this.#onChange = onChange
  }

  /** Gives the connection the share of a client that sends batches. */
  enlarge(): void {
    this.#publisher.weight = limits.fairBatchWeight
  }

  get mustPause(): boolean {
    return this.#timer !== undefined
  }

  /** Like `charge`, for a connection with one namespace. Collects small amounts, such as heartbeats. */
  collect(namespace: string, bytes: number): void {
    this.#uncharged += bytes
    if (this.#uncharged < limits.quotaStepBytes) return
    this.charge(namespace, this.#uncharged, this.isPublishing)
    this.isPublishing = false
    this.#uncharged = 0
  }

  charge(namespace: string, bytes: number, isPublishing = true): void {
    const waitMs = this.#usage.charge(namespace, bytes, isPublishing ? this.#publisher : undefined)
    if (waitMs < 1) return
    const endsAt = this.#clock.now() + waitMs
    if (this.#timer !== undefined && endsAt <= this.#endsAt) return
    this.#endsAt = endsAt
    this.#timer?.cancel()
    this.#timer = this.#usage.wait(namespace, waitMs, () => this.release())
    this.#onChange()
  }

  release(): void {
    if (this.#timer === undefined) return
    this.#timer.cancel()
    this.#timer = undefined
    this.#onChange()
  }
}
