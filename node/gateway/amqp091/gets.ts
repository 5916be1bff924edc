/**
 * Throttles the `basic.get` requests of a connection, because replies can be large and prefetch does not limit them.
 */
import { limits } from '../../base/limits.ts'
import type { Outbox } from './outbox.ts'

export class Gets {
  readonly #outbox: Outbox
  readonly #waiting: (() => void)[] = []
  #running = 0
  #isClosed = false

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  /**
   * Waits until the connection can serve another request, and then calls `get`. The wait lasts while
   * `limits.amqpGetsMax` requests are running, or while the client has too much unread output.
   */
  async run(get: () => Promise<void> | void): Promise<void> {
    if (this.#waiting.length === 0 && this.#hasRoom) this.#running++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      await get()
    } finally {
      this.#running--
      this.onRoom()
    }
  }

  onRoom(): void {
    while (this.#waiting.length > 0 && this.#hasRoom) {
      this.#running++
      this.#waiting.shift()?.()
    }
  }

  /**
   * Lets all waiting `basic.get` requests run. The caller must close the channels first, so that those requests have no
   * effect.
   */
  close(): void {
    this.#isClosed = true
    this.onRoom()
  }

  get #hasRoom(): boolean {
    return this.#isClosed || (this.#running < limits.amqpGetsMax && !this.#outbox.isFull)
  }
}
