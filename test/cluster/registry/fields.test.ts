/** Concurrent changes of different settings all take effect. */
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { on, withMesh } from '../claim/mesh.ts'
import { lower, Registries } from './registries.ts'

const test = suite('registry')

async function sitesOf(use, count) {
  const all = use(new Registries())
  const sites = await Promise.all(Array.from({ length: count }, () => all.start()))
  const meet = async (some = sites) => {
    for (const [at, site] of some.slice(1).entries()) all.connect(some[at], site)
    await (some === sites ? all.agree() : all.pass(1_000))
    for (const site of some) all.disconnect(site)
  }
  return { all, sites, meet }
}

const change = ({ topics }, fields) => topics.configure('t', { ...topics.settings('t'), ...fields })

test('each field ends with its latest change, in whichever order the peers meet', async ({ use }) => {
  const step = fc.record({
    at: fc.nat(2),
    key: fc.constantFrom('keep', 'maxRecords', 'a', 'b', '__proto__'),
    isRemoval: fc.boolean(),
    meets: fc.option(fc.nat(2)),
  })
  const story = async (steps) => {
    const { all, sites, meet } = await sitesOf(use, 3)
    const expected = new Map()
    const read = ({ registry }) => JSON.parse(registry.get('topic/t')?.value ?? '{}')
    const flat = ({ properties, ...others }) => new Map(Object.entries({ ...others, ...properties }))
    for (const [count, { at, key, isRemoval, meets }] of steps.entries()) {
      const [site, isOwn] = [sites[at], key === 'keep' || key === 'maxRecords']
      const [known, value] = [read(site), isRemoval ? undefined : isOwn ? count + 1 : `${count}`]
      if (flat(known).get(key) !== value) expected.set(key, value)
      const fields = isOwn ? { [key]: value } : { properties: { ...known.properties, [key]: value } }
      await site.topics.configure('t', { ...known, ...fields })
      await all.pass(10)
      if (meets !== null && meets !== at) await meet([site, sites[meets]])
    }
    await meet()
    const sorted = (map) => [...map].filter(([, value]) => value !== undefined).sort()
    for (const site of sites) assert.equal([sorted(flat(read(site))), site.alerts], [sorted(expected), []])
  }
  await fc.assert(fc.asyncProperty(fc.array(step, { maxLength: 12 }), story), { seed: 1, numRuns: 60 })
})

test('a write of an earlier release replaces the fields that changed before it, but no later change', async ({
  use,
}) => {
  const { all, sites, meet } = await sitesOf(use, 3)
  await change(sites[0], { keep: 1 })
  await all.pass(10)
  await sites[1].registry.put('topic/t', '{"maxBytes":2}')
  await all.pass(10)
  await change(sites[2], { maxRecords: 3 })
  await meet()
  for (const { topics } of sites) assert.equal(topics.settings('t'), { maxBytes: 2, maxRecords: 3 })
})

test('a merge brings back neither a deleted topic nor its settings', async ({ use }) => {
  const { all, sites, meet } = await sitesOf(use, 3)
  const [a, b, c] = sites
  await change(a, { keep: 1 })
  await change(b, { maxBytes: 2 })
  await all.pass(10)
  await c.topics.delete('t')
  await all.pass(10)
  await meet([a, b])
  assert.equal(a.topics.settings('t'), { keep: 1, maxBytes: 2 })
  await meet([b, c])
  assert.ok(b.topics.isDeleted('t'))
  await change(c, { maxRecords: 3 })
  await meet()
  for (const { topics } of sites) assert.equal(topics.settings('t'), { maxRecords: 3 })
})

test('two declarations of a new queue are not mixed', async ({ use }) => {
  const { all, sites, meet } = await sitesOf(use, 2)
  await sites[0].queues.set('q', 'amqp', '{}', ['rules', '{"expiresMs":1}'])
  await all.pass(10)
  await sites[1].queues.set('q', 'amqp', '{}', ['rules', '{"maxLength":2}'])
  await meet()
  for (const { queues } of sites) assert.is(queues.get('q', 'rules'), '{"maxLength":2}')
})

for (const [more, keep] of [
  [0, 1],
  [1, undefined],
])
  test(`a concurrent change is ${keep ? 'kept at' : 'lost above'} the limit on changed fields`, async ({ use }) => {
    lower(use, { registryFieldsMax: 3 })
    const { all, sites, meet } = await sitesOf(use, 2)
    await change(sites[0], { keep: 1 })
    for (let at = 0; at < 3 + more; at++) {
      await all.pass(10)
      await change(sites[1], { properties: { ...sites[1].topics.settings('t').properties, [at]: 'x' } })
    }
    await meet()
    for (const { topics } of sites) assert.is(topics.settings('t').keep, keep)
  })

for (const where of ['one peer', 'two peers at once'])
  test(`changes of topics, logs, queues, namespaces and tenants through ${where} all take effect`, () =>
    withMesh(3, async ({ world, hosts: [a, b] }) => {
      await on(a, (peer) =>
        Promise.all([peer.namespaces.create('n'), peer.tenants.create('t'), peer.log('l').create()]),
      )
      await on(a, (peer) => peer.queue('q').send(1))
      await world.sleep(2_000)
      const changeAll = (host, retention, rules, quota) =>
        on(host, (peer) =>
          Promise.all([
            peer.topic('t').configure({ retention }),
            peer.log('l').configure({ retention }),
            peer.queue('q').configure(rules),
            peer.namespaces.configure('n', quota),
            peer.tenants.configure('t', quota),
          ]),
        )
      await Promise.all([
        changeAll(a, { maxAgeMs: 3_600_000 }, { delayMs: 1 }, { maxQueues: 1 }),
        changeAll(where === 'one peer' ? a : b, { maxBytes: 1e9 }, { backoffMs: 2 }, { maxConnections: 2 }),
      ])
      await world.sleep(10_000)
      const [retention, quota] = [
        { maxAgeMs: 3_600_000, maxBytes: 1e9 },
        { maxQueues: 1, maxConnections: 2 },
      ]
      for (const host of world.peers)
        assert.equal(
          await on(host, async (peer) => [
            (await peer.topic('t').settings()).retention,
            (await peer.log('l').settings()).retention,
            await peer.queue('q').configure({}),
            (await peer.namespaces.get('n')).quota,
            (await peer.tenants.get('t')).quota,
          ]),
          [retention, retention, { delayMs: 1, backoffMs: 2 }, quota, quota],
        )
    }))

test('concurrent changes inside a JSON text all take effect, and the text stays a text', async ({ use }) => {
  const { all, sites, meet } = await sitesOf(use, 2)
  const put = ({ registry }, tags) =>
    registry.put('other/a', JSON.stringify({ about: JSON.stringify({ tags }) }), 0, {
      fields: { maps: ['about', 'tags'] },
    })
  await put(sites[0], { old: '1', kept: '1' })
  await meet()
  await put(sites[0], { kept: '1', a: '1' })
  await all.pass(10)
  await put(sites[1], { old: '1', kept: '1', b: '1' })
  await meet()
  for (const { registry } of sites)
    assert.equal(JSON.parse(JSON.parse(registry.get('other/a').value).about), { tags: { kept: '1', a: '1', b: '1' } })
})

test.run()
