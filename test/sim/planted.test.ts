/**
 * The judges catch early confirmations. They compare each confirmation with the disks, so no fault or lucky timing is
 * needed. `workloads.test.ts` shows that the same checks pass without a planted bug.
 */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { drawPlan } from '../../sim/draw.ts'
import {
  answerBeforeTheCommit,
  commitWithoutAMajority,
  confirmACommitAtOnce,
  confirmWithoutWaiting,
  logWorkloads,
  queueWorkloads,
  topicWorkloads,
} from '../../sim/mutant/confirmation.ts'
import { ProjectCopy } from '../../sim/mutant/project-copy.ts'
import { stateMutants } from '../../sim/mutant/state.ts'
import type { Plan, WorkloadKind } from '../../sim/plan.ts'
import { suite } from '../helper/suite.ts'

const test = suite('sim')
const seedsMax = 5

/** The violation comes before the liveness phase, so that phase is cut short. Jitter lets an answer pass a batch. */
function planOf(seed: number, kind: WorkloadKind): Plan {
  const plan = drawPlan(seed, { peers: 3, seconds: 6, faults: 'none', workload: [kind] })
  return { ...plan, livenessMs: 0, quality: { delayMs: 10, jitterMs: 30, bytesPerSecond: 1e7 } }
}

for (const [mutant, kinds, sentence] of [
  [confirmWithoutWaiting, ['pubsub', ...topicWorkloads], 'was confirmed before its copies existed'],
  [confirmACommitAtOnce, ['commits'], 'was confirmed before its copies existed'],
  [answerBeforeTheCommit, logWorkloads, 'was confirmed before a majority'],
  [commitWithoutAMajority, logWorkloads, 'was confirmed before a majority'],
  [answerBeforeTheCommit, queueWorkloads, 'was confirmed before its copies existed'],
  [commitWithoutAMajority, queueWorkloads, 'was confirmed before its copies existed'],
] as const)
  test(
    `${mutant.name} is caught in ${kinds.join(', ')}`,
    async () => {
      using copy = new ProjectCopy()
      const { runMany } = await import(join(copy.folder, 'sim/batch.ts'))
      const isCaught = (kind: WorkloadKind, { violations = [] }) =>
        violations.some(({ text }) => text.includes(sentence) && (kind !== 'commits' || text.startsWith('commit')))
      let missed: readonly WorkloadKind[] = kinds
      for (let seed = 1; seed <= seedsMax && missed.length > 0; seed++) {
        const tasks = missed.map((kind) => ({ plan: planOf(seed, kind) }))
        const results = await copy.with(mutant, () => runMany(tasks, { jobs: 1 }))
        missed = missed.filter((kind, at) => !isCaught(kind, results[at]))
      }
      assert.equal(missed, [])
    },
    { deadlineMs: 300_000 },
  )

for (const mutant of stateMutants)
  test(
    `${mutant.name} is caught by a random seed`,
    async () => {
      using copy = new ProjectCopy()
      const { runMany } = await import(join(copy.folder, 'sim/batch.ts'))
      const isCaught = async (seed: number) => {
        const plan = drawPlan(seed, { peers: 3, seconds: 10, faults: ['metadata', 'kill'], workload: ['durable'] })
        const [{ violations = [] }] = await copy.with(mutant, () => runMany([{ plan }], { jobs: 1 }))
        return violations.some(({ text }) => text.includes('in its state database'))
      }
      // The seeds before this one lose no rows.
      let seed = 7
      while (seed <= 20 && !(await isCaught(seed))) seed++
      assert.ok(seed <= 20)
    },
    { deadlineMs: 600_000 },
  )

test.run()
