/** Decides which copies a publish waits for. See docs/internals/topics.md, "Publishing and confirmation". */
import type { ConfirmOptions } from './confirm.ts'
import type { ZoneCopy } from './zone-copy.ts'

/** The facts about other peers, for one topic. They are functions because most decisions need only the first fact. */
export interface Surroundings {
  hasCarrier(): boolean
  /** Whether this peer has just started, and is still looking for other peers. */
  mayFindPeer(): boolean
  /** The roles of the other peers. The role of a new friend is undefined until its presence card arrives. */
  roles(): Iterable<string | undefined>
  otherZones(): ZoneCopy['others']
  hasCarrierElsewhere(): boolean
}

/** `auto` needs one confirmation if another peer carries the topic, could carry it, or may still be discovered. */
export function autoNeed(around: Surroundings): 0 | 1 {
  if (around.hasCarrier() || around.mayFindPeer()) return 1
  for (const role of around.roles()) if (role !== 'guest') return 1
  return 0
}

/** `auto` stops waiting if the only other zone is absent. A number keeps waiting. */
export function needsOtherZone(around: Surroundings, { confirm, mayStayInZone }: ConfirmOptions): boolean {
  const others = around.otherZones()
  if (others === 'none') return false
  if (mayStayInZone) return around.hasCarrierElsewhere()
  return others !== 'absent' || confirm !== 'auto' || around.mayFindPeer()
}
