/** A queue has one set of settings. Only a caller that gives a setting changes it, and no reader creates a queue. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import * as amqp from '../../gateway/amqp091/endpoint.ts'
import { codeOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { range, takeAll, takeOne, valuesOf } from './jobs.ts'

const test = suite('queue settings')

const namesOf = async (peer) => (await peer.queues()).map(({ name }) => name)

const reads = {
  stats: (queue) => queue.stats(),
  browse: (queue) => queue.browse(),
  purge: (queue) => queue.purge(),
  redrive: (queue) => queue.redrive(),
  configure: (queue) => queue.configure(),
  pushStatus: (queue) => queue.pushStatus(),
  events: (queue) => void queue.events()[Symbol.asyncIterator]().next(),
}

test('`queue()` and `configure()` take the same settings, and `null` restores a default', () =>
  simulate({ peers: 2 }, async ({ peers: [a, b] }) => {
    const given = {
      visibilityMs: 4_000,
      maxReceives: 2,
      deadLetter: 'failed',
      maxLength: 9,
      backoffMs: 50,
      paused: true,
    }
    const { settings: usual } = await a.queue('configured').stats()
    await a.queue('opened', given).stats()
    await a.queue('configured').configure(given)
    for (const name of ['opened', 'configured']) assert.equal(await b.queue(name).configure(), given)
    const nulls = Object.fromEntries(Object.keys(given).map((name) => [name, null]))
    assert.equal(await b.queue('configured').configure(nulls), {})
    assert.equal((await a.queue('configured').stats()).settings, usual)
  }))

test('a queue keeps its settings when it is used without them, also after a restart', () =>
  simulate({ peers: 1 }, async ({ peers: [a] }) => {
    const given = { fifo: true, visibilityMs: 90_000, maxReceives: 2 }
    for (const step of ['debit', 'credit']) await a.queue('steps', given).send(step, { groupId: 'account' })
    await a.restart()
    assert.is(await codeOf(a.queue('steps').send('other')), 'InvalidOption')
    await a.queue('steps').send('notify', { groupId: 'account' })
    assert.equal(valuesOf(await a.queue('steps').receive({ max: 10 })), ['debit'])
    assert.equal(await a.queue('steps', { fifo: true }).configure(), given)
  }))

test('an old handle does not undo a later change', () =>
  simulate({ peers: 2 }, async ({ peers: [a, b] }) => {
    const old = a.queue('jobs', { maxReceives: 2 })
    await old.send(1)
    await b.queue('jobs').configure({ maxReceives: 7 })
    await old.send(2)
    await old.configure({ paused: true })
    assert.equal(await b.queue('jobs').configure(), { maxReceives: 7, paused: true })
  }))

test('reading creates no queue, and leaves a FIFO queue as it is', () =>
  simulate({ peers: 2 }, async (world) => {
    const [producer, dashboard] = world.peers
    const readAll = async () => {
      for (const read of Object.values(reads)) await read(dashboard.queue('orders'))
      await world.sleep(3_000)
    }
    await readAll()
    assert.equal(await namesOf(producer), [])
    await producer.queue('orders', { fifo: true }).send(0, { groupId: 'customer' })
    await readAll()
    for (const value of [1, 2]) await producer.queue('orders', { fifo: true }).send(value, { groupId: 'customer' })
    assert.equal(valuesOf(await dashboard.queue('orders').receive({ max: 10 })), [1])
    assert.equal(await namesOf(producer), ['orders'])
  }))

test('a listener that is there before the queue gets its events', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const next = b.queue('jobs').events()[Symbol.asyncIterator]().next()
    await a.queue('jobs').send(1)
    await world.sleep(1_000)
    await (await takeOne(a.queue('jobs'))).reject()
    assert.is((await next).value.type, 'dead-letter')
  }))

for (const headMs of [0, 20, 3_000])
  test(`a worker that starts ${headMs} ms before the producer does not keep a queue from being FIFO`, () =>
    simulate({ peers: 3 }, async (world) => {
      const [producer, worker] = world.peers
      const receiving = worker.queue('steps').receive({ max: 10, waitMs: 20_000 })
      await world.sleep(headMs)
      const steps = producer.queue('steps', { fifo: true })
      await Promise.all(range(3).map((value) => steps.send(value, { groupId: 'one' })))
      assert.equal(valuesOf(await receiving), [0])
      for (const peer of world.peers) assert.equal(await peer.queue('steps').receive(), [])
    }))

test('`fifo` cannot change once the queue has had a message, until the queue is deleted', () =>
  simulate({ peers: 2 }, async ({ peers: [a, b] }) => {
    await a.queue('jobs').send(1)
    assert.is(await codeOf(b.queue('jobs').configure({ fifo: true })), 'GroupConflict')
    assert.is(await codeOf(b.queue('jobs', { fifo: true }).send(2, { groupId: 'g' })), 'GroupConflict')
    await a.queue('jobs').delete()
    const steps = b.queue('jobs', { fifo: true })
    for (const _ of range(2)) {
      await steps.send(2, { groupId: 'g' })
      assert.equal(await a.queue('jobs').configure(), { fifo: true })
      await a.queue('jobs').delete()
    }
    await a.queue('jobs').send(3)
  }))

test('a queue has no delivery limit for an AMQP worker, although an application has sent first', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.queue('jobs').send('job')
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, peer))
  await channel.assertQueue('jobs', { durable: true })
  let deliveries = 0
  await new Promise((resolve) =>
    channel.consume('jobs', (message) => (++deliveries < 12 ? channel.nack(message) : resolve(message))),
  )
  assert.is((await peer.queue('jobs').stats()).dead, 0)
})

test('a queue that takes the name of a topic says so, and the topic outlives the queue', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await a.topic('news').publish('old')
    await world.converged()
    await b.queue('news').send('sent')
    await a.topic('news').publish('published')
    assert.equal(
      b.history.filter(({ type }) => type === 'topic-taken').map(({ topic }) => topic),
      ['news'],
    )
    assert.equal(valuesOf(await takeAll(a.queue('news'))), ['old', 'sent', 'published'])
    assert.equal(valuesOf(await b.read('news')), ['old', 'sent', 'published'])
    await b.queue('news').delete()
    await a.topic('news').publish('after')
    assert.equal(valuesOf(await b.read('news')).sort(), ['after', 'old', 'published', 'sent'])
    assert.equal(await namesOf(a), [])
  }))

const readers = {
  group: (topic) => topic.group('audit', { from: 'earliest' }).consume(),
  'named subscription': (topic) => topic.subscribe({ name: 'audit', from: 'earliest' }),
  subscription: (topic) => topic.subscribe({ from: 'earliest' }),
}
for (const [kind, read] of Object.entries(readers))
  test(`a ${kind} of the topic goes on when the queue is deleted`, () =>
    simulate({ peers: 3 }, async (world) => {
      const [a, b] = world.peers
      const seen = []
      await a.queue('jobs').send(0)
      b.run(async (peer) => {
        for await (const record of read(peer.topic('jobs'))) {
          seen.push(record.value)
          if (kind !== 'subscription') await record.ack()
        }
      })
      await world.until(() => seen.length === 1)
      await a.queue('jobs').send(1)
      await a.queue('jobs').delete()
      await a.topic('jobs').publish(2)
      await world.sleep(5_000)
      assert.equal([seen.sort(), await namesOf(b)], [[0, 1, 2], []])
    }))

test('deleting a queue that does not exist, or deleting it twice, leaves the topic of that name alone', () =>
  simulate({ peers: 3 }, async ({ peers: [a, b] }) => {
    await a.topic('orders').publish(1)
    await b.queue('orders').delete()
    await a.queue('orders').send(2)
    await b.queue('orders').delete()
    await b.queue('orders').delete()
    assert.equal(valuesOf(await a.read('orders')).sort(), [1, 2])
  }))

test.run()
