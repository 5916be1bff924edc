/** Pushes on three simulated peers. The endpoints and their addresses exist only in the simulator. */
import { createHmac } from 'node:crypto'
import * as assert from 'uvu/assert'
import { findingsOf } from '../../../node/base/diagnosis/diagnosis.ts'
import { webhookDelayMsOf } from '../../../node/messaging/push/standard.ts'
import { simulate } from '../../../sim/index.ts'
import { createStream } from '../../broker/link/kit.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('messaging/push/simulated')
const slow = { deadlineMs: 120_000 }
const dayMs = 86_400_000
const url = 'https://shop.test/hook'

/** Runs a story with the endpoint `shop.test`, whose `answer` the story can replace. */
function withShop(options, story) {
  const shop = { requests: [], reply: () => 200, addresses: undefined }
  shop.answer = (request) => {
    shop.requests.push({
      ...request,
      value: JSON.parse(request.body),
      id: request.headers['webhook-id'],
      at: Date.now(),
    })
    return shop.reply(shop.requests.at(-1))
  }
  return simulate({ ...options, endpoints: { 'shop.test': shop } }, (world) => story(world, shop))
}

async function pushFindingsOf(peer) {
  return findingsOf({ inventory: await peer.inventory(), stuckMs: 0, at: 0 }).map(
    ({ cause, says }) => `${cause}: ${says}`,
  )
}

test(
  'a FIFO queue is pushed in order and with the same ids, while peers are killed and restarted',
  () =>
    withShop({}, async (world, shop) => {
      const queueOn = (peer) => peer.queue('orders', { fifo: true })
      const [first] = world.peers
      await queueOn(first).push(url)
      shop.reply = ({ value }) => (value === 3 ? new Promise(() => {}) : 200)
      for (let value = 0; value < 6; value++) await queueOn(first).send(value, { groupId: 'one' })
      await world.until(() => shop.requests.length === 4)
      await world.sleep(1_000)
      shop.reply = () => 200
      await world.peer(shop.requests[3].peer).crash()
      await world.until(() => shop.requests.length === 7)
      assert.equal(
        shop.requests.map(({ value }) => value),
        [0, 1, 2, 3, 3, 4, 5],
      )
      assert.equal([shop.requests[4].id, new Set(shop.requests.map(({ id }) => id)).size], [shop.requests[3].id, 6])

      for (const peer of world.peers) if (peer.running) await peer.crash()
      for (const peer of world.peers) await peer.restart()
      await world.connected()
      await queueOn(first).send(6, { groupId: 'one' })
      await world.until(() => shop.requests.at(-1).value === 6)
    }),
  slow,
)

test(
  'failures back off, wait for Retry-After, and end as a dead letter that doctor explains',
  () =>
    withShop({ peers: 1 }, async (world, shop) => {
      const queue = world.peers[0].queue('orders', { maxReceives: 5 })
      await queue.push(url)
      shop.reply = () => (shop.requests.length === 1 ? { status: 429, retryAfter: '100' } : 500)
      await queue.send(1)
      await world.sleep(250_000)
      const gaps = shop.requests.slice(1).map(({ at }, before) => Math.floor((at - shop.requests[before].at) / 1_000))
      assert.equal(
        [100, 10, 20, 40].map((least, at) => gaps[at] >= least && gaps[at] <= 2 * least),
        [true, true, true, true],
        `${gaps}`,
      )
      assert.equal([gaps.length, (await queue.stats()).dead], [4, 1])
      assert.match((await pushFindingsOf(world.peers[0]))[0], /^push-failing: .*https:\/\/shop.test: .* status 500/)
      shop.reply = () => 204
      await queue.redrive()
      await world.until(async () => (await queue.pushStatus()).state === 'active')
    }),
  slow,
)

test(
  'messages wait, and use no attempt, until a peer may call the host and its address',
  () =>
    withShop({ peers: [{ allowPush: [] }, { allowPush: ['other.test'] }] }, async (world, shop) => {
      const [first] = world.peers
      const queue = first.queue('orders', { maxReceives: 1 })
      assert.is((await queue.push(url)).state, 'not-allowed')
      await queue.send(1)
      assert.equal(await pushFindingsOf(first), [
        'push-not-allowed: Queue orders is not reaching https://shop.test: no running peer may call shop.test.',
      ])
      shop.addresses = ['10.0.0.7']
      const allowed = await world.addPeer({ allowPush: ['shop.test'] })
      await world.sleep(30_000)
      assert.match((await pushFindingsOf(first))[0], /^push-not-allowed: .*resolves to 10.0.0.7, which is not allowed/)
      assert.equal(shop.requests, [])

      shop.addresses = ['127.0.0.1', '100.0.0.2']
      await world.until(() => shop.requests.length === 1)
      const [{ peer, address, headers }] = shop.requests
      assert.equal([peer, address, headers['grapevine-attempt']], [allowed.name, '100.0.0.2', '1'])
      shop.addresses = ['127.0.0.1']
      await world.sleep(10_000)
      await queue.send(2)
      await world.sleep(10_000)
      assert.equal([shop.requests.length, (await queue.stats()).dead], [1, 0])
    }),
  slow,
)

test(
  'a push pauses with its queue, outlasts the visibility timeout, and ends with its queue on a peer that was away',
  () =>
    withShop({}, async (world, shop) => {
      const [first, , away] = world.peers
      const queue = first.queue('orders', { visibilityMs: 1_000 })
      shop.reply = () => world.sleep(4_000).then(() => 200)
      await queue.push(url)
      await queue.configure({ paused: true })
      await queue.send(1)
      await world.sleep(3_000)
      assert.is(shop.requests.length, 0)
      await queue.configure({ paused: false })
      await world.until(() => shop.requests.length === 1)
      assert.is(await queue.stopPush(), true)
      await queue.send(2)
      await world.sleep(8_000)
      assert.equal([shop.requests.length, (await queue.stats()).records], [1, 1])

      await queue.purge()
      await queue.push(url)
      await away.crash()
      await queue.delete()
      await away.restart()
      await world.sleep(15_000)
      assert.equal(await away.queues(), [])
      assert.is(await away.queue('orders').pushStatus(), undefined)
    }),
  slow,
)

test('by default, the attempts go on for over a day, and end as a dead letter', () =>
  withShop({ peers: 1 }, async (world, shop) => {
    const queue = world.peers[0].queue('orders', { backoffMs: 10, backoffMaxMs: 10 })
    await queue.push(url)
    shop.reply = () => 503
    await queue.send(1)
    await world.until(async () => (await queue.stats()).dead === 1)
    const shortestMs = shop.requests.map((_, at) => webhookDelayMsOf({}, at + 1, { float: () => 0 }) ?? 0)
    assert.ok(shortestMs.reduce((sum, ms) => sum + ms) > dayMs)
  }))

test('status 410 stops the push on all peers and through restarts, until it is set again', () =>
  withShop({}, async (world, shop) => {
    const queue = () => world.peers[0].queue('orders', { maxReceives: 1 })
    await queue().push(url)
    shop.reply = () => 410
    await queue().send(1)
    await world.until(async () => (await queue().pushStatus()).state === 'gone')
    await world.sleep(1_000)
    for (const peer of world.peers) await peer.crash()
    for (const peer of world.peers) await peer.restart()
    await world.connected()
    await queue().send(2)
    await world.sleep(60_000)
    assert.is(shop.requests.length, 1)
    assert.match((await pushFindingsOf(world.peers[1]))[0], /^push-gone: .*410/)
    shop.reply = () => 200
    assert.is((await queue().push(url)).state, 'active')
    await world.until(() => shop.requests.length === 3)
    assert.is((await queue().stats()).dead, 0)
  }))

test('a replaced secret signs too, for a day', () =>
  withShop({ peers: 1, limitMs: 3 * dayMs }, async (world, shop) => {
    const [peer] = world.peers
    const { secret: old } = await peer.queue('orders').push(url)
    const secret = `whsec_${Buffer.alloc(24, 7).toString('base64')}`
    await peer.queue('orders').push(url, { secret })
    await peer.queue('orders').push(url, { concurrency: 2 })
    for (const secrets of [[secret, old], [secret]]) {
      await peer.queue('orders').send(1)
      await world.until(() => shop.requests.length > 0)
      const { id, body, headers } = shop.requests.pop()
      const signatureOf = (each) =>
        createHmac('sha256', Buffer.from(each.slice(6), 'base64'))
          .update(`${id}.${headers['webhook-timestamp']}.${body}`)
          .digest('base64')
      assert.is(headers['webhook-signature'], secrets.map((each) => `v1,${signatureOf(each)}`).join(' '))
      await world.sleep(1_000)
      await peer.crash()
      await world.sleep(dayMs)
      await peer.restart()
    }
  }))

test('a push of a stream is refused', () =>
  withShop({ peers: 1 }, async ({ peers: [peer] }) => {
    await createStream(peer, 'history')
    const error = await peer.queue('history').push(url).catch(Object)
    assert.equal([error.code, await peer.queue('history').pushStatus()], ['InvalidOption', undefined])
  }))

test('a request names the subject of a bound message, and an encoding that HTTP knows', () =>
  withShop({}, async (world, shop) => {
    const [peer] = world.peers
    await peer.queue('orders').push(url)
    await peer.subjects().bind('orders', 'shops/#')
    for (const [at, encoding] of ['gzip', 'utf-8'].entries()) {
      await peer.subjects().publish('shops/café', at, { headers: { 'content-encoding': encoding } })
      await world.until(() => shop.requests.length > at)
    }
    assert.equal(
      shop.requests.map(({ headers }) => [headers['grapevine-subject'], headers['content-encoding']]),
      [
        ['shops/caf%C3%A9', 'gzip'],
        ['shops/caf%C3%A9', undefined],
      ],
    )
  }))

test.run()
