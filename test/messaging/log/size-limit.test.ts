/** A limit on size removes old records, but never the newest. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')

test('the newest batch stays, even if it is larger than the limit', () =>
  simulate({ peers: 1 }, async (world) => {
    const log = world.peers[0].log('recent', { retention: { maxBytes: 2 * 2 ** 20 } })
    await log.create()
    for (let round = 0; round < 3; round++) {
      await log.appendMany(Array.from({ length: 30 }, () => ({ value: randomBytes(90_000).toString('base64') })))
      await world.sleep(20_000)
    }
    await log.append('last')
    const { value } = await log.read({ from: 'earliest' })[Symbol.asyncIterator]().next()
    assert.is(value.offset, 60)
  }))

test.run()
