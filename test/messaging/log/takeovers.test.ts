/** Leaders are replaced in time. `node test/messaging/log/takeovers.ts 1 100` makes more runs. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { Takeovers } from './takeovers.ts'

const test = suite('log')

test('another replica leads within a lease and two seconds', async () => {
  const wrong: string[] = []
  for (let seed = 1; seed <= 8; seed++) {
    const takeovers = new Takeovers(seed)
    await takeovers.run(8)
    wrong.push(...takeovers.cluster.wrong)
  }
  assert.equal(wrong, [])
})

test.run()
