/**
 * Implements forced recovery, which restarts a partition that has permanently lost a majority of its voters. One peer
 * handles all recovery requests for a given partition, so two concurrent commands cause only one recovery. See
 * docs/internals/logs.md, "Recovery".
 */
import { z } from 'zod'
import { within } from '../../../base/async.ts'
import { closedError, GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { awaitedElsewhere, expecting, operatingErrors } from '../../../base/tasks.ts'
import type { PeerId, RecoveredPartition, TopicName } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { isLogTopic } from '../../../base/wire/topic.ts'
import type { Subject } from '../../../cluster/members/calls.ts'
import { founderOf, type LogEntries, type LogEntry, topicsOf } from '../catalog/entries.ts'
import type { LogsOptions } from '../options.ts'
import type { Partition } from '../replica/partition.ts'
import type { Waits } from '../waits.ts'
import { isMajority } from './majority.ts'
import { Orphans } from './orphans.ts'
import { peerOf, type ReplicaId } from './replica-id.ts'

export interface RecoveryOptions extends LogsOptions {
  readonly me: PeerId
  readonly waits: Waits
  readonly entries: Pick<LogEntries, 'all' | 'isDeleted' | 'ofTopic'>
  open(topic: TopicName): Promise<Partition>
  wasShed(topic: TopicName): boolean
  /** Whether another peer reports that the partition has had a leader. */
  isBegun(topic: TopicName): Promise<boolean>
  isThere(replica: ReplicaId): boolean
  remotes(): { replicaOf(peer: PeerId): ReplicaId | undefined } | undefined
  /** Resolves with false unless the partition now holds all that the peer's replica holds. */
  fetchFrom(peer: PeerId, partition: Partition): Promise<boolean>
}

const outcome = z.object({
  stuck: z.object({ end: z.int().min(0), missing: z.array(z.string().regex(/^\w+$/)) }).optional(),
  failure: z
    .string()
    .regex(/^\P{C}*$/u)
    .optional(),
})
type Outcome = z.infer<typeof outcome>

/** `orphan` recovers only a partition whose missing voters are gone for good. */
const mode = z.enum(['force', 'dry-run', 'orphan'])
type Mode = z.infer<typeof mode>

const recoverCalls: Subject<{ topic: string; mode: Mode; caller: string; lost: string[] }, Outcome> = {
  name: 'recover',
  // `lost` has the voters in memory that the caller knows to be lost. A newer peer has not seen them end.
  request: z.object({ topic: z.string(), mode, caller: z.string(), lost: z.array(z.string()) }),
  answer: outcome,
}
/** The number of partitions that are recovered concurrently. */
const atOnce = 100
const epochsDrawn = 1_000

export class Recovery {
  readonly orphans: Orphans
  readonly #options: RecoveryOptions
  /** The partitions that `recoverOwn` has taken on. Undefined unless this run began with damage. */
  #own: Map<TopicName, Promise<void>> | undefined

  constructor(options: RecoveryOptions) {
    this.#options = options
    this.orphans = new Orphans(options, (topic, lost) => this.#ask(this.#recovererOf(topic), topic, 'orphan', lost))
    options.calls.serve(recoverCalls, (request) => {
      for (const peer of request.lost) options.members.giveUp(peer as PeerId)
      const recovering = this.#recoverHere(request.topic as TopicName, request.mode, request.caller as PeerId)
      return recovering.catch((error: Error) => ({ failure: error.message }))
    })
  }

  /**
   * Recovers each partition of the log that lacks a majority of its voters, and resolves with those partitions. Rejects
   * with `NoMajority` if a recovery fails.
   */
  async recover(entry: LogEntry, isDryRun: boolean): Promise<RecoveredPartition[]> {
    const { me, entries, members, waits } = this.#options
    await members.triedAll()
    const recoverOne = async (topic: TopicName, partition: number): Promise<RecoveredPartition[]> => {
      const peer = this.#recovererOf(topic)
      let isAnswered = false
      const asking = new AbortController()
      const answer = this.#ask(peer, topic, isDryRun ? 'dry-run' : 'force', [], asking.signal).finally(() => {
        isAnswered = true
      })
      answer.catch(awaitedElsewhere)
      // The other peer may wait a long time for the records of a partition that was deleted meanwhile.
      const hasDied = () => !isAnswered && peer !== me && members.cardOf(peer) === undefined
      await waits.until(() => isAnswered || hasDied() || entries.isDeleted(entry), limits.logRecoverMs)
      // A dead peer is chosen until its card expires. It must not get the request when it returns.
      if (hasDied() && !waits.isClosed) {
        asking.abort()
        return recoverOne(topic, partition)
      }
      // The coordinator deletes a superseded log as soon as it is recovered.
      const hasSucceeded = isAnswered && (await answer)?.stuck !== undefined
      if (entries.isDeleted(entry) && !hasSucceeded)
        throw new GrapevineError('NoLog', `log ${entry.name} was deleted`, { log: entry.name })
      const { stuck, failure } = (await answer) ?? { failure: 'the peer did not respond' }
      if (waits.isClosed) throw closedError()
      if (failure === undefined) return stuck ? [{ partition, end: stuck.end, missing: stuck.missing as PeerId[] }] : []
      const message = `peer ${members.titleOf(peer)} could not recover partition ${partition} of log ${entry.name}: ${failure}`
      throw new GrapevineError('NoMajority', message, { log: entry.name, partition, missing: [] })
    }
    const recovered: RecoveredPartition[] = []
    const topics = topicsOf(entry)
    for (let from = 0; from < topics.length; from += atOnce) {
      const some = topics.slice(from, from + atOnce).map((topic, at) => recoverOne(topic, from + at))
      recovered.push(...(await Promise.all(some)).flat())
    }
    return recovered
  }

  #recovererOf(topic: TopicName): PeerId {
    const { me, members, presence } = this.#options
    const present = members.known().filter(({ peer, isPresent }) => isPresent && !members.isGone(peer))
    const able = present.filter(({ peer }) => !members.departureOf(peer))
    const withDisk = able.filter(({ hasDisk }) => hasDisk)
    const peers = (withDisk.length > 0 ? withDisk : able).map(({ peer }) => peer)
    return presence.ranked(topic, peers)[0] ?? me
  }

  #ask(
    peer: PeerId,
    topic: TopicName,
    mode: Mode,
    lost: PeerId[] = [],
    cancel?: AbortSignal,
  ): Promise<Outcome | undefined> {
    const { me, calls, clock } = this.#options
    const request = { topic, mode, caller: me, lost }
    return within(clock, limits.logRecoverMs, (timeout) =>
      calls.call(peer, recoverCalls, request, cancel ? AbortSignal.any([timeout, cancel]) : timeout),
    )
  }

  /**
   * Recovers the partitions whose only voter was this peer, before damage gave it a new replica id. No other replica
   * can replace that voter, and its batches are still here. A founder counts as the only voter until the others
   * know that its first batch is committed.
   */
  async recoverOwn(): Promise<void> {
    const { store, entries } = this.#options
    this.#own ??= new Map()
    const stored = store.topics().filter((topic) => isLogTopic(topic) && entries.ofTopic(topic))
    await this.#recoverEach([...stored, ...entries.all().flatMap((entry) => this.#foundedBefore(entry))])
  }

  /** Another peer can publish a log's entry long after the founder has won the claim. */
  onEntry(entry: LogEntry): void {
    if (this.#own === undefined) return
    this.#options.clock.tasks.run('recover a log', this.#recoverEach(this.#foundedBefore(entry)), operatingErrors)
  }

  /** Returns the partitions whose founder is this peer under an earlier replica id. */
  #foundedBefore(entry: LogEntry): TopicName[] {
    return topicsOf(entry).filter((topic) => this.#isFormerSelf(founderOf(entry, topic)))
  }

  #isFormerSelf(replica: ReplicaId): boolean {
    return peerOf(replica) === this.#options.me && !this.#options.isThere(replica)
  }

  async #recoverEach(topics: readonly TopicName[]): Promise<void> {
    const own = this.#own as Map<TopicName, Promise<void>>
    const recover = (topic: TopicName) =>
      getOrAdd(own, topic, () =>
        this.#recoverIfOwn(topic)
          .catch(expecting('NoLog'))
          .finally(() => own.delete(topic)),
      )
    for (let from = 0; from < topics.length; from += atOnce)
      await Promise.all(topics.slice(from, from + atOnce).map(recover))
  }

  async #recoverIfOwn(topic: TopicName): Promise<void> {
    const { store, open, wasShed, isBegun, members, entries, clock, waits } = this.#options
    if (wasShed(topic) || (!store.topics().includes(topic) && (await isBegun(topic)))) return
    const partition = await open(topic)
    const isOnlyMe = (voters: readonly ReplicaId[]) => voters.length === 1 && voters.every(this.#isFormerSelf, this)
    // Until a change of voters is known to be committed, an election needs both the old and the new voters.
    const isOrphaned = () =>
      entries.ofTopic(topic) !== undefined &&
      [partition.voters, partition.stored.chain.newest?.voters ?? partition.electors].some(isOnlyMe)
    // If our segments were damaged too, an absent member may know of later voters.
    const areAllHere = () => members.entries.peers().every((peer) => members.cardOf(peer) !== undefined)
    const isSafe = async () => {
      if (!areAllHere() || !(await this.#fetchAll(partition))) return false
      if (partition.term > 0 && isOnlyMe(partition.electors)) return true
      return isOrphaned() && (await this.#isStuckEverywhere(partition)) && this.#fetchAll(partition)
    }
    while (isOrphaned()) {
      if ((await isSafe()) && areAllHere() && isOrphaned() && partition.leader === undefined) {
        await partition.recover()
        await waits.until(() => !isOrphaned(), limits.confirmTimeoutMs)
      }
      await clock.tasks.sleep(limits.logTickMs)
    }
  }

  /** Whether every other member reads its own replica, and finds no leader and no records that we lack. */
  async #isStuckEverywhere(partition: Partition): Promise<boolean> {
    const { me, members } = this.#options
    const isStuckOn = async (peer: PeerId) => {
      const { stuck } = (await this.#ask(peer, partition.topic, 'dry-run')) ?? {}
      const { chain } = partition.stored
      return stuck !== undefined && stuck.end <= chain.endOf(chain.held)
    }
    const others = members.entries.peers().filter((peer) => peer !== me)
    return (await Promise.all(others.map(isStuckOn))).every(Boolean)
  }

  async #recoverHere(topic: TopicName, mode: Mode, caller: PeerId): Promise<Outcome> {
    const { open, isThere, friends, waits } = this.#options
    const partition = await open(topic)
    const late = { failure: 'other replicas did not send their records in time' }
    if (!(await this.#fetchAll(partition))) return late
    const missing = () => partition.electors.filter((voter) => !isThere(voter))
    const hasMajority = () => isMajority(partition.electors, isThere)
    const isWorking = () => missing().length === 0 || (partition.leader !== undefined && hasMajority())
    if (mode !== 'orphan') {
      for (const voter of missing()) friends.reach(peerOf(voter))
      // Some voters may still be running. Give them time to connect and elect a leader, which would make the recovery
      // unnecessary.
      await waits.until(isWorking, limits.logKnownMs)
      if (hasMajority()) await waits.until(isWorking, 2 * limits.logLeaseMs)
      if (!(await this.#fetchAll(partition))) return late
    }
    if (mode === 'orphan' ? !(await this.orphans.mayRecover(partition, caller)) : isWorking()) return {}
    const { chain } = partition.stored
    const stuck = { end: chain.endOf(chain.held), missing: missing().map(peerOf) }
    if (mode === 'dry-run') return { stuck }
    await partition.recover(this.#skippedEpochs(partition))
    if (await waits.until(() => partition.isOpeningCommitted, limits.confirmTimeoutMs)) return { stuck }
    return { failure: 'the first batch of the new term could not be written to disk' }
  }

  /** Without disks, several sides of a network partition may recover the log, and each side needs its own term. */
  #skippedEpochs({ electors }: Partition): number {
    const { me, members, random } = this.#options
    if (members.disks.exist) return 0
    const place = electors.map(peerOf).sort().indexOf(me)
    return place >= 0 ? place : electors.length + Math.floor(random.float() * epochsDrawn)
  }

  /** Fetches the batches of all surviving replicas. Resolves with false if they do not arrive in time. */
  async #fetchAll(partition: Partition): Promise<boolean> {
    const { presence, members, friends, sync, waits } = this.#options
    const { topic } = partition
    const isLinked = (peer: PeerId) => {
      friends.reach(peer)
      return sync.friends().includes(peer) || members.isUnreachable(peer) || members.isGone(peer)
    }
    await waits.until(() => presence.carriersOf(topic).every(isLinked), limits.dialTimeoutMs)
    const isFetched = await sync.settled(topic, limits.logRecoverMs, 'level')
    await partition.refresh()
    if (!isFetched) return false
    // The other replicas may have replaced the oldest part of the log with a snapshot. If we need that snapshot, wait
    // for it to arrive.
    await waits.until(() => !partition.stored.lacksRemoved, limits.confirmTimeoutMs)
    return true
  }
}
