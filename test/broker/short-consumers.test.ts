/** Clients that open a consumer for each message, as Spring's `JmsTemplate` does. All times are virtual. */
import * as assert from 'uvu/assert'
import { withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf, numbers, textOf } from './client.ts'

const test = suite('broker')
/** Opening takes one round trip. The loan, the acknowledgement and closing take two each, because each is committed. */
const roundTripMs = 35

function receiveOne(client) {
  return client.withQueue('jobs', async (queue) => {
    const first = Promise.withResolvers()
    let hasRoom = true
    const onDelivery = (delivery) => {
      hasRoom = false
      first.resolve(delivery)
    }
    const sink = { hasRoom: () => hasRoom, onDelivery, onCancelled() {} }
    const consumer = await queue.consume({ credit: 1_000, isExclusive: false, priority: 0 }, sink)
    const delivery = await first.promise
    await delivery.ack()
    await consumer.close()
    return textOf(delivery)
  })
}

function withJobs(story) {
  return withMesh(3, async ({ hosts, world }) => {
    const clients = hosts.map((host) => clientOf(host))
    await clients[0].declare('jobs', 'durable', { maxPriority: 9 })
    await clients[0].send('jobs', numbers(30))
    await story({ clients, hosts, world })
  })
}

test('a consumer for one message takes eight round trips at most, and the last one leaves no member', () =>
  withJobs(async ({ clients: [, client], hosts, world }) => {
    const received = [await receiveOne(client), await receiveOne(client)]
    const begun = world.time.elapsed()
    while (received.length < 30) received.push(await receiveOne(client))
    assert.equal(received, numbers(30))
    assert.ok(world.time.elapsed() - begun < 28 * 8 * roundTripMs, `it took ${world.time.elapsed() - begun} ms`)
    await world.sleep(3_000)
    assert.equal((await client.call(() => hosts[1].peer.queues()))[0].members, [])
  }))

test('a client that moves between peers receives the messages in order', () =>
  withJobs(async ({ clients }) => {
    const received = []
    for (let n = 0; n < 30; n++) received.push(await receiveOne(clients[Math.floor(n / (n < 18 ? 3 : 1)) % 3]))
    assert.equal(received, numbers(30))
  }))

test.run()
