/** A simulated peer and its handles do what those of a real peer do. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import {
  applyDefinitions,
  createBackup,
  defineQueue,
  definitionsOf,
  type Peer,
  verifyBackup,
} from '../../../node/index.ts'
import { serveSqs } from '../../../node/sqs.ts'
import { ProcessDied, type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sim/story/peer')

const definitions = {
  queues: [{ name: 'backups' }],
  schedules: [{ name: 'nightly', queue: 'backups', value: 'all', cron: '0 2 * * *' }],
  schemas: [{ subject: 'orders-value', format: 'avro', schema: '"int"' }],
}

function inside<R>(peer: SimulatedPeer, act: (peer: Peer) => Promise<R>): Promise<R> {
  return new Promise((resolve) => peer.run((real) => act(real).then(resolve)))
}

// This test comes first, because only the first run in a process loads the code of definitions and schemas.
test('loading a module takes no virtual time, so the first run equals the second', async () => {
  const run = () =>
    simulate({}, async (world) => {
      await applyDefinitions({ peer: world.peers[0], definitions })
      return [world.now, world.random()]
    })
  assert.equal(await run(), await run())
})

const ways = {
  'through a simulated peer': <R>(peer: SimulatedPeer, act: (peer: Peer) => Promise<R>) => act(peer),
  'inside a program': inside,
}

for (const [way, use] of Object.entries(ways)) {
  test(`definitions, a schedule and a worker work ${way}`, () =>
    simulate({ start: '2027-03-01T01:59:00Z' }, async (world) => {
      const ranAt: string[] = []
      const exported = await use(world.peers[0], async (peer) => {
        await applyDefinitions({ peer, definitions })
        peer.queue('backups').work(() => void ranAt.push(new Date().toISOString().slice(0, 16)))
        return definitionsOf(peer)
      })
      assert.match(JSON.stringify(exported), '"cron":"0 2 * * *"')
      await world.sleep(90_000)
      assert.equal(ranAt, ['2027-03-01T02:00'])
    }))

  test(`RabbitMQ's definitions, declared queues, commits and transactions work ${way}`, () =>
    simulate({}, ({ peers: [simulated] }) =>
      use(simulated, async (peer) => {
        const queues = [{ name: 'moved', vhost: '/', durable: true, auto_delete: false, arguments: {} }]
        const { imported } = await applyDefinitions({ peer, definitions: { rabbit_version: '4.0.0', queues } })
        assert.is(imported?.queues, 1)

        const doubling = defineQueue<number, number>('doubling', { keepResultsMs: 60_000 })
        await doubling.on(peer).send(1)
        const [first] = await doubling.on(peer).receive({ waitMs: 5_000 })
        await peer.commit({ ack: first ? [first] : [], send: [doubling.message(2, { jobId: 'two' })] })
        assert.throws(() => peer.queue('doubling').work(() => 0, { concurrency: 0 }), /concurrency/)
        await using _worker = doubling.on(peer).work(({ value }) => value * 2)
        assert.is(await doubling.on(peer).job('two').result(), 4)

        const asking = defineQueue<number, number>('asking')
        await using responder = asking.respond(peer, (value) => value + 1)
        await responder.ready
        assert.is(await asking.request(peer, 1), 2)

        const shop = peer.namespace('shop')
        const log = shop.log<string>('events')
        await log.create()
        await shop.producer('writer').transaction((tx) => tx.append(log, 'kept'))
        for await (const { value } of log.read({ from: 'earliest' })) return assert.is(value, 'kept')
      }),
    ))
}

test('jobs, exchanges and the groups of a log outlive a restart, and a responder ends', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    const queue = peer.queue('jobs', { keepResultsMs: 60_000 })
    await queue.send(1, { jobId: 'one' })
    const job = queue.job('one')
    const exchange = await peer.exchange('shop', { type: 'fanout' })
    await queue.bind('shop')
    await peer.log('events').create()
    const group = peer.log('events').group('readers')
    await group.seek('earliest')
    const responder = peer.topic('asking').respond(() => 1)
    await peer.restart()
    assert.is((await job.status())?.state, 'waiting')
    await exchange.publish(2)
    assert.is((await queue.stats()).ready, 2)
    assert.ok(await group.status())
    assert.instance(await responder.ended.catch((error) => error), ProcessDied)
  }))

test('a simulated peer can be backed up to a real file', async ({ dir }) => {
  const file = join(dir(), 'backup')
  const made = await simulate({ peers: 1, limitMs: Number.POSITIVE_INFINITY }, async ({ peers: [peer] }) => {
    await peer.publish('t', 1)
    return createBackup({ peer, file })
  })
  assert.equal(await verifyBackup({ file }), made)
})

test('the server of a protocol refuses a simulated peer, and says what to use', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    assert.match((await refusal(serveSqs({ peer, listen: '127.0.0.1:0' }))).message, 'is simulated')
  }))

test.run()
