/** Confirmations that come before the promised copies. The judge of every workload must catch them by itself. */
import type { Mutant } from './mutant.ts'

export const confirmWithoutWaiting: Mutant = {
  name: 'confirm-without-waiting',
  file: 'node/messaging/topic/confirm.ts',
  find: '    if (copies !== undefined) return Promise.resolve(copies)\n',
  replace: '    if (seq >= 0) return Promise.resolve(copies ?? this.#need(confirmOptions.confirm))\n',
  breaks: 'G1',
  why: 'copies are told that do not exist',
}

export const answerBeforeTheCommit: Mutant = {
  name: 'answer-before-the-commit',
  file: 'node/messaging/log/replica/lead.ts',
  find: '    const { committedEnd } = this.#options.stored.chain\n',
  replace: '    const committedEnd = Number.MAX_SAFE_INTEGER\n',
  breaks: 'G9',
  why: 'an append is confirmed before any replica has it',
}

export const commitWithoutAMajority: Mutant = {
  name: 'commit-without-a-majority',
  file: 'node/messaging/log/replica/lead.ts',
  find: 'reachedByMajority(voters, heldBy), ',
  replace: '',
  breaks: 'G9',
  why: 'a leader commits a batch that only its own disk has',
}

/** A commit also waits for its queues. That hides `confirmWithoutWaiting`, since the journal is copied meanwhile. */
export const confirmACommitAtOnce: Mutant = {
  name: 'confirm-a-commit-at-once',
  file: 'node/messaging/commit/commits.ts',
  find: '    const hasHappened = await applying.catch(',
  replace: '    applying.catch(() => {})\n    const hasHappened = await Promise.resolve(true).catch(',
  breaks: 'G1',
  why: 'a commit is confirmed before the journal has it',
  workload: 'commits',
}

/** A request is never confirmed, so the workload `request` is in no list. */
export const topicWorkloads = ['group', 'deletion', 'mqtt'] as const
export const queueWorkloads = ['queue', 'fifo', 'gateways', 'selectors'] as const
export const logWorkloads = ['log', 'names', 'kafka', 'sharing', 'pulsar'] as const

function forEachOf(workloads: readonly Mutant['workload'][], mutant: Mutant): Mutant[] {
  return workloads.map((workload) => ({ ...mutant, name: `${mutant.name}-in-${workload}`, workload }))
}

export const confirmationMutants: Mutant[] = [
  confirmWithoutWaiting,
  confirmACommitAtOnce,
  ...forEachOf(topicWorkloads, confirmWithoutWaiting),
  ...forEachOf([...logWorkloads, ...queueWorkloads], answerBeforeTheCommit),
  ...forEachOf([...logWorkloads, ...queueWorkloads], commitWithoutAMajority),
]
