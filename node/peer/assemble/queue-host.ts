/** Gives the log engine of queues what it needs from the other modules. */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { KnownControls } from '../../messaging/group/cleanup/other-readers.ts'
import type { QueueHost } from '../../messaging/queue/backend.ts'
import { noRules } from '../../messaging/queue/rules.ts'
import type { DeadLetters } from '../../messaging/routing/dead-letters.ts'
import type { Modules } from './assembly.ts'

type Parts = Pick<Modules, 'queues' | 'groups' | 'topics' | 'placement' | 'presence' | 'host'> & {
  deadLetters: DeadLetters
}

export function queueHostOf({ queues, groups, topics, placement, presence, host, deadLetters }: Parts): QueueHost {
  const { engines } = queues
  const { catalog } = queues.rules
  let known: { controls: KnownControls; until: number } | undefined
  return {
    bytesMax: placement.topicBytesMax,
    settingsOf: (name, isFifo) => engines.settingsOf(name, isFifo),
    rulesOf: (name) => catalog.rulesOf(name) ?? noRules,
    isPaused: (name) => catalog.isPaused(name) || catalog.rulesOf(name)?.isStream === true,
    isDraining: () => groups.isDraining,
    sendDeadLetter: async (topic, ...dead) => {
      const queue = engines.logs.open(topic)
      if (queue === undefined) throw new GrapevineError('TopicDeleted', `queue ${topic} was deleted`, { topic })
      await deadLetters.sendOf({ topic, settings: queue.settings, rules: catalog.rulesOf(topic) }, ...dead)
    },
    onMoved: (name) => {
      queues.onMoved(name)
      topics.patterns.watch.onTopic(name)
    },
    topicEndOf: (name) =>
      placement.openedLog(name)?.endOffset ?? (presence.carriersOf(name).length > 0 ? -1 : undefined),
    openClassic: (name) => queues.openClassic(name),
    subscribed: () => topics.readers.subscribed(),
    hasDurableReaders: (name) => {
      const now = host.clock.now()
      if (known === undefined || now > known.until)
        known = { controls: new KnownControls(placement.known()), until: now + limits.logTickMs }
      return known.controls.othersOf(name).length > 0
    },
  }
}
