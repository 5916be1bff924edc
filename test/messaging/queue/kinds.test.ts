/** The registry stores that a topic is a queue, or that it holds dead letters. */
import * as assert from 'uvu/assert'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('kinds')
const patient = { deadlineMs: 120_000 }
const kindsOf = (host, name) =>
  on(host, async (peer) => (await peer.topics()).find((each) => each.name === name)?.kinds)
const queuesOf = (host) => on(host, async (peer) => (await peer.queues()).map(({ name }) => name))
const receiveOne = async (queue) => {
  await queue.send(1)
  return (await queue.receive({ waitMs: 10_000 }))[0]
}

test(
  'all peers know the kinds of a topic, until the queue is deleted',
  () =>
    withMesh(2, async ({ hosts: [a, b], until }) => {
      const name = 'jobs'
      for (const topic of [name, 'failed']) await on(a, (peer) => peer.topic(topic).publish(0))
      await on(a, async (peer) => (await receiveOne(peer.queue(name, { deadLetter: 'failed' }))).reject())
      await until(async () => (await kindsOf(b, 'failed')) && (await queuesOf(b)).includes(name))
      assert.equal(await kindsOf(b, name), ['queue'])
      await on(a, (peer) => peer.queue(name).delete())
      await on(a, (peer) => peer.topic(name).publish(1))
      assert.is(await kindsOf(b, name), undefined)
      assert.equal(await kindsOf(b, 'failed'), ['queue', 'dead-letters'])
    }),
  patient,
)

test.run()
