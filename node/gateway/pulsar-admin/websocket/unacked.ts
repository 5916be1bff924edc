/** The messages that a WebSocket's client has received and not acknowledged, and the timers that redeliver them. */
import type { Clock, Timer } from '../../contract.ts'
import type { Arrival, Inlet } from './inlet.ts'

export type Receipt = Pick<Arrival, 'inlet' | 'id' | 'chunks'>

export class Unacked {
  readonly #clock: Clock
  readonly #onDue: (receipt: Receipt) => void
  readonly #all = new Map<string, { readonly receipt: Receipt; timer: Timer | undefined }>()
  /** The messages that the client has refused, and that wait for their redelivery. */
  readonly #refused = new Set<string>()

  constructor(clock: Clock, onDue: (receipt: Receipt) => void) {
    this.#clock = clock
    this.#onDue = onDue
  }

  get size(): number {
    return this.#all.size
  }

  /** The number of messages on which the client is still working. */
  get inProgress(): number {
    return this.#all.size - this.#refused.size
  }

  /** If `timeoutMs` is not 0, the message is due after that time. */
  add(messageId: string, { inlet, id, chunks }: Receipt, timeoutMs: number): void {
    this.take(messageId)
    const timer = timeoutMs === 0 ? undefined : this.#dueAfter(messageId, timeoutMs)
    this.#all.set(messageId, { receipt: { inlet, id, chunks }, timer })
  }

  refuse(messageId: string, delayMs: number): void {
    const known = this.#all.get(messageId)
    if (known === undefined || this.#refused.has(messageId)) return
    this.#refused.add(messageId)
    known.timer?.cancel()
    known.timer = this.#dueAfter(messageId, delayMs)
  }

  take(messageId: string): Receipt | undefined {
    const known = this.#all.get(messageId)
    known?.timer?.cancel()
    this.#all.delete(messageId)
    this.#refused.delete(messageId)
    return known?.receipt
  }

  /** Forgets the messages of one partition, or only those of one entry. */
  forget(inlet: Inlet, entryId?: number): void {
    for (const [messageId, { receipt }] of this.#all)
      if (receipt.inlet === inlet && (entryId ?? receipt.id.entryId) === receipt.id.entryId) this.take(messageId)
  }

  clear(): void {
    for (const messageId of this.#all.keys()) this.take(messageId)
  }

  #dueAfter(messageId: string, ms: number): Timer {
    return this.#clock.after(ms, () => {
      const receipt = this.take(messageId)
      if (receipt !== undefined) this.#onDue(receipt)
    })
  }
}
