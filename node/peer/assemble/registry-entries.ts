import { isOwn } from '../../base/wire/topic.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { configuredBy, type Deletion, deletionOf } from '../../cluster/registry/topics.ts'

import type { Assembly } from './assembly.ts'

export function onRegistryEntry(assembly: Assembly, entry: Entry): void {
  const { rooms, members, events } = assembly
  const described = members?.entries.onEntry(entry)
  if (described !== undefined) {
    members?.disks.onEntry(described)
    rooms?.membership.onEntry(described)
  }
  rooms?.routing.onEntry(entry)
  rooms?.subjects.onEntry(entry)
  rooms?.temporary.onEntry(entry)
  rooms?.queues.rules.onEntry(entry)
  if (rooms?.policies.onEntry(entry)) {
    rooms.queues.rules.onPolicies()
    rooms.temporary.onPolicies()
  }
  rooms?.logs.onEntry(entry)
  rooms?.schemas.gate.onEntry(entry.name)
  rooms?.broker.users.accounts.onEntry(entry.name)
  const deletion = deletionOf(entry)
  if (deletion !== undefined)
    void onDeleted(assembly, deletion).catch((error) => events.onStorageError(deletion.topic, error))
  // New settings can mean that a deleted topic was recreated, so pattern subscriptions must check the topic again.
  const configured = configuredBy(entry)
  if (configured !== undefined) rooms?.topics.patterns.watch.onTopic(configured)
}

async function onDeleted({ rooms, events }: Assembly, deletion: Deletion): Promise<void> {
  if (rooms === undefined) return
  const { host, placement, topics, groups } = rooms
  const { topic, by } = deletion
  if (deletion.subscription !== undefined) return topics.onDeleted(deletion)
  topics.traffic.flows.queue.delete(topic)
  rooms.logs.queues.onDeleted(topic, by === host.id)
  const log = placement.openedLog(topic)
  const event = { topic, by, records: log?.records ?? 0, own: log?.recordsOf(host.id) ?? 0 }
  await Promise.all([placement.onDeleted(topic), topics.onDeleted(deletion), groups.onDeleted(deletion)])
  if (log !== undefined && !isOwn(topic)) events.emit({ type: 'topic-deleted', ...event })
}
