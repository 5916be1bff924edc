/**
 * One replica of one partition. The replica reads its log from disk, and acts as the leader if it wins an election.
 * Elections are in `campaign.ts`. All access to the disk, the network and the clock goes through `PartitionOptions`.
 * Rule numbers in this file refer to docs/internals/logs.md, "Electing a leader".
 */

import { isError } from '../../../base/errors.ts'
import { Invariants } from '../../../base/invariant.ts'
import { limits } from '../../../base/limits.ts'
import { diskErrors, expecting } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import { FeedWriter } from '../../../storage/feed/writer.ts'
import { Campaign, type Promised, termsPerRecovery } from '../consensus/campaign.ts'
import { isMajority } from '../consensus/majority.ts'
import type { Opening } from '../consensus/opening.ts'
import { isLater, type Position } from '../consensus/position.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import type { Append, OnOutcomes, Replica } from '../contract.ts'
import { bytesFrom } from '../retention/removal.ts'
import type { PartitionSizes } from '../retention/unacknowledged.ts'
import { Backlog } from '../retention/unacknowledged.ts'
import type { Kept } from '../snapshot/base-keeper.ts'
import { partOfRecords } from '../state/block-part.ts'
import { type LogPart, partOf, partsOf } from '../state/log-part.ts'
import type { Register } from '../state/registers.ts'
import type { StoredChain } from '../state/stored-chain.ts'
import type { LogMessage, RegisterRequest } from '../transport/message.ts'
import type { ReplicaCopy } from '../transport/views.ts'
import { Admission, type Blockage } from './admission.ts'
import { Lead } from './lead.ts'
import { LeaderDuties } from './leader-duties.ts'
import { Loader } from './loader.ts'
import type { PartitionOptions } from './options.ts'
import { RecentBatches } from './recent-batches.ts'
import { RetentionDuty } from './retention-duty.ts'
import type { Ticket } from './turn-order.ts'

export type { Promised }

export class Partition implements Replica {
  readonly #options: PartitionOptions
  /** After a failed assertion, the replica neither leads, votes nor acknowledges. It still follows the leader. */
  readonly invariants: Invariants
  readonly rewinds: Loader['rewinds']
  readonly #loader: Loader
  readonly #duties: LeaderDuties
  readonly #campaign: Campaign
  readonly #backlog: Backlog
  readonly #retention: RetentionDuty
  #admission = new Admission()

  #lead: Lead | undefined
  /** Set on the leader of a queue. */
  #recent: RecentBatches | undefined
  /** The latest term whose leader is known to have stepped down. */
  #resignedTerm = 0
  #lastTime = 0
  #isClosed = false

  constructor(options: PartitionOptions) {
    this.#options = options
    const onFailed = this.#onBackgroundError
    const stepDown = () => this.#stepDown()
    this.invariants = new Invariants(options.clock.tasks, `partition ${options.topic}`, () => {
      this.#campaign.election.giveUp()
      stepDown()
    })
    this.#loader = new Loader(options, { onStored: () => this.#onStored(), onRewind: stepDown, onFailed })
    this.rewinds = this.#loader.rewinds
    this.#backlog = new Backlog(() => this.stored, options.log, options.backlog)
    this.#retention = new RetentionDuty(options, {
      loader: this.#loader,
      backlog: this.#backlog,
      lead: () => this.#lead,
      onFailed,
    })
    this.#campaign = new Campaign(options, {
      invariants: this.invariants,
      stored: () => this.stored,
      isLeading: () => this.isLeading,
      isClosed: () => this.#isClosed,
      electors: () => this.#electors(),
      isFollowing: (opening) => this.#isFollowing(opening),
      begin: (opening) => this.#begin(opening),
      stepDown,
      onHeld: (held) => this.#onHeld(options.me, held, false),
    })
    this.#duties = new LeaderDuties({ ...options, partition: this, campaign: this.#campaign, stepDown, onFailed })
  }

  async open(): Promise<void> {
    this.#cacheIfRead()
    await this.#loader.open()
    if (this.#campaign.noteDamage()) await this.#campaign.savePromise()
    this.#campaign.reportHeld()
    if (this.#campaign.isUnsure) this.#awaitCopies().catch(this.#onBackgroundError)
  }

  /**
   * Blocks elections until this replica has fetched its missing batches from the other replicas. This matters if we are
   * the only voter and have lost data. We could otherwise elect ourselves, and overwrite records that another replica
   * still has. See docs/internals/logs.md, "Electing a leader", rule 10.
   */
  async #awaitCopies(): Promise<void> {
    this.#campaign.awaitsCopies = true
    await this.#options.copiesFetched()
    await this.#loader.read().finally(() => {
      this.#campaign.awaitsCopies = false
    })
  }

  /** Resolves when the replica has processed every batch that is on disk now. */
  refresh(): Promise<void> {
    return this.#loader.read()
  }

  /** Performs a forced recovery: this replica becomes the leader and the only voter, without an election. */
  recover(skippedEpochs = 0): Promise<void> {
    return this.#campaign.recover(skippedEpochs)
  }

  /** A number that increases with each forced recovery of the partition. */
  get recoveryEpoch(): number {
    return Math.floor(this.term / termsPerRecovery)
  }

  /**
   * The replicas that take part in the next election. During a change of voters these are the old and the new voters.
   * Before the first feed exists, only the log's creator takes part.
   */
  get electors(): readonly ReplicaId[] {
    const { chain } = this.stored
    if (chain.held.term === 0) return [this.#options.creator]
    return chain.committed.term === chain.held.term ? this.voters : this.#electors()
  }

  get topic(): TopicName {
    return this.#options.topic
  }

  get stored(): StoredChain {
    return this.#loader.stored
  }

  get registers(): Replica['registers'] {
    return this.stored.registers
  }

  get committedEnd(): number {
    return this.stored.chain.committedEnd
  }

  get stableEnd(): number {
    return this.stored.stableEnd
  }

  get end(): number {
    return this.stored.contents.end
  }

  get start(): number {
    return this.stored.contents.start
  }

  /** The size on disk of the records that can be read. */
  get bytes(): number {
    const { bytes, ranges } = this.kept
    const removed = ranges.reduce((sum, range) => sum + (range.to <= this.start ? range.bytes : 0), 0)
    return bytes - removed + bytesFrom(this.stored, this.#options.log, this.start)
  }

  get kept(): Kept {
    return this.#loader.bases.kept
  }

  /** The size on disk of the records from `offset` on. */
  bytesFrom(offset: number): number {
    return bytesFrom(this.stored, this.#options.log, offset)
  }

  get sizes(): PartitionSizes {
    const { first, blockage } = this.#backlog
    const backlogBytes = bytesFrom(this.stored, this.#options.log, first)
    return { bytes: this.bytes, backlogBytes, blockage, ...(this.lacksDisks && { lacksDisks: true }) }
  }

  /** Whether a commit needs a voter that is low on disk. */
  get lacksDisks(): boolean {
    const { me, isAlive, isLowOnDisk } = this.#options
    const { voters } = this
    return (
      voters.some(isLowOnDisk) &&
      !isMajority(voters, (voter) => !isLowOnDisk(voter) && (voter === me || isAlive(voter)))
    )
  }

  /** A leader that alone is low on disk holds the publishers back until another voter has taken over. */
  get #blockage(): Blockage | undefined {
    const { me, isLowOnDisk, isInternal } = this.#options
    if (isInternal || this.#options.isAnyLowOnDisk?.() === false) return this.#backlog.blockage
    return this.lacksDisks ? 'disk' : (this.#backlog.blockage ?? (isLowOnDisk(me) ? 'hold' : undefined))
  }

  /** On the leader, the end of the records that have expired or were evicted. Subscriptions skip those records. */
  get expiredEnd(): number {
    return this.#backlog.expiredEnd
  }

  get isLeading(): boolean {
    return this.#lead !== undefined
  }

  get isOpeningCommitted(): boolean {
    return this.#lead?.isOpeningCommitted === true
  }

  /**
   * Whether this replica can shut down without delaying the next election. This is always true for a follower. A leader
   * must first announce its commit position. Otherwise the followers may not know that the latest change of voters is
   * committed.
   */
  get isReplaceable(): boolean {
    return this.#lead === undefined || (this.#lead.isOpeningCommitted && !this.#lead.hasUnannouncedCommit)
  }

  prepareToStop(): void {
    this.#lead?.tellPromptly()
  }

  get isVoter(): boolean {
    return this.#electors().includes(this.#options.me)
  }

  /** The newest known leader. Undefined if that leader is unreachable or has stepped down. */
  get leader(): ReplicaId | undefined {
    const { newest } = this.stored.chain
    if (this.isLeading) return this.#options.me
    if (newest === undefined || !this.#isFollowing(newest)) return undefined
    return newest.leader
  }

  get term(): number {
    return this.stored.chain.newest?.term ?? 0
  }

  /**
   * The voters that are in effect. A leader lists new voters in the first batch of a term, and they take effect when
   * that batch is committed.
   */
  get voters(): readonly ReplicaId[] {
    const { newest, committed } = this.stored.chain
    return (newest?.term === committed.term ? newest?.voters : newest?.before) ?? []
  }

  /** The end offset that each replica has acknowledged. Empty unless this replica is the leader. */
  get copies(): ReplicaCopy[] {
    const { chain } = this.stored
    const lead = this.#lead
    const term = lead?.opening?.term
    if (lead === undefined || term === undefined) return []
    return lead.holders.map((replica) => ({ replica, end: chain.endOf({ term, seq: lead.heldBy(replica) }) }))
  }

  /** Returns how many batches of the leader's feed a replica has acknowledged. Undefined on a follower. */
  heldBy(replica: ReplicaId): number | undefined {
    return this.#lead?.heldBy(replica)
  }

  get length(): number | undefined {
    return this.#lead?.length
  }

  append(append: Append, onOutcomes: OnOutcomes, source?: ReplicaId): boolean {
    if (this.#lead === undefined || !(append.isExempt || this.#mayWrite(this.#lead))) return false
    const verdict = append.isExempt ? undefined : this.#admission.judge(append, this.stored, this.#blockage)
    this.#lead.append(verdict?.admitted ?? append, onOutcomes)
    for (const subject of verdict?.stopped ?? []) this.#lead.turns.revoke(subject)
    // The refusal may be based on uncommitted changes, or on the outdated log of a leader that has been replaced.
    if (verdict?.refused.length) this.#lead.confirm(() => onOutcomes([...verdict.refused]))
    if (source !== undefined) this.#duties.sources.add(source, append.items.length)
    return true
  }

  setRegister(request: RegisterRequest, onCommitted: (register: Register | undefined) => void): boolean {
    if (this.#lead === undefined || !this.#mayWrite(this.#lead)) return false
    this.#lead.setRegister(request, onCommitted)
    return true
  }

  setRegisters(values: ReadonlyMap<string, Uint8Array>): boolean {
    if (this.#lead === undefined || !this.#mayWrite(this.#lead)) return false
    this.#lead.setRegisters(values)
    return true
  }

  issueTicket(): Ticket | undefined {
    return this.#lead?.turns.issue(this.#lead.opening?.term ?? 0)
  }

  enter(ticket: Ticket, subjects: readonly string[]): boolean {
    return this.#lead?.turns.enter(this.#lead.opening?.term ?? 0, ticket, subjects) === true
  }

  get leadership(): object | undefined {
    return this.#lead
  }

  confirm(act: () => void): void {
    this.#lead?.confirm(act)
  }

  handOver(): void {
    if (this.#lead !== undefined) this.#duties.handOver(this.#lead)
  }

  removeBefore(offset: number): void {
    const { newestRemoval } = this.stored.contents
    if (offset > newestRemoval.start) this.#lead?.remove({ ...newestRemoval, start: offset })
  }

  compactBefore(offset: number, bytesMin: number): void {
    const { newestRemoval } = this.stored.contents
    const bytesAt = (from: number) => bytesFrom(this.stored, this.#options.log, from)
    if (bytesAt(Math.max(newestRemoval.start, newestRemoval.compacted)) - bytesAt(offset) >= bytesMin)
      this.#lead?.remove({ ...newestRemoval, compacted: offset })
  }

  async read(offset: number, end = this.stored.stableEnd): Promise<LogPart | undefined> {
    if (offset >= end) return undefined
    const { chain, producers } = this.stored
    const { base } = chain
    const baseEnd = chain.endOf(base)
    if (offset < baseEnd) {
      const none = { ...partOfRecords([], baseEnd), author: peerOf(this.#options.me) }
      return this.#loader.bases.read(offset).then((kept) => kept ?? none, expecting(...diskErrors, 'WireError'))
    }
    const found = await this.batchAt(offset)
    // A new base snapshot may have replaced the batch, and dropped the aborted transactions in it.
    if (chain.base !== base) return this.read(offset, end)
    if (found !== undefined && !this.stored.hasBlocks) return partOf(found.batch, found.offset)
    const isHidden = producers.isHidden.bind(producers)
    return found && partsOf(found.batch, { offset: found.offset, from: offset }, isHidden).next().value
  }

  /** Reads the committed batch that contains `offset`. The result's `offset` is that of the batch's first record. */
  async batchAt(offset: number): Promise<{ batch: Batch; offset: number } | undefined> {
    const place = this.stored.chain.find(offset)
    const isCommitted = place === undefined || !isLater(place.position, this.stored.chain.committed)
    if (!this.invariants.check(isCommitted, 'election 7: only committed records are visible')) return undefined
    if (place === undefined) return undefined
    const { feed, position } = place
    const batch = this.#recent?.take(feed, position.seq) ?? (await this.#options.log.read(feed, position.seq))
    return batch && { batch, offset: place.offset }
  }

  release(batch: Batch): void {
    this.#options.log.release(batch)
  }

  onMessage(from: ReplicaId, message: LogMessage): void {
    if (this.#isClosed) return
    if (this.invariants.isBroken && ['claim', 'vote', 'invite'].includes(message.type)) return
    switch (message.type) {
      case 'claim':
        this.#campaign.onVoteRequest(from, message).catch(this.#onBackgroundError)
        return
      case 'vote':
        this.#campaign.onVote(from, message)
        return
      case 'held':
        this.#onHeld(from, message.held, message.isUnsure)
        return
      case 'ahead':
        this.#campaign.onAhead(message.term)
        return
      case 'over':
        this.#resignedTerm = Math.max(this.#resignedTerm, message.term)
        return
      case 'level':
        this.#campaign.onCaughtUp(message.held)
        return
      case 'behind':
        this.#loader.bases.onBehind(from, message).catch(this.#onBackgroundError)
        return
      case 'base':
        this.#loader.bases.onBase(from, message, this.stored)
        return
      case 'invite':
        if (message.term === this.term && this.isVoter && !this.isLeading && !this.#campaign.election.isCandidate)
          this.#campaign.startElection().catch(this.#onBackgroundError)
        return
      default:
        // `dispatch.ts` handles the remaining message types.
        return
    }
  }

  /** Called when a link to a replica opens, for the first time or after a disconnect. */
  onReachable(replica: ReplicaId): void {
    const { newest } = this.stored.chain
    if (newest?.leader === replica) this.#campaign.reportHeld()
    // If we were the latest leader and have stepped down, tell the replica. It may have missed that announcement while
    // it was disconnected.
    if (newest?.leader === this.#options.me && !this.isLeading) this.#options.send(replica, over(newest.term))
  }

  /**
   * On the leader, asks the voters that have acknowledged nothing to open a replica. The voters of a new partition have
   * no replica yet. They may seem absent, because a peer without any replica sends no heartbeats.
   */
  requestCopies(): void {
    const { me, send } = this.#options
    for (const voter of this.#lead?.opening?.voters ?? [])
      if (voter !== me && this.heldBy(voter) === 0) send(voter, { type: 'copy' })
  }

  /** Does the periodic work for elections, leadership and retention. Call this every `limits.logTickMs`. */
  tick(): void {
    if (this.#isClosed) return
    if (this.#lead !== undefined) this.#duties.tick(this.#lead)
    else if (!this.invariants.isBroken) this.#campaign.tickAsFollower()
    this.#loader.tick()
    if (this.#retention.tick()) this.#recent?.tidy()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#stepDown()
    await this.#loader.close()
    await this.#campaign.saves.idle
  }

  /** With a sole voter, the leader's copy is one of two. A leader whose copy does not count must hand over first. */
  #mayWrite({ hasRoom, opening }: Lead): boolean {
    return hasRoom && (opening?.voters.length !== 1 || !this.#options.needsTwoOthers?.())
  }

  /** Only the leader of a queue reads its batches. */
  #cacheIfRead(): void {
    const { log, finishedIn } = this.#options
    if (finishedIn === undefined) return
    log.cachedBytesMin = this.isLeading ? limits.queueRecentBatchBytes : Number.POSITIVE_INFINITY
    this.#recent = this.isLeading ? new RecentBatches() : undefined
  }

  #electors(): ReplicaId[] {
    const { chain } = this.stored
    const { voters = [], before = [] } = chain.opening(chain.held.term) ?? {}
    return [...new Set([...voters, ...before])]
  }

  #isFollowing({ leader, term }: Opening): boolean {
    const { me, isAlive } = this.#options
    return leader !== me && term > this.#resignedTerm && isAlive(leader)
  }

  /**
   * Reports an error from background work. Errors are ignored after the log was closed or deleted, because reads are
   * then expected to fail.
   */
  readonly #onBackgroundError = (error: unknown): void => {
    if (!this.#isClosed && !isError(error, 'PeerClosed')) this.#options.onFailed(error)
  }

  #onStored(): void {
    const { chain } = this.stored
    const after = chain.opening(chain.held.term)?.after ?? chain.base
    this.invariants.check(!isLater(after, chain.base) || chain.has(after), 'election 1: the log has no gap')
    const led = this.#lead?.opening?.term
    // Step down if we have stored a batch from the leader of a later term.
    if (led !== undefined && chain.held.term > led) this.#stepDown()
    // Acknowledge the stored batches before doing anything else, because the leader is waiting for that.
    this.#campaign.reportHeld()
    if (this.stored.commit() || (this.isLeading && chain.held.seq === 1)) this.#options.onChange()
    this.#campaign.openFeed()
  }

  #onHeld(from: ReplicaId, held: Position, isUnsure: boolean): void {
    const lead = this.#lead
    if (lead?.opening?.term !== held.term) return
    if (held.seq === 0 && !this.electors.includes(from)) lead.forget(from)
    const feed = from === this.#options.me ? undefined : this.stored.chain.feed(held.term)
    if (feed !== undefined) this.#options.onHeld?.(from, feed, held.seq)
    lead.onHeld(from, held.seq)
    // An unsure replica may have lost data, so its vote is restricted. Once it has our whole log, we send `level` to
    // lift the restriction. See docs/internals/logs.md, "Electing a leader", rule 10.
    if (isUnsure && held.seq === lead.length) this.#options.send(from, { type: 'level', held })
  }

  #begin(opening: Omit<Opening, 'term' | 'leader'>): void {
    if (!this.#campaign.checkOpening(opening)) return
    const { me, key, topic, clock, random, onChange } = this.#options
    const { term } = this.#campaign.election.ballot
    this.#campaign.onElected()
    this.#duties.leadSince = clock.now()
    if (this.#lead === undefined) {
      this.stored.addUncommitted()
      this.#lead = this.#newLead()
      this.#admission = new Admission()
      this.#cacheIfRead()
    }
    const writer = new FeedWriter(key, topic, this.#stamp().time, random.bytes(8))
    this.#lead.open({ ...opening, term, leader: me }, writer)
    onChange()
  }

  #newLead(): Lead {
    const { log, sendBatch, onChange, onFailed, isRecreated } = this.#options
    return new Lead({
      ...this.#options,
      isRecreated: isRecreated === true,
      tellsLate: this.#options.finishedIn !== undefined,
      stored: this.stored,
      invariants: this.invariants,
      stamp: () => this.#stamp(),
      send: sendBatch,
      write: async (batch) => {
        if (batch.head.fields.count > 1 && batch.body.length < log.cachedBytesMin) this.#recent?.add(batch)
        await log.append([batch])
        const { reading } = this.#loader
        if (reading !== undefined) await reading
      },
      onFailed: (error) => {
        this.#stepDown()
        onFailed(error)
      },
      onCommitted: () => {
        // A leader that has committed a batch holds every committed record, whatever it has lost before (rule 10).
        this.#campaign.onCaughtUp(this.stored.chain.committed)
        onChange()
      },
    })
  }

  /** Returns a timestamp that never decreases. If the time went back, `FeedWriter` would start a new feed. */
  #stamp(): { time: number; tick: number } {
    const stamp = this.#options.stamp()
    this.#lastTime = Math.max(this.#lastTime, stamp.time)
    return { ...stamp, time: this.#lastTime }
  }

  /** Gives up the leadership, and immediately notifies the other voters and the local publishers. */
  #stepDown(): void {
    const lead = this.#lead
    if (lead === undefined) return
    this.#lead = undefined
    this.#cacheIfRead()
    this.#campaign.silentSince = undefined
    lead.end()
    const { me, send, onChange } = this.#options
    const { term, voters, before } = lead.opening as Opening
    this.#resignedTerm = Math.max(this.#resignedTerm, term)
    for (const voter of new Set([...voters, ...before])) if (voter !== me) send(voter, over(term))
    onChange()
  }
}

function over(term: number): LogMessage {
  return { type: 'over', term }
}
