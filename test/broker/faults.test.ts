/** The rules of queues through restarts and network partitions. */
import * as assert from 'uvu/assert'
import { forwardingQueue } from '../../node/base/wire/namespace.ts'
import { cutOff, on, withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf, historyOf, textOf } from './client.ts'

const test = suite('rules under faults')
const story = (name, count, act) => test(name, () => withMesh(count, act), { deadlineMs: 60_000 })
const waiting = { expiresMs: 20_000, deadLetter: { route: 'work' } }

story('delayed jobs come after a restart, though no client names their queue', 1, async ({ hosts: [host], until }) => {
  const before = clientOf(host)
  await before.declare('work', 'durable')
  await before.declare('waiting', 'durable', waiting)
  await before.send('waiting', ['a', 'b'])
  await host.crash()
  await host.start()
  const worker = await clientOf(host).consume('work')
  await until(() => worker.got.length === 2, 60_000)
})

story('delayed jobs come when the peer that declared their queue is gone', 3, async ({ hosts: [a, b], until }) => {
  const gone = clientOf(a)
  await gone.declare('work', 'durable')
  await gone.declare('waiting', 'durable', { ...waiting, unusedMs: 21_000 })
  await gone.send('waiting', ['a', 'b'])
  await a.crash()
  const worker = await clientOf(b).consume('work')
  await until(() => worker.got.length === 2, 90_000)
})

story('a peer that is cut off deletes no queue by a rule', 3, async ({ hosts, world, until }) => {
  const [a, b] = hosts.map((host) => clientOf(host))
  const names = ['p', 'q', 'r', 's', 't', 'u']
  const consumers = []
  for (const name of names) {
    await a.declare(name, 'durable', { unusedMs: 3_000, autoDelete: true })
    consumers.push([await a.consume(name), await b.consume(name)])
  }
  cutOff(world, hosts[0])
  await Promise.all(consumers.map(([own]) => own.close()))
  await world.sleep(60_000)
  world.network.setCut(() => false)
  await world.sleep(40_000)
  for (const name of names) await a.send(name, ['still there'])
  await until(() => consumers.every(([, other]) => other.got.length === 1 && !other.isCancelled))
})

story('a peer that is cut off gives no exclusive consumer and no name', 3, async ({ hosts, world }) => {
  const [a, b] = hosts.map((host) => clientOf(host))
  await a.declare('mine', 'durable')
  const codeOf = (call) => call.catch(({ code }) => code)
  const takeBoth = (client) => [client.consume('mine', { isExclusive: true }), client.declare('replies', 'exclusive')]
  cutOff(world, hosts[0])
  const refusals = Promise.all(takeBoth(a).map(codeOf))
  const [consumer] = await Promise.all(takeBoth(b))
  assert.equal(await refusals, ['NoMajority', 'NoMajority'])
  world.network.setCut(() => false)
  await world.sleep(30_000)
  assert.not(consumer.isCancelled)
})

story(
  'the consumer of a program keeps a queue, and its messages get the time to live',
  2,
  async ({ hosts: [a, b], world }) => {
    const client = clientOf(a)
    await client.declare('dead', 'durable')
    await client.declare('used', 'durable', { unusedMs: 1_000 })
    await client.declare('brief', 'durable', { expiresMs: 1_000, deadLetter: { route: 'dead' } })
    await on(b, async (peer) => {
      peer
        .queue('used')
        .consume()
        [Symbol.asyncIterator]()
        .next()
        .catch(() => undefined)
      await peer.queue('brief').send('direct')
      const exchange = await peer.exchange('all', { type: 'fanout' })
      await peer.queue('brief').bind('all')
      await exchange.publish('routed')
    })
    await world.sleep(10_000)
    assert.ok(await client.exists('used'))
    assert.equal((await client.takeAll('dead')).map(textOf).sort(), ['"direct"', '"routed"'])
  },
)

story('dead letters that version 0.1.0 left for their exchange are routed', 1, async ({ hosts: [host], until }) => {
  const client = clientOf(host)
  await client.declare('work', 'durable')
  await client.declare('waiting', 'durable', waiting)
  const headers = { 'grapevine-dead-topic': 'waiting', 'grapevine-dead-reason': 'expired' }
  await on(host, (peer) => peer.topic(forwardingQueue).publish('left', { headers }))
  const worker = await client.consume('work')
  await until(() => worker.got.length === 1)
  assert.equal(historyOf(worker.got[0]), ['waiting expired 1'])
  assert.not(await client.exists(forwardingQueue), 'no client reaches that queue')
})

story(
  'an auto-delete exchange goes with its last binding, on whichever peer that is removed',
  3,
  async ({ hosts, until }) => {
    const [a, b, c] = hosts.map((host) => clientOf(host))
    await a.exchange('brief', 'fanout', { isAutoDelete: true })
    for (const name of ['x', 'y']) {
      await b.declare(name, 'durable')
      await b.bind(name, 'brief')
    }
    const exists = () => a.call(async () => (await a.scope.exchanges.find('brief')) !== undefined)
    assert.ok(await exists())
    await Promise.all([
      b.withQueue('x', (queue) => queue.delete()),
      c.withQueue('y', (queue) => queue.bind('unbind', 'brief', {})),
    ])
    await until(async () => !(await exists()))
  },
)

story('the name of a deleted exclusive queue is free again at once, on any peer', 3, async ({ hosts }) => {
  for (const at of [0, 0, 0, 0, 0, 0, 1, 2, 0, 1, 1, 1]) {
    const client = clientOf(hosts[at])
    const began = Date.now()
    await client.declare('replies', 'exclusive')
    assert.ok(Date.now() - began < 2_000, `the declaration took ${Date.now() - began} ms`)
    await client.withQueue('replies', (queue) => queue.delete())
  }
})

test.run()
