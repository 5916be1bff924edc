import { suite } from '../helper/suite.ts'
import { replaceApplications } from './embedded.ts'

const test = suite('process')

test(
  'nothing confirmed is lost when all embedded applications are replaced once, and a server loses its disk',
  (tools) => replaceApplications(tools, 2),
  { deadlineMs: 200_000 },
)

test.run()
