/** A durable queue that is filled through one peer, and consumed through another. */
import * as assert from 'uvu/assert'
import { withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf } from './client.ts'

const test = suite('backlog through two peers')
const story = (name, act) => test(name, () => withMesh(3, act), { deadlineMs: 60_000 })
const texts = (count) => Array.from({ length: count }, (_, i) => String(i))

story('a consumer without a prefetch limit gets all messages, though it acknowledges none', async (mesh) => {
  const [a, b] = mesh.hosts.map((host) => clientOf(host))
  await a.declare('jobs', 'durable')
  await a.send('jobs', texts(3_000))
  await a.consume('jobs', { credit: 1, isAcking: false })
  const greedy = await b.consume('jobs', { credit: Number.POSITIVE_INFINITY, isAcking: false })
  await mesh.until(() => greedy.got.length === 2_999, 30_000)
})

for (const [slow, whose] of ['sender', 'consumer'].entries())
  story(
    `a purge removes the messages that a consumer has returned, though the ${whose}'s disk is slow`,
    async (mesh) => {
      const [a, b] = mesh.hosts.map((host) => clientOf(host))
      await a.declare('jobs', 'durable')
      await a.send('jobs', texts(401))
      await a.withQueue('jobs', async (queue) => (await queue.take()).ack())
      const consumer = await b.consume('jobs', { credit: 1_000, isAcking: false })
      await mesh.until(() => consumer.got.length === 400)
      mesh.hosts[slow].disk.slow({ operationMs: 0.05, syncMs: 1_500 })
      const returned = b.call(() => Promise.all([consumer.close(), ...consumer.got.map((delivery) => delivery.nack())]))
      await mesh.until(async () => (await a.counts('jobs')).ready === 400)
      assert.is(await a.withQueue('jobs', (queue) => queue.purge()), 400)
      await returned
      assert.equal(await a.counts('jobs'), { ready: 0, inFlight: 0, consumers: 0 })
      await mesh.until(async () => (await b.counts('jobs')).ready === 0)
    },
  )

story('the acknowledgement of a message waits for the disks', async (mesh) => {
  const [a, b] = mesh.hosts.map((host) => clientOf(host))
  await a.declare('jobs', 'durable')
  await a.send('jobs', texts(2))
  await a.withQueue('jobs', async (queue) => (await queue.take()).ack())
  const taken = await b.withQueue('jobs', (queue) => queue.take())
  // A simulated sync takes at least half of `syncMs`.
  for (const { disk } of mesh.hosts) disk.slow({ operationMs: 0.05, syncMs: 8_000 })
  const began = Date.now()
  await b.call(() => taken.ack())
  assert.ok(Date.now() - began >= 4_000, `after ${Date.now() - began} ms`)
})

test.run()
