/** Mistakes in the protocol of ordered logs, planted into the code one at a time. See `mistakes.ts`. */
import type { Fault } from './run.ts'

export interface Mistake {
  name: string
  why: string
  file: string
  /** Must occur in the file exactly once. */
  find: string
  replace: string
  /** The faults that bring it out. Default: all. */
  faults?: Fault[]
}

export const mistakes: Mistake[] = [
  {
    name: 'ignorant',
    why: 'counts votes of those who hold more, and does not fetch that first',
    file: 'node/messaging/log/consensus/election.ts',
    find: '.filter((vote) => !isLater(vote.held, held))',
    replace: '',
  },
  {
    name: 'copies',
    why: 'commits what it holds once it is elected, before its own opening is',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: '    this.#replica.begin({ ...mandate, after: held',
    replace: `    this.#replica.stored().commit(held)
    this.#replica.begin({ ...mandate, after: held`,
    faults: ['claim', 'power'],
  },
  {
    name: 'lease',
    why: 'confirms what is on its own disk, since its lease has not run out',
    file: 'node/messaging/log/replica/lead.ts',
    find: 'Math.min(here, witnessed, reachedByMajority(voters, heldBy), ',
    replace: 'Math.min(here, witnessed, ',
  },
  {
    name: 'unsynced',
    why: 'says its vote before that is on disk',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: `      this.#replica.stepDown()
      try {
        await this.savePromise()`,
    replace: `      this.#replica.stepDown()
      try {
        void this.savePromise()`,
    faults: ['rivals'],
  },
  {
    name: 'short',
    why: 'opens its feed behind what it knows to be committed, not behind all it holds',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: 'after: held, continues: chain.feed(held.term), offset: chain.endOf(held)',
    replace: 'after: chain.committed, continues: chain.feed(chain.committed.term), offset: chain.committedEnd',
  },
  {
    name: 'unchecked',
    why: 'checks what is expected against its own feed only',
    file: 'node/messaging/log/replica/intake.ts',
    find: 'const expected = expect',
    replace: `if (last < this.#options.opening().offset && expect === null) { const bytes0 = recordSize(record); this.#queue.batchFor(bytes0).add(append, number, record, bytes0); const offset0 = contents.end; contents.add(append.publisher, number, record.key); this.#answers.push({ end: offset0 + 1, outcome: { number, offset: offset0 }, onOutcomes }); continue }
      const expected = expect`,
  },
  {
    name: 'stored',
    why: 'says that it holds batches of an old leader after it has voted',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: 'if (held.term < ballot.term) {',
    replace: 'if (held.term < 0) {',
    faults: ['claim'],
  },
  {
    name: 'late',
    why: 'looks at its promise when a batch comes, not when it says that it holds it',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: `    const { ballot } = this.election
    if (leader === undefined) return`,
    replace: `    const now = this.#options.clock.now()
    const its = this as unknown as { seen?: { at: number; ballot: Ballot } }
    if (its.seen === undefined || now - its.seen.at > 60) its.seen = { at: now, ballot: this.election.ballot }
    const { ballot } = its.seen
    if (leader === undefined) return`,
    faults: ['claim'],
  },
  {
    name: 'torn',
    why: 'votes as if what was cut off at the end of its log had never been there',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: 'if (this.#options.isCut || isLater(this.#saved.held, this.#replica.stored().chain.held)) this.isUnsure = true',
    replace: '',
    faults: ['damage', 'claim'],
  },
  {
    name: 'forgotten',
    why: 'goes by the former voters after it lost the opening that named others',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: 'return held.term === 0 || isAlone ? beginning',
    replace: 'return held.term >= 0 || isAlone ? beginning',
    faults: ['forget'],
  },
  {
    name: 'gap',
    why: 'counts a feed although it lacks what lies before',
    file: 'node/messaging/log/state/chain.ts',
    find: `if (after.term > 0 && !this.has(after)) return previous?.state === 'refused' ? 'refused' : 'waiting'`,
    replace: `if (after.term > 0 && !this.has(after)) return 'complete'`,
  },
  {
    name: 'longest',
    why: 'takes more batches for more knowledge, whatever their terms',
    file: 'node/messaging/log/consensus/election.ts',
    find: '!isLater(vote.held, held)',
    replace: 'vote.held.seq <= held.seq',
  },
  {
    name: 'twice',
    why: 'does not know what a publisher has appended at other leaders',
    file: 'node/messaging/log/replica/intake.ts',
    find: 'if (known !== undefined) {',
    replace: 'if (known !== undefined && known >= this.#options.opening().offset) {',
  },
  {
    name: 'refused',
    why: 'refuses a rival on account of a record that is not committed',
    file: 'node/messaging/log/replica/intake.ts',
    find: 'this.#answers.insert({ end: last + 1, outcome, onOutcomes })',
    replace: 'this.#answers.insert({ end: 0, outcome, onOutcomes })',
  },
  {
    name: 'number',
    why: 'reads up to a committed offset in whatever it holds',
    file: 'node/messaging/log/state/chain.ts',
    find: 'lastWhere(this.#stretches, (stretch) => stretch.offset <= offset && stretch.end > stretch.offset)',
    replace:
      '(this.#stretches.find((stretch) => (this.#terms.get(stretch.term)?.end ?? 0) > offset) ?? lastWhere(this.#stretches, () => true))',
  },
  {
    name: 'claims',
    why: 'goes on to claim a term whose leader it has heard',
    file: 'node/messaging/log/consensus/campaign.ts',
    find: 'if (held.term > ballot.term || this.election.isCandidate) this',
    replace: 'if (held.term > ballot.term) this',
    faults: ['voters', 'claim'],
  },
  {
    name: 'newlist',
    why: 'lets other voters count as soon as a majority of them agrees',
    file: 'node/messaging/log/replica/lead.ts',
    find: `    if (this.#committed === 0 && reachedByMajority(before, heldBy) === 0) return
`,
    replace: '',
    faults: ['voters'],
  },
  {
    name: 'forgets',
    why: 'takes a change of voters for done that its predecessor had only begun',
    file: 'node/messaging/log/consensus/election.ts',
    find: 'if (isOpeningCommitted) return',
    replace: 'if (isOpeningCommitted || voters.length > 0) return',
    faults: ['voters'],
  },
  {
    name: 'unwound',
    why: 'keeps changes of registers that were not committed when it lost its lead',
    file: 'node/messaging/log/state/stored-chain.ts',
    find: 'this.registers.rollBack()',
    replace: '',
  },
  {
    name: 'early',
    why: 'removes batches before the base that stands for them is on disk',
    file: 'node/messaging/log/snapshot/base-keeper.ts',
    find: `    await writer.finish(to, state.offset)`,
    replace: `    void writer.finish(to, state.offset)`,
    faults: ['blackout'],
  },
  {
    name: 'unnumbered',
    why: 'leaves out of a base what publishers may ask for again',
    file: 'node/messaging/log/snapshot/base-move.ts',
    find: 'known: contents.known(),',
    replace: 'known: [],',
  },
]
