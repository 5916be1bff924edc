import type { Mutant } from './mutant.ts'

const ignoreTheDigests: Mutant = {
  name: 'ignore-the-digests',
  file: 'node/storage/store/state/verify.ts',
  find: 'isWhole && isCurrent && lost.length === 0 &&',
  replace: 'isWhole && isCurrent &&',
  breaks: 'G8',
  why: 'a peer that has lost rows of its state database votes and routes without them',
}

export const stateMutants: Mutant[] = [
  ignoreTheDigests,
  {
    name: 'forget-the-unsynced-rows',
    file: 'node/storage/store/state/verify.ts',
    find: '  for (const [key, weight] of changed) addWeight(digests, key, weight)\n',
    replace: '',
    breaks: 'G8',
    why: 'a crash looks like damage of the state database',
  },
]
