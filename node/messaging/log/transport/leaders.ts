/** Finds the leader of a partition, whether or not this peer has a replica of the partition. */

import { waitAtMost } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Presence } from '../../../network/presence/presence.ts'
import { founderOf } from '../catalog/entries.ts'
import { peerOf, type ReplicaId } from '../consensus/replica-id.ts'
import { isSameSet } from '../placement/placements.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { PartitionView } from './views.ts'

export class Leaders {
  readonly #logs: ReplicatedLogs
  readonly #presence: Presence
  /** For each partition without a local replica, the last state that another peer reported. */
  readonly remoteViews = new Map<TopicName, PartitionView>()
  readonly #asked = new Map<TopicName, PromiseWithResolvers<PartitionView | undefined>>()

  constructor(logs: ReplicatedLogs, presence: Presence) {
    this.#logs = logs
    this.#presence = presence
  }

  leaderOf(topic: TopicName): ReplicaId | undefined {
    const partition = this.#logs.partition(topic)
    return partition === undefined ? this.remoteViews.get(topic)?.leader : partition.leader
  }

  async view(topic: TopicName): Promise<PartitionView | undefined> {
    const partition = this.#logs.partition(topic)
    const here = partition && this.viewOf(partition)
    if (here !== undefined && (here.leader === undefined || here.leader === this.#logs.me)) return here
    return (await this.fetch(topic)) ?? here ?? this.#lastKnown(topic)
  }

  /** No replica has answered, so the last report no longer says who is running. */
  #lastKnown(topic: TopicName): PartitionView | undefined {
    const view = this.remoteViews.get(topic)
    if (view === undefined) return undefined
    const missing = view.voters.filter((voter) => !this.#logs.isThere(voter))
    const isLed = view.leader !== undefined && this.#logs.isThere(view.leader)
    return isLed ? view : { ...view, missing, leader: undefined, copies: [] }
  }

  /**
   * Asks other peers for the view of a partition. Resolves with undefined if no peer responds within
   * `limits.logKnownMs`.
   */
  async fetch(topic: TopicName): Promise<PartitionView | undefined> {
    const known = this.#asked.get(topic)
    if (known !== undefined) return known.promise
    const asked = Promise.withResolvers<PartitionView | undefined>()
    this.#asked.set(topic, asked)
    this.ask(topic)
    // Repeat the request, because the first response may only identify the leader, or the link may not be open yet.
    const asking = this.#logs.clock.every(limits.logTickMs, () => this.ask(topic))
    const view = await waitAtMost(this.#logs.clock, limits.logKnownMs, asked.promise)
    asked.resolve(view)
    asking.cancel()
    this.#asked.delete(topic)
    return view
  }

  close(): void {
    for (const { resolve } of this.#asked.values()) resolve(undefined)
  }

  missing(topic: TopicName): readonly PeerId[] {
    const partition = this.#logs.partition(topic)
    const { missing = [] } = partition === undefined ? (this.remoteViews.get(topic) ?? {}) : this.viewOf(partition)
    return missing.map(peerOf)
  }

  viewOf({ term, leader, voters, copies, stored, isLeading, isOpeningCommitted }: Partition): PartitionView {
    const missing = voters.filter((voter) => !this.#logs.isThere(voter))
    const present = copies.filter(({ replica }) => voters.includes(replica) || this.#logs.isThere(replica))
    const groups = this.#logs.hooks.groupsIn(stored.registers.committedNames()).slice(0, limits.logGroupsListedMax)
    const isOpening = isLeading && !isOpeningCommitted
    return { term, leader, voters, missing, isOpening, end: stored.chain.committedEnd, copies: present, groups }
  }

  /**
   * Asks a partition's leader for the partition's state. If no leader is reachable, asks other peers that store the
   * partition.
   */
  ask(topic: TopicName): void {
    const { friends } = this.#logs
    const leader = this.leaderOf(topic)
    if (leader !== undefined && leader !== this.#logs.me) {
      if (this.#logs.isThere(leader) && this.#logs.remotes?.send(leader, topic, { type: 'ask' })) return
      friends.reach(peerOf(leader))
    }
    // A peer can store a partition's batches without having a replica open, and such a peer does not respond. So ask
    // the last known voters too, and other carriers each time.
    const voters = (this.remoteViews.get(topic)?.voters ?? this.#founderOf(topic)).map(peerOf)
    const carriers = this.#presence.carriersOf(topic)
    const first = Math.floor(this.#logs.clock.now() / limits.logTickMs) % Math.max(1, carriers.length)
    const some = [...carriers.slice(first), ...carriers.slice(0, first)].slice(0, limits.carrierFriendsMin)
    for (const peer of new Set([...voters, ...some])) {
      const replica = this.#logs.remotes?.replicaOf(peer)
      if (replica === undefined || !this.#logs.remotes?.send(replica, topic, { type: 'ask' })) friends.reach(peer)
    }
  }

  /** Presence cards may not list a new partition yet. Returns nothing if they do, or if this peer is the founder. */
  #founderOf(topic: TopicName): ReplicaId[] {
    const entry = this.#presence.carriersOf(topic).length === 0 ? this.#logs.entries.ofTopic(topic) : undefined
    const founder = entry && founderOf(entry, topic)
    return founder === undefined || peerOf(founder) === peerOf(this.#logs.me) ? [] : [founder]
  }

  /** Looks for a leader that this peer cannot reach. */
  seek(topic: TopicName): void {
    const { me, friends } = this.#logs
    const here = this.#logs.partition(topic)
    if (here === undefined) this.ask(topic)
    // A replica that does not vote can get its batches from other replicas, and may have no link to the leader.
    const leader = here?.isVoter === false ? here.stored.chain.newest?.leader : undefined
    if (leader !== undefined && leader !== me && !this.#logs.isThere(leader)) friends.reach(peerOf(leader))
  }

  sendView(to: ReplicaId, topic: TopicName): void {
    const partition = this.#logs.partition(topic)
    const send = (view: PartitionView | undefined) =>
      view && this.#logs.remotes?.send(to, topic, { ...view, type: 'leads' })
    if (partition !== undefined) send(this.viewOf(partition))
    // The sender may still take this peer for the leader, and would then ask no other peer.
    else if (this.#logs.replicas.wasShed(topic)) {
      const relaying = this.fetch(topic).then((view) => view?.leader !== undefined && send(view))
      this.#logs.clock.tasks.run('name the leader', relaying)
    }
  }

  /** Asks for the state of a partition without a local replica, if the known state differs from its placement. */
  refresh(topic: TopicName): void {
    const placed = this.#logs.partition(topic) ? undefined : this.#logs.placements.peersOf(topic)
    if (placed === undefined) return
    const { leader, voters = [] } = this.remoteViews.get(topic) ?? {}
    if (leader === undefined || peerOf(leader) !== placed[0] || !isSameSet(voters.map(peerOf), placed)) this.ask(topic)
  }

  onLeader(topic: TopicName, from: ReplicaId, view: PartitionView): void {
    // A follower that names a leader only tells us whom the next retry must ask.
    if (view.leader === undefined || view.leader === from) this.#asked.get(topic)?.resolve(view)
    if (this.#logs.partition(topic) !== undefined) return
    const known = this.remoteViews.get(topic)
    this.remoteViews.set(topic, view)
    if (view.leader !== undefined && view.leader !== known?.leader) this.#logs.changed(topic)
  }
}
