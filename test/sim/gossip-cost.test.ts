/** Holds the work for one delivery in a large mesh to a budget. `node sim/gossip-cost.ts` prints the present counts. */
import * as assert from 'uvu/assert'
import { gossipCostsOf } from '../../sim/gossip-cost.ts'
import { suite } from '../helper/suite.ts'

const test = suite('the cost of gossip')

/** The phases are short, so the floods that form the trees weigh more than in a long run. Times are virtual. */
const budget = { bodies: 1.3, bytes: 1_300, verifications: 1.6, 'socket writes': 4, syncs: 1.05, p99Ms: 140 }

test(
  'among 100 peers, a record crosses the network about once for each, also after a fifth of them are killed',
  async () => {
    const phases = await gossipCostsOf({ peers: 100, seconds: 10, deaths: 'killed' })
    for (const [phase, costs] of Object.entries(phases)) {
      const wrong = Object.keys(budget).filter((kind) => !(costs[kind] > 0 && costs[kind] <= budget[kind]))
      assert.equal(wrong, [], `${phase}: ${JSON.stringify(costs)}`)
      assert.is(costs.missing, 0)
      assert.ok(costs.bodies >= 1)
    }
  },
  { deadlineMs: 600_000 },
)

test.run()
