/**
 * Maps records to slots, and decides which member should hold each slot. The functions are deterministic, so members
 * that see the same set of members compute the same result without communicating. See docs/internals/queues.md,
 * "Slots".
 */
import type { FeedId, GroupType, PeerId } from '../../../base/types.ts'
import { mixed } from '../../../network/friends/short-hash.ts'

/**
 * The number of slots is part of the protocol. Members that used different numbers would disagree on the slot of each
 * record.
 */
export const sharedSlots = 64

/**
 * Returns the number of slots. `exclusive` and `failover` groups have one slot, because they have one active member.
 */
export function slotCount(type: GroupType): number {
  return type === 'shared' || type === 'key-shared' ? sharedSlots : 1
}

/**
 * Computes the 32-bit FNV-1a hash of the UTF-16 code units. The result is then mixed, so that its low bits are as
 * random as its high bits.
 */
export function hashText(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return mix(hash)
}

/** The finalizer of MurmurHash3. */
export function mix(hash: number): number {
  return mixed(hash) >>> 0
}

export class Slots {
  readonly count: number
  readonly #byKey: boolean
  #lastFeed: FeedId | undefined
  #lastFeedHash = 0

  constructor(type: GroupType) {
    this.count = slotCount(type)
    this.#byKey = type === 'key-shared'
  }

  /**
   * Returns the slot of a record. In a `key-shared` group, the slot of a record with a key is a hash of that key.
   * Otherwise, the slot is a hash of the record's deduplication id. Records to which neither case applies are spread
   * over the slots round robin.
   */
  of(feed: FeedId, index: number, key: string | undefined, dedupId?: string): number {
    if (this.count === 1) return 0
    if (this.#byKey && key !== undefined) return hashText(key) % this.count
    if (dedupId !== undefined) return hashText(dedupId) % this.count
    if (this.#lastFeed !== feed) {
      this.#lastFeed = feed
      this.#lastFeedHash = hashText(feed)
    }
    return (this.#lastFeedHash + index) % this.count
  }
}

export interface AssignOptions {
  /**
   * The members whose heartbeats are on time (default: all). The remaining members may be dead, so they keep their
   * slots but get no new ones.
   */
  onTime?: readonly PeerId[]
  sharesOf?(peer: PeerId): number
  holderOf?(slot: number): PeerId | undefined
}

export function assign(members: readonly PeerId[], count: number, options: AssignOptions = {}): readonly PeerId[] {
  const { onTime = members, holderOf, sharesOf = () => 1 } = options
  const current = holderOf?.(0)
  // If the group has only one slot, the slot stays with its holder, because moving it would not balance any load.
  if (count === 1 && current !== undefined && members.includes(current)) return [current]
  const assignment = spread(members, count, sharesOf)
  if (onTime.length === members.length) return assignment
  const heirs = spread(onTime, count, sharesOf)
  return assignment.map((peer, slot) =>
    onTime.includes(peer) || holderOf?.(slot) === peer ? peer : (heirs[slot] ?? peer),
  )
}

export function ranksHigher(peer: PeerId, than: PeerId, slot: number): boolean {
  const [rank, other] = [rankOf(hashText(peer), slot), rankOf(hashText(than), slot)]
  return rank === other ? peer < than : rank > other
}

function rankOf(peerHash: number, slot: number): number {
  return mix(peerHash ^ mix(slot + 1))
}

/**
 * A member's share of the slots. The member gets `min` slots. If `mayExceed` is true, the member can also get one of
 * the leftover slots.
 */
interface Quota {
  member: PeerId
  hash: number
  min: number
  mayExceed: boolean
  assigned: number
}

/** Caches the last result of `spread`. Most of a peer's groups have the same members, and can share that result. */
let last: { input: string; holders: readonly PeerId[] } = { input: '', holders: [] }

function spread(members: readonly PeerId[], count: number, sharesOf: (peer: PeerId) => number): readonly PeerId[] {
  const input = `${count} ${members.map((member) => `${member} ${sharesOf(member)}`)}`
  if (input !== last.input) last = { input, holders: spreadAnew(members, count, sharesOf) }
  return last.holders
}

/**
 * Rendezvous hashing (Thaler and Ravishankar 1998) with bounded loads (Mirrokni, Thorup and Zadimoghaddam 2018). A rank
 * does not depend on the other members, so most slots stay in place when a member leaves.
 */
function spreadAnew(members: readonly PeerId[], count: number, sharesOf: (peer: PeerId) => number): PeerId[] {
  if (members.length === 0) return []
  const { quotas, remaining } = quotasOf(members, count, sharesOf)
  let extra = remaining
  const holders: PeerId[] = []
  for (let slot = 0; slot < count; slot++) {
    let best: { quota: Quota; rank: number } | undefined
    for (const quota of quotas) {
      const { assigned, min, mayExceed } = quota
      if (assigned > min || (assigned === min && !(mayExceed && extra > 0))) continue
      const rank = rankOf(quota.hash, slot)
      if (best === undefined || rank > best.rank || (rank === best.rank && quota.member < best.quota.member))
        best = { quota, rank }
    }
    if (best === undefined) continue
    const { quota } = best
    quota.assigned++
    if (quota.assigned > quota.min) extra--
    holders.push(quota.member)
  }
  return holders
}

/**
 * Computes how many slots each member gets, by the largest remainder method (Hamilton 1792). Each member gets its
 * proportional share, rounded down. The leftover slots go to the members with the largest remainders. If remainders are
 * equal, the caller decides which member gets the slot.
 */
function quotasOf(
  members: readonly PeerId[],
  count: number,
  sharesOf: (peer: PeerId) => number,
): { quotas: Quota[]; remaining: number } {
  const shares = members.map(sharesOf)
  const total = shares.reduce((sum, each) => sum + each, 0)
  // Use only integers, so that all members compute exactly the same result.
  const parts = members.map((member, i) => {
    const scaled = count * (shares[i] ?? 1)
    return { member, hash: hashText(member), min: Math.floor(scaled / total), remainder: scaled % total }
  })
  const remaining = count - parts.reduce((sum, { min }) => sum + min, 0)
  const remainders = parts.map(({ remainder }) => remainder).sort((a, b) => b - a)
  const least = remainders[remaining - 1] ?? Number.POSITIVE_INFINITY
  const quotas = parts.map((part) => ({ ...part, mayExceed: part.remainder >= least, assigned: 0 }))
  return { quotas, remaining }
}
