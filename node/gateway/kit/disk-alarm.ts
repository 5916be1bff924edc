/**
 * Blocks publishing clients while the peer's disk is full, and notifies them, as RabbitMQ does. The alarm clears when
 * no write has failed for a while. The next failed write raises the alarm again.
 */
import { limits } from '../../base/limits.ts'
import type { PeerEvent } from '../../base/types.ts'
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
    this.#watch().catch(options.clock.tasks.reporting('watch the disk'))
  }

  close(): void {
    this.#timer?.cancel()
    this.#events.return?.().catch(this.#options.clock.tasks.reporting('stop watching the disk'))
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
