/**
 * Maintains the list of voters, and tracks whether a majority of them receives our heartbeats. Only one member, the
 * editor, changes the list. The editor adds or removes one voter at a time. The file is pure. See
 * docs/internals/queues.md, "Quorum".
 */
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import { setRecent } from '../../../base/wire/maps.ts'

export interface Voters {
  /**
   * Identifies the editor that wrote this list. A member becomes the editor by leasing a special slot, and this is the
   * term number of that lease. It is 0 in the group's first list.
   */
  term: number
  epoch: number
  peers: PeerId[]
}

export interface QuorumView {
  active: readonly PeerId[]
  isLeaving: boolean
  /**
   * The term in which we are the editor, the one member that may change the list of voters. Undefined if we are not the
   * editor.
   */
  editorTerm: number | undefined
  holdsSlots: boolean
  isLeaseValid: boolean
  isGone(peer: PeerId): boolean
  isOnTime(peer: PeerId): boolean
}

export class Quorum {
  readonly #me: PeerId
  #voters: Voters = { term: 0, epoch: 0, peers: [] }
  readonly #beatTimes = new Map<number, number>()
  /**
   * For each member, the newest of our heartbeats that it has received. Non-voters are included, because they may soon
   * be voters.
   */
  readonly #heard = new Map<PeerId, number>()
  #firstBeatWithList = 1
  /** For each departing voter, our last heartbeat from before we knew of the departure. */
  #departures = new Map<PeerId, number>()
  readonly #isRemoved: (peer: PeerId) => boolean

  /** A voter that was removed from the cluster can never vote again, so majorities are counted without it. */
  constructor(me: PeerId, isRemoved: (peer: PeerId) => boolean = () => false) {
    this.#me = me
    this.#isRemoved = isRemoved
  }

  get remaining(): readonly PeerId[] {
    const { peers } = this.#voters
    return peers.some(this.#isRemoved) ? peers.filter((peer) => !this.#isRemoved(peer)) : peers
  }

  get voters(): Voters {
    return this.#voters
  }

  /**
   * Adopts a received list of voters if it is newer than ours. We compare `term` first, and then `epoch`.
   *
   * Both numbers can be equal if the group was created on both sides of a network partition. We then compare the first
   * peer id of each list, and the lower id wins.
   */
  onVoters(voters: Voters): void {
    const { term, epoch, peers } = this.#voters
    const isEarlier = (voters.peers[0] ?? '') < (peers[0] ?? '')
    const order = voters.term - term || voters.epoch - epoch
    if (order > 0 || (order === 0 && isEarlier)) this.#set(voters)
  }

  /**
   * Call this when this member becomes the editor of the list of voters. The list is reissued under our term, and is
   * not changed until a majority has received it.
   */
  onElected(term: number): void {
    const { epoch, peers } = this.#voters
    this.#set({ term, epoch: epoch + 1, peers })
  }

  onHeard(peer: PeerId, beat: number): void {
    if (beat > (this.#heard.get(peer) ?? 0) && this.#beatTimes.has(beat))
      setRecent(this.#heard, peer, beat, limits.groupMembersMax)
  }

  onSent(beat: number, now: number): void {
    this.#beatTimes.set(beat, now)
    this.#beatTimes.delete(beat - limits.groupBeatsKept)
  }

  majorityHeardAt(): number | undefined {
    return this.#beatTimes.get(this.majorityHeardBeat())
  }

  /** Returns the newest of our heartbeats that a majority of the voters has received, or 0 if there is none. */
  majorityHeardBeat(): number {
    const peers = this.remaining
    if (peers.length === 0) return 0
    const newest = Math.max(0, ...this.#beatTimes.keys())
    const beats = peers.map((peer) => (peer === this.#me ? newest : (this.#heard.get(peer) ?? 0)))
    beats.sort((a, b) => b - a)
    return beats[Math.floor(peers.length / 2)] ?? 0
  }

  /**
   * Adds or removes one voter if a change is due. Does nothing unless this member is the one that may edit the list.
   * Called before each heartbeat.
   */
  tick(view: QuorumView): void {
    const [{ term, epoch }, peers] = [this.#voters, this.remaining]
    const change = (changed: PeerId[]) => this.#set({ term, epoch: epoch + 1, peers: changed })
    if (peers.length === 0) {
      if (view.active[0] === this.#me) change([this.#me])
      return
    }
    if (view.editorTerm !== term || !view.isLeaseValid || this.majorityHeardBeat() < this.#firstBeatWithList) return
    const without = (gone: PeerId) => peers.filter((peer) => peer !== gone)
    const isGone = (peer: PeerId) => (peer === this.#me ? view.isLeaving : view.isGone(peer))
    const departing = [...without(this.#me), this.#me].filter(isGone)
    const newest = Math.max(0, ...this.#beatTimes.keys())
    this.#departures = new Map(departing.map((peer) => [peer, this.#departures.get(peer) ?? newest]))
    // Remove a departing voter only if more than half of the remaining voters have answered since. A voter that seems
    // to be on time may have just died, and a list without a majority can never be changed again.
    const hasAnswered = (peer: PeerId, beat: number) =>
      peer === this.#me || (view.isOnTime(peer) && (this.#heard.get(peer) ?? 0) >= beat)
    const [gone] =
      [...this.#departures].find(
        ([peer, beat]) => 2 * without(peer).filter((other) => hasAnswered(other, beat)).length > without(peer).length,
      ) ?? []
    const newcomer = view.active.find((peer) => !peers.includes(peer) && view.isOnTime(peer))
    if (peers.length < this.#voters.peers.length) change([...peers])
    else if (gone !== undefined) change(without(gone))
    // If we are the last voter, we leave the list only after we have released all of our slots. Our leases need
    // confirmation from a majority of the voters, which is impossible once the list is empty.
    else if (peers.length === 1 && view.isLeaving && newcomer === undefined && !view.holdsSlots) change([])
    else if (newcomer !== undefined && peers.length < limits.groupVotersMax) change([...peers, newcomer])
  }

  /**
   * Whether this member may stop writing heartbeats. `beat` is the number of the heartbeat in which this member
   * announced that it is leaving. The result is true if both of these conditions hold:
   * - This member is no longer a voter.
   * - All live voters have received that heartbeat, so none of them will make this member a voter again.
   */
  mayLeave(beat: number, isLive: (peer: PeerId) => boolean): boolean {
    const { peers } = this.#voters
    return !peers.includes(this.#me) && peers.every((peer) => !isLive(peer) || (this.#heard.get(peer) ?? 0) >= beat)
  }

  hasMajority(isFor: (peer: PeerId) => boolean): boolean {
    const peers = this.remaining
    return 2 * peers.filter((peer) => peer === this.#me || isFor(peer)).length > peers.length
  }

  #set({ term, epoch, peers }: Voters): void {
    this.#voters = { term, epoch, peers: [...peers].sort() }
    this.#firstBeatWithList = Math.max(0, ...this.#beatTimes.keys()) + 1
  }
}
