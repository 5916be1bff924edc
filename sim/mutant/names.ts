import type { Mutant } from './mutant.ts'

export const nameMutants: Mutant[] = [
  {
    name: 'create-a-log-after-losing-its-name',
    file: 'node/messaging/log/catalog/naming.ts',
    find: 'return result.owner.value',
    replace: 'return value',
    breaks: 'G9',
    workload: 'names',
    why: 'peers that create a log at the same time each get a log of their own',
  },
  {
    name: 'decide-a-name-by-one-arbiter',
    file: 'node/cluster/claim/proposer.ts',
    find: 'const isWon = ({ agreed }: Round) => isMajority(agreed.size, arbiters.length)',
    replace: 'const isWon = ({ agreed }: Round) => agreed.size > 0',
    breaks: 'G9',
    workload: 'names',
    why: 'two claimants win through different arbiters',
  },
  {
    name: 'read-behind-the-own-append',
    file: 'node/messaging/log/replicated-logs.ts',
    find: 'onCommitted: (end) => this.reads.onCommitted(topic, end),',
    replace: 'onCommitted: () => undefined,',
    breaks: 'G9',
    workload: 'names',
    why: 'a peer that does not lead reads the record before its own append',
  },
]
