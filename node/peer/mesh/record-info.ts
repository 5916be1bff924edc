/**
 * Describes one record on this peer: whether it is stored, where it came from and when, and its state in each group.
 */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { RecordStanding } from '../../base/types/status.ts'
import type { FeedId, PeerId, RecordSight } from '../../base/types.ts'
import { isLogFeed, logTopicOf } from '../../base/wire/topic.ts'
import { processOf } from '../../messaging/lending/calls.ts'
import type { QueueLog } from '../../messaging/lending/catalog.ts'
import type { QueueLeader } from '../../messaging/lending/leader/leader.ts'
import type { LogQueues } from '../../messaging/lending/log-queues.ts'
import { queueGroup } from '../../messaging/lending/settings.ts'
import type { LogContext } from '../../messaging/log/context.ts'
import { findHead } from '../../messaging/topic/find.ts'
import { recordsOf } from '../../messaging/topic/message.ts'
import type { ReplicaPlacement } from '../../messaging/topic/placement.ts'
import type { Sync } from '../../network/sync/sync.ts'

export interface RecordInfoParts {
  me: PeerId
  placement: ReplicaPlacement
  sync: Sync
  logs: Pick<LogContext, 'partition' | 'steady'> & { readonly queues: LogQueues }
}

export async function describeRecord(
  feed: FeedId,
  index: number,
  { me, placement, sync, logs }: RecordInfoParts,
): Promise<RecordSight | undefined> {
  const queue = isLogFeed(feed) ? logs.queues.catalog.byTopic.get(logTopicOf(feed.slice(16), 0)) : undefined
  if (queue !== undefined) return describeMessage(queue, index, { me, logs })
  for (const [topic, { log }] of placement.held()) {
    const range = log.feeds.get(feed)
    if (range === undefined || index >= range.nextIndex) continue
    const known = { peer: me, topic, publisher: range.author }
    const head = await findHead(log, feed, index)
    const batch = head && (await log.read(feed, head.fields.seq))
    if (head === undefined || batch === undefined) return { ...known, held: 'removed', groups: [] }
    const { seq, firstIndex } = head.fields
    const at = index - firstIndex
    const records = recordsOf(batch)
    const first = log.offsetOf(feed, seq)
    const arrived = sync.origins.arrived(feed, seq)
    return {
      ...known,
      held: 'here',
      seq,
      ...(first !== undefined && { offset: first + at }),
      ...(records && { time: head.fields.time + records.timeDelta(at) }),
      ...(arrived && { from: arrived.from, at: arrived.at, way: arrived.way }),
      groups: logs.queues.catalog.groupsOf(topic).flatMap(({ name }) => {
        const leader = logs.queues.leaderNamed(name)
        const found = leader?.isServing ? leader.feeder?.find(feed, seq, index) : undefined
        return leader === undefined || found === undefined ? [] : standingOf(leader, found)
      }),
    }
  }
  return undefined
}

async function describeMessage(
  { name, topic }: QueueLog,
  offset: number,
  { me, logs }: Pick<RecordInfoParts, 'me' | 'logs'>,
): Promise<RecordSight | undefined> {
  const [partition, leader] = [logs.partition(topic), logs.queues.leaderNamed(name)]
  if (partition === undefined || offset >= partition.committedEnd) return undefined
  if (leader !== undefined) await waitAtMost(logs.steady, limits.queueCountMs, leader.loaded)
  const groups = leader?.isServing ? [standingOf(leader, offset)] : []
  const part = offset < partition.start ? undefined : await partition.read(offset)
  const at = part?.indexFrom(offset) ?? 0
  const known = { peer: me, topic: name, publisher: part?.author ?? me, groups }
  if (part === undefined || at >= part.count || part.offsetOf(at) !== offset) return { ...known, held: 'removed' }
  return { ...known, held: 'here', seq: offset + 1, offset, time: part.timeOf(at) }
}

/** `found` is the message's offset, or whether a group has passed a record that has none. */
function standingOf({ queue, state: { index } }: QueueLeader, found: number | boolean): RecordStanding {
  const group = queue.group?.name ?? queueGroup
  if (typeof found === 'boolean') return { group, attempts: 0, done: found }
  const { holder, attempt: attempts = 0 } = index.noteOf(found) ?? {}
  return {
    group,
    attempts,
    done: index.standingOf(found) === undefined,
    ...(holder && { holder: processOf(holder).peer }),
  }
}
