import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { simulate } from '../../../sim/index.ts'
import { addressesOf, friendly, peerOf, peerOn, valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { fakeFriendOf, sealed, topic } from './fake-friend.ts'

const test = suite('sync')

test('a batch that a friend could not send is fetched again, though later ones arrived', async ({ use }) => {
  const peer = await peerOf(use, { carry: [topic] })
  const subscription = use(peer.topic<string>(topic).subscribe({ from: 'earliest' }))
  const fake = await fakeFriendOf(use, peer)
  const writer = fake.feed()
  const [first, second, third] = ['first', 'second', 'third'].map((value) => sealed(writer, value)) as [
    ReturnType<typeof sealed>,
    ReturnType<typeof sealed>,
    ReturnType<typeof sealed>,
  ]
  await fake.gives(first)
  // The first of two wants brings nothing, as if a disk were damaged.
  const early = await fake.offered(second)
  const late = await fake.offered(third)
  assert.is(late.from, 3)
  fake.send({ type: 'end', id: early.id, reason: 'unknown', base: 0 })
  fake.answer(late.id, third)
  const again = await until(async () => {
    fake.offer(third.head.feed, 3, third.head.hash)
    return fake.heard.find((frame) => frame.type === 'want' && frame.from === 2 && frame.id !== early.id)
  }, 8_000)
  assert.is(again?.type, 'want')
  if (again?.type !== 'want') return
  fake.send({ type: 'batch', id: again.id, head: second.head.bytes, body: second.body })
  fake.answer(again.id, third)
  assert.equal(await valuesOf(subscription, 3), ['first', 'second', 'third'])
})

test('a first batch that the only friend lost to damage is waited for, not skipped', async ({ use }) => {
  const [annDisk, catDisk] = [memoryDisk(), memoryDisk()]
  const ann = await peerOn(use, { disk: annDisk })
  const cat = await peerOn(use, { disk: catDisk }, { join: await addressesOf(ann) })
  await friendly(cat)
  for (const value of ['first', 'second', 'third']) await ann.topic('orders').publish(value, { confirm: 1 })
  await cat.close()
  await ann.close()

  const [name] = await annDisk.list('topics/orders')
  const file = await annDisk.open(`topics/orders/${name}`)
  await file.write([Buffer.from('damage')], 100)
  await file.close()
  const again = await peerOn(use, { disk: annDisk }, { carry: ['orders'] })
  const ben = await peerOn(use, {}, { join: await addressesOf(again) })
  const subscription = use(ben.topic<string>('orders').subscribe({ from: 'earliest' }))
  await friendly(ben)
  // Longer than the wait for removed batches.
  await new Promise((resolve) => setTimeout(resolve, 1.5 * limits.gapPatienceMs))
  await peerOn(use, { disk: catDisk }, { carry: ['orders'], join: await addressesOf(again) })
  assert.equal(await valuesOf(subscription, 3), ['first', 'second', 'third'])
})

test('a new peer does not wait for records that all others have removed', () =>
  simulate({ peers: 2 }, async (world) => {
    const [ann] = world.peers
    await ann.topic('orders').configure({ retention: { maxRecords: 1_000 } })
    for (let i = 0; i < 5; i++) {
      await ann.topic('orders').publishMany(Array.from({ length: 500 }, (_, at) => ({ value: i * 500 + at })))
      await world.sleep(2_500)
    }
    await world.sleep(5_000)
    const cat = await world.addPeer({ carry: ['orders'] })
    const read = async () => (await cat.read('orders')).length
    await world.until(async () => (await read()) >= 1_000, { withinMs: 1_000, what: 'the new peer has the records' })
    assert.ok((await read()) < 2_500, 'the oldest were removed')
  }))

test('a batch that is lost for good does not hold back later ones for ever', () =>
  simulate({ peers: 1 }, async (world) => {
    const [ann] = world.peers
    for (let i = 0; i < 9; i++) await ann.publish('orders', i, { confirm: 0 })
    await ann.crash()
    assert.ok(await ann.corrupt())
    await ann.restart()
    const ben = await world.addPeer({ carry: ['orders'] })
    await world.sleep(limits.lostWaitMs - 10_000)
    assert.ok((await ben.read('orders')).length < 8)
    await world.sleep(20_000)
    assert.is((await ben.read('orders')).length, 8)
  }))

test('the wait for a repair begins when a friend can be asked, whatever the clock says', () =>
  simulate({ peers: 1 }, async (world) => {
    const [ann] = world.peers
    const ben = await world.addPeer({ carry: ['orders'] })
    await world.connected()
    for (let i = 0; i < 9; i++) await ann.publish('orders', i, { confirm: 1 })
    await ben.crash()
    await ann.crash()
    assert.ok(await ann.corrupt())
    await ann.restart()
    await world.sleep(limits.lostWaitMs)
    await ann.setClock(limits.lostWaitMs)
    const cat = await world.addPeer({ carry: ['orders'] })
    await world.sleep(10_000)
    await ben.restart()
    await world.sleep(30_000)
    assert.is((await cat.read('orders')).length, 9)
  }))

test.run()
