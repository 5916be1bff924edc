/** Who may use a link, and for which flows. */
import * as assert from 'uvu/assert'
import { decodeLinkInvite, encodeLinkInvite } from '../../../node/broker/link/entries.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { drain, link, linked, numbers, reaches, recordsOf, summaryOf, valuesOf } from './kit.ts'

const test = suite('link admission')
const orders = { in: ['queue:orders'] }
const problemOf = async (peer) => (await summaryOf(peer)).problem

test("a site's disk has nothing of the hub beyond its flows", () =>
  linked({ hubs: 3 }, async (world, [hub], [site]) => {
    await hub.users.add('marker-user', { password: 'marker-password' })
    await hub.queue('marker-queue').send('marker-message')
    await hub.publish('marker-topic', 'marker-record')
    await hub.subjects().publish('marker/subject', 'marker-retained', { retain: true })
    await hub.links.invite('marker-link', { in: ['queue:marker-flow'] })
    await hub.publish('prices', 'a-wanted-price')
    await link(world, hub, site, { ...orders, out: ['topic:prices', 'subject:a/#'] })
    assert.equal(valuesOf(await site.read('prices', { idleMs: 30_000 })), ['a-wanted-price'])
    const textOf = async (peer) => {
      const { files, state } = await peer.backUp()
      const parts = [...files, ...state].flat(2)
      return parts.map((part) => Buffer.from(part).toString('latin1')).join('\n')
    }
    const [own, hubs] = [await textOf(site), await textOf(hub)]
    assert.match(own, 'a-wanted-price')
    for (const marker of ['marker-user', 'marker-queue', 'marker-link']) assert.match(hubs, marker)
    for (const marker of ['marker', hub.id]) assert.not.match(own, marker)
    assert.equal([await site.users.list(), (await site.peers()).length, (await hub.peers()).length], [[], 1, 3])
  }))

test('an invite admits one site, and expires', () =>
  linked({ hubs: 3 }, async (world, [hub], [site]) => {
    const [second, third] = [await world.addPeer({ cluster: 'b' }), await world.addPeer({ cluster: 'c' })]
    const { invite } = await hub.links.invite('shop', orders)
    await Promise.all([site, second].map((peer) => peer.links.join(invite)))
    await world.sleep(20_000)
    const states = await Promise.all([site, second].map((peer) => summaryOf(peer)))
    assert.equal(states.map(({ state }) => state).sort(), ['connected', 'refused'])
    assert.match(states.find(({ state }) => state === 'refused').problem, 'another site has used the invite')

    const late = await hub.links.invite('shop', { expiresMs: 1_000 })
    await world.sleep(2_000)
    await third.links.join(late.invite)
    await reaches(world, third, 'refused')
    assert.match(await problemOf(third), 'expired')
    assert.is((await summaryOf(hub)).state, 'connected')
  }))

test('a ticket opens no other link', () =>
  linked({}, async (world, [hub], [site]) => {
    await hub.links.invite('shop', orders)
    const { invite } = await hub.links.invite('kiosk', { in: ['queue:other'] })
    await site.links.join(encodeLinkInvite({ ...decodeLinkInvite(invite), link: 'shop' }))
    await reaches(world, site, 'refused')
    assert.ok(hub.history.some(({ type, user }) => type === 'login-refused' && user === 'shop'))
  }))

test('a deleted link locks its site out, which keeps its messages for a new invite', () =>
  linked({ hubs: 3 }, async (world, [hub], [site]) => {
    await link(world, hub, site, orders)
    await hub.links.delete('shop')
    await reaches(world, site, 'refused')
    await site.queue('orders').send(1)
    await hub.links.configure('shop', orders)
    await world.sleep(30_000)
    assert.equal([(await summaryOf(site)).state, await drain(hub, 'orders')], ['refused', []])
    await link(world, hub, site, orders)
    assert.equal(valuesOf(await drain(hub, 'orders')), [1])
  }))

test('a new invite gives the link to another site', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, orders)
    await site.queue('orders').send('old')
    assert.equal(valuesOf(await drain(hub, 'orders')), ['old'])
    const next = await world.addPeer({ cluster: 'next' })
    await link(world, hub, next, orders)
    await reaches(world, site, 'refused')
    for (const peer of [site, next]) await peer.queue('orders').send(peer.name)
    assert.equal(valuesOf(await drain(hub, 'orders')), [next.name])
  }))

test('a site that replaces another gets all copies, but a site that is invited again gets none twice', () =>
  linked({ hubs: 3 }, async (world, [hub], [site]) => {
    const flows = { out: ['log:catalog', 'topic:prices', 'subject:a/#'] }
    await link(world, hub, site, flows)
    await Promise.all([hub.log('catalog').append(1), hub.publish('prices', 1)])
    await hub.subjects().publish('a/price', 1, { retain: true })
    const holds = async (peer) => {
      await world.sleep(10_000)
      const all = [recordsOf(peer, 'catalog'), peer.read('prices'), peer.subjects().retained('a/#')]
      assert.equal((await Promise.all(all)).map(valuesOf), [[1], [1], [1]])
    }
    await holds(site)
    await link(world, hub, site, flows)
    await holds(site)
    const next = await world.addPeer({ cluster: 'next' })
    await link(world, hub, next, flows)
    await holds(next)
  }))

test('a log that flows again stores no record twice', () =>
  linked({}, async (world, [hub], [site]) => {
    const flows = { in: ['log:sales', 'queue:orders'] }
    const passes = async (n) => {
      await site.log('sales').append(n)
      await world.sleep(10_000)
      assert.equal(valuesOf(await recordsOf(hub, 'sales')), numbers(n + 1))
    }
    await link(world, hub, site, flows)
    await passes(0)
    await hub.links.configure('shop', orders)
    await world.sleep(5_000)
    await hub.links.configure('shop', flows)
    await passes(1)
    for (const peer of [hub, site]) await peer.links.delete('shop')
    await link(world, hub, site, flows)
    await passes(2)
  }))

test('a hub without its majority says so on both sides', () =>
  linked({ hubs: 3, hub: { production: true } }, async (world, [hub, ...others], [site]) => {
    await link(world, hub, site, orders)
    for (const peer of others) await peer.crash()
    await world.sleep(5_000)
    await site.restart()
    for (const peer of [site, hub]) await world.until(async () => /majority/.test(await problemOf(peer)))
    assert.is((await summaryOf(site)).state, 'offline')
  }))

test('many first links can be made at once, and a mistyped flow is refused', () =>
  linked({ sites: 0 }, async (_, [hub]) => {
    await Promise.all(numbers(100).map((n) => hub.links.configure(`shop-${n}`, orders)))
    for (const flow of ['queue:a,queue:b', 'queue:{Link}'])
      assert.is((await refusal(hub.links.configure('shop', { in: [flow] }))).code, 'InvalidOption')
  }))

test('the hub narrows a link at once, and widens it only with consent', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, orders)
    await site.queue('private').send('kept')
    await hub.links.configure('shop', { in: ['queue:private'], out: ['queue:commands'] })
    await hub.queue('commands').send('obey')
    await world.sleep(2_000)
    await site.queue('orders').send(1)
    for (const name of ['private', 'orders']) assert.equal(await drain(hub, name), [])
    assert.equal(await drain(site, 'commands'), [])
    for (const peer of [hub, site]) assert.match((await summaryOf(peer)).flows[0].problem, 'link accept')
    await site.links.accept('shop', { in: ['queue:private'] })
    assert.equal([valuesOf(await drain(hub, 'private')), await drain(site, 'commands')], [['kept'], []])
    await site.links.accept('shop', { all: true })
    await hub.links.configure('shop', orders)
    assert.equal([valuesOf(await drain(site, 'commands')), valuesOf(await drain(hub, 'orders'))], [['obey'], [1]])
  }))

test('two sites from one disk lose nothing, and are reported', () =>
  linked({}, async (world, [hub], [site]) => {
    const flows = ['queue:orders', 'log:sales', 'subject:a']
    await hub.subjects().bindLog('readings', 'a')
    await link(world, hub, site, { in: flows })
    const send = (peer, n) =>
      Promise.all([peer.queue('orders').send(n), peer.log('sales').append(n), peer.subjects().publish('a', n)])
    await world.partition([site])
    await send(site, 0)
    const clone = await world.addPeer({ cluster: 'clone', expectPeers: 1 })
    await site.crash()
    await clone.restore(await site.backUp())
    await world.heal()
    await Promise.all([site.restart(), clone.restart()])
    for (const n of numbers(10)) await Promise.all([send(site, 2 * n + 1), send(clone, 2 * n + 2)])
    await world.until(async () => (await summaryOf(hub)).isShared)
    const stored = [await drain(hub, 'orders', 20_000), await recordsOf(hub, 'sales'), await recordsOf(hub, 'readings')]
    for (const all of stored)
      assert.equal(
        valuesOf(all).sort((a, b) => a - b),
        numbers(21),
      )
    await clone.crash()
    await world.until(async () => !(await summaryOf(hub)).isShared)
  }))

test('a site learns of new peers of its hub', () =>
  linked({}, async (world, [first], [site]) => {
    await link(world, first, site, orders)
    await world.addPeer({ cluster: 'hub', isHub: true })
    await world.sleep(5_000)
    await world.cut(first, site)
    await site.restart()
    await site.queue('orders').send(1)
    assert.equal(valuesOf(await drain(first, 'orders', 20_000)), [1])
  }))

test.run()
