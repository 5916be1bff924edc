/** Checks part of G7: a record becomes a dead letter only after `maxReceives` deliveries. */

import type { GroupPlan } from '../plan.ts'
import { groupOf, recordOf } from '../workload/group/history.ts'
import type { Evidence } from './judge.ts'
import type { Finding } from './queue-delivery.ts'

export function deadTooEarly({ history }: Evidence, group: GroupPlan): Finding[] {
  const { maxReceives } = group
  const { groups, peerNotes, faults } = history
  const deaths = peerNotes.filter(({ what }) => what === 'killed' || what === 'power')
  // The leader counts an attempt before it sends the record, so a fault can use up an attempt that no consumer saw.
  const mayBeUnseen = faults.length > 0 || deaths.length >= maxReceives
  const name = groupOf(group)
  const seen = new Set(groups.deliveries.filter(({ session }) => session.group === name).map(recordOf))
  const dead = groups.dead.filter((letter) => letter.group === name)
  return dead.flatMap((letter) => {
    if (!mayBeUnseen && !seen.has(recordOf(letter)))
      return [{ at: 0, text: `${recordOf(letter)} became a dead letter of ${name}, and nobody was ever handed it` }]
    if (letter.reason === 'max-receives' && letter.attempts >= maxReceives) return []
    const text = `${recordOf(letter)} became a dead letter of ${letter.group} (${letter.reason}) after ${letter.attempts} attempts of ${maxReceives}`
    return [{ at: 0, text }]
  })
}
