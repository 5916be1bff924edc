/**
 * Runs transactions across partitions with two-phase commit. The decision is committed to the journal first, together
 * with the transaction's offsets. Markers then go to the partitions, and the next coordinator repeats that step if this
 * peer fails. See docs/internals/logs.md, "Transactions".
 */

import { waitAtMost } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { expecting } from '../../base/tasks.ts'
import { encodeMarker } from '../../base/wire/block.ts'
import type { Journal } from './journal.ts'
import type { PartitionKey } from './member.ts'
import type { CommittedOffset, Offsets } from './offsets.ts'
import { coordinatorErrors, refuse } from './refusal.ts'

export interface ProducerRef {
  readonly producer: number
  readonly epoch: number
}

/** Identifies a transactional producer. `id` is the name that the application chose, which outlives its processes. */
export interface TransactionRef extends ProducerRef {
  readonly id: string
}

/** With `transaction`, the request is refused unless the producer's latest transaction has that number. */
export type NumberedRef = TransactionRef & { readonly transaction?: number | undefined }

export type StartRequest = TransactionRef & { readonly timeoutMs: number; readonly requestId?: string }

export interface StoredTransaction extends TransactionRef {
  /** The producer before its epoch was last raised. It is kept so that a repeated request can be recognised. */
  readonly previous?: ProducerRef | undefined
  /** The id of the request that started this producer, so that a second copy of the request does not fence it. */
  readonly startedBy?: string | undefined
  readonly timeoutMs: number
  /** The number of the current or last transaction. */
  readonly number: number
  readonly state: 'none' | 'open' | 'ending' | 'ended'
  readonly outcome?: 'commit' | 'abort' | undefined
  /** The producer that the markers name. */
  readonly marked?: ProducerRef | undefined
  readonly partitions: readonly PartitionKey[]
  /** The offsets that the transaction commits, by group. They share a log with the decision, so need no markers. */
  readonly offsets: readonly (readonly [group: string, offsets: readonly CommittedOffset[]])[]
  readonly startedAt: number
  readonly changedAt: number
}

export interface TransactionsParts {
  readonly journal: Journal
  readonly offsets: Offsets
  readonly clock: Clock
  /** A monotonic clock. Timeouts also use it, because a stored start may come from a clock that was ahead. */
  readonly steady: Clock
  newProducer(): number
  append(partition: PartitionKey, marker: Uint8Array): Promise<unknown>
}

/** The key `transaction/NAMESPACE/ID` has the id's producer and the state of its transaction. */
export const transactionPrefix = 'transaction/'
/**
 * An epoch is a 16-bit number. The highest value is reserved for the markers that end a producer's last transaction.
 */
const epochMax = 2 ** 15 - 2

export class Transactions {
  readonly #parts: TransactionsParts
  /** The id that was used least recently comes first. */
  readonly #all = new Map<string, StoredTransaction>()
  /** The transactions that are open or ending. */
  readonly #active = new Map<string, StoredTransaction>()
  /** For each open transaction, the time on the monotonic clock at which this coordinator learned of it. */
  readonly #seenAt = new Map<string, number>()
  /** For each transaction whose markers are being written, a promise that resolves after the current attempt. */
  readonly #ending = new Map<string, Promise<void>>()

  constructor(parts: TransactionsParts) {
    this.#parts = parts
  }

  restore(stored: unknown): void {
    this.#set(stored as StoredTransaction)
  }

  list(isUnfinished: boolean): StoredTransaction[] {
    return [...(isUnfinished ? this.#active : this.#all).values()]
  }

  /** Returns the partitions for which an open transaction has offsets of the group. */
  pendingOf(group: string): PartitionKey[] {
    const pending = [...this.#active.values()].flatMap(({ offsets }) => offsets.filter(([its]) => its === group))
    return pending.flatMap(([, offsets]) => offsets.map(({ partition }) => partition))
  }

  /** Returns the number of the id's open transaction, or else of its last transaction. */
  numberOf(id: string): number {
    return this.#all.get(id)?.number ?? 0
  }

  /** Gives open transactions the offsets of a later commit, so that they cannot move the group back. */
  overtakeOffsets(group: string, committed: readonly CommittedOffset[]): void {
    const later = new Map(committed.map((each) => [each.partition, each]))
    for (const known of [...this.#active.values()]) {
      const staged = new Map(known.offsets).get(group) ?? []
      if (!staged.some(({ partition }) => later.has(partition))) continue
      const replaced = staged.map((each) => later.get(each.partition) ?? each)
      this.#save({ ...known, offsets: [...new Map(known.offsets).set(group, replaced)] })
    }
  }

  /**
   * Gives the id to a new producer, and fences and aborts the previous producer. If the request has a `producer` of 0
   * or more, the current producer asks for a new epoch instead.
   */
  async start(request: StartRequest): Promise<ProducerRef> {
    const { id, timeoutMs, requestId: startedBy } = request
    await this.#awaitMarkers(id)
    const known = this.#settled(id)
    if (known === undefined) {
      if (this.#all.size >= limits.coordinatorTransactionsMax) this.#forgetOldest()
      const empty = { number: 0, state: 'none', partitions: [], offsets: [], startedAt: 0 } as const
      return this.#save({ ...empty, id, timeoutMs, startedBy, producer: this.#parts.newProducer(), epoch: 0 })
    }
    if (startedBy !== undefined && known.startedBy === startedBy) return known
    const isRenewal = request.producer >= 0
    if (isRenewal && !isSame(request, known)) {
      if (!isSame(request, known.previous) || known.state === 'open') refuse('fenced-producer')
      return known
    }
    const previous = isRenewal ? refOf(known) : undefined
    const next = { ...known, ...this.#raised(known), timeoutMs, startedBy, previous }
    if (known.state !== 'open') return this.#save({ ...next, state: 'none', outcome: undefined })
    this.#decide(next, 'abort', { producer: known.producer, epoch: known.epoch + 1 })
    await this.#awaitMarkers(id)
    const ended = this.#all.get(id)
    if (ended?.state === 'ended' && isSame(next, ended)) this.#save({ ...ended, state: 'none', outcome: undefined })
    return next
  }

  /**
   * Adds partitions to the producer's transaction, and begins a transaction if necessary. If `adds` is false, only
   * checks that they were added. Returns the number of the transaction.
   */
  async add(request: TransactionRef & { partitions: readonly PartitionKey[]; adds: boolean }): Promise<number> {
    await this.#awaitMarkers(request.id)
    const known = ownedBy(this.#settled(request.id), request)
    const partitions = [...new Set([...known.partitions, ...request.partitions])]
    if (known.state === 'open' && partitions.length === known.partitions.length) return known.number
    if (!request.adds) refuse('transaction-state')
    const begun = { state: 'open', outcome: undefined, number: known.number + 1, startedAt: this.#now } as const
    return this.#saveWithinLimit({ ...known, ...(known.state !== 'open' && begun), partitions }).number
  }

  /** Adds offsets to the open transaction. Call `add` first. */
  addOffsets(request: NumberedRef, group: string, added: readonly CommittedOffset[]): void {
    const known = ownedBy(this.#all.get(request.id), request)
    if (known.state !== 'open') refuse('transaction-state')
    checkNumber(known, request)
    const groups = new Map(known.offsets)
    const merged = new Map([...(groups.get(group) ?? []), ...added].map((each) => [each.partition, each]))
    this.#saveWithinLimit({ ...known, offsets: [...groups.set(group, [...merged.values()])] })
  }

  /**
   * Commits or aborts the transaction, and returns the producer for the next transaction. With `raisesEpoch`, that
   * producer has a new epoch, so that a delayed request cannot affect the next transaction.
   */
  async end(request: NumberedRef & { outcome: 'commit' | 'abort'; raisesEpoch: boolean }): Promise<ProducerRef> {
    const { id, outcome, raisesEpoch } = request
    await this.#awaitMarkers(id)
    const found = this.#all.get(id)
    if (found !== undefined && isSame(request, found)) checkNumber(found, request)
    const asBefore = raisesEpoch ? found?.previous : found
    const isRepeat = found?.outcome === outcome && isSame(request, asBefore)
    if (raisesEpoch && !isRepeat && found?.outcome !== undefined && isSame(request, asBefore))
      refuse('transaction-state')
    const next = isRepeat ? found : this.#end(ownedBy(this.#settled(id), request), request)
    // Wait for the markers, so that consumers can read the records when the producer learns of the commit.
    await this.#awaitMarkers(id)
    return next
  }

  /**
   * Takes over an id from the superseded coordinator whose log has the id `log`, and aborts the id's open transaction.
   * If the id has another producer here, an unfinished transaction is ended under the id `ID@LOG`.
   */
  adopt(other: StoredTransaction, log: string): void {
    const own = this.#all.get(other.id)
    const id = own === undefined ? other.id : `${other.id}@${log}`
    if (own?.producer === other.producer || this.#all.has(id)) return
    // An unfinished transaction is exempt from the limit, because it would otherwise block readers for ever.
    if (other.state === 'open') this.#end({ ...other, id }, { outcome: 'abort', raisesEpoch: true })
    else if (other.state === 'ending') this.#finishSoon(this.#save({ ...other, id }))
    else if (own === undefined && this.#all.size < limits.coordinatorTransactionsMax) this.#save(other)
  }

  /** Aborts the transactions that have timed out, and retries the markers that have failed. */
  tick(): void {
    for (const known of this.#active.values()) {
      if (known.state === 'ending') this.#finishSoon(known)
      else if (this.#ageOf(known) > known.timeoutMs) this.#end(known, { outcome: 'abort', raisesEpoch: true })
    }
  }

  /** Forgets the ids that have not been used for a long time. */
  sweep(): void {
    for (const { id, changedAt } of this.#all.values()) {
      if (!this.#active.has(id) && this.#now - changedAt >= limits.coordinatorKeepMs) this.#forget(id)
    }
  }

  /** Throws if every id has an unfinished transaction. */
  #forgetOldest(): void {
    this.#forget(this.#all.keys().find((id) => !this.#active.has(id)) ?? refuse('full'))
  }

  #forget(id: string): void {
    this.#all.delete(id)
    this.#parts.journal.write([transactionPrefix + id, undefined])
  }

  get #now(): number {
    return this.#parts.clock.now()
  }

  /** `startedAt` may lie in the future, if it is from another coordinator or if the clock was set back. */
  #ageOf({ id, startedAt }: StoredTransaction): number {
    const now = this.#parts.steady.now()
    return Math.max(this.#now - startedAt, now - (this.#seenAt.get(id) ?? now))
  }

  #end(
    known: StoredTransaction,
    { outcome, raisesEpoch }: { outcome: 'commit' | 'abort'; raisesEpoch: boolean },
  ): StoredTransaction {
    // With `raisesEpoch`, the producer does not know whether its failed writes have begun a transaction.
    if (known.state !== 'open' && !(raisesEpoch && outcome === 'abort')) refuse('transaction-state')
    const next = raisesEpoch ? { ...known, ...this.#raised(known), previous: refOf(known) } : known
    return this.#decide(next, outcome, { producer: known.producer, epoch: known.epoch + Number(raisesEpoch) })
  }

  #decide(known: StoredTransaction, outcome: 'commit' | 'abort', marked: ProducerRef): StoredTransaction {
    const { offsets, journal } = this.#parts
    const committed = outcome === 'commit' ? known.offsets.flatMap((each) => offsets.commit(...each, this.#now)) : []
    const ending = { ...known, state: 'ending', outcome, marked, offsets: [], changedAt: this.#now } as const
    this.#set(ending)
    journal.write([transactionPrefix + ending.id, ending], ...committed)
    this.#finishSoon(ending)
    return ending
  }

  #finishSoon(ending: StoredTransaction): void {
    if (this.#ending.has(ending.id)) return
    const attempt = this.#finish(ending).catch(
      this.#parts.clock.tasks.reporting('end a transaction', [...coordinatorErrors, isError]),
    )
    this.#ending.set(
      ending.id,
      attempt.finally(() => this.#ending.delete(ending.id)),
    )
  }

  async #finish(ending: StoredTransaction): Promise<void> {
    const { journal, append } = this.#parts
    const { written } = journal
    if (journal.isDirty) await journal.confirmed()
    if (!journal.isCurrent || !journal.checkCommitted(written)) return
    const { marked = ending, number: transaction, outcome: marker } = ending
    const block = encodeMarker({ ...refOf(marked), transaction, marker }, Math.floor(this.#now))
    const mark = (partition: PartitionKey) => append(partition, block).catch(expecting('NoLog'))
    await Promise.all(ending.partitions.map(mark))
    this.#save({ ...ending, state: 'ended', marked: undefined, partitions: [] })
  }

  /** Returns the id's state. Throws if the id's previous transaction is still ending. */
  #settled(id: string): StoredTransaction | undefined {
    const known = this.#all.get(id)
    return known?.state === 'ending' ? refuse('busy') : known
  }

  async #awaitMarkers(id: string): Promise<void> {
    const ending = this.#ending.get(id)
    if (ending !== undefined) await waitAtMost(this.#parts.clock, limits.logLeaseMs, ending)
  }

  #raised({ producer, epoch }: ProducerRef): ProducerRef {
    return epoch < epochMax ? { producer, epoch: epoch + 1 } : { producer: this.#parts.newProducer(), epoch: 0 }
  }

  #saveWithinLimit(transaction: StoredTransaction): StoredTransaction {
    const count = transaction.offsets.reduce((sum, [, offsets]) => sum + offsets.length, 0)
    // Each offset becomes a record that also has the group's name twice.
    const names = transaction.offsets.reduce((sum, [group, offsets]) => sum + 2 * group.length * offsets.length, 0)
    const bytes = JSON.stringify(transaction).length + names
    if (count > limits.coordinatorCommitMax || bytes > limits.coordinatorGroupBytesMax) refuse('full')
    return this.#save(transaction)
  }

  #save(transaction: Omit<StoredTransaction, 'changedAt'>): StoredTransaction {
    const stored = { ...transaction, changedAt: this.#now }
    this.#set(stored)
    this.#parts.journal.write([transactionPrefix + stored.id, stored])
    return stored
  }

  #set(stored: StoredTransaction): void {
    this.#all.delete(stored.id)
    this.#all.set(stored.id, stored)
    if (stored.state === 'open' || stored.state === 'ending') this.#active.set(stored.id, stored)
    else this.#active.delete(stored.id)
    if (stored.state !== 'open') this.#seenAt.delete(stored.id)
    else if (!this.#seenAt.has(stored.id)) this.#seenAt.set(stored.id, this.#parts.steady.now())
  }
}

function ownedBy(known: StoredTransaction | undefined, request: ProducerRef): StoredTransaction {
  if (known === undefined || ![known.producer, known.previous?.producer].includes(request.producer))
    refuse('unknown-producer')
  return isSame(request, known) ? known : refuse('fenced-producer')
}

function isSame(a: ProducerRef, b: ProducerRef | undefined): boolean {
  return a.producer === b?.producer && a.epoch === b.epoch
}

export function refOf({ producer, epoch }: ProducerRef): ProducerRef {
  return { producer, epoch }
}

function checkNumber({ number }: StoredTransaction, { transaction = number }: NumberedRef): void {
  if (transaction !== number) refuse('other-transaction')
}
