import type { Mutant } from './mutant.ts'

export const metadataMutants: Mutant[] = [
  {
    name: 'confirm-without-routing-again',
    file: 'node/peer/assemble/network.ts',
    find: 'if (entry.author !== host.id && entries.isRouting(entry)) view.changes++',
    replace: '',
    breaks: 'G10',
    workload: 'metadata',
    why: 'a message skips the queue whose binding arrives while the message waits for its copy',
  },
  {
    name: 'pass-the-barrier-alone',
    file: 'node/cluster/registry/barrier.ts',
    find: 'slice(0, Math.floor(length / 2) + 1)',
    replace: 'slice(0, Math.min(1, length))',
    breaks: 'G10',
    workload: 'metadata',
    why: 'an arbiter that is cut off confirms changes, and routes by its own entries',
  },
  {
    name: 'keep-a-view-fresh-for-ever',
    file: 'node/cluster/registry/view.ts',
    find: 'const isFresh = this.#usedAt < this.#freshUntil',
    replace: 'const isFresh = this.#freshUntil > 0',
    breaks: 'G10',
    workload: 'metadata',
    why: 'a peer that is cut off or was paused uses removed bindings and permissions',
  },
]
