/**
 * Notices that this process has not run for a while. The requests in its sockets may then be from clients that have
 * long gone on through other peers, so a gateway looks for the end of a connection before it acts on them.
 */
import type { IncomingMessage } from 'node:http'
import { afterBoth, sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Broker, Clock, Timer } from '../contract.ts'

export interface Stall {
  readonly beganAt: number
}

/** The timer ticks this often in `limits.clientStallMs`. A stall stays current for as many ticks. */
const ticks = 3

export class Stalls {
  readonly #clock: Clock
  readonly #timer: Timer
  #lookedAt: number
  #stall: Stall | undefined
  #ticksLeft = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#lookedAt = clock.now()
    this.#timer = clock.every(limits.clientStallMs / ticks, () => {
      if (this.current() !== undefined && this.#ticksLeft-- === 0) this.#stall = undefined
    })
  }

  /** Returns the stall whose waiting connections and input this peer may still be reading. */
  current(): Stall | undefined {
    const now = this.#clock.now()
    if (now - this.#lookedAt > limits.clientStallMs) {
      this.#stall = { beganAt: this.#stall?.beganAt ?? this.#lookedAt }
      this.#ticksLeft = ticks
    }
    this.#lookedAt = now
    return this.#stall
  }

  /** Resolves when the event loop has read its sockets again. One overdue timer can run before that. */
  async drained(): Promise<void> {
    for (let step = 0; step < 2; step++) await sleep(this.#clock, limits.clientDrainMs / 2)
  }

  /** Like `drained`, but undefined unless there was a stall. */
  afterwards(): Promise<void> | undefined {
    return this.current() && this.drained()
  }

  close(): void {
    this.#timer.cancel()
  }
}

/**
 * Waits until this peer may act on an HTTP request. Check `hasLeft` afterwards. A change waits for a barrier even while
 * the view is fresh, because it would otherwise outlast a network partition that has just begun.
 */
export function beforeRequest(view: Broker['view'], stalls: Stalls, isChange: boolean): Promise<void> | undefined {
  return afterBoth(isChange ? view.barrier() : view.fresh(), stalls.afterwards())
}

/** Whether the client of an HTTP request has closed its connection. */
export function hasLeft({ socket }: IncomingMessage): boolean {
  return socket.destroyed || socket.readableEnded
}
