/**
 * Writes messages to a group's control topic, and reads the messages of all members in the order in which they arrived
 * on this peer. See docs/internals/queues.md, "Control log and snapshots".
 */
import { Serial } from '../../../base/async.ts'
import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { diskErrors, operatingErrors, type Tasks } from '../../../base/tasks.ts'
import type { FeedId, PeerId, TopicName } from '../../../base/types.ts'
import type { Sync } from '../../../network/sync/sync.ts'
import type { StoredBatch, TopicLog } from '../../../storage/store/topic-log.ts'
import type { ConfirmOptions } from '../../topic/confirm.ts'
import { openBatch } from '../../topic/message.ts'
import { SkippedDamage } from '../../topic/skipped-damage.ts'
import type { Topics } from '../../topic/topics.ts'
import { Coverage, includes, SnapshotAssembler, type VersionVector } from './coverage.ts'
import { Isolation } from './isolation.ts'
import { type DeliveriesMessage, decodeMessage, encodeMessage, type GroupMessage, isDeliveries } from './message.ts'

export interface ControlLogOptions {
  control: TopicName
  topics: Topics
  sync: Sync
  clock: Clock
  /**
   * Called for each message. `by` is the message's author, and `time` is when it was written, by the author's clock.
   */
  onMessage(message: GroupMessage, by: PeerId, time: number): void
  onInvalid(by: PeerId): void
  /**
   * Returns the time at which a group with this name was last deleted, in ms since the epoch. If this function is
   * omitted, the group counts as never deleted.
   */
  deletedAt?(): number
}

export interface Announcement {
  /**
   * Resolves when enough friends have stored the message, or the wait for them has timed out. It does not wait for the
   * local fsync.
   */
  replicated: Promise<true>
  /** Resolves when the acknowledgements in the message are synced to disk, and confirmed like a publish. */
  synced: Promise<void>
}

const hasAcks = ({ feeds }: DeliveriesMessage): boolean => feeds.some(([, , acks]) => acks.length > 0)

export class ControlLog {
  readonly tasks: Tasks
  readonly #options: ControlLogOptions
  #log: TopicLog | undefined
  #offset = 0
  readonly #skippedDamage = new SkippedDamage()
  #stopWatching: (() => void) | undefined
  #reading: Promise<void> = Promise.resolve()
  #isLive = false
  /** The position of the first message that this object wrote. */
  #own: { feed: FeedId; seq: number } | undefined
  readonly #coverage = new Coverage()
  readonly #assembler = new SnapshotAssembler()
  #bytesSinceSnapshot = 0
  #lastSnapshotAt: number
  #versionsAtSnapshot: VersionVector = {}
  #gapsSince: number | undefined
  /** True if the last wait for another peer to store a message timed out. */
  #isReplicaSlow = false
  readonly #confirms = new Serial()
  readonly isolation: Isolation
  #isDiscarded = false

  constructor(options: ControlLogOptions) {
    this.#options = options
    this.tasks = options.clock.tasks
    this.#lastSnapshotAt = options.clock.now()
    this.isolation = new Isolation(options.sync, options.control)
  }

  /**
   * Reads all stored messages. If `follows` is true, later messages are read as they arrive. Otherwise the caller must
   * call `readNew` to read them.
   */
  async open(log: TopicLog, follows = true): Promise<void> {
    this.#log = log
    this.#offset = log.startOffset
    await this.#read()
    this.#isLive = true
    if (!follows) return
    this.#stopWatching = log.onChange(() => this.tasks.run('read a control topic', this.readNew()))
    await this.#read()
  }

  /**
   * Stops waiting for the messages that are currently missing from the stored feeds. Call this when a deleted group is
   * created again. The missing messages were deleted with the old group, so no snapshot will ever cover them.
   */
  coverAll(): void {
    for (const [feed, { last }] of this.#log?.feeds ?? []) this.#coverage.addSnapshot({ [feed]: last })
  }

  /** Reads the messages that have arrived since the last read. Resolves even if reading fails. */
  readNew(): Promise<void> {
    this.#reading = this.#reading
      .then(() => this.#read())
      .catch(this.tasks.reporting('read a control topic', diskErrors))
    return this.#reading
  }

  get unread(): number {
    return this.#log === undefined ? 0 : this.#log.endOffset - Math.max(this.#offset, this.#log.startOffset)
  }

  /**
   * Whether this peer may have lost contact with the other members. If so, those members may have taken over our slots.
   * The value becomes false again after a friend has confirmed one of our messages and we have read the messages that
   * we missed.
   */
  get isCutOff(): boolean {
    return this.isolation.isCutOff
  }

  caughtUp(): Promise<void> {
    return this.#reading
  }

  /** Whether we are waiting for a snapshot to make up for missing messages. We wait at most `limits.groupGapMs`. */
  hasGaps(): boolean {
    const { sync, control, clock } = this.#options
    if (this.#coverage.gaps === 0 && !sync.hasGap(control)) this.#gapsSince = undefined
    else this.#gapsSince ??= clock.now()
    return this.#gapsSince !== undefined && clock.now() - this.#gapsSince < limits.groupGapMs
  }

  get bytesSinceSnapshot(): number {
    return this.#bytesSinceSnapshot
  }

  get lastSnapshotAt(): number {
    return this.#lastSnapshotAt
  }

  versionVector(): VersionVector {
    return this.#log === undefined ? {} : this.#coverage.versionVector(this.#log.feeds)
  }

  versionVectorOf(peers: readonly PeerId[]): VersionVector {
    const versions: VersionVector = {}
    if (peers.length === 0) return versions
    for (const [feed, { author }] of this.#log?.feeds ?? []) {
      const upTo = peers.includes(author) ? this.#coverage.knownUpTo(feed) : 0
      if (upTo > 0) versions[feed] = upTo
    }
    return versions
  }

  hasRead(versions: VersionVector): boolean {
    return Object.entries(versions).every(([feed, upTo]) => this.#coverage.knownUpTo(feed as FeedId) >= upTo)
  }

  onSnapshotTaken(): void {
    this.#bytesSinceSnapshot = 0
    this.#lastSnapshotAt = this.#options.clock.now()
    this.#versionsAtSnapshot = this.versionVector()
  }

  /** Appends a message in the background. */
  post(message: GroupMessage): void {
    this.tasks.run('write a control message', this.append(message), operatingErrors)
  }

  append(message: GroupMessage): Promise<void> {
    return this.write(message, { confirm: 0, timeoutMs: limits.groupConfirmMs })
  }

  /**
   * Writes a message that contains delivery attempts and acknowledgements. Consumers can get their records once the
   * message is replicated. They need not wait for the local fsync.
   */
  announce(message: DeliveriesMessage): Announcement {
    const { promise: synced, resolve } = Promise.withResolvers<void>()
    const replicated = this.replicate(message, 1, () => resolve(hasAcks(message) ? this.#log?.sync() : undefined))
    return { replicated, synced: Promise.all([synced, this.confirmAcks(message, replicated)]).then(() => undefined) }
  }

  /**
   * Resolves when the acknowledgements in a message have as many copies as a publish needs. Deliveries do not wait for
   * that. Messages share one wait, because too many waiting batches would block the heartbeats.
   */
  async confirmAcks(message: DeliveriesMessage, written: Promise<boolean>): Promise<void> {
    if (!hasAcks(message) || !(await written) || this.#isDiscarded) return
    const { topics, control } = this.#options
    await this.#confirms.share(() => topics.confirmAcks(control))
  }

  /**
   * Writes the message. Resolves when our disk has the message, and `copies` friends have confirmed that they store it.
   * Also resolves if the wait for the friends times out.
   *
   * If `onWritten` is given, the write skips the fsync. `onWritten` is then called as soon as the kernel has the
   * message.
   */
  async replicate(message: GroupMessage, copies = 1, onWritten?: () => void): Promise<true> {
    const confirm = Math.min(copies, this.#options.sync.holders(this.#options.control).length)
    // Use a short timeout for an `open` message, and for a `work` message that only announces delivery attempts.
    // Members and consumers are waiting for these messages, and losing one does little harm.
    const isUrgent = message.type === 'open' || (message.type === 'work' && !hasAcks(message))
    const timeoutMs = isUrgent || this.#isReplicaSlow ? limits.groupConfirmSoonMs : limits.groupConfirmMs
    const sent = this.isolation.onSend(this.#options.clock.now())
    try {
      await this.write(message, { confirm, timeoutMs, mayStayInZone: true, ...(onWritten && { onWritten }) })
      // A friend has confirmed this message, so the friend also has all earlier messages. Earlier timeouts therefore no
      // longer matter.
      if (confirm > 0) this.#isReplicaSlow = false
      if (confirm > 0 && this.isCutOff) await this.#catchUpWithFriends()
    } catch (error) {
      if (!isError(error, 'ConfirmTimeout')) throw error
      this.isolation.onTimeout(sent, this.#options.clock.now())
      if (!isUrgent) this.#isReplicaSlow = true
    }
    return true
  }

  /**
   * Reads the messages that we missed while we had no contact with other members. These messages may show that we have
   * lost slots.
   */
  async #catchUpWithFriends(): Promise<void> {
    await this.#options.sync.settled(this.#options.control, limits.groupLevelMs, 'level')
    await this.caughtUp()
    this.isolation.onCaughtUp()
  }

  /**
   * Writes the message, and resolves when it is on our disk and on `confirm` other peers. Rejects with `ConfirmTimeout`
   * if those peers do not confirm in time.
   */
  async write(message: GroupMessage, confirmOptions: ConfirmOptions): Promise<void> {
    if (this.#isDiscarded) {
      confirmOptions.onWritten?.()
      return
    }
    const { control, topics } = this.#options
    const { feed, seq } = await topics.append(control, { value: encodeMessage(message) }, confirmOptions)
    if (this.#own?.feed !== feed) this.#own = { feed, seq }
  }

  /**
   * Drops all further writes. Call this when the group is deleted, because a new message would create the group again.
   */
  discard(): void {
    this.#isDiscarded = true
  }

  async close(): Promise<void> {
    this.#stopWatching?.()
    this.#log = undefined
    await this.#reading
  }

  async #read(): Promise<void> {
    // Batches that were repaired after disk damage are read out of order. That is safe, because the resulting state
    // does not depend on message order.
    if (this.#log !== undefined) await this.#skippedDamage.readRepaired(this.#log, (stored) => this.#takeBatch(stored))
    for (;;) {
      const pause = this.#options.clock.breathe()
      if (pause !== undefined) await pause
      const at = await this.#log?.at(this.#offset)
      if (at === undefined || this.#log === undefined) return
      if ('damaged' in at) {
        this.#skippedDamage.add(this.#offset, at.nextOffset)
        this.#offset = at.nextOffset
        continue
      }
      // A concurrent call may already have read this batch.
      if (at.offset < this.#offset) continue
      this.#takeBatch(at)
      this.#offset = at.nextOffset
    }
  }

  #takeBatch({ batch, offset }: StoredBatch): void {
    const { head, body } = batch
    const { feed, author } = head
    const { seq, time, started } = head.fields
    this.#bytesSinceSnapshot += body.length + head.bytes.length
    const records = openBatch(batch)
    if (records === undefined) this.#onInvalid(author)
    const isOwn = feed === this.#own?.feed && seq >= this.#own.seq
    for (let i = 0; i < (records?.count ?? 0); i++) {
      const message = this.#take(records?.value(i), author, time, isOwn)
      const snapshot = message?.type === 'sum' ? this.#assembler.add(feed, offset, message) : undefined
      if (snapshot !== undefined) this.#onSnapshot(snapshot.covers)
    }
    // A member may write a message for a deleted group before it learns of the deletion. The earlier messages of that
    // feed were deleted with the group. Treat them as covered by a snapshot, so that we do not wait for them.
    if (started <= (this.#options.deletedAt?.() ?? 0)) this.#coverage.addSnapshot({ [feed]: seq })
    else this.#coverage.addMessage(feed, seq)
  }

  #take(bytes: Uint8Array | undefined, by: PeerId, time: number, isOwn: boolean): GroupMessage | undefined {
    // Skip the delivery attempts and acknowledgements that we wrote ourselves. We applied them at the time of writing.
    if (isOwn && bytes !== undefined && isDeliveries(bytes)) return undefined
    const message = bytes && decodeMessage(bytes)
    if (message === undefined) this.#onInvalid(by)
    if (message === undefined || message === 'unknown') return undefined
    this.#options.onMessage(message, by, time)
    return message
  }

  #onSnapshot(covers: VersionVector): void {
    this.#coverage.addSnapshot(covers)
    // Reset `bytesSinceSnapshot` and `lastSnapshotAt`, unless this snapshot is outdated. It is outdated if it lacks
    // messages that we had already read at the time of the previous snapshot.
    if (includes(covers, this.#versionsAtSnapshot)) this.onSnapshotTaken()
  }

  /**
   * Reports that the peer `by` wrote an invalid message. Does nothing while `open` is reading the stored messages,
   * because invalid messages among them were reported on arrival.
   */
  #onInvalid(by: PeerId): void {
    if (this.#isLive) this.#options.onInvalid(by)
  }
}
