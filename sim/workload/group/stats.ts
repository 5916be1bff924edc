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
  /** The longest time in which a confirmed record waited, and its group finished no record. */
  longestPauseMs: number
}

export function groupStatsOf(history: History, plans: readonly GroupPlan[]): GroupStats {
  const { groups, peerNotes } = history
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
    longestPauseMs: Math.max(0, ...Array.from(names, (name) => longestPauseOf(history, name))),
  }
}

function longestPauseOf({ groups, publications }: History, group: string): number {
  const acked = groups.deliveries.filter((delivery) => delivery.session.group === group && isAcked(delivery))
  const finishes = [...Map.groupBy(acked, ({ id }) => id).values()].map(([first]) => ({
    at: first?.settled?.endedAt ?? 0,
    outcome: publications[first?.id ?? -1]?.outcome,
  }))
  finishes.sort((a, b) => b.at - a.at)
  let longest = 0
  let waitingSince = Number.POSITIVE_INFINITY
  for (const [place, { at, outcome }] of finishes.entries()) {
    if (outcome?.type === 'confirmed') waitingSince = Math.min(waitingSince, outcome.at)
    const previousAt = finishes[place + 1]?.at ?? 0
    longest = Math.max(longest, at - Math.max(previousAt, waitingSince))
  }
  return Math.round(longest)
}
