import type { Mutant } from './mutant.ts'

export const stateMutants: Mutant[] = [
  {
    name: 'ignore-the-digests',
    file: 'node/storage/store/state/verify.ts',
    find: 'isWhole && isCurrent && lost.length === 0 &&',
    replace: 'isWhole && isCurrent &&',
    breaks: 'G8',
    why: 'a peer that has lost rows of its state database votes and routes without them',
  },
]
