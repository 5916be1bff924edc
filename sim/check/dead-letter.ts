/** Checks part of G7: a record becomes a dead letter only after `maxReceives` deliveries. */

import type { GroupPlan } from '../plan.ts'
import { groupOf, recordOf } from '../workload/group/history.ts'
import type { Evidence } from './judge.ts'
import type { Finding } from './queue-delivery.ts'
import { isPause } from './trouble.ts'

export function deadTooEarly({ history }: Evidence, group: GroupPlan): Finding[] {
  const { maxReceives, quorum, consumers } = group
  const { groups, peerNotes, faults } = history
  const isConsumer = (peer: string) => consumers.some((one) => one.peer === peer)
  const ends = peerNotes.filter(({ peer, what }) => (what === 'killed' || what === 'power') && isConsumer(peer))
  const pauses = faults.filter(({ event }) => isPause(event) && isConsumer(event.peer))
  // An attempt is counted before the record is delivered. If the member dies or pauses in between, the attempt is used
  // up although no consumer saw the record. In a quorum group, this also happens if no majority confirms the attempt in
  // time.
  const mayBeUnseen = quorum || ends.length + pauses.length >= maxReceives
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
