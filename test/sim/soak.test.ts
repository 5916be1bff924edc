/** More seeds of the plans in `run.test.ts`. `npm run soak` and `.ci/run` run them; `npm test` does not. */
import { suite } from '../helper/suite.ts'
import { testRegressions, testSeeds } from './seeds.ts'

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

testRegressions(test, { isSoak: true })

test.run()
