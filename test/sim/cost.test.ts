/** Holds the work for one message under everyday load to a budget. `node sim/cost.ts` prints the present counts. */
import * as assert from 'uvu/assert'
import { costsOf } from '../../sim/cost.ts'
import { suite } from '../helper/suite.ts'

const test = suite('the cost of a message')

const kinds = ['batches', 'signatures', 'verifications', 'frames', 'socket writes', 'file writes', 'syncs']
/** Only presence cards are signed while messages flow, so a run may have no signature. */
const rare = ['signatures', 'verifications']
const budgets = {
  lone: [2.1, 0.1, 0.1, 14, 13.2, 9.5, 6.5],
  peak: [1.5, 0.1, 0.1, 9.2, 4.2, 2.1, 1.7],
}
/** At the peak, the counts of two seeds differ by up to 15 %, so the budget applies to their mean. */
const seeds = { lone: [1], peak: [1, 2] }

for (const [pace, budget] of Object.entries(budgets))
  test(
    pace,
    async () => {
      const runs = []
      for (const seed of seeds[pace]) runs.push(await costsOf({ pace }, seed))
      const meanOf = (kind: string) => runs.reduce((sum, costs) => sum + costs[kind], 0) / runs.length
      const isCounted = (kind: string) => meanOf(kind) > 0 || rare.includes(kind)
      const wrong = kinds.filter((kind, at) => !(isCounted(kind) && meanOf(kind) <= budget[at]))
      assert.equal(wrong, [], JSON.stringify(runs))
    },
    { deadlineMs: 120_000 },
  )

test.run()
