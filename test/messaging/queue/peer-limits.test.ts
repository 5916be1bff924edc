import { randomBytes } from 'node:crypto'
import { totalmem } from 'node:os'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { createPeer } from '../../../node/index.ts'
import { serveMqtt } from '../../../node/mqtt.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { takeAll, valuesOf } from './jobs.ts'

const test = suite('queue')
const body = randomBytes(200_000)

/** Returns how many messages the queue took before it refused one. */
async function fill(queue) {
  for (let count = 0; count < 200; count++) {
    const error = await queue.send(body).then(
      () => undefined,
      (error) => error,
    )
    if (error === undefined) continue
    assert.is(error.code, 'QueueTooLong')
    return count
  }
  throw new Error('the queue refused nothing')
}

const ways = {
  'the defaults': {},
  'reject-publish': { overflow: 'reject-publish' },
}
for (const [way, options] of Object.entries(ways))
  test(
    `with ${way}, a queue refuses messages at the size limit, until they are consumed`,
    () => {
      const peers = new Array(3).fill({ retention: { maxBytes: 4e6 } })
      return simulate({ peers }, async (world) => {
        const queueOn = (at) => world.peers[at].queue('jobs', { codec: 'bytes', ...options })
        // A subscription keeps acknowledged messages on disk, but must not keep the queue closed.
        world.peers[2].run(async (peer) => {
          for await (const _ of peer.topic('jobs', { codec: 'bytes' }).subscribe());
        })
        const count = await fill(queueOn(0))
        assert.ok(count >= 19 && count <= 22, `${count} messages`)
        const committing = world.peers[0].commit({ send: [{ queue: 'jobs', value: 'more' }] })
        assert.is(await committing.catch(({ code }) => code), 'QueueTooLong')
        await world.sleep(5_000)
        await world.peers[1].crash().then(() => world.peers[1].restart())
        await world.sleep(15_000)
        assert.is((await takeAll(queueOn(1))).length, count)
        await world.sleep(5_000)
        assert.ok((await fill(queueOn(0))) > 5)
      })
    },
    { deadlineMs: 60_000 },
  )

test('the age limit empties a topic, but not a queue that has never had a consumer', () =>
  simulate({ peers: [{ retention: { maxAgeMs: 10_000 } }] }, async (world) => {
    const [a] = world.peers
    await a.publish('news', 1)
    await a.queue('jobs').send(1)
    await world.sleep(100)
    await a.crash().then(() => a.restart())
    await world.sleep(60_000)
    assert.equal(await a.read('news'), [])
    assert.equal(
      (await a.queues()).map(({ name, ready }) => [name, ready]),
      [['jobs', 1]],
    )
    assert.equal(valuesOf(await takeAll(a.queue('jobs'))), [1])
  }))

test('a peer in memory refuses messages when it is full', async () => {
  const { memoryShareMax } = limits
  Object.assign(limits, { memoryShareMax: 8e6 / Math.min(totalmem(), process.constrainedMemory() || Infinity) })
  await using peer = await createPeer({ discover: false, listen: [] }).finally(() =>
    Object.assign(limits, { memoryShareMax }),
  )
  const jobs = peer.queue('jobs', { codec: 'bytes' })
  const count = await fill(jobs)
  assert.ok(count > 30)
  assert.is((await jobs.browse({ max: 100 })).length, count)
})

const small = { retention: { maxBytes: 2e6 } }

test('a full queue refuses publishMany, and opens again when its messages expire', () =>
  simulate({ peers: [small] }, async (world) => {
    const [a] = world.peers
    const queueOn = () => a.queue('jobs', { codec: 'bytes' })
    await queueOn().configure({ expiresMs: 5_000 })
    await fill(queueOn())
    assert.is(
      await a
        .topic('jobs')
        .publishMany([{ value: 1 }])
        .catch(({ code }) => code),
      'QueueTooLong',
    )
    await a.crash().then(() => a.restart())
    await world.sleep(30_000)
    assert.ok((await fill(queueOn())) > 3)
  }))

test('a durable subscriber of subjects misses nothing', () =>
  simulate({ peers: [small] }, async (world) => {
    let again = 0
    world.peers[0].run(async (peer) => {
      const subjects = peer.subjects({ codec: 'bytes' })
      const away = subjects.subscribe('t', { name: 'away' })
      await away.ready
      await away.close()
      const publisher = { send: (value) => subjects.publish('t', value) }
      let left = await fill(publisher)
      await new Promise((resolve) => setTimeout(resolve, 60_000))
      for await (const message of subjects.subscribe('t', { name: 'away' })) {
        await message.ack()
        if (--left === 0) break
      }
      await new Promise((resolve) => setTimeout(resolve, 15_000))
      again = await fill(publisher)
    })
    await world.until(() => again > 3, { withinMs: 120_000 })
  }))

test('an MQTT 5 publisher learns that the peer is full, and stays connected', async ({ use, dir }) => {
  const peer = use(await createPeer({ ...small, data: dir(), discover: false, listen: [] }))
  const { address } = use(await serveMqtt({ peer, listen: '127.0.0.1:0' }))
  const client = await connectAsync(`mqtt://${address}`, { protocolVersion: 5, reconnectPeriod: 0 })
  use(() => client.endAsync(true))
  await client.subscribeAsync('t', { qos: 1 })
  let code = 0
  for (let sent = 0; sent < 20 && code === 0; sent++)
    code = await client.publishAsync('t', body, { qos: 1 }).then(
      () => 0,
      (error) => error.code,
    )
  assert.equal([code, client.connected], [0x97, true])
})

test.run()
