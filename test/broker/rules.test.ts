/** One suite of rules for durable and temporary queues. Each step goes through another of three simulated peers. */
import * as assert from 'uvu/assert'
import { withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf, historyOf, numbers, refusalOf, textOf } from './client.ts'

const test = suite('rules')
const toDead = { deadLetter: { route: 'dead' } }

function forAllKinds(name, story) {
  for (const kind of ['durable', 'temporary'])
    test(
      `${kind}: ${name}`,
      () =>
        withMesh(3, async ({ hosts, ...tools }) => {
          const [a, b, c] = hosts.map((host) => clientOf(host))
          await c.declare('dead', kind)
          await story({ ...tools, hosts, a, b, c, kind })
        }),
      { deadlineMs: 60_000 },
    )
}

forAllKinds(
  'messages expire without a consumer, and pass an internal exchange in order',
  async ({ a, b, c, kind, until }) => {
    await a.exchange('retries', 'direct', { isInternal: true })
    await b.bind('dead', 'retries', 'later')
    await a.declare('waiting', kind, { expiresMs: 1_000, deadLetter: { exchange: 'retries', route: 'later' } })
    const letters = await c.consume('dead')
    await b.send('waiting', numbers(20))
    assert.equal(letters.got, [])
    await until(() => letters.got.length === 20)
    assert.equal(letters.texts(), numbers(20))
    assert.equal(historyOf(letters.got[0]), ['waiting expired 1'])
    assert.is(await refusalOf(b.send('later', ['x'], { exchange: 'retries' })), 'internal-exchange')
  },
)

forAllKinds('a message that expires in a circle is dropped', async ({ a, b, kind, world }) => {
  await a.exchange('again', 'fanout')
  await a.declare('circle', kind, { expiresMs: 100, deadLetter: { exchange: 'again' } })
  for (const queue of ['circle', 'dead']) await a.bind(queue, 'again')
  await b.send('circle', ['x'])
  await world.sleep(5_000)
  assert.equal((await b.takeAll('dead')).map(historyOf), [['circle expired 1']])
  assert.is((await b.counts('circle')).ready, 0)
})

forAllKinds('a rejected message may go round, and its deaths are counted', async ({ a, b, c, kind, until }) => {
  await a.declare('work', kind, { deadLetter: { route: 'pause' } })
  await b.declare('pause', kind, { expiresMs: 200, deadLetter: { route: 'work' } })
  const worker = await c.consume('work', { isAcking: false })
  await a.send('work', ['x'])
  for (const count of [1, 2, 3]) {
    await until(() => worker.got.length === count)
    if (count < 3) await c.call(() => worker.got.at(-1).reject())
  }
  assert.equal(historyOf(worker.got[2]), ['pause expired 2', 'work rejected 2'])
})

for (const [name, rules, reason] of [
  ['a time to live of 0', { expiresMs: 0 }, 'expired'],
  ['a length of 0', { maxLength: 0 }, 'maxlen'],
])
  forAllKinds(`with ${name}, only a consumer that waits gets a message`, async ({ a, b, c, kind, until, world }) => {
    await a.declare('now', kind, { ...rules, ...toDead })
    assert.equal(await b.send('now', ['missed']), ['stored'])
    assert.equal(await b.takeAll('now'), [])
    const consumer = await c.consume('now')
    await world.sleep(1_000)
    await b.send('now', ['taken'])
    await until(() => consumer.got.length === 1)
    assert.equal(consumer.texts(), ['taken'])
    assert.equal((await a.takeAll('dead')).map(historyOf), [[`now ${reason} 1`]])
  })

forAllKinds(
  'a full queue refuses messages from any peer, and can make them dead letters',
  async ({ a, b, c, kind, world }) => {
    await a.declare('short', kind, { maxLength: 2, overflow: 'reject-publish-dlx', ...toDead })
    assert.equal(await b.send('short', numbers(4)), ['stored', 'stored', 'refused', 'refused'])
    await world.sleep(500)
    assert.equal((await c.takeAll('dead')).map(textOf), ['2', '3'])
    assert.equal((await c.takeAll('short')).map(textOf).sort(), ['0', '1'])
  },
)

forAllKinds('a full queue drops its oldest messages', async ({ a, b, c, kind, until }) => {
  await a.declare('short', kind, { maxLength: 2, ...toDead })
  const letters = await c.consume('dead')
  await b.send('short', numbers(5))
  await until(() => letters.got.length === 3)
  assert.equal(letters.texts(), ['0', '1', '2'])
})

forAllKinds('all of 255 priorities are told apart', async ({ a, b, c, kind, until }) => {
  await a.declare('urgent', kind, { maxPriority: 250 })
  for (const rank of [0, 101, 255, 100, 102, 1]) await b.send('urgent', [String(rank)], { rank })
  const consumer = await c.consume('urgent', { credit: 1 })
  await until(() => consumer.got.length === 6)
  assert.equal(consumer.texts(), ['255', '102', '101', '100', '1', '0'])
})

forAllKinds('a message with several routes reaches a queue once', async ({ a, b, kind, world }) => {
  await a.exchange('copies', 'direct')
  await a.declare('once', kind)
  for (const route of ['x', 'y']) await a.bind('once', 'copies', route)
  await b.send('', ['hello'], { exchange: 'copies', routes: ['x', 'y'] })
  await world.sleep(500)
  assert.equal((await b.takeAll('once')).map(textOf), ['hello'])
})

forAllKinds(
  'messages that were rejected just before the deletion become dead letters',
  async ({ a, b, c, kind, until }) => {
    await a.declare('gone', kind, { autoDelete: true, ...toDead })
    const letters = await a.consume('dead')
    await c.send('gone', numbers(30))
    const worker = await b.consume('gone', { isAcking: false })
    await until(() => worker.got.length === 30)
    await b.call(() =>
      Promise.all([...worker.got.map((delivery) => delivery.reject()?.catch(() => undefined)), worker.close()]),
    )
    await until(async () => letters.got.length === 30 && !(await c.exists('gone')))
  },
)

forAllKinds('exactly one exclusive consumer is admitted in the mesh', async ({ a, b, c, kind }) => {
  await a.declare('mine', kind)
  const tries = await Promise.allSettled([a, b, c].map((client) => client.consume('mine', { isExclusive: true })))
  const [winner, ...others] = tries.flatMap(({ value }) => value ?? [])
  assert.equal([winner === undefined, others], [false, []])
  for (const client of [a, b, c]) assert.is(await refusalOf(client.consume('mine')), 'exclusive-consumer')
  await winner.close()
  await a.counts('mine')
  const ordinary = await b.consume('mine')
  assert.is(await refusalOf(c.consume('mine', { isExclusive: true })), 'exclusive-consumer')
  await ordinary.close()
  await b.counts('mine')
  assert.is(await refusalOf(c.consume('mine', { isExclusive: true })), 'accepted')
})

forAllKinds(
  'one consumer is active, and a standby takes over when it leaves or dies',
  async ({ a, b, c, hosts, kind, until, world }) => {
    await c.declare('single', kind, { singleActive: true })
    const consumers = []
    for (const client of [a, b]) {
      consumers.push(await client.consume('single'))
      await world.sleep(500)
    }
    const counts = () => consumers.map(({ got }) => got.length)
    await c.send('single', numbers(20))
    await until(() => counts()[0] === 20)
    await consumers[0].close()
    await c.send('single', numbers(20))
    await until(() => counts()[1] === 20)
    consumers.push(await c.consume('single'))
    assert.is((await a.counts('single')).consumers, 2)
    await world.sleep(1_000)
    await hosts[1].crash()
    await c.send('single', numbers(5))
    await until(() => counts()[2] === 5, 60_000)
    assert.equal(counts(), [20, 20, 5])
  },
)

forAllKinds(
  'an auto-delete queue goes with its last consumer in the mesh',
  async ({ a, b, c, hosts, kind, until, world }) => {
    for (const name of ['passed', 'left', 'crashed', 'unused']) await c.declare(name, kind, { autoDelete: true })
    const old = await a.consume('passed')
    const fresh = await b.consume('passed')
    await old.close()
    const both = [await a.consume('left'), await b.consume('left')]
    await Promise.all(both.map((consumer) => consumer.close()))
    await a.consume('crashed')
    await world.sleep(1_000)
    await hosts[0].crash()
    await until(async () => !(await c.exists('crashed')), 60_000)
    assert.equal([await c.exists('passed'), await c.exists('left'), await c.exists('unused')], [true, false, true])
    assert.not(fresh.isCancelled)
  },
)

forAllKinds('a queue expires only when no peer has used it', async ({ a, b, c, kind, world }) => {
  const rules = { unusedMs: 2_000 }
  await a.declare('brief', kind, rules)
  for (const n of numbers(8)) {
    await b.declare('brief', kind, rules)
    await b.send('brief', [n])
    await world.sleep(1_000)
  }
  const consumer = await c.consume('brief')
  await world.sleep(10_000)
  assert.equal(consumer.texts().sort(), numbers(8))
  await consumer.close()
  await world.sleep(1_000)
  assert.ok(await a.exists('brief'))
  await world.sleep(4_000)
  assert.not(await a.exists('brief'))
  await b.declare('brief', kind)
  await world.sleep(10_000)
  assert.ok(await c.exists('brief'), 'the next queue of the name has no such rule')
})

forAllKinds('a consumer without credit holds back no message', async ({ a, b, c, kind, until, world }) => {
  await c.declare('jobs', kind)
  const busy = await a.consume('jobs', { credit: 10, isAcking: false })
  await busy.grant(0)
  const idle = await b.consume('jobs', { credit: 1 })
  await world.sleep(2_000)
  await c.send('jobs', numbers(30))
  await until(() => idle.got.length === 30)
  assert.ok(idle.got.every(({ attempt }) => attempt === 1))
  assert.is(busy.got.length, 0)
})

forAllKinds('clients that declare a name at the same moment share one queue', async ({ a, b, c, kind, until }) => {
  await Promise.all([a, a, b, b, c].map((client) => client.declare('shared', kind)))
  const consumer = await b.consume('shared')
  for (const client of [a, b, c]) await client.send('shared', numbers(5))
  await until(() => consumer.got.length === 15)
})

forAllKinds(
  'a queue that was deleted and declared again works at once on every peer',
  async ({ a, b, c, kind, until }) => {
    const clients = [a, b, c]
    for (let round = 0; round < 6; round++) {
      const [owner, other] = [clients[(2 * round) % 3], clients[(2 * round + 1) % 3]]
      if (round > 0) await owner.withQueue('again', (queue) => queue.delete())
      await owner.declare('again', kind)
      await owner.send('again', [`job ${round}`])
      const consumer = await owner.consume('again', { isAcking: false })
      await until(() => consumer.got.length === 1)
      await owner.call(() => Promise.all([consumer.close(), consumer.got[0].nack()]))
      const began = Date.now()
      assert.equal((await other.takeAll('again')).map(textOf), [`job ${round}`])
      assert.ok(Date.now() - began < 2_000)
    }
  },
)

forAllKinds('a consumer without a limit gets a whole backlog from another peer', async ({ a, b, kind, until }) => {
  await a.declare('backlog', kind)
  await a.send('backlog', numbers(2_500))
  const consumer = await b.consume('backlog', { credit: Number.POSITIVE_INFINITY, isAcking: false })
  await until(() => consumer.got.length === 2_500)
})

forAllKinds('a refusing queue of length 0 takes nothing, even for a ready consumer', async ({ a, b, c, kind }) => {
  await a.declare('closed', kind, { maxLength: 0, overflow: 'reject-publish' })
  await b.consume('closed')
  assert.equal(await c.send('closed', ['a']), ['refused'])
})

forAllKinds('a message that came back on another peer counts for the length', async ({ a, b, c, kind, world }) => {
  await a.declare('short', kind, { maxLength: 2, overflow: 'reject-publish' })
  await c.send('short', numbers(2))
  await b.withQueue('short', async (queue) => (await queue.take()).nack())
  await world.sleep(200)
  assert.equal(await c.send('short', ['more']), ['refused'])
})

forAllKinds('counts show only the consumers of clients', async ({ a, b, c, kind, world }) => {
  await a.declare('counted', kind, { expiresMs: 60_000, ...toDead })
  await b.send('counted', numbers(3))
  await world.sleep(2_000)
  assert.equal(await c.counts('counted'), { ready: 3, inFlight: 0, consumers: 0 })
  for (const client of [a, a, b]) await client.consume('counted')
  assert.is((await c.counts('counted')).consumers, 3)
  assert.is(await refusalOf(c.withQueue('counted', (queue) => queue.delete({ ifUnused: true }))), 'in-use')
})

test(
  'a queue without consumers sends an expired message to its dead-letter queue in time',
  () =>
    withMesh(3, async ({ hosts, world }) => {
      const [a, b, c] = hosts.map((host) => clientOf(host))
      await c.declare('dead', 'durable')
      await a.declare('idle', 'durable', toDead)
      await b.send('idle', ['stays'])
      await world.sleep(10_000)
      const letters = await c.consume('dead')
      await b.send('idle', ['expires'], { expiresMs: 1_000 })
      await world.sleep(1_500)
      assert.equal(letters.texts(), ['expires'])
    }),
  { deadlineMs: 60_000 },
)

test.run()
