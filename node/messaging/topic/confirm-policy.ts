/** Decides which copies a publish waits for. See docs/internals/topics.md, "Publishing and confirmation". */
import type { ConfirmOptions } from './confirm.ts'
import type { ZoneCopy } from './zone-copy.ts'

/** The facts about other peers, for one topic. They are functions because most decisions need only the first fact. */
export interface Surroundings {
  hasCarrier(): boolean
  /** Whether this peer has just started, and is still looking for other peers. */
  mayFindPeer(): boolean
  /** Whether another peer could become a replica. A new friend could, until its presence card arrives. */
  hasCandidate(): boolean
  otherZones(): ZoneCopy['others']
  hasCarrierElsewhere(): boolean
  /** Whether this peer's own copy counts. */
  readonly hasOwnDisk: boolean
  /** The number of other members with a disk, running or not. */
  otherDisks(): number
  /** How many of those members can be reached. The count may stop at two. */
  reachableDisks(): number
  /** The number of disks, including this peer's, without which the record is never confirmed. */
  disksMin(wait: ConfirmOptions): number
}

/** `auto` needs one confirmation if another peer carries the topic, could carry it, or may still be discovered. */
export function autoNeed(around: Surroundings): 0 | 1 {
  return around.hasCarrier() || around.mayFindPeer() || around.hasCandidate() ? 1 : 0
}

/**
 * Returns how many other members must have the record on disk. Control messages want two disks, and do with fewer if
 * no more can be reached.
 */
export function disksNeeded(around: Surroundings, wait: ConfirmOptions): number {
  const own = Number(around.hasOwnDisk)
  const least = around.disksMin(wait) - own
  const { confirm, mayStayInZone } = wait
  if (confirm !== 'auto' && !mayStayInZone) return Math.max(least, Math.min(confirm, around.otherDisks()))
  const available = !mayStayInZone && around.mayFindPeer() ? around.otherDisks() : around.reachableDisks()
  return Math.max(least, Math.min(2 - own, available))
}

/** `auto` stops waiting if the only other zone is absent. A number keeps waiting. */
export function needsOtherZone(around: Surroundings, { confirm, mayStayInZone }: ConfirmOptions): boolean {
  const others = around.otherZones()
  if (others === 'none') return false
  if (mayStayInZone) return around.hasCarrierElsewhere()
  return others !== 'absent' || confirm !== 'auto' || around.mayFindPeer()
}
