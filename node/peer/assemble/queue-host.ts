/** Gives the lending core what it needs from the other modules. */

import type { TopicName } from '../../base/types/common.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { Importer, QueueHost } from '../../messaging/lending/host.ts'
import { noRules } from '../../messaging/lending/rules.ts'
import type { DeadLetters } from '../../messaging/routing/dead-letters.ts'
import type { OnLimit } from '../../messaging/topic/stall-alerts.ts'
import type { Modules } from './assembly.ts'

interface Parts extends Pick<Modules, 'queues' | 'topics' | 'placement'> {
  topicRegistry: TopicRegistry
  deadLetters: DeadLetters
  importer: Importer
  onLimit: OnLimit
  onReplica(name: TopicName): void
}

export function queueHostOf(parts: Parts): QueueHost {
  const { queues, topics, placement, topicRegistry, deadLetters, importer, onLimit } = parts
  const { catalog } = queues.rules
  const endWarnings = new Map<string, () => void>()
  return {
    bytesMax: placement.topicBytesMax,
    placement,
    importer,
    settingsOf: (log) => queues.settingsOf(log),
    rulesOf: (name) => catalog.rulesOf(name) ?? noRules,
    isCompacted: (topic) => Boolean(topicRegistry.settings(topic).compact),
    deletedAt: (name) => topicRegistry.queueDeletedAt(name),
    create: (name) => queues.create(name),
    sendDeadLetter: (log, ...dead) => {
      const source = { topic: log.group?.topic ?? log.name, settings: queues.settingsOf(log) }
      return deadLetters.sendOf({ ...source, rules: catalog.rulesOf(log.name) }, ...dead)
    },
    tellFamily: async (name, request) => (await queues.find(name))?.tellFamily(request),
    onLog: ({ name }) => {
      queues.rules.onRules(name)
      if (!isOwn(name)) topics.patterns.watch.onTopic(name)
    },
    onReplica: ({ name }) => parts.onReplica(name),
    onSkipped: ({ topic, name }, count) => {
      const reason = `Retention has removed ${count} records of ${topic} before group ${name} had acknowledged them. Raise the topic's retention, add consumers, or start the peers with --never-drop`
      endWarnings.get(`${topic}/${name}`)?.()
      endWarnings.set(`${topic}/${name}`, onLimit('retention', reason, topic))
    },
    topicEndOf: (name) => queues.topicEndOf(name),
    subscribed: () => topics.readers.subscribed(),
    hasDurableReaders: (name) => queues.hasDurableReaders(name),
  }
}
