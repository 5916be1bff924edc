/** The life cycle of this peer's replicas: opening, periodic work, handover and removal. */

import { closedError, GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { awaitedElsewhere, diskErrors, expecting, operatingErrors } from '../../../base/tasks.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Batch, SignedHead } from '../../../base/wire/head.ts'
import { isLogTopic } from '../../../base/wire/topic.ts'
import { paceOf } from '../../../cluster/registry/log-cleaning.ts'
import { checkPushed } from '../../../network/sync/broadcast.ts'
import type { Need } from '../../../storage/store/space.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { AgeClock } from '../../topic/age-clock.ts'
import { appendAgain, recordsFrom, type Salvaged } from '../access/salvage.ts'
import { founderOf, isInternal, type LogEntry, partitionOf, topicsOf } from '../catalog/entries.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import {
  baseFilesOf,
  readPromise,
  removeState,
  savedPartitions,
  savePromise,
  saveShed,
  shedPartitions,
} from '../consensus/replica-state.ts'
import { VoterChoice, type VoterChoiceOptions } from '../consensus/voter-choice.ts'
import type { LogsOptions } from '../options.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { PartitionView } from '../transport/views.ts'
import type { Waits } from '../waits.ts'
import { EarlyBatches } from './early-batches.ts'
import { Pacing } from './pacing.ts'
import { Partition } from './partition.ts'

const fetchMs = 1_000

type ReplicasOptions = LogsOptions & Omit<VoterChoiceOptions, 'hasDisk' | 'reach'> & { waits: Waits }

export class Replicas {
  readonly #logs: ReplicatedLogs
  readonly #options: ReplicasOptions
  readonly ageClock: AgeClock
  readonly partitions = new Map<TopicName, Partition>()
  readonly pacing = new Pacing()
  readonly #opening = new Map<TopicName, Promise<Partition>>()
  readonly #early = new EarlyBatches()
  readonly #fetching = new Set<TopicName>()
  /** The partitions whose replica was deleted after a move. Each promise settles when the deletion is over. */
  readonly #shed = new Map<TopicName, Promise<void> | undefined>()
  /** For each replica that was asked for, the time on the monotonic clock until which it must stay. */
  readonly #usedUntil = new Map<TopicName, number>()
  readonly #voterChoice: VoterChoice
  /** When the age clock was last read, on the monotonic clock. A peer without replicas does not read it. */
  #agedAt: number

  constructor(logs: ReplicatedLogs, options: ReplicasOptions) {
    this.#logs = logs
    this.#options = options
    this.ageClock = new AgeClock(options.clock.now())
    this.#agedAt = options.host.clock.now()
    const reach = (peer: PeerId) => options.friends.reach(peer)
    this.#voterChoice = new VoterChoice({ ...options, hasDisk: !options.isMemory, reach })
  }

  /** Reopens every partition for which this peer has saved election state, unless the partition has moved away. */
  async resume(): Promise<void> {
    const { state } = this.#options.store
    for await (const topic of shedPartitions(state)) this.#shed.set(topic, undefined)
    for await (const topic of savedPartitions(state))
      if (this.#logs.entries.ofTopic(topic) !== undefined && !this.#shed.has(topic)) this.openInBackground(topic)
  }

  /**
   * Returns this peer's replica of a partition, and opens or creates the replica if necessary. Rejects with `NoLog`.
   */
  open(topic: TopicName, known?: LogEntry): Promise<Partition> {
    if (this.#logs.isClosed) return Promise.reject(closedError())
    const open = this.partitions.get(topic)
    if (open !== undefined) return Promise.resolve(open)
    const opening = this.#opening.get(topic) ?? this.#open(topic, known)
    this.#opening.set(topic, opening)
    return opening.finally(() => this.#opening.delete(topic))
  }

  /** Handles a batch from the leader. Only voters get an opening, so it creates the replica. Throws `WireError`. */
  onBatch(leader: PeerId, head: SignedHead, body: Uint8Array | undefined): void {
    const { topic } = head.fields
    checkPushed(leader, head, body)
    const isEarly = !this.partitions.has(topic) && !this.#shed.has(topic) && isLogTopic(topic)
    if (!isEarly || body === undefined || !this.#early.add({ head, body }))
      this.#options.sync.onLeaderBatch(leader, head, body)
    else if (this.#logs.entries.ofTopic(topic) !== undefined) this.openInBackground(topic)
  }

  /** Opens the replicas whose first batches have arrived before the log's registry entry. */
  onEntry(entry: LogEntry): void {
    for (const topic of topicsOf(entry)) if (this.#early.has(topic)) this.openInBackground(topic)
  }

  openInBackground(topic: TopicName): void {
    this.#logs.clock.tasks.run('open a replica', this.open(topic), operatingErrors)
  }

  async opened(): Promise<void> {
    await Promise.allSettled(this.#opening.values())
  }

  async copyOf(topic: TopicName): Promise<Partition> {
    this.use(topic, limits.logReadCopyMs)
    const known = this.partitions.get(topic)
    if (known !== undefined) return known
    const partition = await this.open(topic)
    // Do not rely on `catchUp` alone, because it waits for every friend, even an unresponsive one. It is enough to
    // catch up with the leader.
    await Promise.race([this.#catchUp(topic), this.#catchUpWithLeader(partition)])
    await partition.refresh()
    return partition
  }

  /** Resolves when the replica has every record that the leader has committed so far, or after a short timeout. */
  async #catchUpWithLeader(partition: Partition): Promise<void> {
    const view = await this.#logs.leaders.fetch(partition.topic)
    const isCaughtUp = () => view?.leader !== undefined && partition.stored.chain.committedEnd >= view.end
    await this.#options.waits.until(isCaughtUp, fetchMs)
  }

  /**
   * Waits until other peers have replaced this peer as a leader and as a voter, in every partition where that is
   * possible. Stops waiting after `timeoutMs`.
   */
  async handOver(timeoutMs: number): Promise<void> {
    await this.#options.waits.until(
      () =>
        ![...this.partitions.values()].some((each) =>
          this.#voterChoice.isHandingOver(each, this.desiredVoters(each.topic, each.voters)),
        ),
      timeoutMs,
    )
  }

  async remove(partition: Partition): Promise<void> {
    const { store, placement } = this.#options
    const { topic } = partition
    this.pacing.forget(partition)
    await partition.close()
    placement.drop(topic, 'carried')
    await removeState(store.state, topic)
  }

  /** Keeps the replica for at least `ms`, even if the partition is placed on other peers. */
  use(topic: TopicName, ms: number): void {
    if (this.#logs.entries.ofTopic(topic) === undefined) return
    this.#usedUntil.set(topic, Math.max(this.#usedUntil.get(topic) ?? 0, this.#logs.steady.now() + ms))
  }

  isUsed(topic: TopicName): boolean {
    return this.#logs.isWatched(topic) || (this.#usedUntil.get(topic) ?? 0) > this.#logs.steady.now()
  }

  wasShed(topic: TopicName): boolean {
    return this.#shed.has(topic)
  }

  /**
   * Closes a replica that no longer votes, and deletes its snapshot. The election state stays, so that the replica
   * never votes twice in a term, and a founder never begins the partition again. `view` comes from the leader.
   */
  async shed(topic: TopicName, view: PartitionView): Promise<void> {
    const { store, placement } = this.#options
    const partition = this.partitions.get(topic)
    if (partition === undefined) return
    this.partitions.delete(topic)
    this.pacing.forget(partition)
    this.#logs.leaders.remoteViews.set(topic, view)
    const close = async () => {
      await partition.close()
      // Otherwise the leader would still take this replica for caught up.
      const held = { term: view.term, seq: 0 }
      if (view.leader !== undefined)
        this.#logs.remotes?.send(view.leader, topic, { type: 'held', held, isUnsure: false })
      await baseFilesOf(store.state, topic).clear('')
      await saveShed(store.state, topic, true)
    }
    const closing = close().finally(() => placement.drop(topic, 'carried'))
    this.#shed.set(topic, closing.catch(awaitedElsewhere))
    this.#logs.changed(topic)
    await closing
  }

  /** Call this when a log is deleted. */
  forget(isOfLog: (topic: TopicName) => boolean): void {
    for (const topic of this.#usedUntil.keys()) if (isOfLog(topic)) this.#usedUntil.delete(topic)
    for (const [topic, closing] of this.#shed) {
      if (!isOfLog(topic)) continue
      this.#shed.delete(topic)
      const removing = Promise.resolve(closing).then(() => removeState(this.#options.store.state, topic))
      this.#logs.clock.tasks.run('remove a replica', removing, diskErrors)
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#opening.values(), ...this.#shed.values()])
    await Promise.all([...this.partitions.values()].map((partition) => partition.close()))
  }

  tick(): void {
    const { friends, members } = this.#options
    if (this.partitions.size > 0 || this.#logs.hooks.needsHeartbeats()) this.#logs.remotes?.tick()
    const cluster = [this.#logs.me, ...(this.#logs.remotes?.alive() ?? [])].map(
      (each) => `${each} ${members.departureOf(peerOf(each))}`,
    )
    for (const partition of this.pacing.due([...this.partitions.values()], cluster.join())) {
      partition.tick()
      this.#logs.recovery.orphans.look(partition)
      if (!partition.isVoter) continue
      // While the voters change, an election also needs the new voters, which may not be friends of this peer.
      for (const voter of partition.electors) {
        if (voter === this.#logs.me) continue
        if (this.#logs.isThere(voter)) friends.keep(peerOf(voter))
        else friends.reach(peerOf(voter))
      }
    }
    if (this.partitions.size > 0)
      this.#logs.clock.tasks.run('save the time', this.ageClock.save(this.#options.store.state))
  }

  async #open(topic: TopicName, known?: LogEntry): Promise<Partition> {
    const { store, placement, key, clock, random, hybrid, sync, presence, syncEveryMs, onStorageError } = this.#options
    const entry = known ?? this.#logs.entries.ofTopic(topic)
    if (entry === undefined || partitionOf(topic) >= entry.partitions)
      throw new GrapevineError('NoLog', 'the log was deleted', { log: topic })
    if (this.#shed.has(topic)) {
      await this.#shed.get(topic)
      await saveShed(store.state, topic, false)
      this.#shed.delete(topic)
    }
    const log = await placement.carry(topic, 'carried')
    const promised = await readPromise(store.state, topic)
    const partition = new Partition({
      topic,
      me: this.#logs.me,
      creator: founderOf(entry, topic),
      hasKeyIndex: entry.keyIndex !== false,
      finishedIn: entry.queue && this.#logs.hooks.finishedIn,
      isRecreated: entry.isRecreated === true,
      key,
      log,
      clock,
      random,
      promised,
      isCut:
        store.found.some((found) => found.topic === topic && (found.kind !== 'torn-end' || found.isUnsure)) ||
        (syncEveryMs > 0 && promised.term > 0),
      save: (next) => savePromise(store.state, topic, next),
      baseFiles: baseFilesOf(store.state, topic),
      retention: () => {
        const settings = this.#logs.backlogs.settingsOf(entry)
        const { maxAgeMs, maxBytes, maxRecords, compact, expiresKeys, compactAfterMs, compactWithinMs } = settings
        if (this.#options.damage.lacksSettings) return { rule: { compact }, now: this.#ageNow() }
        const rule = { maxAgeMs, maxBytes, maxRecords, compact, expiresKeys, compactAfterMs, compactWithinMs }
        return { rule: { ...rule, ...paceOf(settings) }, now: this.#ageNow() }
      },
      backlog: {
        rules: () => this.#logs.backlogs.rulesOf(entry),
        now: () => this.#ageNow(),
        neededHere: this.#logs.hooks.neededHere,
        neededElsewhere: () => this.#logs.hooks.neededElsewhere(entry, topic),
      },
      ...(!entry.queue && {
        onSealed: (records, bytes) => this.#logs.topics.traffic.ofLog(topic).onStored(records, bytes),
      }),
      others: () => presence.carriersOf(topic).flatMap((peer) => this.#logs.remotes?.replicaOf(peer) ?? []),
      stamp: () => hybrid.stamp(),
      send: (to, message) => void this.#logs.remotes?.send(to, topic, message),
      // A queue's leader does nothing without a commit, so it is safe to replace that leader at the first refused dial.
      isAlive: (replica) =>
        this.#logs.isThere(replica) && !(entry.queue && this.#options.friends.isUnreachable(peerOf(replica))),
      hears: (replica, other) => this.#logs.remotes?.hears(replica, other),
      roundTripMs: (replicas) => this.#logs.roundTripMs(replicas),
      foundingVoters: () => this.#voterChoice.foundingVoters(topic, Math.max(entry.replicas, this.#logs.copies.least)),
      mayTransfer: (isPreferred) => (isPreferred || this.#logs.hooks.mayTransfer(topic)) && this.pacing.mayTransfer(),
      isPreferred: (replica) => this.#logs.placements.peersOf(topic)?.[0] === peerOf(replica),
      isLeaving: (replica) => this.#options.members.departureOf(peerOf(replica)) !== undefined,
      isLowOnDisk: (replica) => this.#options.members.isLowOnDisk(peerOf(replica)),
      isAnyLowOnDisk: this.#isAnyLowOnDisk,
      isInternal: isInternal(entry),
      ranked: (replicas) => {
        const peers = presence.ranked(topic, replicas.map(peerOf))
        return replicas.toSorted((a, b) => peers.indexOf(peerOf(a)) - peers.indexOf(peerOf(b)))
      },
      desiredVoters: (voters) => this.desiredVoters(topic, voters),
      witnesses: () => this.#voterChoice.witnesses(() => this.#logs.copies.wanted(topic)),
      needsTwoOthers: this.#needsTwoOthers,
      sendBatch: (batch, recipients) => this.#logs.remotes?.push(batch, recipients) ?? new Set(),
      onHeld: (follower, feed, seq) => this.#logs.remotes?.onHeld(follower, feed, seq),
      announce: (batch, sent) => sync.announce(batch, sent),
      fetch: () => this.#fetch(topic),
      copiesFetched: () => this.#copiesFetched(log),
      onChange: () => this.#logs.changed(topic),
      beforeRewind: (offset) => this.#salvage(entry, topic, offset),
      onFailed: (error) => onStorageError(topic, error),
    })
    await partition.open()
    if (this.#logs.isClosed) {
      await partition.close()
      throw closedError()
    }
    if (this.#logs.entries.isDeleted(entry)) {
      await this.remove(partition)
      throw new GrapevineError('NoLog', `log ${entry.name} was deleted`, { log: entry.name })
    }
    this.partitions.set(topic, partition)
    for (const { head, body } of this.#early.take(topic)) sync.onLeaderBatch(head.author, head, body)
    this.#logs.beginTicking()
    this.#logs.changed(topic)
    return partition
  }

  /**
   * Without disks, both sides of a long network partition go on. The last leader of the side that loses appends that
   * side's records again. The state in an internal log is valid only within its own history.
   */
  async #salvage(entry: LogEntry, topic: TopicName, from: number): Promise<void> {
    const { members, clock } = this.#options
    const partition = this.partitions.get(topic)
    if (members.disks.exist || isInternal(entry) || partition === undefined) return
    const { chain } = partition.stored
    const leader = chain.opening(chain.committed.term)?.leader ?? this.#logs.me
    if (leader !== this.#logs.me && this.#logs.isThere(leader)) return
    const finished = entry.queue && this.#logs.hooks.finishedIn(partition)
    const parts: Salvaged[] = []
    for await (const part of recordsFrom(partition, from, finished)) parts.push(part)
    const append = async (): Promise<void> => {
      for (const part of parts) await appendAgain(this.#logs, topic, part)
    }
    clock.tasks.run('append the records of a merged history', append(), operatingErrors)
  }

  /** Says how much the partition depends on these batches being stored on this peer. */
  needOf(topic: TopicName, batches: readonly Batch[]): Need {
    const entry = this.#logs.entries.ofTopic(topic)
    // A batch with one record has only the leader's notes, such as an opening or acknowledgements.
    if (batches.every(({ head }) => head.fields.count === 1)) return 'urgent'
    const partition = this.partitions.get(topic)
    if (entry !== undefined && isInternal(entry)) return 'urgent'
    return partition?.isLeading || (partition?.isVoter && partition.lacksDisks) ? 'needed' : 'bulk'
  }

  readonly #isAnyLowOnDisk = (): boolean => this.#options.members.isAnyLowOnDisk

  readonly #needsTwoOthers = (): boolean => {
    const { isNeeded, ownDisks } = this.#options.secondDisk
    return isNeeded && ownDisks === 0
  }

  #ageNow(): number {
    const before = this.#agedAt
    this.#agedAt = this.#logs.steady.now()
    return this.ageClock.look(this.#options.clock.now(), this.#agedAt - before)
  }

  async #copiesFetched(log: TopicLog): Promise<void> {
    const { members, sync } = this.#options
    await members.triedAll().catch(expecting(...operatingErrors))
    // If our log has damaged batches, wait for them to be fetched again from friends, which happens in the background.
    if (members.known().length > 1) await sync.until(() => log.holes().length === 0, limits.repairWaitMs)
    await sync.settled(log.topic, limits.logLeaseMs, 'level')
  }

  #fetch(topic: TopicName): void {
    if (this.#fetching.has(topic)) return
    this.#fetching.add(topic)
    const fetching = this.#catchUp(topic).finally(() => this.#fetching.delete(topic))
    this.#logs.clock.tasks.run('fetch a log', fetching)
  }

  desiredVoters(topic: TopicName, voters: readonly ReplicaId[]): readonly ReplicaId[] {
    const replicas = this.#logs.copies.wanted(topic)
    const placed = this.#logs.placements.peersOf(topic)
    return this.#voterChoice.desiredVoters(topic, voters, { replicas, placed })
  }

  /** Fetches missing batches from friends. Resolves when that is done, or after a short timeout. */
  async #catchUp(topic: TopicName): Promise<void> {
    await this.#options.sync.settled(topic, fetchMs, 'level')
  }
}
