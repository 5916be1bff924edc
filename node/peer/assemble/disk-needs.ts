/** Connects the disk's watermark to the other modules, and says which writes may go on when the disk is full. */
import type { TopicName } from '../../base/types.ts'
import type { Batch } from '../../base/wire/head.ts'
import { commitsTopic, isLogTopic, isSummed, passingKindOf } from '../../base/wire/topic.ts'
import { topicPrefixes } from '../../messaging/subject/parts.ts'
import type { Need } from '../../storage/store/space.ts'
import type { Assembly, MessagingModules, NetworkModules } from './assembly.ts'

export function watchDisk(
  { events }: Assembly,
  { store, presence, members, logs }: NetworkModules & MessagingModules,
): void {
  const { space } = store
  space.needOf = (topic: TopicName, batches: readonly Batch[]): Need => {
    if (isLogTopic(topic)) return logs.replicas.needOf(topic, batches)
    const kind = passingKindOf(topic)
    if ((kind !== undefined && isSummed(kind)) || topic.startsWith(topicPrefixes.sessions)) return 'urgent'
    // While most disks are low, no peer accepts new records, so only the last few are still on their way.
    return topic === commitsTopic || members.areLowOnDisk ? 'needed' : 'bulk'
  }
  let wasLow = false
  const onChange = () => {
    // A replica uses its reserve only if the cards show that no majority has room.
    const lacksRoom = space.isLow || space.isOverQuota
    if (lacksRoom !== members.isLowOnDisk(members.me)) presence.setLowOnDisk(lacksRoom)
    if (space.isLow === wasLow) return
    wasLow = space.isLow
    events.setLowOnDisk(space.isLow ? { freeBytes: space.freeBytes ?? 0, freeBytesMin: space.freeBytesMin } : undefined)
  }
  space.onChange(onChange)
  onChange()
}
