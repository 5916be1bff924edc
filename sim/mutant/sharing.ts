import type { Mutant } from './mutant.ts'

const faults: Omit<Mutant, 'breaks' | 'workload'>[] = [
  {
    name: 'confirm-an-acknowledgement-before-its-commit',
    file: 'node/messaging/log-sharing/sharing.ts',
    find: 'request.number)\n      await lender.store.saved()',
    replace: 'request.number)\n      lender.store.save()',
    why: 'the next leader delivers a record whose acknowledgement was confirmed',
  },
  {
    name: 'move-a-key-with-open-records',
    file: 'node/messaging/log-sharing/seating.ts',
    find: 'if (last.seat.held.offsets.overlaps(last.from, last.to)) return undefined',
    replace: '',
    why: "a key's new consumer overtakes the previous consumer",
  },
  {
    name: 'lend-while-consumers-are-absent',
    file: 'node/messaging/log-sharing/roster.ts',
    find: 'return this.#absent.size === 0',
    replace: 'return true',
    why: 'a new leader lends records that other consumers still have',
  },
  {
    name: 'lose-the-first-page-of-gaps',
    file: 'node/messaging/log-progress/pages.ts',
    find: '([name, page]) => name === pageNameOf(group, page)',
    replace: '([name, page]) => page > 0 && name === pageNameOf(group, page)',
    why: 'a new leader delivers the acknowledged records that follow a gap',
  },
  {
    name: 'resume-after-the-last-acknowledged-record',
    file: 'node/messaging/log-sharing/supply.ts',
    find: 'this.#unread.add(options.store.progress.next,',
    replace: 'this.#unread.add(options.store.progress.done.ranges().at(-1)?.[1] ?? options.store.progress.next,',
    why: 'delayed and returned records are lost when the leader changes',
  },
  {
    name: 'ignore-delays-in-the-mode-keys',
    file: 'node/messaging/log-sharing/lender.ts',
    find: 'honoursDelays: !hasOneActive(this.#mode)',
    replace: "honoursDelays: this.#mode === 'shared'",
    why: 'a delayed record is delivered before its time',
  },
  {
    name: 'keep-the-records-of-a-lost-consumer',
    file: 'node/messaging/log-sharing/lender.ts',
    find: 'if (seat !== undefined) this.#takeBackAll(seat)',
    replace: 'if (seat !== undefined && !isLost) this.#takeBackAll(seat)',
    why: 'the records of a consumer whose peer has failed reach no other consumer',
  },
]

export const sharingMutants: readonly Mutant[] = faults.map((fault) => ({
  ...fault,
  breaks: 'G7',
  workload: 'sharing',
}))
