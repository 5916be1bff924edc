/**
 * Tracks which members have received our heartbeats. This is used only in groups without a quorum.
 *
 * When a member claims slots or has just joined, the other members acknowledge its latest heartbeat in their own
 * heartbeats. See docs/internals/queues.md, "Leases". This file does no I/O and reads no clock.
 */
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import { setRecent } from '../../../base/wire/maps.ts'
import type { HeardBeats, LeaseState, SlotTerm } from './leases.ts'

/**
 * Each of our heartbeats acknowledges the heartbeats of at most this many members. The remaining members must wait for
 * our next heartbeat. That is rare, because a group normally has at most one claimant per slot.
 */
const acksMax = 100

type AckedBeat = LeaseState & { n: number; listening?: boolean | undefined; heard?: HeardBeats | undefined }

export class BeatAcks {
  readonly #me: PeerId
  readonly #claimantBeats = new Map<PeerId, number>()
  readonly #ackedBeats = new Map<PeerId, number>()
  /**
   * The slot claims in the latest heartbeat of each member that is waiting for slots. A member that has just joined
   * also has an entry, although its list of claims is still empty.
   */
  readonly #lastClaims = new Map<PeerId, readonly SlotTerm[]>()
  #isAwaited = false

  constructor(me: PeerId) {
    this.#me = me
  }

  onBeat(peer: PeerId, beat: AckedBeat): void {
    const { n, claims, heirs = [], listening = false, heard } = beat
    if ((listening || claims.length + heirs.length > 0) && this.#claimantBeats.size < limits.groupMembersMax)
      this.#claimantBeats.set(peer, n)
    if (listening || claims.length > 0) {
      const before = this.#lastClaims.get(peer)
      const isKnown = ([slot, term]: SlotTerm) => before?.some((claim) => claim[0] === slot && claim[1] === term)
      if (before === undefined || !claims.every(isKnown)) this.#isAwaited = true
      setRecent(this.#lastClaims, peer, claims, limits.groupMembersMax)
    } else this.#lastClaims.delete(peer)
    if (heard === undefined) return
    const acked = Math.max(this.#ackedBeats.get(peer) ?? 0, heard[this.#me] ?? 0)
    setRecent(this.#ackedBeats, peer, acked, limits.groupMembersMax)
  }

  /**
   * Whether another member is waiting for our next heartbeat, because that member has just joined or has new claims.
   */
  get isAwaited(): boolean {
    return this.#isAwaited
  }

  takeAcks(): Record<PeerId, number> {
    this.#isAwaited = false
    const acks = [...this.#claimantBeats].slice(0, acksMax)
    for (const [peer] of acks) this.#claimantBeats.delete(peer)
    return Object.fromEntries(acks)
  }

  /**
   * Whether the member has acknowledged our heartbeat number `beat`. Also true for a member that has sent no
   * acknowledgements yet.
   */
  hasHeard(peer: PeerId, beat: number): boolean {
    return (this.#ackedBeats.get(peer) ?? Number.POSITIVE_INFINITY) >= beat
  }

  /** Like `hasHeard`, but false for a member that has sent no acknowledgements yet. */
  hasAcked(peer: PeerId, beat: number): boolean {
    return (this.#ackedBeats.get(peer) ?? 0) >= beat
  }
}
