/** Counts the replicas of a partition, and waits until more of them have a record than its commit needed. */

import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { expecting } from '../../../base/tasks.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Members } from '../../../cluster/members/members.ts'
import { isInternal } from '../catalog/entries.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import type { LeaderCall } from '../contract.ts'
import type { LogsOptions } from '../options.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'

/** `count` replicas, including the leader, must be running and have the records before `end`. */
interface Wanted {
  readonly end: number
  readonly count: number
  readonly timeoutMs: number
}

const copiesCall: LeaderCall<Wanted, { count: number }> = { name: 'copies' }

export class Copies {
  readonly #logs: ReplicatedLogs
  readonly #members: Members
  readonly #secondDisk: LogsOptions['secondDisk']

  constructor(logs: ReplicatedLogs, { members, secondDisk }: LogsOptions) {
    this.#secondDisk = secondDisk
    this.#members = members
    this.#logs = logs
    logs.calls.serve(copiesCall, async (partition, { end, count, timeoutMs }) => {
      const found = () => partition.copies.filter((copy) => copy.end >= end && this.#counts(copy.replica, count)).length
      await logs.waits.until(() => !partition.isLeading || found() >= count, timeoutMs)
      return { count: found() }
    })
  }

  /** No peer confirms alone, so one replica is enough only for a peer that is the whole cluster. */
  get least(): number {
    return this.#secondDisk.isNeeded ? 3 : 1
  }

  /** The number of replicas that the partition should have. */
  wanted(topic: TopicName): number {
    const entry = this.#logs.entries.ofTopic(topic)
    if (entry === undefined) return 1
    // The whole cluster depends on an internal log, so that log must survive as many failures as the council.
    const isGrown = isInternal(entry) && this.#members.entries.count >= limits.councilSizeMax
    const least = isGrown ? limits.councilSizeMax : this.least
    return Math.max(least, entry.replicas, this.#logs.placements.of(topic)?.to.length ?? 0)
  }

  /** Includes the members that are down, or are still expected. */
  get memberCount(): number {
    return Math.max(this.peers.length, this.#members.expectedDisks)
  }

  /** The running members. */
  get peers(): PeerId[] {
    return this.#members.cards().map(({ peer }) => peer)
  }

  /** Returns how many members other than this peer have a committed record, at the least. */
  ofCommit(topic: TopicName): number {
    const voters = this.#logs.votersOf(topic)
    const majority = Math.max((voters.length >> 1) + 1, this.#secondDisk.isNeeded ? 2 : 1)
    const mayHaveOne = voters.includes(this.#logs.me) || this.#logs.partition(topic) !== undefined
    return mayHaveOne ? majority - this.#secondDisk.ownDisks : majority
  }

  /** Only a voter has links to all other replicas, so any other peer cannot tell before the append. */
  lacks(topic: TopicName, count: number): boolean {
    const logs = this.#logs
    const partition = logs.partition(topic)
    if (!partition?.isVoter) return false
    const replicas = new Set([...partition.voters, ...partition.copies.map(({ replica }) => replica)])
    return [...replicas].filter((replica) => this.#counts(replica, 1)).length < this.#possible(topic, count)
  }

  /** Like `reach`, but asks for no more copies than the partition can have. Rejects with `NoMajority`. */
  async has(topic: TopicName, wanted: Wanted): Promise<boolean> {
    const logs = this.#logs
    const count = this.#possible(topic, wanted.count)
    const partition = logs.partition(topic)
    if (count <= 1 + (partition?.isLeading ? partition.voters.length >> 1 : 0)) return true
    return (await this.reach(topic, { ...wanted, count }).then(() => true, expecting('ConfirmTimeout'))) === true
  }

  /** If more copies are wanted than the cluster has disks, other peers make up the number. */
  #counts(replica: ReplicaId, wanted: number): boolean {
    const { disks, entries } = this.#members
    return this.#logs.isThere(replica) && (wanted > entries.count || disks.has(peerOf(replica)))
  }

  /** Kafka also caps `min.insync.replicas` at the number of replicas. */
  #possible(topic: TopicName, count: number): number {
    const members = Math.max(this.#members.expectedDisks, this.#logs.votersOf(topic).length)
    return Math.min(count, this.wanted(topic), members === 4 ? 3 : members)
  }

  /** Rejects with `ConfirmTimeout` or `NoMajority`. */
  async reach(topic: TopicName, wanted: Wanted): Promise<void> {
    const { timeoutMs } = wanted
    const { count } = await this.#logs.calls.ask(topic, copiesCall, wanted, timeoutMs + limits.logLeaseMs)
    if (count >= wanted.count) return
    const message = `${count} of ${wanted.count} replicas have the record after ${timeoutMs} ms. The record is committed`
    const data = { wanted: wanted.count - 1, copies: count - 1, timeoutMs, feed: '', seq: 0 }
    throw new GrapevineError('ConfirmTimeout', message, data)
  }
}
