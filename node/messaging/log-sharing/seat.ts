/** The leader's state for one session of one consumer: its credit, its loans, and its request for more records. */
import { limits } from '../../base/limits.ts'
import type { JoinRequest, Lent, LoanHeader, Pace, Terms } from './calls.ts'
import { Held } from './held.ts'
import { blocksOfUnits, type Unit } from './units.ts'

export type GroupNews = Pick<Lent, 'isActive' | 'token' | 'next'>

export class Seat {
  readonly id: string
  readonly session: number
  readonly terms: Terms
  readonly held: Held
  heardAt: number
  pace: Pace
  /** The number of the last request to settle records, so that a repeated request returns no record twice. */
  settled = 0
  #granted: number
  #lent = 0
  #loans: LoanHeader[] = []
  #units: Unit[] = []
  #bytes = 0
  #turn = 0
  #response: Lent | undefined
  #request: { readonly endsAt: number; resolve(response: Lent | undefined): void } | undefined
  #wasActive: boolean | undefined
  #hasResumed = false
  /** When the next response could first have been sent. */
  #dueAt: number | undefined

  constructor({ consumer, session, terms, held, credit, pace }: JoinRequest, now: number) {
    this.id = consumer
    this.session = session
    this.terms = terms
    this.pace = pace ?? { unackedMax: terms.unackedMax, groupUnackedMax: Number.MAX_SAFE_INTEGER }
    this.held = new Held(held)
    this.#granted = credit
    this.heardAt = now
  }

  get credit(): number {
    return this.#granted - this.#lent
  }

  get isBlocked(): boolean {
    return this.held.offsets.size >= this.pace.unackedMax
  }

  get hasRoom(): boolean {
    const { rangeCount } = this.held.offsets
    const isResponseFull = this.#bytes >= limits.logLoanBytesMax || this.#loans.length >= limits.logLoansMax
    return this.credit > 0 && !this.isBlocked && rangeCount < limits.logUnackedMax && !isResponseFull
  }

  onGranted(granted: number, now: number, pace: Pace = this.pace): void {
    this.#hasResumed ||= pace.isPolling === true && this.pace.unackedMax === 0 && pace.unackedMax > 0
    this.pace = pace
    this.#granted = Math.max(this.#granted, granted)
    this.heardAt = now
  }

  /** Returns the number of records that the loan has. */
  lend(loan: LoanHeader, unit: Unit): number {
    const count = this.held.add(loan)
    this.#lent += count
    this.#bytes += unit.bytes
    this.#loans.push(loan)
    this.#units.push(unit)
    return count
  }

  /** Resolves when `respond` has news for the consumer, or with undefined if the session ends first. */
  borrow(turn: number, now: number): Promise<Lent | undefined> {
    if (turn < this.#turn) return Promise.resolve(turn === this.#turn - 1 ? this.#response : undefined)
    this.#response = undefined
    this.close()
    const { promise, resolve } = Promise.withResolvers<Lent | undefined>()
    // The response also renews the lease on the consumer's side, so it must come well within the lease.
    this.#request = { endsAt: now + Math.min(this.terms.leaseMs / 4, limits.logWaitMsMax / 2), resolve }
    return promise
  }

  /**
   * Responds to the consumer's request, if there is news or the request has waited long enough. `isReading` tells
   * whether further records are about to be read.
   */
  respond(news: GroupNews, now: number, isReading: boolean): boolean {
    const request = this.#request
    if (request === undefined) return false
    const hasNews = this.#loans.length > 0 || news.isActive !== this.#wasActive || this.#hasResumed
    if (!hasNews && now < request.endsAt) return false
    this.#dueAt ??= now
    if (this.pace.isPolling && isReading && this.hasRoom && now - this.#dueAt < limits.logFillMs) return false
    this.#dueAt = undefined
    const resumed = this.#hasResumed && { isResumed: true as const }
    this.#hasResumed = false
    this.#response = { ...news, ...resumed, loans: this.#loans, data: blocksOfUnits(this.#units) }
    this.#wasActive = news.isActive
    this.#turn++
    this.#request = undefined
    this.dropUnsent()
    request.resolve(this.#response)
    return true
  }

  /** Forgets the loans that have not been sent. With `isRefunded`, the consumer gets their credit back. */
  dropUnsent({ isRefunded = false } = {}): void {
    if (isRefunded) for (const loan of this.#loans) this.#lent -= new Held().add(loan)
    this.#loans = []
    this.#units = []
    this.#bytes = 0
  }

  close(): void {
    this.#request?.resolve(undefined)
    this.#request = undefined
  }
}
