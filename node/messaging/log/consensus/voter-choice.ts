/**
 * Chooses the voters of a partition. Also decides how long a departing peer must keep running, so that another peer can
 * replace it as a voter.
 */
import { limits } from '../../../base/limits.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import { evensOut, spread } from '../../../cluster/members/spread.ts'
import { chooseVoters, type VotersView } from '../../../cluster/members/voters.ts'
import type { LogsOptions } from '../options.ts'
import type { Partition } from '../replica/partition.ts'
import type { Remotes } from '../transport/remotes.ts'
import { isMajority } from './majority.ts'
import { peerOf, type ReplicaId } from './replica-id.ts'

export interface VoterChoiceOptions extends Pick<LogsOptions, 'members' | 'presence' | 'clock' | 'secondDisk'> {
  readonly hasDisk: boolean
  me(): ReplicaId
  remotes(): Remotes | undefined
  isThere(replica: ReplicaId): boolean
  /** Connects to the peer. */
  reach(peer: PeerId): void
}

interface Needs {
  readonly replicas: number
  /** The peers on which an operator has placed the partition. */
  readonly placed?: readonly PeerId[] | undefined
}

export class VoterChoice {
  readonly #options: VoterChoiceOptions
  readonly #silentSince = new Map<ReplicaId, number>()

  constructor(options: VoterChoiceOptions) {
    this.#options = options
  }

  /** Returns the voters that the partition should have, given its current `voters`. */
  desiredVoters(topic: TopicName, voters: readonly ReplicaId[], { replicas, placed }: Needs): readonly ReplicaId[] {
    const { hasDisk, members, presence, me, remotes, isThere } = this.#options
    const all = [{ replica: me(), hasDisk }, ...(remotes()?.candidates() ?? [])]
    const staying = all.filter(({ replica }) => members.departureOf(peerOf(replica)) === undefined)
    // Peers without a disk are candidates only if no member has a disk, even while all such members are stopping.
    const candidates = staying
      .filter(({ hasDisk }) => hasDisk || !members.disks.exist)
      .map(({ replica }) => replica)
      .filter((replica) => members.cardOf(peerOf(replica))?.role === 'peer')
    const ranks = presence.ranked(topic, candidates.map(peerOf))
    const tierOf = (peer: PeerId) => (members.isLowOnDisk(peer) ? 2 : placed?.includes(peer) ? 0 : 1)
    const rankOf = (peer: PeerId) => tierOf(peer) * ranks.length + ranks.indexOf(peer)
    candidates.sort((a, b) => rankOf(peerOf(a)) - rankOf(peerOf(b)))
    const view: VotersView<ReplicaId> = {
      voters,
      replicas,
      candidates,
      awaitsStopped: members.disks.exist,
      isThere,
      zoneOf: (voter) => members.zoneOf(peerOf(voter)),
      isGone: (voter) => this.#isGone(voter),
      // A guest or a voter without a disk should be replaced once a candidate is available. An unreachable voter is not
      // replaced for this reason, because we do not know whether it has a disk.
      isStopgap: (voter) => members.cardOf(peerOf(voter)) !== undefined && !this.#mayVote(voter),
      departureOf: (voter) => members.departureOf(peerOf(voter)),
    }
    const usual = chooseVoters(view)
    const desired = (placed && placed.length >= usual.length && this.#placedVoters(view, placed)) || usual
    this.#reachOtherZone(topic, desired.map(peerOf))
    return desired
  }

  #mayVote(replica: ReplicaId): boolean {
    return this.#options.members.disks.isEligible(peerOf(replica))
  }

  /** Returns the replicas of the placed peers, if all of them are fit to vote and are spread over the zones. */
  #placedVoters(view: VotersView<ReplicaId>, placed: readonly PeerId[]): readonly ReplicaId[] | undefined {
    const { members, isThere, reach } = this.#options
    const { voters, candidates } = view
    const mayJoin = (replica: ReplicaId) => !members.isLowOnDisk(peerOf(replica))
    const chosen = placed.flatMap((peer) => {
      const replica = candidates.find((each) => peerOf(each) === peer)
      if (replica !== undefined) return (voters.includes(replica) ? isThere(replica) : mayJoin(replica)) ? replica : []
      if (members.cardOf(peer) !== undefined && members.departureOf(peer) === undefined) reach(peer)
      return []
    })
    return chosen.length === placed.length && spread(view, chosen) === chosen ? chosen : undefined
  }

  /**
   * Returns the witnesses. A sole voter commits a batch only when a witness has the batch too. Returns undefined if the
   * voter may commit alone.
   */
  witnesses(replicas: () => number): readonly ReplicaId[] | undefined {
    const { remotes, secondDisk } = this.#options
    const inOtherZones = this.#inOtherZones(replicas)
    if (!secondDisk.needsOthers) return inOtherZones
    const connected = (remotes()?.candidates() ?? []).map(({ replica }) => replica)
    return connected.filter((replica) => this.#mayVote(replica) && (inOtherZones?.includes(replica) ?? true))
  }

  /** With three or more zones, each batch must survive the loss of the voter's zone. */
  #inOtherZones(replicas: () => number): readonly ReplicaId[] | undefined {
    const { members, me, remotes } = this.#options
    const own = members.zoneOf(peerOf(me()))
    if (own === undefined || replicas() === 1) return undefined
    const staying = members.known().filter(({ peer, hasDisk }) => hasDisk && members.departureOf(peer) === undefined)
    if (new Set([own, ...staying.map(({ peer }) => members.zoneOf(peer) ?? own)]).size < 3) return undefined
    const connected = (remotes()?.candidates() ?? []).map(({ replica }) => replica)
    return connected.filter((replica) => this.#mayVote(replica) && members.zoneOf(peerOf(replica)) !== own)
  }

  /** Only connected peers are candidates. In a large cluster, this peer may have no connection into some zone. */
  #reachOtherZone(topic: TopicName, voters: readonly PeerId[]): void {
    const { members, presence, reach } = this.#options
    const zoneOf = (peer: PeerId) => members.zoneOf(peer)
    if (voters.length < 3 || !evensOut(undefined, voters, zoneOf)) return
    const able = members.cards().filter(({ zone, storage }) => zone !== undefined && storage === 'disk')
    const zones = new Set([...new Set(able.map(({ zone }) => zone))].filter((zone) => evensOut(zone, voters, zoneOf)))
    const wanted = able
      .filter(({ peer, zone }) => zones.has(zone) && !voters.includes(peer))
      .map(({ peer }) => peer)
      .filter((peer) => members.departureOf(peer) === undefined && !members.isUnreachable(peer))
    const [best] = presence.ranked(topic, wanted)
    if (best !== undefined) reach(best)
  }

  /**
   * Whether this peer must delay its departure. It should keep running until the partition has the `desired` voters and
   * a different leader.
   */
  isHandingOver({ voters, electors, leader, isLeading }: Partition, desired: readonly ReplicaId[]): boolean {
    const { members, me, isThere } = this.#options
    if ((!isLeading && !electors.includes(me())) || !isMajority(voters, isThere)) return false
    // A leader that is gone replaces no departing voter.
    if (leader !== undefined && members.cardOf(peerOf(leader)) === undefined) return false
    if (!desired.some((voter) => isThere(voter) && members.departureOf(peerOf(voter)) === undefined)) return false
    const isOther = desired.length !== voters.length || desired.some((voter) => !voters.includes(voter))
    // If `desired` has exactly two replicas, the second replica is a standby that never becomes a voter. In that case,
    // a difference between `desired` and `voters` does not mean that the voters are about to change.
    const isChanging = (isOther && desired.length !== 2) || electors.length !== voters.length
    return isChanging || isLeading || leader === undefined
  }

  /**
   * Returns the first voters of a new partition, which are the highest-ranked peers. In a cluster of one or two peers,
   * the founder starts alone if it may vote.
   */
  foundingVoters(topic: TopicName, replicas: number): readonly ReplicaId[] {
    const ranked = this.desiredVoters(topic, [], { replicas })
    if (ranked.length >= 3) return ranked
    const me = this.#options.me()
    return ranked.length > 0 && !this.#mayVote(me) ? ranked.slice(0, 1) : [me]
  }

  #isGone(voter: ReplicaId): boolean {
    const { clock, members, remotes, isThere } = this.#options
    if (isThere(voter)) {
      this.#silentSince.delete(voter)
      return false
    }
    // The peer now uses a different data directory, for example after a restore, so the old replica will not return.
    if ((remotes()?.replicaOf(peerOf(voter)) ?? voter) !== voter) return true
    const since = this.#silentSince.get(voter) ?? clock.now()
    this.#silentSince.set(voter, since)
    if (members.disks.exist) return clock.now() - since > limits.logAbsentMs
    // A failed voter in memory never returns, and the next failure would cost the majority. A wrong guess costs a copy.
    return members.isUnreachable(peerOf(voter)) || clock.now() - since > limits.logLeaseMs
  }
}
