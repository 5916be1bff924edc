/** A log stores a record once, however many paths bring it. */
import * as assert from 'uvu/assert'
import { Crossing } from '../../../node/broker/link/crossing.ts'
import { suite } from '../../helper/suite.ts'
import { link, linked, numbers, recordsOf, summaryOf, valuesOf } from './kit.ts'

const test = suite('link paths')
const flows = ['log:payments']
const append = (peer, values) => peer.log('payments').appendMany(values.map((value) => ({ value })))

async function settled(world, peer) {
  await world.sleep(25_000)
  return valuesOf(await recordsOf(peer, 'payments'))
}

/** North and south are sites of the office, and hubs of the shop. `way` says where the records flow. */
function diamond(way, story) {
  return linked({}, async (world, [office], [shop]) => {
    const peers = { office, shop }
    for (const name of ['north', 'south']) {
      peers[name] = await world.addPeer({ cluster: name, isHub: true })
      await link(world, office, peers[name], { [way]: flows }, name)
      await link(world, peers[name], shop, { [way]: flows }, `shop-${name}`)
    }
    const [source, destination] = way === 'out' ? [office, shop] : [shop, office]
    await story(world, { ...peers, source, destination })
  })
}

for (const way of ['out', 'in'])
  test(`either path of a diamond may fail or end, and brings its own records too: ${way}`, () =>
    diamond(way, async (world, { office, north, south, source, destination }) => {
      await append(source, numbers(10))
      await world.sleep(2_000)
      await append(north, [10])
      await world.sleep(2_000)
      await append(south, [11])
      assert.equal(await settled(world, destination), numbers(12))
      await south.crash()
      await append(source, numbers(10, 12))
      assert.equal(await settled(world, destination), numbers(22))
      await office.links.delete('north')
      await north.crash()
      await destination.crash('power')
      await Promise.all([destination.restart(), south.restart()])
      await append(source, [22])
      assert.equal(await settled(world, destination), numbers(23))
      assert.is((await summaryOf(south, way === 'out' ? 'shop-south' : 'south')).flows[0].backlog, 0)
    }))

test('a record keeps the partition that its producer chose, and is stored once although the paths take turns', () =>
  linked({}, async (world, [office], [shop]) => {
    await office.log('payments', { partitions: 4 }).create()
    const hubs = []
    for (const name of ['north', 'south']) {
      hubs.push(await world.addPeer({ cluster: name, isHub: true }))
      await link(world, office, hubs.at(-1), { out: flows }, name)
      await link(world, hubs.at(-1), shop, { out: flows }, `shop-${name}`)
    }
    const appendSome = (first) =>
      Promise.all(
        numbers(40, first).map((n) => office.log('payments').append(n, { partition: n % 4, key: `k${n % 8}` })),
      )
    for (const [turn, hub] of hubs.entries()) {
      await hub.pause()
      await appendSome(40 * turn)
      await world.sleep(5_000)
      await hub.resume()
    }
    await world.sleep(25_000)
    const placesOf = async (peer) =>
      (await recordsOf(peer, 'payments')).map(({ value, partition }) => `${value} ${partition}`).sort()
    assert.equal(await placesOf(shop), await placesOf(office))
  }))

test('a path that lacks records hides none that the other path brings', () =>
  diamond('out', async (world, { office, north, south, shop }) => {
    await shop.crash()
    await append(office, numbers(10))
    await world.sleep(5_000)
    await north.log('payments').trim({ before: 7 })
    await south.crash()
    await shop.restart()
    assert.equal(await settled(world, shop), [7, 8, 9])
    await south.restart()
    assert.equal(await settled(world, shop), [7, 8, 9, ...numbers(7)])
  }))

test('a long backlog with transactions is stored once in a log with more partitions', () =>
  linked({}, async (world, [office], [shop]) => {
    const north = await world.addPeer({ cluster: 'north', isHub: true })
    await shop.log('payments', { partitions: 3 }).create()
    await link(world, office, shop, { out: flows })
    const producer = office.producer('p')
    for (const n of numbers(300)) {
      await producer.transaction((tx) => tx.append(office.log('payments'), n, n % 5 ? { key: `key ${n}` } : {}))
      await world.sleep(20)
    }
    await link(world, office, north, { out: flows }, 'north')
    await link(world, north, shop, { out: flows }, 'shop-north')
    assert.equal(
      (await settled(world, shop)).sort((a, b) => a - b),
      numbers(300),
    )
    assert.is((await recordsOf(north, 'payments')).length, 300)
  }))

const keyed = (peer, values) =>
  peer.log('payments').appendMany(values.map((value) => ({ value, key: `key ${value % 500}` })))
const sorted = (values) => values.toSorted((a, b) => a - b)

test('a record that took a detour through a site is stored once when it comes directly', () =>
  linked({ site: { isHub: true } }, async (world, [shop], [office]) => {
    const south = await world.addPeer({ cluster: 'south' })
    await link(world, office, south, { out: flows }, 'office-south')
    await link(world, shop, south, { in: flows }, 'shop-south')
    await append(office, numbers(3_000))
    assert.equal(await settled(world, shop), numbers(3_000))
    await link(world, shop, office, { in: flows }, 'shop-office')
    await append(office, numbers(10, 3_000))
    assert.equal(await settled(world, shop), numbers(3_010))
    await south.crash()
    await append(office, [3_010])
    assert.equal(await settled(world, shop), numbers(3_011))
  }))

test('a record is stored once although every log on its way has another number of partitions', () =>
  linked({}, async (world, [office], [shop]) => {
    await shop.log('payments', { partitions: 2 }).create()
    await office.log('payments').create()
    await keyed(office, numbers(3_000))
    for (const [name, partitions] of [
      ['north', 3],
      ['south', 5],
    ]) {
      const hub = await world.addPeer({ cluster: name, isHub: true })
      await hub.log('payments', { partitions }).create()
      await link(world, office, hub, { out: flows }, name)
      await world.sleep(5_000)
      await link(world, hub, shop, { out: flows }, `shop-${name}`)
      assert.equal(sorted(await settled(world, shop)), numbers(3_000))
    }
    await keyed(office, numbers(1_000, 3_000))
    assert.equal(sorted(await settled(world, shop)), numbers(4_000))
  }))

test('a late path finds the records that the log stored before it grew', () =>
  diamond('out', async (world, { office, south, shop }) => {
    await south.crash()
    for (const [turn, partitions] of [2, 5].entries()) {
      await keyed(office, numbers(100, 100 * turn))
      await world.sleep(5_000)
      await shop.log('payments').grow(partitions)
    }
    await south.restart()
    assert.equal(sorted(await settled(world, shop)), numbers(200))
    await Promise.all([keyed(office, numbers(100, 200)), shop.log('payments').grow(7)])
    assert.equal(sorted(await settled(world, shop)), numbers(300))
  }))

test('a late path brings no older value of a key into a compacted log', () =>
  diamond('out', async (world, { office, north, south, shop }) => {
    await office.log('payments').configure({ compact: true })
    await shop.log('payments').configure({ compact: true })
    await shop.crash()
    await keyed(office, [0, 1, 500])
    await world.sleep(5_000)
    await north.log('payments').trim({ before: 2 })
    await south.crash()
    await shop.restart()
    assert.equal(await settled(world, shop), [500])
    await south.restart()
    assert.equal(await settled(world, shop), [500, 1])
  }))

test("a site that receives another site's records cannot make any cluster skip the next ones", ({ use }) => {
  const { incoming, outgoing } = Crossing.prototype
  use(() => Object.assign(Crossing.prototype, { incoming, outgoing }))
  return linked({}, async (world, [hub], [site]) => {
    const odd = await world.addPeer({ cluster: 'odd' })
    await link(world, hub, site, { in: flows })
    await link(world, hub, odd, { in: flows, out: flows }, 'odd')
    const reader = await world.addPeer({ cluster: 'reader' })
    await link(world, hub, reader, { out: flows }, 'reader')
    const arrived = []
    Crossing.prototype.incoming = function (parcel, now) {
      arrived.push(parcel)
      return incoming.call(this, parcel, now)
    }
    await append(site, [0])
    await world.until(() => arrived.length === 3)
    const [real, seen] = arrived
    assert.not.match(JSON.stringify(seen), real.birth.secret)
    const lies = [0, 1, 2].map((descents) => ({ ...seen.birth, descents, rank: 0, from: 0, position: 1_000 }))
    Crossing.prototype.outgoing = function (parcel, now) {
      const sent = outgoing.call(this, parcel, now)
      return sent && { ...sent, birth: lies.shift() ?? sent.birth }
    }
    await append(odd, ['a', 'b', 'c'])
    await world.until(() => lies.length === 0)
    await world.sleep(2_000)
    await append(site, [1, 2])
    for (const peer of [hub, reader]) assert.equal(await settled(world, peer), [0, 'a', 'b', 'c', 1, 2])
  })
})

test("a new record with an old record's headers is no duplicate", () =>
  diamond('out', async (world, { office, north, shop }) => {
    await append(office, [0])
    await world.sleep(5_000)
    const [{ headers, time }] = await recordsOf(north, 'payments', 'readRaw')
    assert.ok(headers.some(([name]) => name === 'grapevine-birth'))
    const record = { value: Buffer.from('1'), headers, time }
    await north.producer('p').transaction((tx) => tx.appendRaw(north.log('payments'), record))
    assert.equal(await settled(world, shop), [0, 1])
  }))

test('a seek sends the records again', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, { in: flows })
    await append(site, [0, 1])
    await world.sleep(5_000)
    await site.log('payments').group('link-shop').seek('earliest')
    assert.equal(await settled(world, hub), [0, 1, 0, 1])
  }))

test.run()
