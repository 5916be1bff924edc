/** Builds the public status of a log from the state that each partition's leader has reported. */
import type { LogPartition, LogStatus, LogSummary } from '../../../base/types.ts'
import { peerOf } from '../consensus/replica-id.ts'
import type { PartitionView } from '../transport/views.ts'

/** Builds a log's status. `views[i]` is the state of partition `i`, or undefined if that state is unknown. */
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
