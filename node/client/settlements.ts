/**
 * Reports to the peer which records a consumer has taken (passed to the application), and which records the application
 * has acknowledged, nacked or rejected. Most reports are batched, once per turn of the event loop.
 */
import type { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { errorOf } from '../gateway/http/failures.ts'
import { rangesOf } from './acks.ts'
import type { MakeLeaseLost, Settlement } from './record.ts'

export interface DeliveredRef {
  /** The peer's number for this delivery. It is valid only on the connection that delivered the record. */
  number: number
  /**
   * True if the record came in a WebSocket message of its own. The peer sends a record alone if it might crash the
   * client, so reports about such a record are never batched.
   */
  isAlone: boolean
}

interface Pending extends PromiseWithResolvers<void> {
  makeLeaseLost: MakeLeaseLost
}

export class Settlements {
  readonly #send: (message: object) => void
  /** The requests that await the peer's response, by request id and then by record number. */
  readonly #sent = new Map<number, Map<number, Pending>>()
  #ids = 0
  #taken: number[] = []
  #acks = new Map<number, Pending>()
  #mayAcksWait: true | undefined
  #turn: NodeJS.Immediate | undefined

  constructor(send: (message: object) => void) {
    this.#send = send
  }

  /**
   * Reports a record as taken. Call this before the application can read the record. For the first record of an
   * event-loop turn, and for a record that came alone, the report is sent before the application runs. Other records
   * are reported together at the end of the turn.
   */
  take({ number, isAlone }: DeliveredRef, isLarge: boolean): void {
    if (this.#taken.push(number) >= limits.groupConcurrencyMax || isLarge) this.#tellTaken()
    else if (isAlone || this.#turn === undefined) queueMicrotask(() => this.#tellTaken())
    this.#turn ??= setImmediate(() => this.flush())
  }

  settle({ number, isAlone }: DeliveredRef, settlement: Settlement, makeLeaseLost: MakeLeaseLost): Promise<void> {
    const pending = { ...Promise.withResolvers<void>(), makeLeaseLost }
    if (settlement.type === 'ack' && settlement.result === undefined && !isAlone) {
      // Send a repeated acknowledgement in a separate message, so that the peer can reject it on its own.
      if (this.#acks.has(number) || this.#acks.size === limits.groupConcurrencyMax) this.flush()
      if (this.#acks.size === 0 || !settlement.mayWait) this.#mayAcksWait = settlement.mayWait
      this.#acks.set(number, pending)
      this.#turn ??= setImmediate(() => this.flush())
    } else {
      this.flush()
      this.#send({ id: this.#add(new Map([[number, pending]])), number, ...settlement })
    }
    return pending.promise
  }

  flush(): void {
    clearImmediate(this.#turn)
    this.#turn = undefined
    const acks = this.#acks
    // An acknowledgement implies that the record was taken, so that record needs no `taken` report.
    if (acks.size > 0) this.#taken = this.#taken.filter((number) => !acks.has(number))
    this.#tellTaken()
    if (acks.size === 0) return
    this.#acks = new Map()
    this.#send({ type: 'acks', id: this.#add(acks), ranges: rangesOf([...acks.keys()]), mayWait: this.#mayAcksWait })
  }

  onDone(id: number): void {
    const pending = this.#sent.get(id)
    this.#sent.delete(id)
    for (const { resolve } of pending?.values() ?? []) resolve()
  }

  /**
   * Rejects the promise of one record. If `failure` is missing, the peer no longer knows the record. If `number` is
   * missing, the request `id` concerned only one record.
   */
  onFailed({ id, number, failure }: { id: number; number?: number; failure?: unknown }): void {
    const pending = this.#sent.get(id)
    const failed = number === undefined ? pending?.keys().next().value : number
    const one = failed === undefined ? undefined : pending?.get(failed)
    if (failed !== undefined) pending?.delete(failed)
    if (number === undefined) this.#sent.delete(id)
    one?.reject(failure === undefined ? one.makeLeaseLost() : errorOf(failure, 500))
  }

  onLost(reason: GrapevineError): void {
    this.#rejectAll(({ makeLeaseLost }) => makeLeaseLost(reason))
  }

  fail(error: unknown): void {
    this.#rejectAll(() => error)
  }

  #add(pending: Map<number, Pending>): number {
    const id = this.#ids++
    this.#sent.set(id, pending)
    return id
  }

  #tellTaken(): void {
    if (this.#taken.length > 0) this.#send({ type: 'taken', numbers: this.#taken })
    this.#taken = []
  }

  #rejectAll(errorFor: (pending: Pending) => unknown): void {
    clearImmediate(this.#turn)
    this.#turn = undefined
    this.#taken = []
    this.#add(this.#acks)
    this.#acks = new Map()
    for (const batch of this.#sent.values()) for (const pending of batch.values()) pending.reject(errorFor(pending))
    this.#sent.clear()
  }
}
