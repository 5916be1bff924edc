/** Exchanges between simulated peers. */
import * as assert from 'uvu/assert'
import type { Peer } from '../../../node/index.ts'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('routing')

async function valuesIn(peer: Peer, name: string): Promise<unknown[]> {
  const queue = peer.queue(name)
  const records = await queue.receive({ max: 100, waitMs: 1_000 })
  await Promise.all(records.map((record) => record.ack()))
  return records.map(({ value }) => value)
}

test('bindings made on one peer count on all, and each queue gets a message once', () =>
  simulate({ peers: 3, seed: 1 }, async (world) => {
    const [a, b, c] = world.peers
    await a.exchange('orders', { type: 'topic' })
    await b.queue('eu').bind('orders', { route: 'eu.*' })
    await b.queue('eu').bind('orders', { route: '#.created' })
    await c.queue('all').bind('orders', { route: '#' })
    const orders = await a.exchange('orders')
    assert.is((await orders.publish('first', { route: 'eu.created' })).queues, 2)
    assert.is((await orders.publish('second', { route: 'us.paid' })).queues, 1)
    assert.equal(await valuesIn(c, 'eu'), ['first'])
    const [first, second] = await b.queue('all').receive({ max: 2, waitMs: 1_000 })
    assert.equal([first?.value, second?.value], ['first', 'second'])
    assert.is(first?.headers['grapevine-route'], 'eu.created')
    await b.queue('eu').unbind('orders', { route: 'eu.*' })
    await b.queue('eu').unbind('orders', { route: '#.created' })
    assert.is((await orders.publish('third', { route: 'eu.created' })).queues, 1)
  }))

test('exchanges feed each other, also in a circle, and an alternate exchange gets what has no binding', () =>
  simulate({ peers: 2, seed: 2 }, async (world) => {
    const [a, b] = world.peers
    const lost = await a.exchange('lost', { type: 'fanout' })
    const orders = await a.exchange('orders', { type: 'direct', alternate: 'lost' })
    const audit = await a.exchange('audit', { type: 'fanout' })
    await audit.bind('orders', { route: 'paid' })
    await orders.bind('audit')
    await a.queue('log').bind('audit')
    await a.queue('log').bind('orders', { route: 'paid' })
    await a.queue('strays').bind('lost')
    const atB = await b.exchange('orders')
    assert.is((await atB.publish(1, { route: 'paid' })).queues, 1)
    assert.is((await atB.publish(2, { route: 'unknown' })).queues, 1)
    assert.equal(await valuesIn(a, 'log'), [1])
    assert.equal(await valuesIn(a, 'strays'), [2])
    await lost.delete()
    assert.equal(await atB.publish(3, { route: 'unknown' }), { queues: 0, copies: 0 })
    assert.equal((await refusal(atB.publish(3, { route: 'unknown', mandatory: true }))).data, {
      exchange: 'orders',
      route: 'unknown',
    })
  }))

test('a peer that was away, and one that has just started, route as the others do', () =>
  simulate({ peers: 3, seed: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const orders = await a.exchange('orders', { type: 'headers' })
    await a.queue('old').bind('orders')
    await b.crash()
    await a.queue('old').unbind('orders')
    await a.queue('urgent').bind('orders', { headers: { urgent: 'yes', from: true }, match: 'all' })
    await c.wipe()
    const headers = { urgent: 'yes', from: 'shop' }
    for (const peer of [b, c]) {
      await peer.restart()
      // At once, though it may not even have a friend yet.
      const again = await peer.exchange('orders', { type: 'headers' })
      assert.is((await again.publish(peer.name, { headers })).queues, 1, peer.name)
      assert.is((await again.publish('not urgent')).queues, 0)
    }
    assert.equal(new Set(await valuesIn(a, 'urgent')), new Set([b.name, c.name]))
    assert.is((await orders.publish('more', { headers })).queues, 1)
  }))

test('a queue that is deleted loses its bindings, and so does an exchange', () =>
  simulate({ peers: 2, seed: 4 }, async (world) => {
    const [a, b] = world.peers
    const orders = await a.exchange('orders', { type: 'fanout' })
    await a.queue('first').bind('orders')
    // Its bindings have times ahead of the clock by which the others delete.
    await a.setClock(20_000)
    await a.queue('second').bind('orders')
    await b.queue('second').delete()
    assert.is((await orders.publish(1)).queues, 1)
    await b.queue('second').send(2)
    assert.is((await orders.publish(3)).queues, 1, 'a new queue with the old name has no binding')
    await (await b.exchange('orders')).delete()
    assert.is((await refusal(orders.publish(4))).code, 'NoExchange')
    assert.is((await refusal(a.queue('first').bind('orders'))).code, 'NoExchange')
    const anew = await b.exchange('orders', { type: 'direct' })
    assert.is((await anew.publish(5)).queues, 0)
    await a.queue('first').bind('orders')
    assert.equal(await b.exchanges(), [
      { name: 'orders', type: 'direct', bindings: [{ to: 'queue', name: 'first', route: '' }] },
    ])
  }))

test('what cannot be is refused by name', () =>
  simulate({ peers: 1, seed: 5 }, async (world) => {
    const [a] = world.peers
    assert.is((await refusal(a.exchange('orders'))).code, 'NoExchange')
    const orders = await a.exchange('orders', { type: 'topic' })
    await a.exchange('orders', { type: 'topic' })
    const conflict = await refusal(a.exchange('orders', { type: 'topic', alternate: 'lost' }))
    assert.is(conflict.code, 'ExchangeConflict')
    assert.match(conflict.message, 'exists with type topic, but the request was for type topic, alternate lost')
    await a.exchange('shards', { type: 'consistent-hash' })
    const wrong: [Promise<unknown>, string][] = [
      [a.exchange('more', { type: 'queue' as 'topic' }), 'type'],
      [a.exchange('more', { alternate: 'orders' }), 'type'],
      [orders.publish(1, { route: 'a'.repeat(256) }), 'route'],
      [orders.publish(1, { routes: 'a' } as object), 'routes'],
      [orders.publish(1, { mandatory: 1 as unknown as boolean }), 'mandatory'],
      [a.queue('eu').bind('orders', { headers: { a: '1' } }), 'headers'],
      [a.queue('eu').bind('shards', { route: 'much' }), 'route'],
    ]
    for (const [act, option] of wrong) assert.equal((await refusal(act)).data, { option }, option)
  }))

test('a publish that only some queues confirm says which', () =>
  simulate({ peers: 3, seed: 6 }, async (world) => {
    const [a, b] = world.peers
    const orders = await a.exchange('orders', { type: 'fanout' })
    for (const name of ['first', 'second']) {
      await a.queue(name).bind('orders')
      await a.queue(name).send(0)
    }
    await b.pause()
    const publishing = refusal(orders.publish(1, { timeoutMs: 60_000, confirm: 2 }))
    await world.sleep(500)
    await a.queue('first').delete()
    await b.resume()
    const { code, data } = await publishing
    assert.is(code, 'PartlyPublished')
    assert.equal(data, { exchange: 'orders', stored: ['second'], failed: ['first'] })
  }))

test.run()
