/** Turns what leaders tell of their partitions into the public status of a log. */
import type { LogPartition, LogStatus, LogSummary } from '../types.ts'
import { peerOf } from './replica-id.ts'
import type { PartitionView } from './views.ts'

/** `views` has undefined for a partition of which nothing is known. */
export function statusOf(summary: LogSummary, views: readonly (PartitionView | undefined)[]): LogStatus {
  const state = views.map((view, partition): LogPartition => {
    if (view === undefined) return { partition, leader: undefined, term: 0, voters: [], copies: [], end: 0 }
    const { leader, term, missing, end } = view
    const voters = view.voters.map((voter) => ({ peer: peerOf(voter), isThere: !missing.includes(voter) }))
    const copies = view.copies.map(({ replica, end }) => ({ peer: peerOf(replica), end }))
    return { partition, leader: leader && peerOf(leader), term, voters, copies, end }
  })
  return { ...summary, state, groups: [...(views[0]?.groups ?? [])].sort() }
}
