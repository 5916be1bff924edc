/**
 * Tracks the records that must not be delivered yet, because they are lent or were nacked with a delay. Every member
 * tracks these records for all slots, because any member may take over a slot. A member also tracks its own loans from
 * before a restart, because the borrowers may still have those records.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { FeedId, PeerId } from '../../../base/types.ts'
import type { FeedDeliveries, GroupMessage, SnapshotMessage, UnusedMessage, WaitMessage } from '../journal/message.ts'
import type { Indexes } from '../progress/indexes.ts'

const returnedMs = 1_000
/**
 * How long we keep a borrower's nack or extension that reaches us before the lender's `lend` message. We apply the nack
 * or extension when the `lend` message arrives. The value is an estimate.
 */
const earlyMs = 10_000

export type Ask = Extract<GroupMessage, { type: 'ask' }>
export type PickMessage = Extract<GroupMessage, { type: 'pick' }>
export type Lend = Extract<GroupMessage, { type: 'lend' }>
export type Returned = Extract<GroupMessage, { type: 'return' }>

export type ReceiptUse = NonNullable<WaitMessage['receipts']>[number]

export type Lent = NonNullable<SnapshotMessage['lent']>

/**
 * A borrower's report about one record. If `by` is set, the borrower extended the loan. If `by` is undefined, the
 * borrower gave the record back.
 */
interface BorrowerReport extends Pick<HeldRecord, 'feed' | 'index' | 'by' | 'until'> {
  attempts: number
  reportedAt: number
}

export interface LoansOptions {
  clock: Clock
  mayLend(peer: PeerId, slot: number, term: number): boolean
  onRescheduled(feed: FeedId, index: number, at: number): void
}

/**
 * A record that must not be delivered before the time `until`. If `by` is set, the record is lent to that member.
 * Otherwise the record is waiting for a delay or a visibility timeout to end.
 */
interface HeldRecord {
  slot: number
  feed: FeedId
  index: number
  by: PeerId | undefined
  until: number
  attempts?: number
  /**
   * The same member can borrow this record more than once under the same attempt number. This field is the number of
   * those loans that have not ended. The default is 1.
   */
  loans?: number
  /** Whether the borrower has set `until`. The lender's report of the first timeout is older, but may arrive later. */
  isExtended?: boolean
  /**
   * The member that delivered the record and, if the record was lent, its borrower. If one of these members announces
   * that the delivery has ended, the record may be redelivered before `until`.
   */
  witnesses?: readonly (PeerId | undefined)[]
  /**
   * A second delivery of the same record by another member. This occurs when two members both believed that they held
   * the slot.
   */
  rival?: HeldRecord | undefined
}

export class Loans {
  readonly #options: LoansOptions
  readonly #held = new Map<string, HeldRecord>()
  /** Reports from borrowers that reached us before the lender's `lend` message did. */
  readonly #early = new Map<string, BorrowerReport>()
  #missedAt = Number.NEGATIVE_INFINITY

  constructor(options: LoansOptions) {
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#held.size === 0
  }

  /**
   * The last time at which we failed to track a record, for example because too many records were being tracked. A
   * record that was delivered before this time may be in flight without our knowledge.
   */
  get missedAt(): number {
    return this.#missedAt
  }

  onMissed(): void {
    this.#missedAt = this.#options.clock.now()
  }

  /** Applies a `lend` message. Returns only those of its records that the member `from` was entitled to lend. */
  onLend(from: PeerId, { to, visibilityMs, records }: Lend): Lend['records'] {
    const { clock, mayLend } = this.#options
    const lent = records.filter(([slot, , , , , , term]) => mayLend(from, slot, term))
    const until = clock.now() + visibilityMs
    for (const [slot, feed, , index, , attempts] of lent) {
      const known = this.#held.get(`${feed}/${index}`)
      const isAgain = known?.by === to && known.attempts === attempts && known.until > clock.now()
      const loans = isAgain ? (known.loans ?? 1) + 1 : 1
      this.#hold({ slot, feed, index, by: to, until, attempts, loans })
      const key = keyOf(to, { feed, index, attempts })
      const early = this.#early.get(key)
      // The borrower's nack or extension may have reached us before this `lend` message. Apply it now. Then delete it,
      // so that it does not also affect the record's next loan.
      if (early !== undefined && this.#apply(to, early)) this.#early.delete(key)
    }
    return lent
  }

  heldUntil(feed: FeedId, index: number): number | undefined {
    if (this.#held.size === 0) return undefined
    const until = this.#held.get(`${feed}/${index}`)?.until
    return until !== undefined && until > this.#options.clock.now() ? until : undefined
  }

  onReturn(by: PeerId, { nacks, extensions }: Returned): void {
    for (const returned of nacks) this.#onReturned(by, returned, undefined)
    for (const returned of extensions) this.#onReturned(by, returned, by)
  }

  /**
   * Returns the records that have become deliverable again since the time `since`. That happens when a borrower gives a
   * record back, or when a loan, a delay or a visibility timeout ends.
   */
  returned(since: number): HeldRecord[] {
    const now = this.#options.clock.now()
    return [...this.#held.values()].filter(({ until }) => until > since && until <= now)
  }

  onWait(records: WaitMessage['records'], since: number, from?: PeerId): void {
    const now = this.#options.clock.now()
    for (const [slot, feed, index, ms] of records) {
      const until = since + ms
      const id = `${feed}/${index}`
      if (ms > 0 && until <= now) {
        // This message arrived after its delay had already ended, so another member may have redelivered the record
        // since. Do not end that newer delivery. End the delivery that we track only if the message's author, `from`,
        // made it.
        if (from !== undefined && this.#held.get(id)?.witnesses?.includes(from)) this.#end(feed, index, from)
        continue
      }
      this.#end(feed, index, from)
      const known = this.#held.get(id)
      const isOutElsewhere = known?.witnesses !== undefined
      if (ms === 0 || isOutElsewhere || (known?.isExtended && known.until > now)) continue
      // If the record is on loan, keep the loan, so that the borrower can still extend it or give the record back.
      if (known?.by !== undefined && known.until > now) known.until = Math.max(known.until, until)
      // If `#held` is full, do not track this delay. Making room could evict a loan, and the lent record would then be
      // delivered twice.
      else if (this.#held.size >= limits.groupAttemptsMax) this.onMissed()
      else this.#hold({ slot, feed, index, by: undefined, until })
    }
  }

  /**
   * Call this when the member `from` announces that it has delivered these records. They are not redelivered before the
   * time `until`, even if that member dies.
   */
  onAttempts(feeds: readonly FeedDeliveries[], until: number, from: PeerId): void {
    const now = this.#options.clock.now()
    if (until <= now) return
    for (const [feed, attempts] of feeds)
      for (const [slot, , indexes] of attempts)
        for (const index of indexes) {
          if (this.#held.size >= limits.groupAttemptsMax) {
            this.onMissed()
            return
          }
          this.#end(feed, index, from)
          const known = this.#held.get(`${feed}/${index}`)
          const rival = known?.witnesses !== undefined && known.until > now ? known : undefined
          if (rival !== undefined) rival.rival = undefined
          this.#hold({ slot, feed, index, by: undefined, until, witnesses: [from, known?.by], rival })
        }
  }

  /**
   * Call this when an application has used a receipt to nack a record or to extend its visibility timeout. This also
   * works for a record that is on loan.
   */
  onReceipt([slot, feed, index, ms]: WaitMessage['records'][number], [attempts, isRefused]: ReceiptUse, since: number) {
    const known = this.#held.get(`${feed}/${index}`)
    // The receipt is outdated if the record is now on loan with a higher attempt number.
    if (known?.by !== undefined && (known.attempts ?? attempts) > attempts) return
    const by = isRefused ? undefined : known?.by
    this.#hold({ slot, feed, index, by, until: since + ms, attempts, loans: known?.loans ?? 1 })
  }

  /** Removes the entries of acknowledged records. */
  onDone(feed: FeedId, indexes: Indexes): void {
    if (this.#held.size > 0) for (const index of indexes) this.#held.delete(`${feed}/${index}`)
  }

  /**
   * Makes these records deliverable again. The member `from` had announced their delivery, but no application received
   * them.
   */
  onUnused(records: UnusedMessage['records'], from: PeerId): void {
    for (const [, feed, index] of records) this.#end(feed, index, from)
  }

  onSeek(): void {
    for (const [id, { by }] of this.#held) if (by === undefined) this.#held.delete(id)
  }

  state(isDone: (slot: number, feed: FeedId, index: number) => boolean): Lent {
    const now = this.#options.clock.now()
    return [...this.#held.values()].flatMap(
      ({ slot, feed, index, by, until }): Lent =>
        until <= now || isDone(slot, feed, index) ? [] : [[slot, feed, index, by ?? null, until - now]],
    )
  }

  /**
   * Adds the loans and delays from a snapshot. Records that we already track are skipped. If `isOld` is true, the
   * snapshot was written long ago. Its loans may have ended since, so only its delays are added.
   */
  merge(lent: Lent, since: number, isOld: boolean): void {
    const now = this.#options.clock.now()
    for (const [slot, feed, index, by, ms] of lent) {
      if (this.#held.has(`${feed}/${index}`)) continue
      if (by === null) this.onWait([[slot, feed, index, ms]], since)
      else if (isOld) this.onMissed()
      else this.#hold({ slot, feed, index, by, until: now + ms })
    }
  }

  /** Stops tracking a record if its loan, delay or visibility timeout has ended, or if its borrower is dead. */
  expire(isDead: (peer: PeerId) => boolean): void {
    const { clock, onRescheduled } = this.#options
    const now = clock.now()
    for (const [key, { reportedAt }] of this.#early) if (reportedAt < now - earlyMs) this.#early.delete(key)
    for (const [id, { feed, index, by, until }] of this.#held) {
      const isOver = until <= now
      // Keep an expired entry for another `returnedMs`, so that the method `returned()` can still report that the
      // record has become deliverable again.
      if (isOver ? until > now - returnedMs : by === undefined || !isDead(by)) continue
      this.#held.delete(id)
      if (!isOver) onRescheduled(feed, index, now)
    }
  }

  #onReturned(from: PeerId, [feed, index, attempts, , ms]: Returned['nacks'][number], by: PeerId | undefined): void {
    const reportedAt = this.#options.clock.now()
    const report = { feed, index, attempts, by, until: reportedAt + ms, reportedAt }
    if (!this.#apply(from, report) && this.#early.size < limits.groupAttemptsMax)
      this.#early.set(keyOf(from, report), report)
  }

  /** Applies a borrower's report. Returns false if the borrower is not known to have the record. */
  #apply(from: PeerId, { feed, index, attempts, by, until }: BorrowerReport): boolean {
    const held = this.#held.get(`${feed}/${index}`)
    // Compare the attempt too, because the same member may have borrowed the record again since the report.
    if (held?.by !== from || (held.attempts ?? attempts) !== attempts) return false
    const { slot, loans = 1 } = held
    if (by === undefined && loans > 1) {
      held.loans = loans - 1
      return true
    }
    this.#hold({ slot, feed, index, by, until, attempts, loans, isExtended: by !== undefined })
    this.#options.onRescheduled(feed, index, until)
    return true
  }

  /**
   * Call this when the member `from` no longer has the record in flight. The record normally becomes deliverable again.
   * However, it must still wait in two cases:
   * - Another member also has the record in flight.
   * - The record is on loan. Only the borrower can end a loan.
   */
  #end(feed: FeedId, index: number, from: PeerId | undefined): void {
    if (this.#held.size === 0) return
    const id = `${feed}/${index}`
    const held = this.#held.get(id)
    if (held === undefined || held.by !== undefined) return
    const { witnesses, rival } = held
    // Keep an expired entry, so that the method `returned()` can still report that the record is deliverable again. A
    // queue's `receive()` calls that method before it concludes that the queue is empty.
    if (held.attempts !== undefined && held.until <= this.#options.clock.now()) return
    if (witnesses !== undefined && !witnesses.includes(from)) {
      if (rival?.witnesses?.includes(from)) held.rival = undefined
    } else if (rival === undefined) this.#held.delete(id)
    else this.#held.set(id, rival)
  }

  #hold(held: HeldRecord): void {
    const id = `${held.feed}/${held.index}`
    this.#held.delete(id)
    this.#held.set(id, held)
    if (this.#held.size <= limits.groupAttemptsMax) return
    this.#held.delete(this.#held.keys().next().value as string)
    this.onMissed()
  }
}

function keyOf(by: PeerId, { feed, index, attempts }: Pick<BorrowerReport, 'feed' | 'index' | 'attempts'>): string {
  return `${by} ${feed}/${index}/${attempts}`
}
