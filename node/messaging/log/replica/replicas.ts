/** The life cycle of this peer's replicas: opening, periodic work, handover and removal. */

import { closedError, GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { expecting, operatingErrors } from '../../../base/tasks.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import { coordinatorLog } from '../../../base/wire/topic.ts'
import { paceOf } from '../../../cluster/registry/log-cleaning.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { queueGroup } from '../../group/settings.ts'
import { AgeClock } from '../../topic/age-clock.ts'
import { founderOf, type LogEntry, partitionOf } from '../catalog/entries.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import { baseFilesOf, readPromise, removeState, savePromise } from '../consensus/replica-state.ts'
import { VoterChoice, type VoterChoiceOptions } from '../consensus/voter-choice.ts'
import { Progress } from '../group/progress.ts'
import type { Logs, LogsOptions } from '../logs.ts'
import { committedProgress } from '../sharing/ledger.ts'
import type { Waits } from '../waits.ts'
import { Pacing } from './pacing.ts'
import { Partition } from './partition.ts'

const fetchMs = 1_000

type ReplicasOptions = LogsOptions & Omit<VoterChoiceOptions, 'hasDisk' | 'reach'> & { waits: Waits }

export class Replicas {
  readonly #logs: Logs
  readonly #options: ReplicasOptions
  readonly ageClock: AgeClock
  readonly partitions = new Map<TopicName, Partition>()
  readonly pacing = new Pacing()
  readonly #opening = new Map<TopicName, Promise<Partition>>()
  readonly #fetching = new Set<TopicName>()
  readonly #voterChoice: VoterChoice
  /** When the age clock was last read, on the monotonic clock. A peer without replicas does not read it. */
  #agedAt: number

  constructor(logs: Logs, options: ReplicasOptions) {
    this.#logs = logs
    this.#options = options
    this.ageClock = new AgeClock(options.clock.now())
    this.#agedAt = options.host.clock.now()
    const reach = (peer: PeerId) => options.friends.reach(peer)
    this.#voterChoice = new VoterChoice({ ...options, hasDisk: !options.isMemory, reach })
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

  /**
   * Returns this peer's replica of a partition. If the replica must be opened first, waits briefly for it to catch up.
   */
  async copyOf(topic: TopicName): Promise<Partition> {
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
    const view = await this.#logs.leaders.views.of(partition.topic)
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

  async close(): Promise<void> {
    await Promise.allSettled(this.#opening.values())
    await Promise.all([...this.partitions.values()].map((partition) => partition.close()))
  }

  tick(): void {
    const { friends, members } = this.#options
    if (this.partitions.size > 0 || this.#logs.queues.isInUse) this.#logs.remotes?.tick()
    const cluster = [this.#logs.me, ...(this.#logs.remotes?.alive() ?? [])].map(
      (each) => `${each} ${members.departureOf(peerOf(each))}`,
    )
    for (const partition of this.pacing.due([...this.partitions.values()], cluster.join())) {
      partition.tick()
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
    const log = await placement.carry(topic, 'carried')
    const promised = await readPromise(store.state, topic)
    const partition = new Partition({
      topic,
      me: this.#logs.me,
      creator: founderOf(entry, topic),
      hasKeyIndex: entry.keyIndex !== false,
      ...(entry.queue && {
        finishedIn: ({ registers }) => committedProgress(registers, queueGroup) ?? new Progress({ offset: 0 }),
      }),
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
        const rule = { maxAgeMs, maxBytes, maxRecords, compact, expiresKeys, compactAfterMs, compactWithinMs }
        return { rule: { ...rule, ...paceOf(settings) }, now: this.#ageNow() }
      },
      backlog: {
        rules: () => this.#logs.backlogs.rulesOf(entry),
        now: () => this.#ageNow(),
        neededElsewhere: () => this.#logs.backlogs.neededElsewhere(entry, topic),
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
      roundTripMs: (replicas) => this.#logs.roundTripMs(replicas),
      readsBlocks: (replica) => this.#logs.remotes?.isOutdated(peerOf(replica)) !== true,
      foundingVoters: () => this.#voterChoice.foundingVoters(topic, entry),
      // Moving the coordinator gains nothing, and repeats the requests that are in progress.
      mayTransfer: () =>
        entry.name !== coordinatorLog && this.#logs.queues.mayTransfer(topic) && this.pacing.mayTransfer(),
      isLeaving: (replica) => this.#options.members.departureOf(peerOf(replica)) !== undefined,
      ranked: (replicas) => {
        const peers = presence.ranked(topic, replicas.map(peerOf))
        return replicas.toSorted((a, b) => peers.indexOf(peerOf(a)) - peers.indexOf(peerOf(b)))
      },
      desiredVoters: (voters) => this.desiredVoters(topic, voters),
      witnesses: () => this.#voterChoice.witnesses(this.#logs.entries.ofTopic(topic) ?? { replicas: 1 }),
      sendBatch: (...sending) => sync.sendToCarriers(...sending),
      announce: (batch, sent) => sync.announce(batch, sent),
      fetch: () => this.#fetch(topic),
      copiesFetched: () => this.#copiesFetched(log),
      onChange: () => this.#logs.changed(topic),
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
    this.#logs.beginTicking()
    this.#logs.changed(topic)
    return partition
  }

  #ageNow(): number {
    const before = this.#agedAt
    this.#agedAt = this.#logs.steady.now()
    return this.ageClock.look(this.#options.clock.now(), this.#agedAt - before)
  }

  async #copiesFetched(log: TopicLog): Promise<void> {
    const { members, sync } = this.#options
    await members.met().catch(expecting(...operatingErrors))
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
    const [replicas, queue] = [this.#logs.copies.wanted(topic), this.#logs.entries.ofTopic(topic)?.queue]
    const hasBlocks = this.partitions.get(topic)?.stored.hasBlocks
    return this.#voterChoice.desiredVoters(topic, voters, { replicas, hasBlocks, queue })
  }

  /** Fetches missing batches from friends. Resolves when that is done, or after a short timeout. */
  async #catchUp(topic: TopicName): Promise<void> {
    await this.#options.sync.settled(topic, fetchMs, 'level')
  }
}
