/** A replica whose disk refuses its claim to lead tries again when there is room. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { Cluster } from './cluster.ts'

const test = suite('log')

test('a log that was created on a full disk gets its first leader when there is room', async () => {
  const cluster = new Cluster({ seed: 'full disk' })
  const [creator] = cluster.machines
  const hasLeader = () => cluster.machines.some(({ partition }) => partition?.isOpeningCommitted)
  creator.refusesPromises = true
  cluster.begin()
  await cluster.play(5_000)
  assert.not(hasLeader())
  creator.refusesPromises = false
  await cluster.play(10_000)
  assert.ok(hasLeader())
})

test.run()
