/** Builds the public status of a log from the state that each partition's leader has reported. */
import type { LogPartition, LogStatus } from '../../base/types.ts'
import { type LogEntry, topicsOf } from '../log/catalog/entries.ts'
import { peerOf } from '../log/consensus/replica-id.ts'
import type { PartitionView } from '../log/transport/views.ts'
import { CoordinatedGroups } from '../log-group/coordinated.ts'
import type { Logs } from './logs.ts'

/** Returns the status of a log as the leaders of its partitions report it. */
export async function logStatusOf(logs: Logs, entry: LogEntry): Promise<LogStatus> {
  const views = Promise.all(topicsOf(entry).map((topic) => logs.view(topic)))
  const [known, coordinated] = await Promise.all([views, new CoordinatedGroups(logs, entry).names()])
  const status = statusOf(logs, entry, known)
  const bindings = logs.bindings.list(entry)
  return {
    ...status,
    groups: [...status.groups, ...(coordinated ?? [])].sort(),
    ...(coordinated === undefined && { lacksKafkaGroups: true }),
    ...(bindings.length > 0 && { bindings }),
  }
}

/**
 * Returns the status of all logs. If `isLocal` is true, no other peer is asked, and the result has only the
 * partitions that this peer stores.
 */
export async function logStatusesOf(logs: Logs, isLocal: boolean): Promise<LogStatus[]> {
  if (!isLocal) return Promise.all(logs.entries.all().map((entry) => logStatusOf(logs, entry)))
  return logs.entries.all().map((entry) => {
    const partitions = topicsOf(entry).map((topic) => logs.partition(topic))
    const views = partitions.map((each) => each && logs.leaders.viewOf(each))
    const status = statusOf(logs, entry, views)
    return { ...status, state: status.state.filter(({ voters }) => voters.length > 0) }
  })
}

/** Builds a log's status. `views[i]` is the state of partition `i`, or undefined if that state is unknown. */
function statusOf(logs: Logs, entry: LogEntry, views: readonly (PartitionView | undefined)[]): LogStatus {
  const state = views.map((view, partition): LogPartition => {
    if (view === undefined) return { partition, leader: undefined, term: 0, voters: [], copies: [], end: 0 }
    const { leader, term, missing, end } = view
    const voters = view.voters.map((voter) => ({ peer: peerOf(voter), isThere: !missing.includes(voter) }))
    const copies = view.copies.map(({ replica, end }) => ({ peer: peerOf(replica), end }))
    return { partition, leader: leader && peerOf(leader), term, voters, copies, end }
  })
  const groups = [...(views[0]?.groups ?? [])].sort()
  // In a cluster of two, one peer votes, and the other stores a replica too.
  const least = Math.min(logs.copies.least, logs.copies.memberCount)
  const effectiveReplicas = Math.max(least, ...state.map(({ voters }) => voters.length))
  return {
    ...logs.entries.summaryOf(entry),
    ...(effectiveReplicas > entry.replicas && { effectiveReplicas }),
    state,
    groups,
    ...(entry.queue && { queue: entry.queue.name }),
  }
}
