/** Links and the bindings of subjects to logs in definitions. */
import * as assert from 'uvu/assert'
import { applyDefinitions, definitionsOf } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('definitions of forwarding')
const shop = { name: 'shop', in: ['subject:shops/{link}/#'], out: ['log:news'], bytesPerSecond: 50_000 }
const binding = { filter: 'shops/#', log: 'readings', selector: 'level > 2' }
const definitions = { logs: [{ name: 'readings' }], subjectLogBindings: [binding], links: [shop] }
const changesOf = async (peer, definitions) => (await applyDefinitions({ peer, definitions })).changes

test('an export has the settings of links, but no invite and no group of a link', async ({ use }) => {
  const [hub, copy] = [await peerOf(use, { linkListen: ['/ip4/127.0.0.1/tcp/0'] }), await peerOf(use)]
  await changesOf(hub, definitions)
  await hub.links.invite('shop')
  const exported = await definitionsOf(hub)
  assert.equal(exported, { format: 2, ...definitions, logs: [{ name: 'news' }, { name: 'readings' }] })
  assert.equal(await changesOf(hub, exported), [])
  await changesOf(copy, exported)
  assert.equal(await definitionsOf(copy), exported)

  const [change] = await changesOf(hub, { links: [{ name: 'shop', out: [], bytesPerSecond: null }] })
  assert.equal(change.fields, ['out', 'bytesPerSecond'])
  assert.equal((await definitionsOf(hub)).links, [{ name: 'shop', in: shop.in }])
})

test('a mistake in a link or a binding is located, and changes nothing', async ({ use }) => {
  const peer = await peerOf(use)
  await changesOf(peer, { links: [shop] })
  const before = await definitionsOf(peer)
  for (const [mistake, option] of [
    [{ links: [{ name: 'a b', in: ['queue:a'] }] }, 'links[0].name'],
    [{ links: [{ name: 'a', out: ['orders'] }] }, 'links[0].out'],
    [{ links: [{ name: 'a' }] }, 'links[0].in'],
    [{ links: [{ name: 'shop', namespace: 'other' }] }, 'links[0].namespace'],
    [{ subjectLogBindings: [binding] }, 'subjectLogBindings[0].log'],
  ]) {
    const error = await changesOf(peer, { queues: [{ name: 'jobs' }], ...mistake }).catch((error) => error)
    assert.is(error.data?.option, option)
  }
  assert.equal(await definitionsOf(peer), before)
})

test.run()
