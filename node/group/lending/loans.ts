/**
 * Records that must not be delivered yet, because they are lent or were refused with a delay. Every member keeps this:
 * it may take the slot over, or have lent records in an earlier run.
 */
import { limits } from '../../limits.ts'
import type { Clock } from '../../ports.ts'
import type { FeedId, PeerId } from '../../types.ts'
import type { FeedDeliveries, GroupMessage, SnapshotMessage, UnusedMessage, WaitMessage } from '../journal/message.ts'
import type { Indexes } from '../progress/indexes.ts'

const returnedMs = 1_000
/** The lender's message comes by then (guess). */
const earlyMs = 10_000

export type Ask = Extract<GroupMessage, { type: 'ask' }>
export type Lend = Extract<GroupMessage, { type: 'lend' }>
export type Returned = Extract<GroupMessage, { type: 'return' }>

export type ReceiptUse = NonNullable<WaitMessage['receipts']>[number]

export type Lent = NonNullable<SnapshotMessage['lent']>

/** A borrower extended its loan, or returned the record (`by` undefined). */
interface BorrowerReport extends Pick<HeldRecord, 'feed' | 'index' | 'by' | 'until'> {
  attempts: number
  reportedAt: number
}

export interface LoansOptions {
  clock: Clock
  mayLend(peer: PeerId, slot: number, term: number): boolean
  onRescheduled(feed: FeedId, index: number, at: number): void
}

/** A record that is lent, or that was refused with a delay (`by` undefined). */
interface HeldRecord {
  slot: number
  feed: FeedId
  index: number
  by: PeerId | undefined
  until: number
  attempts?: number
  /** Loans of the same attempt to the same borrower that are not returned yet. Default 1. */
  loans?: number
  /** The members that know what became of the record: who handed it out, and who had borrowed it by then. */
  witnesses?: readonly (PeerId | undefined)[]
  /** The record as another member had handed it out. Both took the slot for theirs. */
  rival?: HeldRecord | undefined
}

export class Loans {
  readonly #options: LoansOptions
  readonly #held = new Map<string, HeldRecord>()
  /** Reports that overtook the lender's message. */
  readonly #early = new Map<string, BorrowerReport>()
  #missedAt = Number.NEGATIVE_INFINITY

  constructor(options: LoansOptions) {
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#held.size === 0
  }

  /** When a record was last left out or forgotten. Records that were handed out before may be out, and not be here. */
  get missedAt(): number {
    return this.#missedAt
  }

  onMissed(): void {
    this.#missedAt = this.#options.clock.now()
  }

  /** Returns the records that the member may lend. */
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
      // The report applies to this loan, not to the next one.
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

  /** Records that were returned since then, or whose time ended, and that can be delivered again. */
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
        // The time was over before we heard of it. Somebody else may have the record by now.
        if (from !== undefined && this.#held.get(id)?.witnesses?.includes(from)) this.#end(feed, index, from)
        continue
      }
      this.#end(feed, index, from)
      const known = this.#held.get(id)
      const isOutElsewhere = known?.witnesses !== undefined
      if (ms === 0 || isOutElsewhere) continue
      // A loan stays a loan, so that its borrower can extend and return it.
      if (known?.by !== undefined && known.until > now) known.until = Math.max(known.until, until)
      // Room is kept for loans, because a lent record would be done twice.
      else if (this.#held.size >= limits.groupAttemptsMax) this.onMissed()
      else this.#hold({ slot, feed, index, by: undefined, until })
    }
  }

  /** The records that this member handed out stay out until then, whatever happens to it. */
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

  /** The record was refused or extended by the receipt of this attempt, perhaps while it was lent. */
  onReceipt([slot, feed, index, ms]: WaitMessage['records'][number], [attempts, isRefused]: ReceiptUse, since: number) {
    const known = this.#held.get(`${feed}/${index}`)
    // Somebody has borrowed it since.
    if (known?.by !== undefined && (known.attempts ?? attempts) > attempts) return
    const by = isRefused ? undefined : known?.by
    this.#hold({ slot, feed, index, by, until: since + ms, attempts, loans: known?.loans ?? 1 })
  }

  /** Frees the room of records that are done. */
  onDone(feed: FeedId, indexes: Indexes): void {
    if (this.#held.size > 0) for (const index of indexes) this.#held.delete(`${feed}/${index}`)
  }

  /** This member did not make these attempts, so nobody has the records from it. */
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

  /** Adds loans from a snapshot, unless we know better. `isOld`: they may be over. */
  merge(lent: Lent, since: number, isOld: boolean): void {
    const now = this.#options.clock.now()
    for (const [slot, feed, index, by, ms] of lent) {
      if (this.#held.has(`${feed}/${index}`)) continue
      if (by === null) this.onWait([[slot, feed, index, ms]], since)
      else if (isOld) this.onMissed()
      else this.#hold({ slot, feed, index, by, until: now + ms })
    }
  }

  /** Ends loans that are over, or whose borrower is dead. */
  expire(isDead: (peer: PeerId) => boolean): void {
    const { clock, onRescheduled } = this.#options
    const now = clock.now()
    for (const [key, { reportedAt }] of this.#early) if (reportedAt < now - earlyMs) this.#early.delete(key)
    for (const [id, { feed, index, by, until }] of this.#held) {
      const isOver = until <= now
      // `returned` still needs those that ended just now.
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

  /** False if the borrower is not known to have the record. */
  #apply(from: PeerId, { feed, index, attempts, by, until }: BorrowerReport): boolean {
    const held = this.#held.get(`${feed}/${index}`)
    // It may have borrowed the record once more since.
    if (held?.by !== from || (held.attempts ?? attempts) !== attempts) return false
    const { slot, loans = 1 } = held
    if (by === undefined && loans > 1) {
      held.loans = loans - 1
      return true
    }
    this.#hold({ slot, feed, index, by, until, attempts, loans })
    this.#options.onRescheduled(feed, index, until)
    return true
  }

  /** This member has the record no longer. What others have stays out, and a loan ends when its borrower says so. */
  #end(feed: FeedId, index: number, from: PeerId | undefined): void {
    if (this.#held.size === 0) return
    const id = `${feed}/${index}`
    const held = this.#held.get(id)
    if (held === undefined || held.by !== undefined) return
    const { witnesses, rival } = held
    // `returned` still needs a record that came back just now.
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
