/** Holds the work for one message under everyday load to a budget. `node sim/cost.ts` prints the present counts. */
import * as assert from 'uvu/assert'
import { costsOf } from '../../sim/cost.ts'
import { suite } from '../helper/suite.ts'

const test = suite('the cost of a message')

const kinds = ['batches', 'signatures', 'verifications', 'frames', 'socket writes', 'file writes', 'syncs']
const budgets = {
  'quorum, lone': [2.1, 2.1, 4.2, 16, 13.5, 9.5, 6.5],
  'quorum, peak': [1.5, 1.5, 2.3, 9.2, 5.8, 4.9, 3.3],
  'classic, peak': [2.1, 2.2, 4.3, 9, 3, 8.5, 2],
}

for (const [load, budget] of Object.entries(budgets))
  test(
    load,
    async () => {
      const [type, pace] = load.split(', ')
      const costs = await costsOf({ type, pace })
      const wrong = kinds.filter((kind, at) => !(costs[kind] > 0 && costs[kind] <= budget[at]))
      assert.equal(wrong, [], JSON.stringify(costs))
    },
    { deadlineMs: 120_000 },
  )

test.run()
