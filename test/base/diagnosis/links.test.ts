/** What `doctor` and the metrics say about links. */
import * as assert from 'uvu/assert'
import { findingsOf } from '../../../node/base/diagnosis/diagnosis.ts'
import { link, linked, reaches } from '../../broker/link/kit.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('diagnosis of links')
const flows = (way) => [`queue:q${way}`, `topic:t${way}`, `log:l${way}`, `subject:${way}/a`, `subject:${way}/b`]
const causesOf = (findings) => findings.map(({ cause }) => cause)
const diagnose = async (peer) =>
  findingsOf({ inventory: await peer.inventory(), links: await peer.links.list(), at: 0 })

async function sendToAll(peer, way) {
  await peer.queue(`q${way}`).send(1)
  await peer.topic(`t${way}`).publish(1)
  await peer.log(`l${way}`).append(1)
  await peer.subjects().publish(`${way}/a`, 1)
}

test('a hub and its site are healthy while they are apart, but a forgotten queue is still found', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, { in: flows('in'), out: flows('out') })
    await world.sleep(2_000)
    await world.partition([hub])
    await sendToAll(hub, 'out')
    await sendToAll(site, 'in')
    await world.sleep(300_000)
    for (const peer of [hub, site]) {
      assert.equal(await diagnose(peer), [])
      assert.ok(findingsOf({ inventory: await peer.inventory(), at: 0 }).length >= 3)
    }
    await world.heal()
    await reaches(world, hub, 'connected')
    await world.sleep(120_000)
    assert.match((await diagnose(hub)).map(({ says }) => says).join('\n'), /^Queue qin has 1 message.*no consumer\.$/)
  }))

test('a blocked flow, missed records and a refusal are named', () =>
  linked({}, async (world, [hub], [site]) => {
    await link(world, hub, site, { out: ['log:news'] })
    await hub.links.configure('shop', { in: ['topic:more'] })
    await world.sleep(2_000)
    for (const peer of [hub, site])
      assert.match((await diagnose(peer))[0].says, /cannot forward topic:more to the hub: .*link accept shop/)
    await site.links.accept('shop')
    await world.sleep(2_000)
    assert.equal(await diagnose(hub), [])

    await world.partition([hub])
    await world.sleep(60_000)
    for (const n of [0, 1, 2]) await hub.log('news').append(n)
    await hub.log('news').trim({ partition: 0, before: 2 })
    await world.heal()
    await world.sleep(40_000)
    assert.match((await diagnose(hub))[0].says, 'has missed 2 records of log:news to the site')

    await hub.links.delete('shop')
    await reaches(world, site, 'refused')
    assert.equal(causesOf(await diagnose(site)), ['link-refused'])
  }))

test('a shared key is named, and so is a connected link that stays behind', () => {
  const late = { flow: 'queue:a', direction: 'in', backlog: 5, oldestAgeMs: 600_000 }
  const shop = { name: 'shop', role: 'hub', namespace: '/', state: 'connected', sinceMs: 1_000, flows: [late] }
  const causesWith = (change) => causesOf(findingsOf({ links: [{ ...shop, ...change }], at: 0 }))
  assert.equal(causesWith({}), [])
  assert.equal(causesWith({ sinceMs: 600_000 }), ['link-behind'])
  assert.equal(causesWith({ isShared: true }), ['link-shared'])
})

test('what waits for a link is in the series of the link, and in none that raises an alert', async ({ use }) => {
  const hub = await peerOf(use)
  await hub.links.configure('shop', { in: ['queue:orders'], out: flows('out') })
  await sendToAll(hub, 'out')
  const backlog = 'grapevine_link_backlog_records{link="shop",direction="out"} 4\n'
  await until(async () => (await hub.metrics()).includes(backlog), 20_000, backlog)
  const text = await hub.metrics()
  for (const series of [
    'link_state{link="shop",role="hub",state="invited"} 1',
    'link_stuck{link="shop"} 0',
    'link_missed_records{link="shop",direction="out"} 0',
    'link_oldest_age_seconds{link="shop",direction="out"}',
    'queue_linked{queue="qout"} 1',
  ])
    assert.match(text, `grapevine_${series}`)
  assert.not.match(text, /="link[-/]shop"|queue_linked\{queue="orders"|direction="in"/)
})

test.run()
