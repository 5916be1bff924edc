/**
 * Lends records to other members. The dispatcher treats each loan like a local consumer. The visibility timeout of a
 * lent record is slightly longer here than at the borrower. The borrower's timeout therefore expires first.
 */
import type { Invariants } from '../../../base/invariant.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { diskErrors, expecting, operatingErrors } from '../../../base/tasks.ts'
import type { FeedId, GroupSettings, PeerId } from '../../../base/types.ts'
import type { Delivery, DeliveryTarget, LoadedRecord } from '../delivery/delivery.ts'
import type { Dispatcher } from '../delivery/dispatcher.ts'
import type { GroupMessage } from '../journal/message.ts'
import type { NamedRecord } from '../picking/candidate.ts'
import type { Ask, Lend, PickMessage, Returned } from './loans.ts'

export interface LentRecordsOptions {
  clock: Clock
  dispatcher: Dispatcher
  /** The group's settings, which may change at any time. */
  settings: Readonly<Pick<GroupSettings, 'visibilityMs'>>
  send(message: GroupMessage): Promise<unknown>
  /** Adds these records to the backlog, if they are in our slots. */
  readNamed(records: readonly NamedRecord[]): Promise<void>
}

interface Loan extends DeliveryTarget {
  readonly to: PeerId
  concurrency: number
}

export class LentRecords {
  readonly #options: LentRecordsOptions
  readonly #invariants: Invariants
  readonly #loans = new Set<Loan>()
  readonly #lent = new Map<string, { loan: Loan; delivery: Delivery }>()

  constructor(options: LentRecordsOptions, invariants: Invariants) {
    this.#options = options
    this.#invariants = invariants
  }

  /**
   * Answers a borrower's request. We lend only the records that our own consumers have no room for, so the answer may
   * be empty.
   */
  onAsk(to: PeerId, { id, max, runs = false }: Ask): void {
    if (this.#loans.size >= limits.groupLoansMax) return
    const { loan, endIfEmpty } = this.#newLoan(to, id, max, runs)
    queueMicrotask(() => {
      // Stop the dispatcher from adding records to this loan. They would be too late for our answer to the borrower.
      loan.concurrency = 0
      endIfEmpty()
    })
  }

  /** Answers a request for particular records. */
  async onPick(to: PeerId, { id, max, records }: PickMessage): Promise<void> {
    if (this.#loans.size >= limits.groupLoansMax) return
    const { dispatcher, readNamed } = this.#options
    const named = records.map(([feed, seq, index, from]) => ({ feed, seq, index, from }))
    const { loan, endIfEmpty } = this.#newLoan(to, id, 0, false)
    await readNamed(named).catch(expecting(...diskErrors))
    await dispatcher.assign(loan, named, max)
    endIfEmpty()
  }

  #newLoan(to: PeerId, id: number, max: number, runs: boolean): { loan: Loan; endIfEmpty(): void } {
    const { dispatcher } = this.#options
    const lent: LoadedRecord[] = []
    const loan: Loan = {
      to,
      takesRuns: runs,
      concurrency: max,
      push: (loaded) => {
        if (!dispatcher.deliver(loaded.delivery, limits.groupLoanGraceMs)) return
        if (!this.#invariants.check(this.#loans.has(loan), 'loan: an ended loan gets no records')) return
        lent.push(loaded)
        // The dispatcher pushes all records of the loan in this microtask, so send them together in the next one.
        if (lent.length === 1) queueMicrotask(() => this.#sendLend(loan, id, lent))
      },
      onRevoked: (delivery) => {
        this.#lent.delete(idOf(delivery))
        endIfEmpty()
      },
    }
    const endIfEmpty = () => {
      if (dispatcher.assignedCount(loan) > 0 || !this.#loans.delete(loan)) return
      dispatcher.leave(loan, [])
      // Send an empty answer, because the borrower is waiting for one.
      if (lent.length === 0) this.#sendLend(loan, id, lent)
    }
    this.#loans.add(loan)
    dispatcher.join(loan)
    return { loan, endIfEmpty }
  }

  takeBackFromDead(isDead: (peer: PeerId) => boolean): void {
    for (const { loan, delivery } of this.#lent.values())
      if (isDead(loan.to)) this.#options.dispatcher.requeue(delivery)
  }

  onReturn(by: PeerId, { nacks, extensions, keepPlace, rejected }: Returned): void {
    const { dispatcher } = this.#options
    for (const [feed, index, attempt, term, ms] of nacks) {
      const lent = this.#find(by, feed, index, attempt, term)
      if (lent !== undefined) dispatcher.requeue(lent, ms, rejected ? 'rejected' : keepPlace ? 'gone' : 'refused')
    }
    for (const [feed, index, attempt, term, ms] of extensions) {
      const lent = this.#find(by, feed, index, attempt, term)
      if (lent !== undefined) dispatcher.tryExtend(lent, ms + limits.groupLoanGraceMs)
    }
  }

  #find(by: PeerId, feed: FeedId, index: number, attempt: number, term: number): Delivery | undefined {
    const lent = this.#lent.get(`${feed}/${index}`)
    const same = lent?.loan.to === by && lent.delivery.attempt === attempt && lent.delivery.term === term
    return same ? lent.delivery : undefined
  }

  #sendLend(loan: Loan, id: number, lent: readonly LoadedRecord[]): void {
    const { send, dispatcher, settings } = this.#options
    const { visibilityMs } = settings
    for (const { delivery } of lent) this.#lent.set(idOf(delivery), { loan, delivery })
    const records = lent.map(({ delivery, batch: { head } }): Lend['records'][number] => {
      const { slot, feed, index, from, attempt, term } = delivery
      return [slot, feed, head.fields.seq, index, from, attempt, term]
    })
    send({ type: 'lend', to: loan.to, id, visibilityMs, records }).catch((error) => {
      this.#options.clock.tasks.report('lend records', error, operatingErrors)
      for (const { delivery } of lent) dispatcher.requeue(delivery)
    })
  }
}

function idOf({ feed, index }: Delivery): string {
  return `${feed}/${index}`
}
