/**
 * One member of a share group in one partition. It is a consumer of a shared group, whose borrowed records wait in an
 * inbox, and are locked once the member has fetched them. See docs/internals/logs.md, "Share groups".
 */
import { limits } from '../../../base/limits.ts'
import { brokerErrors } from '../../../broker/errors.ts'
import { type Borrower, type Loan, type OffsetRange, SharingRefused } from '../../../broker/log-groups.ts'
import type { BrokerPartition } from '../../../broker/logs.ts'
import { fail } from '../errors.ts'
import type { Session } from '../session.ts'
import { Inbox, type Room, type Taken } from './inbox.ts'
import { type Ack, type Acquired, ackTypes, Locks } from './locks.ts'
import type { ShareSettings } from './settings.ts'

export interface Member {
  readonly session: Session
  readonly group: string
  readonly clientId: string
  readonly settings: ShareSettings
  /** Whether the inboxes of the member's partitions can take more records. */
  readonly hasRoom: boolean
  /** Called when the inbox has grown or shrunk by this size. */
  onInbox(bytes: number): void
  /** Called when there may be records or an error to fetch. */
  onNews(): void
}

/** After any of these, the leader takes the records back by itself. */
const settleErrors = [...brokerErrors, (error: unknown) => error instanceof SharingRefused]

export class SharePartition {
  /** Set when this consumer cannot go on. Its locks have then ended. */
  ended: { readonly error: unknown } | undefined
  /** True from the end of a pause until the leader responds, or the fetch ends. */
  isResuming = false
  readonly #member: Member
  readonly #borrower: Borrower
  readonly #inbox = new Inbox()
  readonly #locks = new Locks()
  /** While the member does not fetch, the leader must lend its records to other members. */
  #isPaused = false

  constructor(member: Member, partition: BrokerPartition) {
    const { session, group, clientId, settings } = member
    const { remoteHost, remotePort } = session.client.ends
    const terms = {
      mode: 'shared',
      ...{ name: clientId, leaseMs: limits.kafkaShareLeaseMs, priority: 0, countsLoss: false },
      ...{ unackedMax: limits.logUnackedMax, consumersMax: limits.logGroupMembersMax, takesBatches: true },
      about: { protocol: 'Kafka', address: `${remoteHost}:${remotePort}` },
    } as const
    this.#member = member
    this.#borrower = partition.shareGroups.borrower(
      { group, terms, start: settings.start, isTemporary: false },
      {
        hasRoom: () => member.hasRoom,
        pace: () => ({
          unackedMax: this.#isPaused ? 0 : terms.unackedMax,
          groupUnackedMax: member.settings.locksMax,
          readsUncommitted: member.settings.readsUncommitted,
          mayOvertake: true,
          isPolling: true,
        }),
        onLent: (loans, { isResumed }) => this.#onLent(loans, isResumed === true),
        onEnded: (error) => this.#end(error),
      },
    )
    this.#borrower.open().catch((error) => this.#end(error))
  }

  get hasLocks(): boolean {
    return !this.#locks.isEmpty
  }

  /** Without a lease, the leader may have lent the same records to another member. */
  get hasRecords(): boolean {
    return this.#inbox.records > 0 && this.#borrower.hasLease
  }

  /** Asks the leader for enough records to fill the inbox up to `records`. */
  want(records: number): void {
    const missing = records - this.#inbox.records - this.#borrower.credit
    const wasPaused = this.#isPaused
    this.#isPaused = false
    this.isResuming ||= wasPaused
    // A grant also tells the leader that the pause has ended.
    if (missing > 0 || wasPaused) this.#borrower.grant(Math.max(1, missing))
    this.#borrower.resume()
  }

  /** Returns the records of the inbox to the group, which does not count as a delivery. */
  pause(): void {
    if (!this.#isPaused) this.#borrower.grant(1)
    this.#isPaused = true
    this.#giveBack(this.#changing(() => this.#inbox.clear()))
  }

  acquire(room: Room, now: number): Taken {
    const taken = this.#changing(() => this.#inbox.take(room, this.#member.settings.deliveriesMax))
    this.#locks.add(taken.acquired, now + this.#member.settings.lockMs)
    this.#giveBack(taken.surplus)
    return taken
  }

  /** Resolves when the outcomes are committed. Changes nothing unless the member has locks on all the records. */
  async acknowledge(acks: readonly Ack[], now: number): Promise<void> {
    this.expire(now)
    if (!acks.every(({ range }) => this.#locks.has(range))) failUnlocked()
    const take = (...types: number[]) =>
      this.#locks.take(acks.flatMap(({ type, range }) => (types.includes(type) ? [range] : [])))
    if (acks.some(({ type }) => type === ackTypes.renew) && !this.#borrower.hasLease) fail('NOT_LEADER_OR_FOLLOWER')
    this.#locks.add(take(ackTypes.renew), now + this.#member.settings.lockMs)
    await this.#settle(take(ackTypes.gap, ackTypes.accept, ackTypes.reject), take(ackTypes.release))
  }

  /** Releases the records whose locks have ended by this time. */
  expire(now: number): void {
    this.#inBackground(this.#settle([], this.#locks.takeExpired(now)))
  }

  /** Releases all records, and leaves the group. Never rejects. */
  leave(): Promise<void> {
    this.expire(Number.POSITIVE_INFINITY)
    this.#changing(() => this.#inbox.clear())
    this.#isPaused = true
    this.ended ??= { error: new SharingRefused('expired') }
    return this.#borrower.leave()
  }

  /** A released record that has reached the delivery limit is finished, like a rejected record. */
  #settle(done: readonly Acquired[], released: readonly Acquired[]): Promise<unknown> | undefined {
    if (done.length + released.length === 0) return undefined
    const isSpent = ({ deliveries }: Acquired) => deliveries >= this.#member.settings.deliveriesMax
    const finished = [...done, ...released.filter(isSpent)].map(({ range }) => range)
    const returned = released.filter((each) => !isSpent(each))
    return Promise.all([
      finished.length > 0 && this.#borrower.ack(finished),
      ...returned.map(({ range, deliveries: failures }) =>
        this.#borrower.giveBack({ ranges: [range], delayMs: 0, isFailure: true, failures }),
      ),
    ])
  }

  #giveBack(ranges: readonly OffsetRange[]): void {
    if (ranges.length > 0) this.#inBackground(this.#borrower.giveBack({ ranges, delayMs: 0, isFailure: false }))
  }

  #inBackground(settling: Promise<unknown> | undefined): void {
    this.#member.session.scope.clock.tasks.run("release a share group's records", settling, settleErrors)
  }

  #onLent(loans: readonly Loan[], isResumed: boolean): void {
    // An empty response can be older than the end of the pause.
    if (this.ended !== undefined || (this.isResuming && !isResumed && loans.length === 0)) return
    this.#changing(() => this.#inbox.add(loans))
    const wasResuming = this.isResuming
    this.isResuming = false
    if (this.#inbox.records > 0 || wasResuming) this.#member.onNews()
  }

  #end(error: unknown): void {
    this.ended ??= { error }
    this.#locks.takeExpired(Number.POSITIVE_INFINITY)
    this.#changing(() => this.#inbox.clear())
    this.#member.onNews()
  }

  #changing<R>(change: () => R): R {
    const { bytes } = this.#inbox
    const result = change()
    if (this.#inbox.bytes !== bytes) this.#member.onInbox(this.#inbox.bytes - bytes)
    return result
  }
}

export function failUnlocked(): never {
  return fail('INVALID_RECORD_STATE', 'The member has no lock on some of the records. The lock may have expired.')
}
