/**
 * The leader's write path for one partition. It checks each append's `expect` condition and seals records into batches.
 * It responds to a publisher when the publisher's records are committed.
 *
 * To change the voters, a leader starts a new term. Records that are still queued are then written in the new term.
 *
 * "Rule N" in the comments refers to the numbered list in docs/internals/logs.md, "Electing a leader".
 */

import type { Invariants } from '../../../base/invariant.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock, Timer } from '../../../base/ports.ts'
import { atEndOfTurn, stages } from '../../../base/turn.ts'
import type { PeerId } from '../../../base/types.ts'
import type { BlockHeader } from '../../../base/wire/block.ts'
import { BodyBuilder, type RecordInput, recordSize } from '../../../base/wire/body.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { FeedWriter } from '../../../storage/feed/writer.ts'
import { isMajority, reachedByMajority } from '../consensus/majority.ts'
import type { Opening } from '../consensus/opening.ts'
import type { Position } from '../consensus/position.ts'
import { QuickVoters } from '../consensus/quick-voters.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import type { Append, OnOutcomes } from '../contract.ts'
import {
  type BatchNotes,
  encodeNotes,
  nothingRemoved,
  type Removal,
  type Run,
  removesMore,
} from '../state/batch-notes.ts'
import type { DescribedBlock } from '../state/contents.ts'
import type { BlockRefusal } from '../state/producers.ts'
import type { Register, RegisterChange } from '../state/registers.ts'
import { describeBlock, type StoredChain } from '../state/stored-chain.ts'
import { writerEpochIn, writerEpochRegister } from '../state/writer-epoch.ts'
import type { AppendOutcome, RegisterRequest } from '../transport/message.ts'
import type { Recipients } from '../transport/pushes.ts'
import type { PartitionOptions } from './partition.ts'
import { TurnOrder } from './turn-order.ts'

type Item = Append['items'][number]

export interface LeadOptions extends Pick<PartitionOptions, 'stamp' | 'announce' | 'witnesses' | 'onSealed'> {
  readonly stored: StoredChain
  readonly invariants: Invariants
  readonly isRecreated: boolean
  /** True if nobody reads from the followers, so that commits and removals can wait for the next batch. */
  readonly tellsLate: boolean
  readonly clock: Clock
  /** Sends a batch to the other replicas. This is called before the leader writes the batch to its own disk. */
  send(batch: Batch, recipients: Recipients): ReadonlySet<PeerId>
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
  /** A batch has either blocks or ordinary records. */
  readonly blocks: DescribedBlock[] = []
  readonly changes: RegisterChange[] = []
  bytes = 0
  /** The part of `bytes` that is not changes of registers. */
  recordBytes = 0

  get count(): number {
    return this.keys.length
  }

  hasRoom(bytes: number, count: number): boolean {
    return (
      this.count + count < limits.batchRecordsMax && (this.bytes === 0 || this.bytes + bytes <= limits.batchBytesMax)
    )
  }

  add({ publisher, floor }: Append, number: number, record: Omit<RecordInput, 'time'>, bytes: number): void {
    this.body.add(record, bytes)
    this.bytes += bytes
    this.recordBytes += bytes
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
  /** For each peer's appender, the number up to which this leader has received its records without a gap. */
  readonly #received = new Map<string, number>()
  #quickVoters: QuickVoters | undefined
  /** The other voters, and the other replicas that have acknowledged a batch. */
  #followers: readonly ReplicaId[] = []
  #sealed = 0
  #committed = 0
  /** The commit position that the leader announced to the replicas in its latest batch. */
  #announced: Position | undefined
  /** How far retention and compaction had been committed when the leader sealed its latest batch. */
  #announcedRemoval = nothingRemoved
  #writing: Promise<void> | undefined
  #awaitsTurn = false
  #announceTimer: Timer | undefined
  #tellsLate: boolean
  #hasUnsealedRemoval = false
  /** The batch whose commit the next batch of blocks waits for. `#gatherTimer` limits that wait. */
  #awaitedSeq = 0
  #gatherTimer: Timer | undefined
  #isPaused = true
  #isOver = false
  /** The standbys are replicas that do not vote. While a standby is connected, a commit also waits for it. */
  standbys: readonly ReplicaId[] = []
  readonly turns = new TurnOrder()

  constructor(options: LeadOptions) {
    this.#options = options
    this.#tellsLate = options.tellsLate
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

  /** Whether the replica is keeping up with the leader. The replica may lag behind by the most recent batches. */
  isCaughtUp(replica: ReplicaId): boolean {
    return this.heldBy(replica) >= Math.max(1, Math.min(this.#sealed - 1, this.#quickVoters?.caughtUpSeq ?? 0))
  }

  /**
   * Starts the feed for a new term. The feed continues the log after the last batch that this replica has, even if that
   * batch is not committed (rule 4 in docs/internals/logs.md).
   */
  open(opening: Opening, writer: FeedWriter): void {
    this.#opening = opening
    this.#writer = writer
    this.#held = new Map()
    this.#quickVoters = new QuickVoters(opening)
    this.#followers = opening.voters.filter((voter) => voter !== opening.leader)
    // The opening commits the batches that are already sealed. The queued batches follow the opening.
    this.#confirming = this.#confirming.map(({ seq, act }) => ({ seq: 1 + Math.max(0, seq - this.#sealed), act }))
    this.#sealed = 0
    this.#committed = 0
    this.#announced = undefined
    this.#isPaused = false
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
    this.#gatherTimer?.cancel()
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
    if (append.onTaken !== undefined) this.#appendWithRegisters(append, onOutcomes)
    else if (append.hasBlocks) for (const item of items) this.#appendBlock(append, item, onOutcomes)
    // Records that follow a missed request get no response, so the publisher sends all of them again, in order.
    else if (this.#takeTurn(append, items[0]?.number ?? 0, items.at(-1)?.number ?? 0))
      this.#appendRecords(append, onOutcomes)
    this.#flush()
    this.#run()
  }

  /** Notes the numbers from `first` to `last` as received. Returns false if an earlier number is missing. */
  #takeTurn({ publisher, floor }: Append, first: number, last: number): boolean {
    const received = this.#received.get(publisher) ?? 0
    const isNext = first <= Math.max(floor, received + 1)
    if (!isNext && this.#options.stored.contents.find(publisher, first - 1) === undefined) return false
    if (this.#received.size >= limits.logPublishersMax) this.#received.clear()
    this.#received.set(publisher, Math.max(last, received))
    return true
  }

  /** Stops at the first item that is refused, which gets no outcome if the screen has refused it. */
  #appendWithRegisters(append: Append, onOutcomes: OnOutcomes): void {
    const { items, hasBlocks, screen, onTaken } = append
    const { contents } = this.#options.stored
    const batch = this.#batchFor(sizeOf(items, 0, items.length), items.length, hasBlocks ? 'blocks' : 'records')
    let count = 0
    for (const item of items) {
      const { end } = contents
      const verdict = hasBlocks ? this.#appendBlock(append, item, onOutcomes) : screen?.judge(item)
      if (hasBlocks ? contents.end === end : verdict === 'full') break
      if (!hasBlocks && verdict === undefined) {
        this.#add(append, count, count + 1, onOutcomes)
        screen?.onAdded(end, item.record)
      }
      count++
    }
    // If the records overflow, the registers come last, so that a crash can cause a duplicate but no loss.
    if (count > 0 && onTaken !== undefined) this.#addChanges(this.#queue.at(-1) ?? batch, onTaken(count))
  }

  #appendRecords(append: Append, onOutcomes: OnOutcomes): void {
    const { items } = append
    for (let from = 0, to = 0; from < items.length; from = to) {
      to = from + (items[from]?.together ?? 1)
      if (append.screen !== undefined) {
        this.#addScreened(append, from, to, onOutcomes)
        continue
      }
      // Skip records that the publisher has sent before, then check the `expect` conditions of the remaining records.
      // Both checks also take uncommitted records into account (rule 8 in docs/internals/logs.md).
      let first = from
      while (first < to && this.#answerIfKnown(append, items[first] as Item, onOutcomes)) first++
      if (first < to && !this.#rejectIfConflict(items, first, to, onOutcomes)) this.#add(append, first, to, onOutcomes)
    }
  }

  #addScreened(append: Append, from: number, to: number, onOutcomes: OnOutcomes): void {
    const { items, screen } = append
    const { contents } = this.#options.stored
    // Start a batch with room for the whole group, so that the group is committed atomically.
    if (to - from > 1) this.#batchFor(sizeOf(items, from, to), to - from, 'records')
    for (let at = from; at < to; at++) {
      const item = items[at] as Item
      if (this.#answerIfKnown(append, item, onOutcomes)) continue
      const [{ number, record }, verdict] = [item, screen?.judge(item)]
      if (verdict === undefined) {
        this.#add(append, at, at + 1, onOutcomes)
        screen?.onAdded(contents.end - 1, record)
      }
      // Both verdicts may rest on uncommitted records, or on the outdated log of a leader that has been replaced.
      else
        this.confirm(() =>
          onOutcomes([verdict === 'full' ? { number, closure: 'backlog' } : { number, offset: verdict }]),
        )
    }
  }

  #appendBlock(append: Append, item: Item, onOutcomes: OnOutcomes): void {
    const { number, record, turn } = item
    const isInTurn = this.#takeTurn(append, number, number)
    if (this.#answerIfKnown(append, item, onOutcomes)) return
    const { stored, isRecreated } = this.#options
    const { term } = this.#opening as Opening
    if (turn !== undefined && !this.turns.enter(term, turn.ticket, [turn.subject])) {
      this.confirm(() => onOutcomes([{ number, refusal: 'outdated' }]))
      return
    }
    const block = describeBlock(record.value, stored.hasKeyIndex)
    const verdict = this.#checkEntry(block.header, isInTurn) ?? stored.producers.check(block.header, { isRecreated })
    if (typeof verdict === 'number')
      this.#answer({ end: verdict + 1, outcome: { number, offset: verdict }, onOutcomes })
    // The refusal may be based on uncommitted blocks, or on the outdated log of a leader that has been replaced.
    else if (verdict !== undefined) this.confirm(() => onOutcomes([{ number, refusal: verdict }]))
    else {
      const [bytes, offset] = [recordSize(record), stored.contents.end]
      const batch = this.#batchFor(bytes, 1, 'blocks')
      batch.add(append, number, record, bytes)
      batch.blocks.push(block)
      this.#queuedBytes += bytes
      stored.hasBlocks = true
      stored.contents.addBlock(append.publisher, number, block)
      stored.addBlock({ header: block.header, keys: block.keys, offset })
      this.#answers.push({ end: offset + 1, outcome: { number, offset }, onOutcomes })
    }
  }

  /** Pulsar's entries have no consecutive sequence numbers, so the numbers of their peer keep them in order. */
  #checkEntry({ entry }: BlockHeader, isInTurn: boolean): BlockRefusal | undefined {
    if (entry === undefined) return undefined
    if (entry.writerEpoch < writerEpochIn(this.#options.stored.registers.get(writerEpochRegister))) return 'fenced'
    return isInTurn ? undefined : 'out-of-order'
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
   * Checks the `expect` conditions of an atomic group of records. Each check assumes that the group's earlier records
   * are already appended. If a condition fails, this method rejects the whole group and returns true.
   */
  #rejectIfConflict(items: Append['items'], from: number, to: number, onOutcomes: OnOutcomes): boolean {
    const { stored } = this.#options
    const { contents } = stored
    const offsets = to - from > 1 ? new Map<string | undefined, number>() : undefined
    for (let at = from; at < to; at++) {
      const { number, expect, record } = items[at] as Item
      const last = record.key === undefined ? contents.end - 1 : stored.lastOf(record.key)
      const before = offsets?.get(record.key) ?? last
      const expected = expect === undefined ? before : (expect ?? -1)
      offsets?.set(record.key, contents.end + at - from).set(undefined, contents.end + at - from)
      if (expected === before) continue
      // Start the response with the record whose condition failed. The publisher shows only the first rejection to the
      // application.
      const numbers = new Set([number, ...items.slice(from, to).map((item) => item.number)])
      const outcomes = [...numbers].map((each) => ({ number: each, conflict: last < 0 ? null : last }))
      // Respond only when the conflicting record is committed, because a new leader could still discard that record.
      if (last > expected) for (const outcome of outcomes) this.#answer({ end: last + 1, outcome, onOutcomes })
      // In this branch, the publisher expects a record that this replica lacks. A newer leader may have appended that
      // record. So confirm that we are still the leader before we reject the append.
      else this.confirm(() => onOutcomes(outcomes))
      return true
    }
    return false
  }

  /** Adds the records to a single batch, so that they are committed atomically. */
  #add(append: Append, from: number, to: number, onOutcomes: OnOutcomes): void {
    const { contents, hasKeyIndex } = this.#options.stored
    const total = sizeOf(append.items, from, to)
    const batch = this.#batchFor(total, to - from, 'records')
    this.#queuedBytes += total
    for (let at = from; at < to; at++) {
      const { number, record } = append.items[at] as Item
      batch.add(append, number, record, to - from === 1 ? total : recordSize(record))
      const offset = contents.end
      contents.add(append.publisher, number, hasKeyIndex ? record.key : undefined)
      this.#answers.push({ end: offset + 1, outcome: { number, offset }, onOutcomes })
    }
  }

  /**
   * Performs a compare-and-set on a register. The register is changed only if its version equals `expect`. After the
   * next commit, `onCommitted` receives the register's resulting value, whether or not it was changed.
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
    const change = registers.set(name, new Uint8Array(value))
    batch.changes.push(change)
    batch.bytes += value.length
    this.#queuedBytes += value.length
    this.confirm(() => onCommitted(value.length > 0 ? change : undefined))
  }

  /** Changes registers unconditionally, and in one batch. */
  setRegisters(values: ReadonlyMap<string, Uint8Array>): void {
    const bytes = [...values.values()].reduce((sum, { length }) => sum + length, 0)
    this.#addChanges(this.#batchFor(bytes), values)
    this.#run()
  }

  #addChanges(batch: OpenBatch, values: ReadonlyMap<string, Uint8Array>): void {
    for (const [name, value] of values) {
      batch.changes.push(this.#options.stored.registers.set(name, value))
      batch.bytes += value.length
      this.#queuedBytes += value.length
    }
  }

  remove(removal: Removal): void {
    this.#options.stored.contents.remove(removal)
    this.#hasUnsealedRemoval = true
    if (this.#tellsLate) this.#announceCommitSoon()
    else this.#sealSoon()
  }

  /** Announces commits without delay from now on. Call this before the replica stops. */
  tellPromptly(): void {
    if (!this.#tellsLate) return
    this.#tellsLate = false
    this.#announceTimer?.cancel()
    this.#announceTimer = undefined
    this.#announceCommit()
  }

  /**
   * Confirms leadership by committing another batch, then calls `act`. The commit proves that no other replica had
   * taken over when `confirm` was called.
   */
  confirm(act: () => void): void {
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    // The opening comes before the queued batches, even if it is not sealed yet.
    this.#confirming.push({ seq: Math.max(1, this.#sealed) + this.#queue.length, act })
    this.#run()
  }

  /** Call this when a replica that does not vote has deleted its copy. */
  forget(replica: ReplicaId): void {
    this.#held.delete(replica)
    if (!this.#opening?.voters.includes(replica)) this.#followers = this.#followers.filter((each) => each !== replica)
  }

  onHeld(replica: ReplicaId, seq: number): void {
    if (seq <= this.heldBy(replica)) return
    const isNew = !this.#held.has(replica) && replica !== this.#opening?.leader && !this.#followers.includes(replica)
    if (isNew) this.#followers = this.#followers.concat(replica)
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
    // As in Raft, a commit is based only on acknowledgements of batches from the current term (rule 6 in
    // docs/internals/logs.md). A term's first batch can change the voters. So a majority of the previous voters
    // (`before`) must acknowledge that batch too (rule 9).
    if (this.#committed === 0 && reachedByMajority(before, heldBy) === 0) return
    const { stored } = this.#options
    // Followers can acknowledge a batch before the leader has written it. Commit a batch only if the leader has written
    // it too.
    const here = stored.chain.lengthOf(term)
    // The term's first batch needs a witness only if it commits records of earlier terms. A forced recovery is exempt,
    // because the other zones may be lost.
    const opensAlone = opening.isRecovery === true || opening.offset <= stored.chain.committedEnd
    const witnessed = Math.max(opensAlone ? 1 : 0, this.#witnessedSeq())
    const seq = Math.min(here, witnessed, reachedByMajority(voters, heldBy), ...this.standbys.map(heldBy))
    // Send the responses that were waiting for a witness of the first batch.
    if (this.#committed === 1 && voters.length === 1) this.#flush()
    if (seq <= this.#committed) return
    const isFirst = this.#committed === 0
    const { invariants } = this.#options
    const isHeld = isMajority(voters, (voter) => heldBy(voter) >= seq)
    if (!invariants.check(isHeld, 'election 6: a majority holds a committed batch')) return
    const isJoint = !isFirst || isMajority(before, (voter) => heldBy(voter) > 0)
    if (!invariants.check(isJoint, 'election 9: a majority of the old voters holds the opening')) return
    this.#committed = seq
    stored.commit({ term, seq })
    this.#flush()
    this.#options.onCommitted()
    // Announce the commit of our term's first batch immediately, because that batch may have changed the voters. Until
    // the new voters learn of the commit, a candidate also needs votes from a majority of the previous voters.
    if (isFirst) this.#announceCommit()
    else this.#announceCommitSoon()
    this.#run()
  }

  #batchFor(bytes: number, count = 1, kind?: 'records' | 'blocks'): OpenBatch {
    const last = this.#queue.at(-1)
    const isSameKind = kind === undefined || last?.count === 0 || (kind === 'blocks') === Boolean(last?.blocks.length)
    if (isSameKind && last?.hasRoom(bytes, count)) return last
    const batch = new OpenBatch()
    this.#queue.push(batch)
    return batch
  }

  /** Queues a response in `#answers`, which is sorted by offset. Most responses belong at the end of that list. */
  #answer(answer: Answer): void {
    let at = this.#answers.length
    while (at > 0 && (this.#answers[at - 1] as Answer).end > answer.end) at--
    this.#answers.splice(at, 0, answer)
  }

  /** Returns the last batch that a witness has. Infinite if no witness is needed. */
  #witnessedSeq(): number {
    const witnesses = this.#opening?.voters.length === 1 ? this.#options.witnesses() : undefined
    if (witnesses === undefined) return Number.POSITIVE_INFINITY
    return Math.max(0, ...witnesses.map((witness) => this.heldBy(witness)))
  }

  #flush(): void {
    // The first batch of a recovery commits records of earlier terms, which may exist only in this zone. A publisher
    // may resend those records, so hold back all responses until a witness has the first batch.
    if (this.#committed <= 1 && this.#witnessedSeq() === 0) return
    const { committedEnd } = this.#options.stored.chain
    if ((this.#answers[0]?.end ?? Number.POSITIVE_INFINITY) <= committedEnd && !this.#sendAnswers(committedEnd)) return
    if (!this.#confirming.some(({ seq }) => seq <= this.#committed)) return
    const confirmed = this.#confirming.filter(({ seq }) => seq <= this.#committed)
    this.#confirming = this.#confirming.filter(({ seq }) => seq > this.#committed)
    for (const { act } of confirmed) act()
  }

  /** Returns false if an assertion has failed. */
  #sendAnswers(committedEnd: number): boolean {
    const due = new Map<OnOutcomes, AppendOutcome[]>()
    let count = 0
    for (const { end, outcome, onOutcomes } of this.#answers) {
      if (end > committedEnd) break
      const named = 'offset' in outcome ? outcome.offset : 'conflict' in outcome ? outcome.conflict : null
      const isCommitted = named === null || named < committedEnd
      if (!this.#options.invariants.check(isCommitted, 'election 8: an answer names a committed record')) return false
      count++
      const outcomes = due.get(onOutcomes)
      if (outcomes === undefined) due.set(onOutcomes, [outcome])
      else outcomes.push(outcome)
    }
    if (count > 0) this.#answers = this.#answers.slice(count)
    for (const [onOutcomes, outcomes] of due) onOutcomes(outcomes)
    return true
  }

  /**
   * Makes sure that the replicas soon learn the new commit position. Normally the next batch tells them. If no batch
   * follows within `limits.logTellMs`, the leader sends an empty batch (rule 7 in docs/internals/logs.md).
   */
  #announceCommitSoon(): void {
    if (this.#announceTimer !== undefined) return
    this.#announceTimer = this.#options.clock.after(this.#tellsLate ? limits.queueTellMs : limits.logTellMs, () => {
      this.#announceTimer = undefined
      this.#announceCommit()
    })
  }

  #announceCommit(): void {
    if (!this.#isOver && !this.#isPaused && (this.#hasUnsealedRemoval || this.hasUnannouncedCommit)) this.#sealSoon()
  }

  #sealSoon(): void {
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    this.#run()
  }

  /**
   * Whether the replicas have yet to be told about a commit. A commit must be announced if it includes any of these:
   * - new records
   * - new retention offsets
   * - the first batch of our term, even if that batch is empty
   */
  get hasUnannouncedCommit(): boolean {
    const { chain, contents } = this.#options.stored
    const announced = this.#announced
    if (removesMore(contents.removal, this.#announcedRemoval)) return true
    return announced?.term !== chain.committed.term || chain.endOf(announced) < chain.committedEnd
  }

  /** Everything that arrives in one turn of the event loop shares a batch. */
  #run(): void {
    if (this.#awaitsTurn || !this.#mayWrite()) return
    this.#awaitsTurn = true
    atEndOfTurn(this.#options.clock, stages.seal, this.#onTurnEnd)
  }

  readonly #onTurnEnd = (): void => {
    this.#awaitsTurn = false
    if (this.#mayWrite()) this.#writing = this.#writeNext().then(this.#onWritten, this.#onWriteFailed)
  }

  #mayWrite(): boolean {
    return this.#writing === undefined && !this.#isPaused && !this.#isOver && this.#isNextDue()
  }

  readonly #onWritten = (): void => {
    this.#writing = undefined
    this.#run()
  }

  readonly #onWriteFailed = (error: unknown): void => {
    this.#writing = undefined
    if (!this.#isOver) this.#options.onFailed(error)
  }

  /**
   * Whether the next batch should be written now. Most of a batch's cost does not depend on its size. So while earlier
   * blocks are being replicated, new blocks wait briefly, and then share one batch.
   */
  #isNextDue(): boolean {
    const [next] = this.#queue
    if (this.#sealed === 0 || next === undefined) return this.#sealed === 0
    if (next.blocks.length === 0 || this.#queue.length > 1 || this.#committed >= this.#awaitedSeq) return true
    this.#gatherTimer ??= this.#options.clock.after(limits.logGatherMs, () => {
      this.#awaitedSeq = 0
      this.#run()
    })
    return false
  }

  async #writeNext(): Promise<void> {
    const { stored, send, write, announce, stamp } = this.#options
    const isFirst = this.#sealed === 0
    const next = (isFirst ? undefined : this.#queue.shift()) ?? new OpenBatch()
    this.#queuedBytes -= next.bytes
    const opening = this.#opening as Opening
    const hasBlocks = next.blocks.length > 0
    const notes: BatchNotes = {
      term: opening.term,
      committed: stored.chain.committed,
      removal: stored.contents.newestRemoval,
      runs: next.runs,
      changes: next.changes,
      opening: isFirst ? opening : undefined,
      hasBlocks,
    }
    const record = { value: encodeNotes(notes) }
    next.body.add(record, recordSize(record))
    const writer = this.#writer as FeedWriter
    // The producer of a block has chosen whether to compress it. On a saturated peer, deflate would limit the rate.
    const compresses = !hasBlocks && this.#options.clock.isSaturated?.() !== true
    const batch = next.body.use((raw) => writer.seal(raw, next.count + 1, stamp(), { compresses }))
    this.#sealed++
    const spans = next.blocks.reduce((sum, { header }) => sum + (header.marker === undefined ? header.span : 0), 0)
    if (hasBlocks ? spans > 0 : next.count > 0)
      this.#options.onSealed?.(hasBlocks ? spans : next.count, next.recordBytes)
    this.#announceTimer?.cancel()
    this.#gatherTimer?.cancel()
    this.#announceTimer = this.#gatherTimer = undefined
    this.#awaitedSeq = hasBlocks ? this.#sealed : 0
    this.#announced = notes.committed
    this.#hasUnsealedRemoval = false
    this.#announcedRemoval = stored.contents.removal
    const keys = stored.hasKeyIndex && next.keys.some((key) => key !== undefined) ? next.keys : undefined
    stored.cacheOwnBatch(batch, { notes, keys, blocks: hasBlocks ? next.blocks : undefined })
    const sent = send(batch, this.#recipients(batch, next))
    await write(batch)
    announce(batch, sent)
  }

  /**
   * Chooses the replicas to which a batch is sent immediately. The other replicas get it later, together with further
   * batches. If the batch is empty or changes a register, all replicas are chosen, unless nobody reads from them and
   * this peer is saturated.
   */
  #recipients({ head, body }: Batch, { count, changes }: OpenBatch): Recipients {
    const { clock } = this.#options
    const isLazy = this.#tellsLate && clock.isSaturated?.() === true
    const isNews = !isLazy && (count === 0 || changes.length > 0)
    const isUrgent = isNews || body.length >= limits.gatherBytesMax || this.standbys.length > 0
    const gatherMs = isLazy ? limits.queueGatherMs : limits.pushGatherMs
    const first = this.#quickVoters?.choose(head.fields.seq, isUrgent, clock.now(), gatherMs)
    return { all: this.#followers, first, gatherMs }
  }
}

function sizeOf(items: Append['items'], from: number, to: number): number {
  let total = 0
  for (let at = from; at < to; at++) total += recordSize((items[at] as Item).record)
  return total
}
