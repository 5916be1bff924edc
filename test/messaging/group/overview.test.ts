import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { Lag } from '../../../node/messaging/group/delivery/lag.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

test('queues are listed although a log is closed while its backlog is counted', async ({ use }) => {
  const peer = await peerOf(use)
  const queue = peer.queue('jobs')
  await queue.send('first')
  await queue.send('second')
  await (await queue.receive({ max: 1 }))[0].ack()
  const { bySlot } = Lag.prototype
  use(() => Object.assign(Lag.prototype, { bySlot }))
  Lag.prototype.bySlot = async () => {
    Object.assign(Lag.prototype, { bySlot })
    throw new GrapevineError('PeerClosed', 'This log is closed.', {})
  }
  assert.is((await peer.queues()).find(({ name }) => name === 'jobs').records, 1)
  assert.is(Lag.prototype.bySlot, bySlot)
})

test.run()
