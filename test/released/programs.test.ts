/** The programs and command sessions of the last release's manual still work. */
import { suite } from '../helper/suite.ts'
import { runReleasedTests } from './manual.ts'

const test = suite('released programs')

await runReleasedTests(test, 'docs.test.ts')

test.run()
