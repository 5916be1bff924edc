import type { Mutant } from './mutant.ts'

export const registryMutants: Mutant[] = [
  {
    name: 'delete-in-memory-only',
    file: 'node/cluster/registry/registry.ts',
    find: '    this.#options.onEntry(entry)\n',
    replace:
      "    this.#options.onEntry(entry)\n    if (entry.name.startsWith('gone/')) void this.#options.state.del('registry/' + entry.name)\n",
    breaks: 'deletion',
    why: 'after a power cut of all peers nobody knows of a deletion',
  },
  {
    name: 'open-a-deleted-topic-as-it-was',
    file: 'node/messaging/topic/placement.ts',
    find: '        log.hideUpTo(this.#options.registry.deletedAt(topic))\n        this.#held',
    replace: '        this.#held',
    breaks: 'deletion',
    why: 'batches that a peer brings back later are stored and delivered',
  },
  {
    name: 'publish-into-the-past',
    file: 'node/messaging/topic/publishers.ts',
    find: 'time: Math.max(stamp.time, registry.deletedAt(topic) + 1)',
    replace: 'time: stamp.time',
    breaks: 'deletion',
    why: 'what a peer whose clock is behind publishes after a deletion is deleted with the rest',
  },
  {
    name: 'read-on-after-a-deletion',
    file: 'node/messaging/topic/subscriptions.ts',
    find: '      subscription.fail(error)\n',
    replace: '',
    breaks: 'deletion',
    why: 'a reader waits for ever at a topic that is gone',
  },
]
