/** Says which replicas of a partition should vote, and how long a leaving peer is needed for that change. */
import { limits } from '../limits.ts'
import type { Members } from '../members/members.ts'
import { chooseVoters } from '../members/voters.ts'
import type { Clock } from '../ports.ts'
import type { Presence } from '../presence/presence.ts'
import type { TopicName } from '../types.ts'
import { isMajority } from './majority.ts'
import type { Partition } from './partition.ts'
import type { Remotes } from './remotes.ts'
import { peerOf, type ReplicaId } from './replica-id.ts'

export interface VoterChoiceOptions {
  readonly hasDisk: boolean
  readonly members: Members
  readonly presence: Presence
  readonly clock: Clock
  me(): ReplicaId
  remotes(): Remotes | undefined
  isThere(replica: ReplicaId): boolean
}

export class VoterChoice {
  readonly #options: VoterChoiceOptions
  readonly #silentSince = new Map<ReplicaId, number>()

  constructor(options: VoterChoiceOptions) {
    this.#options = options
  }

  /** The voters that the partition should have instead of `voters`. */
  wish(topic: TopicName, voters: readonly ReplicaId[], replicas: number): readonly ReplicaId[] {
    const { hasDisk, members, presence, me, remotes, isThere } = this.#options
    const all = [{ replica: me(), hasDisk }, ...(remotes()?.candidates() ?? [])]
    const staying = all.filter(({ replica }) => members.departureOf(peerOf(replica)) === undefined)
    // Peers in memory vote only where there are no others.
    const withDisk = staying.filter(({ hasDisk }) => hasDisk)
    const candidates = (withDisk.length > 0 ? withDisk : staying)
      .map(({ replica }) => replica)
      .filter((replica) => members.cardOf(peerOf(replica))?.role === 'peer')
    const ranks = presence.ranked(topic, candidates.map(peerOf))
    candidates.sort((a, b) => ranks.indexOf(peerOf(a)) - ranks.indexOf(peerOf(b)))
    return chooseVoters({
      voters,
      replicas,
      candidates,
      isThere,
      isGone: (voter) => this.#isGone(voter),
      // An absent voter may have durable state.
      isStopgap: (voter) => withDisk.length > 0 && all.some((each) => each.replica === voter && !each.hasDisk),
      departureOf: (voter) => members.departureOf(peerOf(voter)),
    })
  }

  /** Whether this peer, which is leaving, should stay until the partition has these voters and another leader. */
  isHandingOver({ voters, electors, leader, isLeading }: Partition, wished: readonly ReplicaId[]): boolean {
    const { members, me, isThere } = this.#options
    if ((!isLeading && !electors.includes(me())) || !isMajority(voters, isThere)) return false
    // A leader of an older version changes no voters for a peer that leaves.
    if (leader !== undefined && members.cardOf(peerOf(leader))?.storage === undefined) return false
    if (!wished.some((voter) => isThere(voter) && members.departureOf(peerOf(voter)) === undefined)) return false
    const isOther = wished.length !== voters.length || wished.some((voter) => !voters.includes(voter))
    // Two wished replicas are the present voter and its standby.
    const isChanging = (isOther && wished.length !== 2) || electors.length !== voters.length
    return isChanging || isLeading || leader === undefined
  }

  #isGone(voter: ReplicaId): boolean {
    const { clock, remotes, isThere } = this.#options
    if (isThere(voter)) {
      this.#silentSince.delete(voter)
      return false
    }
    // The peer runs on another folder now, as after a restore.
    if ((remotes()?.replicaOf(peerOf(voter)) ?? voter) !== voter) return true
    const since = this.#silentSince.get(voter) ?? clock.now()
    this.#silentSince.set(voter, since)
    return clock.now() - since > limits.logAbsentMs
  }
}
