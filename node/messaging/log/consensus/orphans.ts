/**
 * Recovers the partitions whose majority will not vote again: its members were removed or restored, are gone with their
 * memory, or have left their partner in a pair the right to go on alone.
 * See docs/internals/logs.md, "Recovery".
 */
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import { topicsOf } from '../catalog/entries.ts'
import type { Partition } from '../replica/partition.ts'
import { isMajority } from './majority.ts'
import type { RecoveryOptions } from './recovery.ts'
import { peerOf, type ReplicaId } from './replica-id.ts'

export class Orphans {
  readonly #options: RecoveryOptions
  readonly #recover: (topic: TopicName, lost: PeerId[]) => Promise<unknown>
  readonly #running = new Set<TopicName>()
  /** Since when each replica of this peer has had no working leader. */
  readonly #stuckSince = new WeakMap<Partition, number>()
  /** Since when no member has stored each partition. */
  #abandonedSince = new Map<TopicName, number>()

  constructor(options: RecoveryOptions, recover: (topic: TopicName, lost: PeerId[]) => Promise<unknown>) {
    this.#options = options
    this.#recover = recover
  }

  /** This replica may be empty or outdated, so every peer that may have another replica must show its position. */
  async mayRecover(partition: Partition, caller: PeerId): Promise<boolean> {
    const { me, members, presence, fetchFrom } = this.#options
    // The caller has waited, and this peer may only just have opened its replica.
    const isOrphan = () => this.#isOrphan(partition, caller) && (members.areAllHere || !members.disks.exist)
    if (!isOrphan()) return false
    const peers = new Set([...members.entries.peers(), ...presence.carriersOf(partition.topic)])
    const others = [...peers].filter((peer) => peer !== me && members.disks.counts(peer) && !members.isGone(peer))
    const fetched = await Promise.all(others.map((peer) => fetchFrom(peer, partition)))
    return fetched.every(Boolean) && isOrphan()
  }

  /** A leader without a majority still looks like a leader to the others, so it does not count if it is the caller. */
  #isOrphan({ leader, electors, voters }: Partition, caller?: PeerId): boolean {
    const { members, damage, isThere, remotes } = this.#options
    if ((leader !== undefined && peerOf(leader) !== caller) || damage.lacksSettings) return false
    if (isMajority(electors, isThere) && (voters.length === 0 || isMajority(voters, isThere))) return false
    const missing = electors.filter((voter) => !isThere(voter))
    // A member that was restored has a new replica id, and its earlier replica will not return either.
    const isReplaced = (voter: ReplicaId) => isThere(remotes()?.replicaOf(peerOf(voter)) ?? voter)
    const isLost = (voter: ReplicaId) => members.isGone(peerOf(voter)) || isReplaced(voter)
    const others = missing.filter((voter) => peerOf(voter) !== members.me)
    return others.length > 0 && others.every(isLost)
  }

  /**
   * Any absent member could know of later voters, so all remaining members must be here. Members in memory may come and
   * go all the time, so it is enough that the members which were absent at the time `since` are gone by now.
   */
  #hasWaited(since: number): boolean {
    const { members, clock } = this.#options
    if (members.areAllHere) return true
    return !members.disks.exist && members.isAdmitted && clock.now() - since > limits.memberAbsentMs
  }

  /** Call this for each replica, every `limits.logTickMs`. */
  look(partition: Partition): void {
    const { topic } = partition
    const { clock } = this.#options
    const { tasks } = clock
    if (partition.leader !== undefined) this.#stuckSince.delete(partition)
    else if (!this.#stuckSince.has(partition))
      this.#stuckSince.set(partition, this.#abandonedSince.get(topic) ?? clock.now())
    if (this.#running.has(topic) || !this.#isOrphan(partition)) return
    if (!this.#hasWaited(this.#stuckSince.get(partition) ?? clock.now())) return
    this.#running.add(topic)
    const { members } = this.#options
    const lost = members.disks.exist ? [] : partition.electors.map(peerOf).filter((peer) => members.isGone(peer))
    const recovering = this.#recover(topic, lost).then(() => tasks.sleep(limits.logTickMs))
    tasks.run(
      'recover a log',
      recovering.finally(() => this.#running.delete(topic)),
      operatingErrors,
    )
  }

  /** Opens the partitions that no remaining member stores, so that `look` sees them. */
  openAbandoned(): void {
    const { members, presence, entries, clock, open } = this.#options
    const isMember = members.disks.exist ? members.entries.has(members.me) : members.cardOf(members.me)?.role === 'peer'
    if (!isMember) return
    const before = this.#abandonedSince
    this.#abandonedSince = new Map()
    for (const entry of entries.all())
      for (const topic of topicsOf(entry)) {
        if (!presence.carriersOf(topic).every((peer) => members.isGone(peer))) continue
        const since = before.get(topic) ?? clock.now()
        this.#abandonedSince.set(topic, since)
        if (members.isGone(peerOf(entry.creator)) && this.#hasWaited(since))
          clock.tasks.run('open a replica', open(topic), operatingErrors)
      }
  }
}
