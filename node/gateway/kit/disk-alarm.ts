/**
 * Holds up clients that publish while the disk of the peer is full, and tells them, as RabbitMQ does. When the peer has
 * refused no write for a while, they go on, and the next refusal holds them up again.
 */
import { limits } from '../../limits.ts'
import type { PeerEvent } from '../../types.ts'
import type { Clock, Timer } from '../contract.ts'

export interface DiskAlarmOptions {
  events: AsyncIterable<PeerEvent>
  clock: Clock
  onOver(): void
}

export class DiskAlarm {
  readonly #options: DiskAlarmOptions
  readonly #events: AsyncIterator<PeerEvent>
  #timer: Timer | undefined
  isFull = false

  constructor(options: DiskAlarmOptions) {
    this.#options = options
    this.#events = options.events[Symbol.asyncIterator]()
    void this.#watch().catch(() => undefined)
  }

  close(): void {
    this.#timer?.cancel()
    this.#events.return?.().catch(() => undefined)
  }

  async #watch(): Promise<void> {
    for (let next = await this.#events.next(); !next.done; next = await this.#events.next())
      if (next.value.type === 'storage-full') this.#raise()
  }

  #raise(): void {
    const { clock, onOver } = this.#options
    this.isFull = true
    this.#timer?.cancel()
    this.#timer = clock.after(limits.clientBlockedMs, () => {
      this.isFull = false
      onOver()
    })
  }
}
