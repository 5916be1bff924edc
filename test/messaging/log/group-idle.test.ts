/** The group of a binding misses the last record of a log, and no later commit makes it read again. */
import * as assert from 'uvu/assert'
import { Partition } from '../../../node/messaging/log/replica/partition.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')

test('a binding forwards the last record of a log although its reads have failed for a while', ({ use }) => {
  const { read } = Partition.prototype
  let isReadable = true
  use(() => Object.assign(Partition.prototype, { read }))
  Partition.prototype.read = async function (...range) {
    return isReadable ? read.apply(this, range) : undefined
  }
  return simulate({ peers: 2 }, async (world) => {
    const [, peer] = world.peers
    await peer.log('signups').create()
    await peer.log('signups').bind({ queue: 'welcome' })
    await world.sleep(5_000)
    isReadable = false
    await peer.log('signups').append('new')
    await world.sleep(2_000)
    isReadable = true
    const [record] = await peer.queue('welcome').receive({ waitMs: 20_000 })
    assert.is(record?.value, 'new')
  })
})

test.run()
