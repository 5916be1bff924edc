/** More seeds of the plans in `run.test.ts`. `npm run soak` and `.ci/run` run them; `npm test` does not. */
import { drawPlan } from '../../sim/index.ts'
import { suite } from '../helper/suite.ts'
import { testPlan, testSeeds } from './seeds.ts'

const test = suite('sim')

testSeeds(test, {
  allFaults: [18, 50],
  focus: [2, 3],
  deletions: [4, 12],
  gateways: [3, 9],
  kafka: [3, 9],
  mqtt: [2, 9],
  selectors: [2, 4],
  commits: [2, 4],
  sharing: [3, 7],
})

/** These seeds were found before zones and routers existed, which would give the seeds other stories. */
const asFound = { seconds: 20, without: ['zone', 'router'] } as const

testPlan(test, 'a selector finds a record that was repaired', drawPlan(234, { ...asFound, workload: ['selectors'] }))

testPlan(test, 'a queue goes on after a permanent gap', drawPlan(234, { seconds: 20, workload: ['selectors'] }))

testPlan(test, 'a new peer applies the rules of a queue', drawPlan(964, { seconds: 20, workload: ['gateways'] }))

testPlan(
  test,
  'a torn write of several batches is not damage',
  drawPlan(1257, { seconds: 20, workload: ['selectors'] }),
)

testPlan(
  test,
  'a peer does not answer its own expired request',
  drawPlan(1179, { seconds: 20, workload: ['queue', 'fifo', 'request'] }),
)

testPlan(
  test,
  'a voter does not leave its vote to an overdue voter',
  drawPlan(2247, { seconds: 20, workload: ['queue', 'fifo', 'request'] }),
)

for (const [seed, what] of [
  [193, 'a replaced leader resumes after a pause'],
  [594, 'a replaced leader hears its voters again after a partition'],
  [690, 'a consumer that is cut off receives a late record from the previous leader'],
  [201, 'a consumer joins again while it returns a record'],
] as const)
  testPlan(test, `sharing, ${what}`, drawPlan(seed, { ...asFound, workload: ['sharing'] }))

test.run()
