/**
 * Sends our batches to one friend. Batches that are not urgent are sent together, so that the friend can store them in
 * one commit.
 */

import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { FrameBytes, Link } from '../host/link.ts'

export class PushQueue {
  readonly #link: Pick<Link, 'send' | 'sendMany'>
  readonly #clock: Pick<Clock, 'after'>
  #waiting: FrameBytes[] = []
  #timer: Timer | undefined

  constructor(link: Pick<Link, 'send' | 'sendMany'>, clock: Pick<Clock, 'after'>) {
    this.#link = link
    this.#clock = clock
  }

  /** Sends the frame now, after any queued frames, because the friend must store batches in order. */
  send(frame: FrameBytes): void {
    if (this.#waiting.length === 0) {
      this.#link.send(frame)
      return
    }
    this.#waiting.push(frame)
    this.#flush()
  }

  sendSoon(frame: FrameBytes): void {
    this.#waiting.push(frame)
    this.#timer ??= this.#clock.after(limits.pushGatherMs, () => this.#flush())
  }

  close(): void {
    this.#timer?.cancel()
  }

  #flush(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#link.sendMany(this.#waiting.splice(0))
  }
}
