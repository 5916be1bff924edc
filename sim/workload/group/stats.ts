import { type Distribution, distributionOf } from '../../distribution.ts'
import type { History } from '../../history.ts'
import type { GroupPlan } from '../../plan.ts'
import { type GroupDelivery, groupOf, isAcked, recordOf } from './history.ts'

export interface GroupStats {
  handedOut: number
  acked: number
  /** The number of deliveries, not counting the first delivery of each record. */
  redelivered: number
  dead: number
  /** The time from the death of a consumer's process until its records are redelivered to another consumer. */
  takeoverMs: Distribution
}

export function groupStatsOf({ groups, peerNotes }: History, plans: readonly GroupPlan[]): GroupStats {
  const names = new Set(plans.map(groupOf))
  const all = groups.deliveries.filter(({ session }) => names.has(session.group))
  const dead = groups.dead.filter(({ group }) => names.has(group))
  const last = new Map<string, GroupDelivery>()
  const takeovers: number[] = []
  let redelivered = 0
  for (const delivery of all) {
    const key = `${delivery.session.group} ${recordOf(delivery)}`
    const before = last.get(key)
    last.set(key, delivery)
    if (before === undefined) continue
    redelivered++
    const died = peerNotes.find(
      ({ peer, at, what }) =>
        peer === before.session.peer && at >= before.at && at <= delivery.at && (what === 'killed' || what === 'power'),
    )
    if (died !== undefined && before.settled === undefined) takeovers.push(delivery.at - died.at)
  }
  return {
    handedOut: all.length,
    acked: all.filter(isAcked).length,
    redelivered,
    dead: new Set(dead.map((letter) => `${letter.group} ${recordOf(letter)}`)).size,
    takeoverMs: distributionOf(takeovers),
  }
}
