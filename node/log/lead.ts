/**
 * The leader's write path for one partition. It checks the conditions of appends (`expect`), seals records into
 * batches, and responds to publishers when their records are committed. A leader changes the voters by starting a new
 * term, and its queued records carry over into that term. "Rule N" in the comments refers to the numbered list in
 * docs/architecture/logs.md, "Electing a leader".
 */
import type { FeedWriter } from '../feed/writer.ts'
import { limits } from '../limits.ts'
import type { Clock, Timer } from '../ports.ts'
import type { Recipients } from '../sync/broadcast.ts'
import type { PeerId } from '../types.ts'
import { BodyBuilder, type RecordInput, recordSize } from '../wire/body.ts'
import type { Batch } from '../wire/head.ts'
import { type BatchNotes, encodeNotes, nothingRemoved, type Removal, type Run, removesMore } from './batch-notes.ts'
import { reachedByMajority } from './majority.ts'
import type { AppendItem, AppendOutcome, RegisterRequest } from './message.ts'
import type { Opening } from './opening.ts'
import type { Position } from './position.ts'
import { QuickVoters } from './quick-voters.ts'
import type { Register, RegisterChange } from './registers.ts'
import type { ReplicaId } from './replica-id.ts'
import type { StoredChain } from './stored-chain.ts'

/** A request to append records. They come from one publisher, and are ordered by sequence number. */
export interface Append {
  readonly publisher: string
  readonly floor: number
  readonly items: readonly (AppendItem & { readonly record: Omit<RecordInput, 'time'> })[]
}

type Item = Append['items'][number]

export type OnOutcomes = (outcomes: AppendOutcome[]) => void

export interface LeadOptions {
  readonly stored: StoredChain
  readonly clock: Pick<Clock, 'after' | 'now'>
  stamp(): { time: number; tick: number }
  /** Sends a batch to the other replicas. This is called before the leader writes the batch to its own disk. */
  send(batch: Batch, isPatient: boolean, recipients: Recipients): ReadonlySet<PeerId>
  announce(batch: Batch, sent: ReadonlySet<PeerId>): void
  write(batch: Batch): Promise<void>
  /** Called when a batch could not be written to disk. The replica then steps down. */
  onFailed(error: unknown): void
  onCommitted(): void
}

interface Answer {
  /** The response is sent when all records before this offset are committed. */
  readonly end: number
  readonly outcome: AppendOutcome
  readonly onOutcomes: OnOutcomes
}

class OpenBatch {
  readonly body = new BodyBuilder()
  readonly runs: Run[] = []
  readonly keys: (string | undefined)[] = []
  readonly changes: RegisterChange[] = []
  bytes = 0

  get count(): number {
    return this.keys.length
  }

  hasRoom(bytes: number, count: number): boolean {
    return (
      this.count + count < limits.batchRecordsMax && (this.count === 0 || this.bytes + bytes <= limits.batchBytesMax)
    )
  }

  add({ publisher, floor }: Append, number: number, record: Omit<RecordInput, 'time'>, bytes: number): void {
    this.body.add(record, bytes)
    this.bytes += bytes
    this.keys.push(record.key)
    const last = this.runs.at(-1)
    if (last?.publisher === publisher && last.first + last.count === number)
      this.runs[this.runs.length - 1] = { ...last, count: last.count + 1, floor }
    else this.runs.push({ publisher, first: number, count: 1, floor })
  }
}

export class Lead {
  readonly #options: LeadOptions
  #opening: Opening | undefined
  #writer: FeedWriter | undefined
  #queue: OpenBatch[] = []
  #queuedBytes = 0
  #answers: Answer[] = []
  /** Each `act` is called when batch number `seq` of this leader's feed is committed. */
  #confirming: { seq: number; act: () => void }[] = []
  /** How many batches of this leader's feed each replica has acknowledged (Raft's matchIndex). */
  #held = new Map<ReplicaId, number>()
  #quickVoters: QuickVoters | undefined
  #sealed = 0
  /**
   * The number of bytes sent since the leader last asked the replicas for an immediate confirmation. The leader uses
   * those confirmations for flow control.
   */
  #unaskedBytes = 0
  #committed = 0
  /** The commit position that the leader announced to the replicas in its latest batch. */
  #announced: Position | undefined
  /** The retention offsets that were committed when the leader sealed its latest batch. */
  #announcedRemoval = nothingRemoved
  #writing: Promise<void> | undefined
  #announceTimer: Timer | undefined
  #isPaused = true
  #isOver = false
  /** The standbys are replicas that do not vote. While a standby is connected, a commit also waits for it. */
  standbys: readonly ReplicaId[] = []

  constructor(options: LeadOptions) {
    this.#options = options
  }

  get opening(): Opening | undefined {
    return this.#opening
  }

  /** The number of batches in this leader's feed. */
  get length(): number {
    return this.#sealed
  }

  get isOpeningCommitted(): boolean {
    return this.#committed > 0
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** The replicas that have acknowledged at least one batch of this leader's feed. */
  get holders(): ReplicaId[] {
    return [...this.#held.keys()]
  }

  heldBy(replica: ReplicaId): number {
    return this.#held.get(replica) ?? 0
  }

  /**
   * Whether the replica is keeping up with the leader. A replica that has yet to acknowledge only the most recent
   * batches still counts as caught up.
   */
  isCaughtUp(replica: ReplicaId): boolean {
    return this.heldBy(replica) >= Math.max(1, Math.min(this.#sealed - 1, this.#quickVoters?.caughtUpSeq ?? 0))
  }

  /**
   * Starts the feed for a new term. The feed continues the log after the last batch that this replica has, even if that
   * batch is not committed (rule 4 in logs.md).
   */
  open(opening: Opening, writer: FeedWriter): void {
    this.#opening = opening
    this.#writer = writer
    this.#held = new Map()
    this.#quickVoters = new QuickVoters(opening)
    this.#sealed = 0
    this.#committed = 0
    this.#announced = undefined
    this.#isPaused = false
    this.#confirming = this.#confirming.map(({ act }) => ({ seq: 1, act }))
    this.#run()
  }

  /** Stops sealing batches until the next `open`. Resolves when all sealed batches are on the local disk. */
  async pause(): Promise<void> {
    this.#isPaused = true
    await this.#writing
  }

  /** Drops all uncommitted work. Publishers resend their unanswered records to the next leader. */
  end(): void {
    this.#isOver = true
    this.#announceTimer?.cancel()
    this.#queue = []
    this.#answers = []
    this.#confirming = []
    this.#options.stored.rollBack()
  }

  /** False while the write queue is full. */
  get hasRoom(): boolean {
    return this.#queuedBytes < limits.publishQueueBytesMax
  }

  /**
   * Queues the records for appending, and passes their results to `onOutcomes` later. Throws `RecordTooLarge` if a
   * record exceeds the size limit.
   */
  append(append: Append, onOutcomes: OnOutcomes): void {
    const { items } = append
    this.#options.stored.contents.forget(append.publisher, append.floor)
    for (let from = 0, to = 0; from < items.length; from = to) {
      to = from + (items[from]?.together ?? 1)
      // Skip records that the publisher has sent before, then check the `expect` conditions of the remaining records.
      // Both checks also take uncommitted records into account (rule 8 in logs.md).
      let first = from
      while (first < to && this.#answerIfKnown(append, items[first] as Item, onOutcomes)) first++
      if (first < to && !this.#rejectIfConflict(items, first, to, onOutcomes)) this.#add(append, first, to, onOutcomes)
    }
    this.#flush()
    this.#run()
  }

  #answerIfKnown({ publisher, floor }: Append, { number }: Item, onOutcomes: OnOutcomes): boolean {
    // The publisher already has the response for this number, so this request is a delayed duplicate.
    if (number < floor) return true
    const known = this.#options.stored.contents.find(publisher, number)
    if (known !== undefined) {
      this.#answer({ end: known + 1, outcome: { number, offset: known }, onOutcomes })
      return true
    }
    return false
  }

  /**
   * Checks the `expect` conditions of a set of records that must be appended atomically. Each record is checked as if
   * the records before it were already appended. If any condition fails, the whole set is rejected and the result is
   * true.
   */
  #rejectIfConflict(items: Append['items'], from: number, to: number, onOutcomes: OnOutcomes): boolean {
    const { contents } = this.#options.stored
    const offsets = to - from > 1 ? new Map<string | undefined, number>() : undefined
    for (let at = from; at < to; at++) {
      const { number, expect, record } = items[at] as Item
      const last = (record.key === undefined ? contents.end - 1 : contents.last(record.key)) ?? -1
      const before = offsets?.get(record.key) ?? last
      const expected = expect === undefined ? before : (expect ?? -1)
      offsets?.set(record.key, contents.end + at - from).set(undefined, contents.end + at - from)
      if (expected === before) continue
      // Put the record whose condition failed first in the response, because the publisher passes only the first
      // rejection on to the application.
      const numbers = new Set([number, ...items.slice(from, to).map((item) => item.number)])
      const outcomes = [...numbers].map((each) => ({ number: each, conflict: last < 0 ? null : last }))
      // Respond only when the conflicting record is committed, because a new leader could still discard that record.
      if (last > expected) for (const outcome of outcomes) this.#answer({ end: last + 1, outcome, onOutcomes })
      // Otherwise the publisher expects a record that this replica lacks. A newer leader may have appended that record,
      // so confirm that we are still the leader before we reject the append.
      else this.confirm(() => onOutcomes(outcomes))
      return true
    }
    return false
  }

  /** Adds the records to a single batch, so that they are committed atomically. */
  #add(append: Append, from: number, to: number, onOutcomes: OnOutcomes): void {
    const { contents } = this.#options.stored
    let total = 0
    for (let at = from; at < to; at++) total += recordSize((append.items[at] as Item).record)
    const batch = this.#batchFor(total, to - from)
    this.#queuedBytes += total
    for (let at = from; at < to; at++) {
      const { number, record } = append.items[at] as Item
      batch.add(append, number, record, to - from === 1 ? total : recordSize(record))
      const offset = contents.end
      contents.add(append.publisher, number, record.key)
      this.#answers.push({ end: offset + 1, outcome: { number, offset }, onOutcomes })
    }
  }

  /**
   * Performs a compare-and-set on a register (a named value of the partition). After the next commit, `onCommitted`
   * receives the register's new value. If the register's version differs from `expect`, the register stays unchanged,
   * and `onCommitted` receives the existing value.
   */
  setRegister({ name, expect, value }: RegisterRequest, onCommitted: (register: Register | undefined) => void): void {
    const { registers } = this.#options.stored
    const known = registers.get(name)
    const hasRoom = known !== undefined || registers.size < limits.logRegistersMax
    if (expect !== (known?.version ?? 0) || !hasRoom) {
      this.confirm(() => onCommitted(known))
      return
    }
    const batch = this.#batchFor(value.length)
    const change = registers.set(name, value)
    batch.changes.push(change)
    batch.bytes += value.length
    this.#queuedBytes += value.length
    this.confirm(() => onCommitted(value.length > 0 ? change : undefined))
  }

  remove(removal: Removal): void {
    this.#options.stored.contents.remove(removal)
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    this.#run()
  }

  /**
   * Confirms leadership by committing another batch, then calls `act`. The commit proves that no other replica had
   * taken over when `confirm` was called.
   */
  confirm(act: () => void): void {
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    this.#confirming.push({ seq: this.#sealed + this.#queue.length, act })
    this.#run()
  }

  onHeld(replica: ReplicaId, seq: number): void {
    if (seq <= this.heldBy(replica)) return
    this.#held.set(replica, seq)
    this.#quickVoters?.onHeld(replica, seq)
    this.advanceCommit()
  }

  /**
   * Advances the commit position as far as the replicas' acknowledgements allow. Call this after each acknowledgement.
   * Also call it when a standby disconnects, because a commit waits only for connected standbys.
   */
  advanceCommit(): void {
    const opening = this.#opening
    if (opening === undefined || this.#isOver) return
    const { voters, before, term } = opening
    const heldBy = (replica: ReplicaId) => this.heldBy(replica)
    // As in Raft, only acknowledgements of batches from the current term count (rule 6 in logs.md). The first batch of
    // a term can change the voters, so it also needs a majority of the previous voters, `before` (rule 9).
    if (this.#committed === 0 && reachedByMajority(before, heldBy) === 0) return
    const { stored } = this.#options
    // Followers can acknowledge a batch before the leader has written it. Commit a batch only if the leader has written
    // it too.
    const here = stored.chain.lengthOf(term)
    const seq = Math.min(here, reachedByMajority(voters, heldBy), ...this.standbys.map(heldBy))
    if (seq <= this.#committed) return
    const isFirst = this.#committed === 0
    this.#committed = seq
    stored.commit({ term, seq })
    this.#flush()
    this.#options.onCommitted()
    // Announce the first commit of our term immediately, because the term's first batch may have changed the voters.
    // Until the new voters know that this batch is committed, an election also needs a majority of the previous voters.
    if (isFirst) this.#announceCommit()
    else this.#announceCommitSoon()
  }

  #batchFor(bytes: number, count = 1): OpenBatch {
    const last = this.#queue.at(-1)
    if (last?.hasRoom(bytes, count)) return last
    const batch = new OpenBatch()
    this.#queue.push(batch)
    return batch
  }

  /** Inserts a response in offset order. The search starts at the end, where most responses belong. */
  #answer(answer: Answer): void {
    let at = this.#answers.length
    while (at > 0 && (this.#answers[at - 1] as Answer).end > answer.end) at--
    this.#answers.splice(at, 0, answer)
  }

  #flush(): void {
    const { committedEnd } = this.#options.stored.chain
    const due = new Map<OnOutcomes, AppendOutcome[]>()
    let count = 0
    for (const { end, outcome, onOutcomes } of this.#answers) {
      if (end > committedEnd) break
      count++
      const outcomes = due.get(onOutcomes)
      if (outcomes === undefined) due.set(onOutcomes, [outcome])
      else outcomes.push(outcome)
    }
    if (count > 0) this.#answers = this.#answers.slice(count)
    for (const [onOutcomes, outcomes] of due) onOutcomes(outcomes)
    const confirmed = this.#confirming.filter(({ seq }) => seq <= this.#committed)
    if (confirmed.length === 0) return
    this.#confirming = this.#confirming.filter(({ seq }) => seq > this.#committed)
    for (const { act } of confirmed) act()
  }

  /**
   * Makes sure that the replicas soon learn the new commit position. Normally the next batch tells them. If no batch
   * follows within `limits.logTellMs`, the leader sends an empty batch (rule 7 in logs.md).
   */
  #announceCommitSoon(): void {
    if (this.#announceTimer !== undefined) return
    this.#announceTimer = this.#options.clock.after(limits.logTellMs, () => {
      this.#announceTimer = undefined
      this.#announceCommit()
    })
  }

  #announceCommit(): void {
    if (this.#isOver || this.#isPaused || !this.hasUnannouncedCommit) return
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    this.#run()
  }

  /**
   * Whether the leader has committed something that it has yet to announce to the replicas. Three things need
   * announcing: new records, new retention offsets, and the first batch of our term. The commit of any other empty
   * batch needs no announcement.
   */
  get hasUnannouncedCommit(): boolean {
    const { chain, contents } = this.#options.stored
    const announced = this.#announced
    if (removesMore(contents.removal, this.#announcedRemoval)) return true
    return announced?.term !== chain.committed.term || chain.endOf(announced) < chain.committedEnd
  }

  #run(): void {
    if (this.#writing !== undefined || this.#isPaused || this.#isOver) return
    if (this.#sealed > 0 && this.#queue.length === 0) return
    this.#writing = this.#write()
  }

  async #write(): Promise<void> {
    // Yield once, so that records appended by the same synchronous code share a batch.
    await null
    try {
      while (!this.#isOver && !this.#isPaused && (this.#sealed === 0 || this.#queue.length > 0)) await this.#writeNext()
    } catch (error) {
      if (!this.#isOver) this.#options.onFailed(error)
    }
    this.#writing = undefined
  }

  async #writeNext(): Promise<void> {
    const { stored, send, write, announce, stamp } = this.#options
    const isFirst = this.#sealed === 0
    const next = (isFirst ? undefined : this.#queue.shift()) ?? new OpenBatch()
    this.#queuedBytes -= next.bytes
    const opening = this.#opening as Opening
    const notes: BatchNotes = {
      term: opening.term,
      committed: stored.chain.committed,
      removal: stored.contents.newestRemoval,
      runs: next.runs,
      changes: next.changes,
      ...(isFirst && { opening }),
    }
    const record = { value: encodeNotes(notes) }
    next.body.add(record, recordSize(record))
    const writer = this.#writer as FeedWriter
    const batch = next.body.use((raw) => writer.seal(raw, next.count + 1, stamp()))
    this.#sealed++
    this.#announced = notes.committed
    this.#announcedRemoval = stored.contents.removal
    stored.cacheOwnBatch(batch, { notes, keys: next.keys.some((key) => key !== undefined) ? next.keys : undefined })
    const sent = send(batch, this.#isPatient(batch), this.#recipients(batch, next))
    await write(batch)
    announce(batch, sent)
  }

  /**
   * Whether the replicas may delay their replication-level confirmation of this batch (the message `stored`). The
   * leader needs that confirmation only for flow control, once every `limits.gatherAskBytes`. The delay does not slow
   * down commits, because they rely on a separate acknowledgement (the message `held`).
   */
  #isPatient({ body }: Batch): boolean {
    this.#unaskedBytes += body.length
    if (this.#unaskedBytes < limits.gatherAskBytes) return true
    this.#unaskedBytes = 0
    return false
  }

  /**
   * Chooses the replicas that get a batch immediately. An empty batch goes to all replicas immediately, and so does a
   * batch that changes a register (a named value of the partition).
   */
  #recipients({ head, body }: Batch, { count, changes }: OpenBatch): Recipients {
    const isNews = count === 0 || changes.length > 0
    const isUrgent = isNews || body.length >= limits.gatherBytesMax || this.standbys.length > 0
    const voters = this.#quickVoters as QuickVoters
    return { first: voters.choose(head.fields.seq, isUrgent, this.#options.clock.now()), sure: voters.peers }
  }
}
