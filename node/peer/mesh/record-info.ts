/**
 * Describes one record on this peer: whether it is stored, where it came from and when, and its state in each group.
 */

import type { FeedId, PeerId, RecordSight } from '../../base/types.ts'
import type { Groups } from '../../messaging/group/groups.ts'
import { findHead } from '../../messaging/topic/find.ts'
import { recordsOf } from '../../messaging/topic/message.ts'
import type { ReplicaPlacement } from '../../messaging/topic/placement.ts'
import type { Sync } from '../../network/sync/sync.ts'

export interface RecordInfoParts {
  me: PeerId
  placement: ReplicaPlacement
  sync: Sync
  groups: Groups
}

export async function describeRecord(
  feed: FeedId,
  index: number,
  { me, placement, sync, groups }: RecordInfoParts,
): Promise<RecordSight | undefined> {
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
      ...(arrived && { from: arrived.from, at: arrived.at }),
      groups: records === undefined ? [] : groups.standings(topic, { feed, index, records, at }),
    }
  }
  return undefined
}
