/** A simulated peer sends right after its first start, while it still lacks the cluster's rules and bindings. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('new peer')
const patient = { deadlineMs: 120_000 }

const receive = (host, waitMs) =>
  on(host, async (peer) => (await peer.queue('jobs').receive({ max: 10, waitMs })).map(({ value }) => value))

for (const delayMs of [5, 300, 600]) {
  test(
    `a queue's delay applies to the first messages of a peer that is ${delayMs} ms away`,
    () =>
      withMesh(1, async ({ world, hosts: [old], add }) => {
        await on(old, (peer) => peer.queue('jobs').configure({ delayMs: 60_000 }))
        world.network.setQuality(() => ({ delayMs, jitterMs: 0 }))
        await on(await add(), (peer) => Promise.all([1, 2, 3].map((value) => peer.queue('jobs').send(value))))
        assert.equal(await receive(old, 10_000), [])
        await world.sleep(60_000)
        assert.equal(await receive(old, 10_000), [1, 2, 3])
      }),
    patient,
  )

  test(
    `an exchange's bindings apply to the first message of a peer that is ${delayMs} ms away`,
    () =>
      withMesh(1, async ({ world, hosts: [old], add }) => {
        await on(old, (peer) => peer.exchange('events', { type: 'fanout' }))
        await on(old, (peer) => peer.queue('jobs').bind('events'))
        world.network.setQuality(() => ({ delayMs, jitterMs: 0 }))
        await on(await add(), async (peer) => (await peer.exchange('events', { type: 'fanout' })).publish('first'))
        assert.equal(await receive(old, 10_000), ['first'])
      }),
    patient,
  )
}

/** Runs the story with a new peer whose only join address does not answer. */
const withSilentJoin = (story) =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    cutOff(world, old)
    await story(world, await add())
  })

test('a held message keeps its value, and `drain` waits until the message is confirmed', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    world.network.setQuality(() => ({ delayMs: 50, jitterMs: 0 }))
    const sender = await add()
    await on(sender, async (peer) => {
      const value = { job: 1 }
      const sent = peer.queue('jobs').send(value)
      value.job = 2
      await peer.drain()
      await peer.close()
      assert.is((await sent).copies, 1)
    })
    assert.equal(await receive(old, 30_000), [{ job: 1 }])
  }))

test('the wait for the cluster counts towards the timeout of a send', () =>
  withSilentJoin(async (world, sender) => {
    const begun = world.time.now()
    const error = await on(sender, (peer) => peer.queue('jobs').send(1, { confirm: 1, timeoutMs: 4_000 })).catch(
      (error) => error,
    )
    assert.is(error.code, 'ConfirmTimeout')
    assert.ok(Math.abs(world.time.now() - begun - 4_000) < 500)
  }))

test('a message whose timeout ends before the rules arrive is still sent, with the delay of the queue', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    await on(old, (peer) => peer.queue('jobs').configure({ delayMs: 60_000 }))
    world.network.setQuality(() => ({ delayMs: 400, jitterMs: 0 }))
    const sending = on(await add(), (peer) => peer.queue('jobs').send(1, { timeoutMs: 2_000 }))
    assert.is((await sending.catch((error) => error)).code, 'ConfirmTimeout')
    assert.equal(await receive(old, 20_000), [])
    await world.sleep(60_000)
    assert.equal(await receive(old, 10_000), [1])
  }))

test('the delay and the time to live of a held message count from the send', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    cutOff(world, old)
    const sender = await add()
    const send = (value, options) => on(sender, (peer) => peer.queue('jobs').send(value, options))
    const sends = [send(1, { expiresMs: 5_000 }), send(2, { delayMs: 8_000 }), send(3, { expiresMs: 60_000 })]
    await world.sleep(10_000)
    cutOff(world)
    await Promise.all(sends)
    const received = [...(await receive(sender, 1_000)), ...(await receive(sender, 1_000))]
    assert.equal(received.sort(), [2, 3])
  }))

test('a held message reaches a waiting consumer of a queue whose time to live is 0', () =>
  withMesh(1, async ({ world, hosts: [old], add }) => {
    await on(old, (peer) => peer.queue('jobs').configure({ expiresMs: 0 }))
    world.network.setQuality(() => ({ delayMs: 5, jitterMs: 0 }))
    cutOff(world, old)
    const received = receive(old, 20_000)
    const sent = on(await add(), (peer) => peer.queue('jobs').send(1))
    await world.sleep(3_000)
    cutOff(world)
    await sent
    assert.equal(await received, [1])
  }))

test('a send is not confirmed while the join address refuses the connection', () =>
  withMesh(1, async ({ hosts: [old], add }) => {
    await old.stop()
    const sender = await add({ join: [old] })
    const sending = on(sender, (peer) => peer.queue('jobs').send(1, { timeoutMs: 2_000 }))
    assert.match((await sending.catch((error) => error)).message, 'still joining')
  }))

for (const waitMs of [0, 5_000])
  test(`a full queue refuses the first message of a peer that started ${waitMs} ms ago`, () =>
    withMesh(3, async ({ world, hosts: [old], add }) => {
      await on(old, (peer) => peer.queue('jobs', { maxLength: 1, overflow: 'reject-publish' }).send(1))
      await world.sleep(3_000)
      const sender = await add()
      if (waitMs > 0) await world.sleep(waitMs)
      assert.is((await on(sender, (peer) => peer.queue('jobs').send(2)).catch((error) => error)).code, 'QueueTooLong')
    }))

test('held messages have a limit, and closing the peer ends their wait', () =>
  withSilentJoin((_, sender) =>
    on(sender, async (peer) => {
      const queue = peer.queue('jobs', { codec: 'bytes' })
      const value = new Uint8Array(2 ** 19)
      const count = limits.publishQueueBytesMax / value.length
      const held = Promise.allSettled(Array.from({ length: count }, () => queue.send(value)))
      assert.match((await queue.send(value).catch((error) => error)).message, 'waiting for this peer to join')
      await peer.close()
      assert.equal([...new Set((await held).map(({ reason }) => reason.code))], ['PeerClosed'])
    }),
  ))

test.run()
