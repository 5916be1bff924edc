/**
 * A receipt tells a sender on another peer whether the temporary queues on this peer accepted its message. Without a
 * receipt, the sending peer would report success even if a full queue had rejected the message.
 */
import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock, Random, Timer } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { QueueReply, ReceiptRequest } from './message.ts'

type Receipt = QueueReply & { re: 'taken' }

export interface ReceiptsOptions {
  clock: Clock
  random: Random
  reply(to: PeerId, reply: Receipt): void
}

interface Awaited extends PromiseWithResolvers<boolean> {
  readonly peer: PeerId
  readonly since: number
}

export class Receipts {
  readonly #options: ReceiptsOptions
  /** The messages that await a receipt, keyed by number, oldest first. */
  readonly #awaited = new Map<number, Awaited>()
  readonly #unsent = new Map<PeerId, Receipt>()
  /**
   * A random id that changes when this peer restarts, so that receipts from before a restart are not mistaken for
   * current ones.
   */
  #run: string | undefined
  #next = 1
  #watching: Timer | undefined

  constructor(options: ReceiptsOptions) {
    this.#options = options
  }

  /**
   * Starts waiting for a receipt from `peer`. The result has two fields:
   * - `request` must be sent with the message.
   * - `isTaken` resolves with true if the peer accepted the message, and with false if not. It rejects with
   *   `RequestTimeout` if no receipt arrives.
   */
  expect(peer: PeerId): { request: ReceiptRequest; isTaken: Promise<boolean> } {
    const { clock, random } = this.#options
    this.#run ??= Buffer.from(random.bytes(8)).toString('hex')
    this.#watching ??= clock.every(limits.groupRetryMs, () => this.#failLate())
    const awaited = { ...Promise.withResolvers<boolean>(), peer, since: clock.now() }
    this.#awaited.set(this.#next, awaited)
    return { request: { run: this.#run, number: this.#next++ }, isTaken: awaited.promise }
  }

  onReceipt(from: PeerId, { id, taken, refused }: Receipt): void {
    if (id !== this.#run) return
    for (const [numbers, isTaken] of [[taken, true] as const, [refused, false] as const])
      for (const number of numbers) if (this.#awaited.get(number)?.peer === from) this.#settle(number, isTaken)
  }

  /**
   * Stops waiting for receipts from the peers that `isMeant` selects. Call this when a peer becomes unreachable. Our
   * messages to that peer count as accepted, because the cluster stores them until the peer returns.
   */
  giveUpOn(isMeant: (peer: PeerId) => boolean): void {
    for (const [number, { peer }] of this.#awaited) if (isMeant(peer)) this.#settle(number, true)
  }

  /** Schedules a receipt for sending. The receipts from one turn of the event loop are sent together. */
  answer(to: PeerId, { run, number }: ReceiptRequest, isTaken: boolean): void {
    if (this.#unsent.get(to)?.id !== run) {
      this.#send(to)
      this.#unsent.set(to, { re: 'taken', id: run, taken: [], refused: [] })
      this.#options.clock.after(0, () => this.#send(to))
    }
    this.#unsent.get(to)?.[isTaken ? 'taken' : 'refused'].push(number)
  }

  close(): void {
    this.giveUpOn(() => true)
    this.#watching?.cancel()
  }

  #send(to: PeerId): void {
    const receipt = this.#unsent.get(to)
    this.#unsent.delete(to)
    if (receipt !== undefined) this.#options.reply(to, receipt)
  }

  #settle(number: number, isTaken: boolean): void {
    this.#awaited.get(number)?.resolve(isTaken)
    this.#awaited.delete(number)
  }

  #failLate(): void {
    const timeoutMs = limits.confirmTimeoutMs
    for (const [number, { peer, since, reject }] of this.#awaited) {
      if (this.#options.clock.now() - since < timeoutMs) return
      this.#awaited.delete(number)
      const message = `peer ${peer} did not confirm within ${timeoutMs} ms that its temporary queues accepted the message`
      reject(new GrapevineError('RequestTimeout', message, { topic: peer, timeoutMs }))
    }
    this.#watching?.cancel()
    this.#watching = undefined
  }
}
