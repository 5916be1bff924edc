import { suite } from '../helper/suite.ts'
import { replaceApplications } from './embedded.ts'

const test = suite('process')

test(
  'nothing confirmed is lost when all embedded applications are replaced ten times, and a server loses its disk',
  (tools) => replaceApplications(tools, 11),
  { deadlineMs: 560_000 },
)

test.run()
