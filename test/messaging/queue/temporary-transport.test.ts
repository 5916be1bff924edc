import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { Resender } from '../../../node/messaging/queue/temporary/resender.ts'
import { QueueTransport, type QueueTransportOptions } from '../../../node/messaging/queue/temporary/transport.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('transport of temporary queues')

test('the topics of peers that stay away are deleted, once', async () => {
  const clock = handClock()
  const deleted: string[] = []
  const here = new Set(['alive', 'restarted'])
  const topics = ['orders', ...['alive', 'restarted', 'gone'].map((peer) => `$replies.-temporary-queues-${peer}`)]
  const options = {
    me: 'me' as PeerId,
    clock,
    isHere: (peer: PeerId) => here.has(peer),
    placement: { held: () => topics.map((topic) => [topic as TopicName, undefined]).values() },
    topicRegistry: {
      isDeleted: (topic: TopicName) => deleted.includes(topic),
      delete: async (topic: TopicName) => void deleted.push(topic),
    },
  }
  const transport = new QueueTransport(options as unknown as QueueTransportOptions)
  here.delete('restarted')
  clock.pass(limits.temporarySweepMs)
  here.add('restarted')
  clock.pass(3 * limits.temporarySweepMs)
  assert.equal(deleted, ['$replies.-temporary-queues-gone'])
  await transport.close()
  assert.is(clock.timers, 0)
})

test('acknowledgements that a full disk refused are sent again, in order', async () => {
  const clock = handClock()
  const sent: unknown[] = []
  let isFull = true
  const send = async (_: PeerId, message: unknown) => {
    if (isFull) throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' })
    sent.push(message)
  }
  const resender = new Resender({ clock, send, isWanted: () => true })
  const ack = (number: number) => resender.send('host' as PeerId, number as never)
  ack(1)
  ack(2)
  await new Promise(setImmediate)
  isFull = false
  ack(3)
  assert.equal(sent, [])
  clock.pass(limits.groupRetryMs)
  assert.equal([sent, clock.timers], [[1, 2, 3], 0])
})

test.run()
