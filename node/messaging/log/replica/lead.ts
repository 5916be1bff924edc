/**
 * The leader's write path for one partition. It seals and sends the batches that `intake.ts` fills, and commits them
 * when a majority has them.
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
import { recordSize } from '../../../base/wire/body.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { FeedWriter } from '../../../storage/feed/writer.ts'
import { isMajority, reachedByMajority } from '../consensus/majority.ts'
import type { Opening } from '../consensus/opening.ts'
import type { Position } from '../consensus/position.ts'
import { QuickVoters } from '../consensus/quick-voters.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import type { Append, OnOutcomes } from '../contract.ts'
import { type BatchNotes, encodeNotes, nothingRemoved, type Removal, removesMore } from '../state/batch-notes.ts'
import type { Register } from '../state/registers.ts'
import type { StoredChain } from '../state/stored-chain.ts'
import type { RegisterRequest } from '../transport/message.ts'
import type { Recipients } from '../transport/pushes.ts'
import { Answers } from './answers.ts'
import { BatchQueue, OpenBatch } from './batch-queue.ts'
import { Intake } from './intake.ts'
import type { PartitionOptions } from './options.ts'
import { TurnOrder } from './turn-order.ts'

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

export class Lead {
  readonly #options: LeadOptions
  #opening: Opening | undefined
  #writer: FeedWriter | undefined
  readonly #queue = new BatchQueue()
  readonly #answers: Answers
  readonly #intake: Intake
  /** Each `act` is called when batch number `seq` of this leader's feed is committed. */
  #confirming: { seq: number; act: () => void }[] = []
  /** How many batches of this leader's feed each replica has acknowledged (Raft's matchIndex). */
  #held = new Map<ReplicaId, number>()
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
    this.#answers = new Answers(options.invariants)
    this.#intake = new Intake({
      stored: options.stored,
      isRecreated: options.isRecreated,
      queue: this.#queue,
      answers: this.#answers,
      turns: this.turns,
      opening: () => this.#opening as Opening,
      confirm: (act) => this.confirm(act),
    })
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
    this.#queue.clear()
    this.#answers.clear()
    this.#confirming = []
    this.#options.stored.rollBack()
  }

  /** False while the write queue is full. */
  get hasRoom(): boolean {
    return this.#queue.bytes < limits.publishQueueBytesMax
  }

  /**
   * Queues the records for appending, and passes their results to `onOutcomes` later. Throws `RecordTooLarge` if a
   * record exceeds the size limit.
   */
  append(append: Append, onOutcomes: OnOutcomes): void {
    this.#intake.append(append, onOutcomes)
    this.#flush()
    this.#run()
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
    const change = registers.set(name, new Uint8Array(value))
    this.#queue.batchFor(value.length).addChange(change, value.length)
    this.confirm(() => onCommitted(value.length > 0 ? change : undefined))
  }

  /** Changes registers unconditionally, and in one batch. */
  setRegisters(values: ReadonlyMap<string, Uint8Array>): void {
    const bytes = [...values.values()].reduce((sum, { length }) => sum + length, 0)
    this.#intake.addChanges(this.#queue.batchFor(bytes), values)
    this.#run()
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
    this.#queue.ensureBatch()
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
    if (!this.#answers.send(committedEnd)) return
    if (!this.#confirming.some(({ seq }) => seq <= this.#committed)) return
    const confirmed = this.#confirming.filter(({ seq }) => seq <= this.#committed)
    this.#confirming = this.#confirming.filter(({ seq }) => seq > this.#committed)
    for (const { act } of confirmed) act()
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
    this.#queue.ensureBatch()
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
    const next = this.#queue.first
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
    const next = isFirst ? new OpenBatch() : this.#queue.take()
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
