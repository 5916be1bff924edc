/** More seeds of the plans in `run.test.ts`. `npm run test:release` runs them. */
import { suite } from '../helper/suite.ts'
import { testRegressions, testSeeds } from './seeds.ts'

const test = suite('sim')

testSeeds(test, {
  allFaults: [4, 50],
  focus: [2, 3],
  deletions: [2, 12],
  gateways: [2, 9],
  kafka: [2, 9],
  mqtt: [2, 9],
  selectors: [2, 4],
  commits: [2, 4],
  sharing: [2, 7],
  jobs: [2, 7],
})

testRegressions(test, { isSoak: true })

test.run()
