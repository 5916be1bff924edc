import { isOwn } from '../../base/wire/topic.ts'
import { clusterSettingKind } from '../../cluster/members/second-disk.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { configuredBy, type Deletion, deletedQueueOf, deletionOf } from '../../cluster/registry/topics.ts'

import type { Assembly, Modules } from './assembly.ts'

export function onRegistryEntry(assembly: Assembly, entry: Entry): void {
  const { modules, members, events } = assembly
  const queue = deletedQueueOf(entry)
  if (queue !== undefined) {
    modules?.topics.traffic.flows.queue.delete(queue)
    modules?.logs.queues.onDeleted(queue, entry.author === modules.host.id)
  }
  const described = members?.entries.onEntry(entry)
  if (described !== undefined) {
    members?.disks.onEntry(described)
    modules?.membership.onEntry(described)
  }
  if (described !== undefined || entry.name.startsWith(clusterSettingKind.prefix)) members?.onChange()
  modules?.routing.onEntry(entry)
  modules?.subjects.onEntry(entry)
  modules?.temporary.onEntry(entry)
  modules?.queues.rules.onEntry(entry)
  modules?.pushes.onEntry(entry)
  if (modules?.policies.onEntry(entry)) {
    modules.queues.rules.onPolicies()
    modules.temporary.onPolicies()
  }
  modules?.logs.onEntry(entry)
  modules?.subjectLogs.onEntry(entry)
  modules?.links.onEntry(entry)
  modules?.schemas.gate.onEntry(entry.name)
  modules?.broker.users.accounts.onEntry(entry.name)
  modules?.broker.snsKeys.onEntry(entry.name)
  if (modules !== undefined) noteFacts(modules)
  const deletion = deletionOf(entry)
  if (deletion !== undefined)
    void onDeleted(assembly, deletion).catch((error) => events.onStorageError(deletion.topic, error))
  // New settings can mean that a deleted topic was recreated, so pattern subscriptions must check the topic again.
  const configured = configuredBy(entry)
  if (configured !== undefined) modules?.topics.patterns.watch.onTopic(configured)
}

export function onMembersChanged({ pair, topics, logs, links }: Modules): void {
  pair.look()
  topics.recheck()
  logs.recovery.orphans.openAbandoned()
  links.onMembersChanged()
}

/** Notes outside the registry what the peer must know even if it loses the registry. */
export function noteFacts({ damage, broker, members, host }: Modules): void {
  if (broker.users.accounts.areKnown) damage.note('users')
  if (members.entries.knowsOther(host.id)) damage.note('members')
}

async function onDeleted({ modules, events }: Assembly, deletion: Deletion): Promise<void> {
  if (modules === undefined) return
  const { host, placement, topics, patternGroups } = modules
  const { topic, by } = deletion
  if (deletion.subscription !== undefined) return topics.onDeleted(deletion)
  patternGroups.onDeleted(topic)
  const log = placement.openedLog(topic)
  const event = { topic, by, records: log?.records ?? 0, own: log?.recordsOf(host.id) ?? 0 }
  await Promise.all([placement.onDeleted(topic), topics.onDeleted(deletion)])
  if (log !== undefined && !isOwn(topic)) events.emit({ type: 'topic-deleted', ...event })
}
