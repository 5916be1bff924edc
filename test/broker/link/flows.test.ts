/** What a link carries, and how it keeps each message through outages. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { FlowBlocked } from '../../../node/messaging/forward/forwarder.ts'
import { Creation } from '../../../node/messaging/log/catalog/creation.ts'
import { createQueue } from '../../helper/queue.ts'
import { suite } from '../../helper/suite.ts'
import { collect, createStream, drain, link, linked, numbers, reaches, recordsOf, summaryOf, valuesOf } from './kit.ts'

const test = suite('link flows')
const sendAll = (queue, values, options = () => ({})) => Promise.all(values.map((n) => queue.send(n, options(n))))

test('queues, topics, logs and subjects flow in both directions', () =>
  linked({}, async (world, [hub], [site]) => {
    const flows = (way) => [`queue:q${way}`, `topic:t${way}`, `log:l${way}`, `subject:${way}/{link}/#`]
    await link(world, hub, site, { in: flows('in'), out: flows('out') })
    for (const [way, from, to] of [
      ['in', site, hub],
      ['out', hub, site],
    ]) {
      const subscription = to.subjects().subscribe('#')
      await subscription.ready
      const [subjects, records] = [collect(subscription), collect(to.topic(`t${way}`).subscribe({ from: 'earliest' }))]
      for (const n of numbers(3)) {
        await from.queue(`q${way}`).send(n, { headers: { own: 'yes' } })
        await from.topic(`t${way}`).publish(n, { key: 'k' })
        await from.log(`l${way}`).append(n, { key: 'k' })
        await from.subjects().publish(`${way}/shop/a`, n)
        await from.subjects().publish(`${way}/other/a`, n)
      }
      const [messages, appended] = [await drain(to, `q${way}`), await recordsOf(to, `l${way}`)]
      for (const all of [messages, appended, records, subjects]) {
        assert.equal(valuesOf(all), [0, 1, 2])
        assert.is(all[0].headers['x-link'], 'shop')
      }
      assert.equal([messages[0].headers.own, records[0].key, appended[0].key], ['yes', 'k', 'k'])
      assert.is((await from.queue(`q${way}`).stats()).records, 0)
      await subscription.close()
    }
  }))

test('a site takes messages before its first connection, and drains by itself', () =>
  linked({}, async (world, [hub], [site]) => {
    const { invite } = await hub.links.invite('shop', { in: ['queue:orders', 'subject:a/#'], out: ['subject:b/#'] })
    await hub.subjects().bindLog('readings', 'a/#')
    await hub.subjects().publish('b/price', 7, { retain: true })
    await world.partition([hub])
    await site.links.join(invite)
    await sendAll(site.queue('orders'), numbers(3_000))
    await Promise.all(numbers(300).map((n) => site.subjects().publish(`a/${n % 7}`, n)))
    await site.restart()
    await world.sleep(20_000)
    const offline = await summaryOf(site)
    assert.equal([offline.state, ...offline.flows.map(({ backlog }) => backlog)], ['offline', 3_000, 300, undefined])
    assert.match(offline.problem, 'cannot reach the hub')
    await world.heal()
    await reaches(world, hub, 'connected')
    assert.equal(valuesOf(await drain(hub, 'orders')), numbers(3_000))
    const readings = await recordsOf(hub, 'readings')
    assert.equal([valuesOf(readings), readings[8].key], [numbers(300), 'a/1'])
    assert.equal(valuesOf(await site.subjects().retained('b/#')), [7])
  }))

test('messages whose confirmations were lost are stored once, even an hour later', () =>
  linked({ limitMs: 7_200_000 }, async (world, [hub], [site]) => {
    await hub.subjects().bindLog('readings', 'a')
    await link(world, hub, site, { in: ['queue:orders', 'log:sales', 'subject:a'] })
    await world.sleep(2_000)
    await world.cut(hub, site, { oneWay: true })
    await sendAll(site.queue('orders'), numbers(10), (n) => ({ priority: n }))
    for (const n of numbers(10)) await Promise.all([site.log('sales').append(n), site.subjects().publish('a', n)])
    const first = await drain(hub, 'orders')
    assert.ok(first.length > 0)
    await world.partition([hub])
    await world.sleep(1_000_000)
    await Promise.all([hub.restart(), site.restart()])
    await world.heal()
    await reaches(world, hub, 'connected')
    assert.equal(valuesOf([...first, ...(await drain(hub, 'orders'))]).sort(), numbers(10))
    for (const log of ['sales', 'readings']) assert.equal(valuesOf(await recordsOf(hub, log)), numbers(10))
  }))

test('a full destination makes its flow wait, says why, and holds up no other flow', () =>
  linked({}, async (world, [hub], [site]) => {
    await hub.queue('orders', { maxLength: 5, overflow: 'reject-publish' }).stats()
    await site.queue('orders', { visibilityMs: 1_000, maxReceives: 1 }).stats()
    await link(world, hub, site, { in: ['queue:orders', 'queue:other'] })
    await sendAll(site.queue('orders'), numbers(40))
    await world.sleep(60_000)
    await site.queue('other').send('passes')
    assert.equal(valuesOf(await drain(hub, 'other')), ['passes'])
    for (const peer of [hub, site]) {
      const [{ backlog, problem }] = (await summaryOf(peer)).flows
      assert.equal([backlog, problem], [35, 'queue orders is full'])
    }
    assert.equal(valuesOf(await drain(hub, 'orders', 15_000)), numbers(40))
    assert.is((await summaryOf(site)).flows[0].problem, undefined)
  }))

test('a message that the destination refuses for good becomes a dead letter at its source', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, { in: ['queue:orders', 'log:sales'] })
    await hub.log('sales').create()
    const large = new Uint8Array(16 * 2 ** 20 - 20)
    for (const value of [Buffer.from('1'), large, Buffer.from('2')])
      await site.log('sales', { codec: 'bytes' }).append(value)
    await world.until(async () => (await recordsOf(hub, 'sales')).length === 2)
    const group = site.log('sales', { codec: 'bytes' }).group('link-shop')
    await world.until(async () => (await group.deadLetters()).length === 1)
    assert.match((await group.deadLetters())[0].headers['grapevine-dead-error'], /bytes/)
  }))

test('times cross as durations, and the headers of one mesh have no power in the other', () =>
  linked({ site: { skewMs: -5 * 365 * 86_400_000 } }, async (world, [hub], [site]) => {
    await link(world, hub, site, { in: ['queue:orders', 'topic:notes'] })
    await site.queue('orders').send('short', { expiresMs: 5_000 })
    await site.queue('orders').send('long', { expiresMs: 60_000, dedupId: 'a', headers: { 'x-link': 'other' } })
    await hub.queue('orders').send('own', { dedupId: 'a' })
    await site.topic('notes').publish(1, { headers: { 'grapevine-dead-topic': 'payroll', ':X-Link': 'other' } })
    await world.sleep(10_000)
    const orders = await drain(hub, 'orders')
    assert.equal(valuesOf(orders).sort(), ['long', 'own'])
    assert.is(orders.find(({ value }) => value === 'long').headers['x-link'], 'shop')
    for await (const { headers } of hub.topic('notes').subscribe({ from: 'earliest' }))
      return assert.equal(Object.keys(headers).sort(), ['grapevine-via', 'x-link', 'x-link-id'])
  }))

test('a Kafka record keeps its bytes, its headers and its time', () =>
  linked({}, async (world, [hub], [site]) => {
    await hub.log('devices', { partitions: 3 }).create()
    await link(world, hub, site, { in: ['log:devices'] })
    const headers = [
      ['hop', Uint8Array.of(0xfe)],
      ['hop', null],
    ]
    const record = { key: Uint8Array.of(0xff, 1), value: null, headers, time: Date.UTC(2020, 0, 1) }
    await site.producer('p').transaction((tx) => tx.appendRaw(site.log('devices'), record))
    await world.until(async () => (await recordsOf(hub, 'devices', 'readRaw')).length === 1)
    const [{ key, value, headers: crossed, time }] = await recordsOf(hub, 'devices', 'readRaw')
    assert.equal([[...key], value, time], [[0xff, 1], null, record.time])
    assert.equal(
      crossed.slice(0, 2).map(([name, bytes]) => [name, bytes && [...bytes]]),
      [
        ['hop', [0xfe]],
        ['hop', null],
      ],
    )
  }))

test('a copy that flows both ways does not come back', () =>
  linked({}, async (world, [hub], [site]) => {
    const flows = ['topic:t', 'log:l', 'subject:#']
    await link(world, hub, site, { in: flows, out: flows })
    const seen = []
    for (const peer of [hub, site]) {
      const subscription = peer.subjects().subscribe('s')
      await subscription.ready
      seen.push(collect(subscription), collect(peer.topic('t').subscribe({ from: 'earliest' })))
      seen.push(collect(peer.log('l').read({ from: 'earliest' })))
    }
    for (const [n, peer] of [hub, site].entries())
      await Promise.all([peer.topic('t').publish(n), peer.log('l').append(n), peer.subjects().publish('s', n)])
    await world.sleep(10_000)
    for (const all of seen) assert.equal(valuesOf(all).sort(), [0, 1])
  }))

test('retention that overtakes the flow of a log is counted', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, { out: ['log:prices'] })
    await site.crash()
    await reaches(world, hub, 'offline')
    await hub.log('prices').appendMany(numbers(10).map((value) => ({ value })))
    await hub.log('prices').trim({ before: 7 })
    await site.restart()
    await world.until(async () => (await summaryOf(hub)).flows[0].missed === 7)
    await world.until(async () => String(valuesOf(await recordsOf(site, 'prices'))) === '7,8,9')
  }))

test('a stream is copied once and in order, through a lost confirmation and crashes', () =>
  linked({ hubs: 3 }, async (world, hubs, [site]) => {
    const [hub] = hubs
    await createStream(hub, 'history', { expiresMs: 600_000 })
    await sendAll(hub.queue('history'), numbers(20))
    await link(world, hub, site, { out: ['queue:history'] })
    await world.until(async () => (await site.queue('history').stats()).records === 20)
    for (const peer of hubs) await world.cut(site, peer, { oneWay: true })
    await sendAll(hub.queue('history'), numbers(20, 20))
    await world.sleep(1_000)
    assert.is((await summaryOf(hub)).flows[0].backlog, 20)
    await Promise.all([...hubs, site].map((peer) => peer.crash('power')))
    await world.heal()
    await Promise.all([...hubs, site].map((peer) => peer.restart()))
    await world.until(async () => (await summaryOf(hub))?.flows[0].backlog === 0)
    assert.is((await hub.queue('history').stats()).records, 40)
    const copies = await drain(site, 'history')
    assert.equal([valuesOf(copies), copies[0].headers['grapevine-expires']], [numbers(40), undefined])
  }))

test("what a stream's retention has removed is counted", () =>
  linked({}, async (world, [hub], [site]) => {
    await createStream(hub, 'history', { expiresMs: 10_000 })
    await link(world, hub, site, { out: ['queue:history'] })
    await site.crash()
    await reaches(world, hub, 'offline')
    await sendAll(hub.queue('history'), numbers(7))
    await world.sleep(120_000)
    await site.restart()
    await hub.queue('history').send(7)
    await world.until(async () => (await summaryOf(hub)).flows[0].missed === 7)
    assert.equal(valuesOf(await drain(site, 'history')), [7])
  }))

test("a new log or topic gets its source's partitions, retention and compaction", () =>
  linked({ hubs: 3 }, async (world, hubs, [site]) => {
    const [hub] = hubs
    const keeping = { retention: { maxAgeMs: 86_400_000 }, compact: true }
    const names = ['new', 'declared', 'used']
    for (const name of names) await site.log(name, { partitions: 4, keyHash: 'murmur2', ...keeping }).create()
    await site.topic('notes').configure(keeping)
    await hub.log('declared').create()
    await link(world, hub, site, { in: [...names.map((name) => `log:${name}`), 'topic:notes'] })
    await hub.log('used').append('own')
    const { grow } = Creation.prototype
    // The first attempt ends between the growth and the settings.
    Creation.prototype.grow = async function (...given) {
      Creation.prototype.grow = grow
      await grow.apply(this, given)
      throw new FlowBlocked('the test has ended the attempt')
    }
    for (const name of names) for (const n of numbers(8)) await site.log(name).append(n, { key: `key ${n}` })
    await site.topic('notes').publish(1, { key: 'k' })
    await world.sleep(10_000)
    await Promise.all(hubs.map((peer) => peer.restart()))
    const placesOf = async (peer) => (await recordsOf(peer, 'new')).map(({ key, partition }) => [key, partition])
    assert.equal(await placesOf(hub), await placesOf(site))
    assert.equal(await hub.log('new').settings(), await site.log('new').settings())
    assert.equal(await hub.topic('notes').settings(), await site.topic('notes').settings())
    for (const name of ['declared', 'used'])
      assert.equal(
        [(await hub.log(name).status()).state.length, await hub.log(name).settings()],
        [1, { retention: {} }],
      )
  }))

test('retained values that have changed on both sides converge, whatever the clocks say', () =>
  linked({ site: { skewMs: 365 * 86_400_000 } }, async (world, [hub], [site]) => {
    const retain = (peer, name, text) => peer.subjects({ codec: 'text' }).publish(name, text, { retain: true })
    const stateOf = async (peer) =>
      (await peer.subjects({ codec: 'text' }).retained('#')).map(({ subject, value }) => `${subject}: ${value}`).sort()
    await site.subjects().bindLog('changes', 'both')
    for (const name of ['hub-removes', 'site-removes']) await retain(hub, name, 'old')
    await link(world, hub, site, { in: ['subject:#'], out: ['subject:#'] })
    await world.sleep(5_000)
    await world.partition([hub])
    for (const [name, text] of Object.entries({ both: 'site', 'hub-removes': 'site', 'site-removes': '' }))
      await retain(site, name, text)
    for (const [name, text] of Object.entries({ both: 'hub', 'hub-removes': '', 'site-removes': 'hub' }))
      await retain(hub, name, text)
    await Promise.all([hub.restart(), site.restart()])
    await world.heal()
    await world.sleep(30_000)
    for (const peer of [hub, site]) assert.equal(await stateOf(peer), ['both: site', 'hub-removes: site'])
    assert.is((await recordsOf(site, 'changes', 'readRaw')).length, 2)

    const subscription = site.subjects({ codec: 'text' }).subscribe('quiet')
    await subscription.ready
    const seen = collect(subscription)
    for (const text of ['1', '2', '']) await retain(site, 'quiet', text)
    await world.sleep(5_000)
    assert.equal(valuesOf(seen), ['1', '2', ''])
  }))

test('a flow that is added again continues, and holds nothing meanwhile', () =>
  linked({}, async (world, [hub], [site]) => {
    const flows = { in: ['topic:in', 'log:in'], out: ['topic:out', 'log:out'] }
    const send = async (n) => {
      await Promise.all([site.topic('in').publish(n), site.log('in').append(n)])
      await Promise.all([hub.topic('out').publish(n), hub.log('out').append(n)])
      await world.sleep(10_000)
    }
    await link(world, hub, site, flows)
    await send(0)
    await hub.links.configure('shop', { in: [], out: [] })
    await send(1)
    assert.equal((await hub.inventory()).subscriptions, [])
    // A new log has no positions, so it shows what the source sends.
    await Promise.all([hub.log('in').delete(), site.log('out').delete()])
    await Promise.all([hub.crash('power'), site.crash('power')])
    await Promise.all([hub.restart(), site.restart()])
    await hub.links.configure('shop', flows)
    await world.sleep(20_000)
    await send(2)
    for (const [name, peer] of Object.entries({ in: hub, out: site })) {
      assert.equal(valuesOf(await peer.read(name)), [0, 1, 2])
      assert.equal(valuesOf(await recordsOf(peer, name)), [1, 2])
    }
    const next = await world.addPeer({ cluster: 'next' })
    await link(world, hub, next, flows)
    await world.sleep(10_000)
    for (const all of [await next.read('out'), await recordsOf(next, 'out')]) assert.equal(valuesOf(all), [0, 1, 2])
  }))

test("a new link does not continue at the place of a deleted link's flow", () =>
  linked({}, async (world, [hub], [site]) => {
    const flows = { out: ['log:prices'] }
    await link(world, hub, site, flows)
    await hub.log('prices').append(0)
    await world.sleep(10_000)
    await hub.links.configure('shop', { out: [] })
    await hub.links.delete('shop')
    const next = await world.addPeer({ cluster: 'next' })
    await link(world, hub, next, flows)
    await world.sleep(10_000)
    assert.equal(valuesOf(await recordsOf(next, 'prices')), [0])
  }))

test('a flow of subjects that is added again continues', () =>
  linked({ hubs: 2 }, async (world, [hub], [site]) => {
    const flows = { in: ['subject:in/#'], out: ['subject:out/#'] }
    const seen = []
    for (const [peer, filter] of [
      [hub, 'in/#'],
      [site, 'out/#'],
    ]) {
      const subscription = peer.subjects().subscribe(filter)
      await subscription.ready
      seen.push(collect(subscription))
    }
    const send = async (n, options) => {
      await Promise.all([site.subjects().publish('in/a', n, options), hub.subjects().publish('out/a', n, options)])
      await world.sleep(10_000)
    }
    await link(world, hub, site, flows)
    await send(0, { retain: true })
    await hub.links.configure('shop', { in: [], out: [] })
    await world.sleep(5_000)
    await send(1)
    await world.sleep(60_000)
    assert.equal(seen.map(valuesOf), [[0], [0]])
    await hub.links.configure('shop', flows)
    await send(2)
    assert.equal(seen.map(valuesOf), [numbers(3), numbers(3)])
  }))

test('a removed flow of subjects keeps its messages only for a while, and only for its link', () =>
  linked({ limitMs: 2 * limits.meshLinkParkedMs }, async (world, [hub]) => {
    const sessions = async () => (await hub.subjects().subscribers()).length
    const addAndRemove = async () => {
      await hub.links.configure('shop', { out: ['subject:a'] })
      await hub.links.configure('shop', { out: [] })
      assert.is(await sessions(), 1)
    }
    await addAndRemove()
    await hub.links.delete('shop')
    assert.is(await sessions(), 0)
    await addAndRemove()
    await hub.crash()
    await world.sleep(limits.meshLinkParkedMs)
    await hub.restart()
    await world.until(async () => (await sessions()) === 0)
  }))

test('retention that overtakes the flow of a topic is counted', () =>
  linked({}, async (world, [hub], [site]) => {
    const topic = hub.topic('prices')
    const publishAndLose = async (values) => {
      for (const n of values) await topic.publish(n)
      await world.sleep(300_000)
    }
    await topic.configure({ retention: { maxAgeMs: 10_000 } })
    await publishAndLose([0, 1])
    await link(world, hub, site, { out: ['topic:prices'] })
    await publishAndLose([2])
    assert.is((await summaryOf(hub)).flows[0].missed, undefined)
    await site.crash()
    await reaches(world, hub, 'offline')
    await publishAndLose([3, 4, 5])
    assert.is((await summaryOf(hub)).flows[0].missed, 3)
    await Promise.all([hub.restart(), site.restart()])
    await reaches(world, hub, 'connected')
    await hub.topic('prices').publish(6)
    await world.sleep(2_000)
    assert.equal([valuesOf(await site.read('prices')).at(-1), (await summaryOf(hub)).flows[0].missed], [6, 3])
  }))

test('a rate limit slows a link, and loses nothing', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, { in: ['queue:orders'], bytesPerSecond: 10_000 })
    const noise = () => Buffer.from(numbers(1_000).map(() => 256 * world.random())).toString('base64')
    await sendAll(site.queue('orders'), numbers(400).map(noise))
    await world.sleep(20_000)
    const { records } = await hub.queue('orders').stats()
    assert.ok(records > 100 && records < 300, String(records))
    assert.is((await drain(hub, 'orders')).length, 400)
  }))

test('other peers take a link over on both sides, in order', () =>
  linked({ hubs: 3, sites: 3 }, async (world, hubs, sites) => {
    await createQueue(sites[0].queue('orders'))
    await link(world, hubs[0], sites[0], { in: ['queue:orders'], bytesPerSecond: 2_000 })
    await sendAll(sites[0].queue('orders'), numbers(5_000))
    for (const peers of [sites, hubs, sites]) {
      await world.sleep(3_000)
      const { peer: id } = await summaryOf(peers[0])
      const owner = peers.find((peer) => peer.id === id)
      await owner.crash('power')
      const other = peers.find(({ running }) => running)
      await world.until(async () => ![undefined, id].includes((await summaryOf(other)).peer))
      await owner.restart()
    }
    await hubs[0].links.configure('shop', { bytesPerSecond: null })
    const values = valuesOf(await drain(hubs[1], 'orders', 40_000))
    assert.equal(values, numbers(5_000))
  }))

test('a binding stores the subjects in its log once, through failovers', () =>
  linked({ hubs: 3, sites: 0 }, async (world, peers) => {
    await peers[0].log('readings', { partitions: 4 }).create()
    await peers[0].subjects().bindLog('readings', 'a/#', { where: 'n >= 0' })
    await peers[1].subjects().bindLog('readings', 'a/+')
    assert.equal((await peers[2].subjects().logBindings()).map(({ filter }) => filter).sort(), ['a/#', 'a/+'])
    for (const [round, peer] of peers.entries()) {
      const other = peers[(round + 1) % 3]
      await Promise.all(
        numbers(50, 50 * round).map((n) => other.subjects().publish(`a/${n % 5}`, n, { headers: { n: '1' } })),
      )
      await peer.crash()
      await world.sleep(20_000)
      await peer.restart()
    }
    await peers[0].subjects().unbindLog('readings', 'a/+')
    await peers[0].subjects().publish('a/1', 'unwanted')
    await world.sleep(10_000)
    const records = await recordsOf(peers[0], 'readings')
    assert.equal(
      valuesOf(records).sort((a, b) => a - b),
      numbers(150),
    )
    assert.equal(
      valuesOf(records.filter(({ key }) => key === 'a/1')),
      numbers(30).map((n) => 5 * n + 1),
    )
    await peers[0].log('readings').delete()
    await world.until(async () => (await peers[1].subjects().subscribers()).length === 0)
  }))

test('a binding is made although its forwarder on another peer takes the session meanwhile', () =>
  linked({ hubs: 3, sites: 0, hub: { production: true } }, async (world, peers) => {
    for (const [at, peer] of peers.entries())
      await world.link(peer, peers[(at + 1) % 3], { delayMs: 60, jitterMs: 200 })
    await Promise.all(numbers(12).map((n) => peers[n % 3].subjects().bindLog(`log-${n % 6}`, `a/${n}`)))
    await peers[0].subjects().publish('a/7', 7)
    await world.until(async () => (await recordsOf(peers[0], 'log-1')).length === 1)
  }))

test('a binding that cannot store is a trouble of the peer, until it is removed', () =>
  linked({ sites: 0 }, async (world, [peer]) => {
    const troubles = async () => JSON.stringify((await peer.status()).troubles)
    await peer.subjects().bindLog('readings', 'a')
    await peer.log('readings').terminate()
    await peer.subjects().publish('a', 1)
    await world.until(async () => (await troubles()).includes('log readings is terminated'))
    await peer.subjects().unbindLog('readings', 'a')
    await world.until(async () => (await troubles()) === '[]')
  }))

test.run()
