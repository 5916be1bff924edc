/** An acknowledgement that the client does not await waits for its queue's next write. Nothing else waits for it. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { openAmqp } from '../../../node/streams.ts'
import { AmqpClient } from '../../../sim/workload/gateway/amqp-client.ts'
import { on } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { random, withGateways } from '../simulated.ts'

const test = suite('lingering acknowledgements')

/** The story begins when a worker on the second peer holds two messages that were sent through the first. */
function withWorker(story) {
  return withGateways(openAmqp, async (tools) => {
    const { world, brokers, until } = tools
    const [sender, worker] = await Promise.all(
      brokers.slice(0, 2).map(({ host, accept }) => on(host, () => AmqpClient.connect(accept, random))),
    )
    const [a, b] = brokers.map(({ host }) => host)
    const received = []
    const declared = { queue: 'jobs', durable: true, arguments: { 'x-queue-type': 'quorum' } }
    await on(a, () => sender.call('queue.declare', declared))
    await world.sleep(1_000)
    await on(b, () => worker.call('basic.consume', { queue: 'jobs', consumerTag: 'worker' }))
    worker.listen((message) => received.push(message))
    await world.sleep(10_000)
    const send = (text) => on(a, () => sender.publish('', 'jobs', text))
    for (const text of ['one', 'two']) await send(text)
    await until(() => received.length === 2)
    await world.sleep(1_000)
    const settle = (verb, text, more) => {
      const { deliveryTag } = received.find((each) => each.text === text)
      b.within(() => worker.send(verb, { deliveryTag, ...more }))
    }
    const call = (...asked) => on(b, () => worker.call(...asked))
    await story({ ...tools, received, settle, send, call, ask: (...asked) => a.within(() => sender.call(...asked)) })
  })
}

async function leftAfterPowerCut({ world, hosts }) {
  for (const host of hosts) host.crash('power')
  await Promise.all(hosts.map((host) => host.start()))
  await world.sleep(20_000)
  const left = await on(hosts[2], (peer) => peer.queue('jobs', { codec: 'bytes' }).receive({ max: 9, waitMs: 20_000 }))
  return left.map(({ value }) => Buffer.from(value).toString())
}

test('an acknowledgement is written even if nothing follows it', () =>
  withWorker(async (tools) => {
    tools.settle('basic.ack', 'one')
    await tools.world.sleep(limits.queueLingerMs + 100)
    assert.equal(await leftAfterPowerCut(tools), ['two'])
  }))

test('a saturated peer writes an acknowledgement a second later', () =>
  withWorker(async (tools) => {
    tools.world.strain.isSaturated = true
    tools.settle('basic.ack', 'one')
    await tools.world.sleep(limits.queueLingerMsMax + 100)
    assert.equal(await leftAfterPowerCut(tools), ['two'])
  }))

test('a saturated peer delivers a stream in order, and its end without a further message', () =>
  withWorker(async ({ world, received, send }) => {
    world.strain.isSaturated = true
    const texts = Array.from({ length: 41 }, (_, at) => String(at))
    for (const text of texts) await send(text)
    assert.ok(await world.until(() => received.length === 43, 2 * limits.bundleMs + 100, 1))
    assert.equal(
      received.slice(2).map(({ text }) => text),
      texts,
    )
  }))

test('an acknowledgement during a count does not change the number of ready messages', () =>
  withWorker(async ({ world, received, settle, send, call, ask, until }) => {
    const delaysMs = Array.from({ length: 40 }, (_, at) => at - 4)
    for (const ms of delaysMs) await send(String(ms))
    await until(() => received.length === 2 + delaysMs.length)
    await call('basic.cancel', { consumerTag: 'worker' })
    await send('ready')
    const counts = []
    for (const ms of delaysMs) {
      const counting = world.sleep(4).then(() => ask('queue.declare', { queue: 'jobs', passive: true }))
      await world.sleep(4 + ms)
      settle('basic.ack', String(ms))
      counts.push((await counting).fields.messageCount)
      await world.sleep(500)
    }
    assert.equal(counts, Array(delaysMs.length).fill(1))
  }))

test('a request that follows an acknowledgement has it written at once', () =>
  withWorker(async (tools) => {
    const { time, network } = tools.world
    // Drawn delays alone can add up to the time for which an acknowledgement lingers.
    network.setQuality(() => ({ delayMs: 5, jitterMs: 0 }))
    tools.settle('basic.ack', 'one')
    tools.settle('basic.ack', 'two')
    await tools.world.sleep(1)
    const began = time.now()
    await tools.call('queue.declare', { queue: 'jobs', passive: true })
    assert.ok(time.now() - began < 0.75 * limits.queueLingerMs, `${time.now() - began} ms`)
    assert.equal(await leftAfterPowerCut(tools), [])
  }))

test('closing the channel has its acknowledgements written at once', () =>
  withWorker(async (tools) => {
    tools.settle('basic.ack', 'one')
    tools.settle('basic.ack', 'two')
    await tools.world.sleep(1)
    void tools.call('channel.close', {})
    await tools.world.sleep(limits.queueLingerMs / 2)
    assert.equal(await leftAfterPowerCut(tools), [])
  }))

test('a returned message does not wait behind an acknowledgement', () =>
  withWorker(async ({ world, received, settle }) => {
    settle('basic.ack', 'one')
    await world.sleep(1)
    settle('basic.nack', 'two', { requeue: true })
    assert.ok(await world.until(() => received.length === 3, limits.queueLingerMs, 1))
    assert.is(received[2].text, 'two')
  }))

for (const at of [0, 2])
  test(`an acknowledgement that waits at a leader survives the death of peer ${at}`, () =>
    withWorker(async ({ world, hosts, received, settle }) => {
      settle('basic.ack', 'one')
      await world.sleep(50)
      hosts[at].crash('killed')
      await world.sleep(20_000)
      const { ready, inFlight } = await on(hosts[1], (peer) => peer.queue('jobs').stats())
      assert.equal([ready, inFlight, received.length], [0, 1, 2])
    }))

for (const at of [0, 1, 2])
  test(`messages that saturated peers have confirmed survive the loss of peer ${at}`, () =>
    withWorker(async ({ world, hosts, send }) => {
      world.strain.isSaturated = true
      for (let number = 0; number < 20; number++) await send(String(number))
      hosts[at].crash('power')
      await world.sleep(20_000)
      const { ready, inFlight } = await on(hosts[(at + 1) % 3], (peer) => peer.queue('jobs').stats())
      assert.is(ready + inFlight, 22)
    }))

test.run()
