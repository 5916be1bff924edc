/** The sends to several queues share a client's socket, but not their fates. */
import * as assert from 'uvu/assert'
import { GrapevineError } from '../../node/base/errors.ts'
import { limits } from '../../node/base/limits.ts'
import { startGateway } from '../../node/gateway/http/server.ts'
import { connectPeer } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway/shared socket')

/** `change` gets the peer's side of the queue `odd` for each message on the socket. */
async function start({ use }: TestTools, change: (topic) => object) {
  const peer = await peerOf(use)
  const { address, token } = use(await startGateway({ peer }))
  const client = use(await connectPeer({ api: address, token }))
  const queues = ['odd', 'a', 'b', 'c', 'd', 'e'].map((name) => client.queue(name))
  // The peer looks up the socket's first queue only once.
  for (const queue of queues.toReversed()) await queue.send('first')
  const topic = peer.topic.bind(peer)
  peer.topic = (name, options) => (name === 'odd' ? change(topic(name, options)) : topic(name, options))
  const [odd, ...others] = queues
  return { peer, odd, others }
}

test('a refused send fails alone', async (tools) => {
  const { odd, others } = await start(tools, () => {
    throw new GrapevineError('InvalidOption', 'refused', { option: 'queue' })
  })
  const [refused, ...sent] = await Promise.allSettled([odd, ...others].map((queue) => queue.send('second')))
  assert.is(refused.reason?.message, 'refused')
  assert.equal(
    sent.map(({ status }) => status),
    others.map(() => 'fulfilled'),
  )
})

test('a stalled queue delays no other queue, and keeps its order', async (tools) => {
  const held = []
  let isStalled = true
  const { odd, others } = await start(tools, (topic) => ({
    name: topic.name,
    publishEach: (...call) => (isStalled ? held.push(() => topic.publishEach(...call)) : topic.publishEach(...call)),
  }))
  const filler = 'x'.repeat(limits.apiWindowBytes / 8)
  const sends = Array.from({ length: 20 }, (_, at) => odd.send({ at, filler }))
  await until(() => held.length > 0)
  await Promise.all(others.map((queue) => queue.send('second')))
  sends.push(odd.send({ at: 20 }))
  isStalled = false
  for (const release of held) release()
  const indexes = (await Promise.all(sends)).map(({ index }) => index)
  assert.equal(
    indexes,
    indexes.toSorted((a, b) => a - b),
  )
})

test.run()
