/** The walkthroughs of the last release's manual still work. */
import { suite } from '../helper/suite.ts'
import { runReleasedTests } from './manual.ts'

const test = suite('released walkthroughs')

await runReleasedTests(test, 'guides.test.ts')

test.run()
