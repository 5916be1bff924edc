/** A confirmed change of the metadata is in force on every peer. The peers are simulated, and the schedules forced. */
import * as assert from 'uvu/assert'
import { openAmqp } from '../../../node/streams.ts'
import { AmqpClient, passwordHash } from '../../../sim/workload/gateway/amqp-client.ts'
import { Rng } from '../../../sim/world/random.ts'
import { clientOf, numbers, textOf } from '../../broker/client.ts'
import { suite } from '../../helper/suite.ts'
import { cutOff, on, withMesh } from '../claim/mesh.ts'

const test = suite('view')
const story = (name, act, count = 3) => test(name, () => withMesh(count, act), { deadlineMs: 120_000 })
const heal = (world) => world.network.setCut(() => false)
const codeOf = (call) =>
  call.then(
    () => 'accepted',
    ({ code }) => code,
  )
const textsIn = async (client, queue) => (await client.takeAll(queue)).map(textOf)
const through = { exchange: 'orders' }

/** Declares the exchange `orders`, with the bound queue `billing` and the unbound queue `audit`. */
async function setUp({ hosts, world }, { kind = 'durable', type = 'fanout', route = '' } = {}) {
  const clients = hosts.map((host) => clientOf(host))
  await clients[0].exchange('orders', type)
  for (const name of ['billing', 'audit']) await clients[0].declare(name, kind)
  await clients[0].bind('billing', 'orders', route)
  await clients.at(-1).send('', ['first'], through)
  await world.sleep(1_000)
  await clients[0].takeAll('billing')
  return clients
}

async function amqpOn(host) {
  const { listener } = await on(host, (peer) => openAmqp({ peer }))
  return (user?) => host.within(() => AmqpClient.connect((stream) => listener.accept(stream), new Rng('amqp'), user))
}

for (const [kind, cutMs] of [
  ['log', 4_000],
  ['durable', 4_000],
  ['durable', 20_000],
])
  story(`a ${kind} queue that was bound during a cut of ${cutMs} ms gets the messages, in order`, async (mesh) => {
    const { world, hosts } = mesh
    const [admin, , sender] = await setUp(mesh, { kind })
    cutOff(world, hosts[2])
    const healed = world.sleep(cutMs).then(() => heal(world))
    await admin.bind('audit', 'orders')
    assert.equal(new Set(await sender.send('', numbers(20), through)), new Set(['stored']))
    await healed
    await world.sleep(3_000)
    assert.equal(await textsIn(admin, 'audit'), numbers(20))
    assert.equal(await textsIn(admin, 'billing'), numbers(20))
  })

story('every way of publishing reaches what was bound during a cut', async (mesh) => {
  const { world, hosts } = mesh
  const [admin, other, sender] = await setUp(mesh, { kind: 'durable' })
  await admin.declare('sensors', 'durable')
  await other.declare('watcher', 'temporary')
  await sender.declare('returned', 'durable', { deadLetter: { exchange: 'orders' } })
  await sender.send('returned', ['"dead"'])
  const doomed = await sender.withQueue('returned', (queue) => queue.take())
  const exchange = await on(hosts[2], (peer) => peer.exchange('orders'))
  await on(hosts[2], (peer) => peer.subjects().publish('warm.up', 0))
  cutOff(world, hosts[2])
  const healed = world.sleep(4_500).then(() => heal(world))
  const binding = on(hosts[0], (peer) => peer.subjects().bind('sensors', 'heat'))
  await Promise.all([admin.bind('audit', 'orders'), other.bind('watcher', 'orders'), binding])
  await on(hosts[2], (peer) =>
    Promise.all([
      exchange.publish('api'),
      peer.commit({ send: [{ exchange: 'orders', value: 'commit' }] }),
      doomed.reject(),
      ...[1, 2, 3].map((value) => peer.subjects().publish('heat', value)),
    ]),
  )
  await healed
  await world.sleep(10_000)
  for (const queue of ['audit', 'billing', 'watcher'])
    assert.equal((await textsIn(other, queue)).sort(), ['"api"', '"commit"', '"dead"'], queue)
  assert.equal(await textsIn(admin, 'sensors'), ['1', '2', '3'])
})

story('a paused peer does not take a message for unroutable', async (mesh) => {
  const { world, hosts } = mesh
  const [admin] = await setUp(mesh, { type: 'direct' })
  const connect = await amqpOn(hosts[2])
  const client = await connect()
  hosts[2].pause()
  const confirmed = hosts[2].within(() => client.publish('orders', 'late', 'hello'))
  await admin.bind('audit', 'orders', 'late')
  await world.sleep(2_000)
  hosts[2].resume()
  assert.is(await confirmed, true)
  assert.equal(await textsIn(admin, 'audit'), ['hello'])
})

story('a binding that is added under load duplicates nothing', async (mesh) => {
  const { world, hosts } = mesh
  const [admin, other] = await setUp(mesh, { type: 'consistent-hash', route: '1' })
  await admin.exchange('events', 'topic')
  await other.declare('watcher', 'temporary')
  await other.bind('watcher', 'events', 'a.*')
  const exchanges = await on(hosts[2], (peer) => Promise.all(['orders', 'events'].map((name) => peer.exchange(name))))
  const changed = world
    .sleep(100)
    .then(() => Promise.all([admin.bind('audit', 'orders', '1'), other.bind('watcher', 'events', '#')]))
  const sent = []
  for (let n = 0; n < 100; n++) {
    for (const exchange of exchanges) sent.push(on(hosts[2], () => exchange.publish(n, { route: `a.${n}` })))
    await world.sleep(5)
  }
  await Promise.all([changed, ...sent])
  const hashed = [await textsIn(admin, 'audit'), await textsIn(admin, 'billing')]
  assert.ok(hashed.every(({ length }) => length > 0))
  assert.equal(hashed.flat().sort(), numbers(100).sort())
  assert.equal(await textsIn(other, 'watcher'), numbers(100))
})

story(
  'a minority with two disks changes nothing, and confirms only records of topics',
  async (mesh) => {
    const { world, hosts } = mesh
    const [admin] = await setUp(mesh, { kind: 'durable' })
    const exchange = await on(hosts[4], (peer) => peer.exchange('orders'))
    cutOff(world, hosts[3], hosts[4])
    await world.sleep(2_000)
    const calls = (peer) => [
      peer.queue('audit').bind('orders'),
      peer.queue('billing').bind('orders'),
      peer.queue('billing').delete(),
      peer.users.add('ann'),
      peer.namespaces.create('shop'),
      exchange.publish(1),
      peer.queue('billing').send(2),
    ]
    assert.equal(new Set(await on(hosts[4], (peer) => Promise.all(calls(peer).map(codeOf)))), new Set(['NoMajority']))
    assert.is(await codeOf(on(hosts[4], (peer) => peer.topic('news').publish(1))), 'accepted')
    heal(world)
    await world.sleep(30_000)
    await on(hosts[4], () => exchange.publish(3))
    assert.equal([await textsIn(admin, 'billing'), await textsIn(admin, 'audit')], [['3'], []])
    assert.equal(await on(hosts[0], (peer) => peer.users.list()), [])
  },
  5,
)

story('a peer that was paused or cut off honours a revocation, and then sends its clients away', async (mesh) => {
  const { world, hosts } = mesh
  const [admin] = await setUp(mesh, { kind: 'durable' })
  const grant = (rights) => on(hosts[0], (peer) => peer.users.setRights('ann', '/', rights))
  await on(hosts[0], (peer) => peer.users.addHashed('ann', false, passwordHash))
  await grant({ write: '.*', read: '.*' })
  const connect = await amqpOn(hosts[2])
  const sender = await connect('ann')
  hosts[2].pause()
  await grant({ read: '.*' })
  const confirmed = hosts[2].within(() => sender.publish('', 'audit', 'forbidden'))
  hosts[2].resume()
  assert.is(await confirmed, false)

  await admin.send('billing', ['one', 'two'])
  const [reader, got] = [await connect('ann'), []]
  reader.listen((message) => got.push(message))
  await hosts[2].within(() => reader.call('basic.qos', { prefetchCount: 1 }))
  await hosts[2].within(() => reader.call('basic.consume', { queue: 'billing' }))
  await mesh.until(() => got.length === 1)
  cutOff(world, hosts[2])
  await grant({})
  hosts[2].within(() => reader.send('basic.ack', { deliveryTag: got[0].deliveryTag }))
  assert.match(await reader.ended.catch(({ message }) => message), 'cannot reach a majority')
  assert.is(got.length, 1)
  assert.is(
    await connect('ann').then(
      () => 'accepted',
      () => 'refused',
    ),
    'refused',
  )
  heal(world)
  await mesh.until(
    () =>
      connect('ann').then(
        () => true,
        () => false,
      ),
    60_000,
  )
  assert.equal(await textsIn(admin, 'audit'), [])
})

story('a change on a peer with a slow clock wins over an earlier change that the peer had missed', async (mesh) => {
  const { world, hosts } = mesh
  const [admin] = await setUp(mesh)
  hosts[2].skewMs = -30_000
  cutOff(world, hosts[2])
  await admin.bind('audit', 'orders')
  const unbinding = on(hosts[2], (peer) => peer.queue('audit').unbind('orders'))
  await world.sleep(1_000)
  heal(world)
  await unbinding
  await admin.send('', ['after'], through)
  assert.equal(await textsIn(admin, 'audit'), [])
})

story(
  'an application that returns to wholly new arbiters finds them, and the changes of the old ones',
  async (mesh) => {
    const { world, hosts, add } = mesh
    const [admin] = await setUp(mesh, { kind: 'durable' })
    const app = await add({ role: 'guest' })
    await on(app, async (peer) => (await peer.exchange('orders')).publish(0))
    await app.stop()
    await admin.bind('audit', 'orders')
    const heirs = []
    for (const host of hosts) {
      heirs.push(await add())
      await world.sleep(5_000)
      await on(heirs[0], (peer) => peer.removePeer(host.peer.id))
      host.crash('killed')
    }
    app.options.join = heirs
    await app.start()
    await on(app, async (peer) => (await peer.exchange('orders')).publish(1))
    assert.equal(await textsIn(clientOf(heirs[0]), 'audit'), ['1'])
  },
)

story('two of three servers serve, although the third was the last to stop', async (mesh) => {
  const { hosts } = mesh
  await setUp(mesh, { kind: 'durable' })
  for (const host of hosts) await host.stop()
  for (const host of hosts.slice(0, 2)) await host.start()
  await clientOf(hosts[0]).bind('audit', 'orders')
  assert.equal(await clientOf(hosts[1]).send('', ['back'], through), ['stored'])
})

story('the last of three servers changes metadata again after removing the others', async (mesh) => {
  const {
    world,
    hosts: [last, ...lost],
  } = mesh
  await setUp(mesh, { kind: 'durable' })
  const ids = lost.map(({ peer }) => peer.id)
  for (const host of lost) host.crash('power')
  await world.sleep(60_000)
  const bind = () => codeOf(on(last, (peer) => peer.queue('audit').bind('orders')))
  assert.is(await bind(), 'NoMajority')
  for (const id of ids) await on(last, (peer) => peer.removePeer(id, { force: true }))
  assert.is(await bind(), 'accepted')
})

story('a deletion covers the records of a peer whose clock is ahead', async ({ world, hosts, add }) => {
  const app = await add({ role: 'guest' })
  await on(app, (peer) => peer.topic('news').delete())
  hosts[2].skewMs = 30_000
  await on(hosts[2], (peer) => peer.topic('news').publish('old'))
  await world.sleep(1_000)
  await on(app, (peer) => peer.topic('news').delete())
  await on(hosts[0], (peer) => peer.topic('news').publish('new'))
  const first = await on(hosts[1], (peer) =>
    peer.topic('news').subscribe({ from: 'earliest' })[Symbol.asyncIterator]().next(),
  )
  assert.is(first.value.value, 'new')
})

story('a group starts anew after its topic with a long name was deleted', async ({ world, hosts: [a, b] }) => {
  const name = 'x'.repeat(240)
  const typeOf = (host, type) =>
    on(host, async (peer) => (await peer.topic(name).group('billing', { type }).status()).settings.type)
  assert.is(await typeOf(a, 'exclusive'), 'exclusive')
  await world.sleep(2_000)
  await on(b, (peer) => peer.topic(name).delete())
  await world.sleep(2_000)
  assert.is(await typeOf(b, 'shared'), 'shared')
})

story('the barrier adds no round trip to a publish of a busy peer', async (mesh) => {
  const { world, hosts } = mesh
  await setUp(mesh, { kind: 'durable' })
  world.network.setQuality(() => ({ delayMs: 50, jitterMs: 0 }))
  const exchange = await on(hosts[2], (peer) => peer.exchange('orders'))
  await on(hosts[2], () => exchange.publish(0))
  await world.sleep(2_000)
  const roundTripsOf = async (send) => {
    const began = world.time.elapsed()
    for (let n = 0; n < 20; n++) await on(hosts[2], send)
    return Math.floor((world.time.elapsed() - began) / 20 / 100)
  }
  const send = (peer) => peer.queue('billing').send(1)
  // The queue's leader moves to a busy sender, which must not happen between the two measurements.
  for (let n = 0; n < 60; n++) await on(hosts[2], send)
  const direct = await roundTripsOf(send)
  assert.is(await roundTripsOf(() => exchange.publish(1)), direct)
})

test.run()
