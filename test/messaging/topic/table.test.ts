import * as assert from 'uvu/assert'
import type { Peer, Table, TableChange } from '../../../node/base/types.ts'
import { connectPeer, isError, startGateway } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { peerOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('topic')
const sorted = <T>(table: Table<T>) => [...table].sort()

test('all peers have the same table after a partition, also one that joins later', () =>
  simulate({ peers: 5, seed: 7 }, async (world) => {
    const [a, b, c, d, e] = world.peers
    const tables = await Promise.all(world.peers.map((peer) => peer.topic<number>('prices').table()))
    await a.publish('prices', 3, { key: 'milk' })
    await world.partition([a, b], [c, d, e])
    await c.publish('prices', 9, { key: 'tea' })
    await c.publish('prices', null, { key: 'milk' })
    await world.sleep(1_000)
    await a.publish('prices', 10, { key: 'tea' })
    await world.heal()
    await world.converged()
    await world.sleep(100)
    for (const table of tables) assert.equal(sorted(table), [['tea', 10]])
    const late = await world.addPeer({ name: 'late' })
    assert.equal(sorted(await late.topic<number>('prices').table()), [['tea', 10]])
  }))

test('a table has everything that is there when it opens, however much that is', () =>
  simulate({ peers: [{}, {}, { keep: 0 }], seed: 3 }, async (world) => {
    const [a, , c] = world.peers
    await c.crash()
    const all = Array.from({ length: 30_000 }, (_, i) => ({ key: `k${i % 3_000}`, value: i }))
    await a.topic('prices').publishMany(all)
    await c.restart()
    await world.connected()
    const table = await c.topic<number>('prices').table()
    assert.is(table.size, 3_000)
    assert.is(table.get('k7'), 27_007)
  }))

async function next<T>(changes: AsyncIterator<TableChange<T>>): Promise<[string, T | undefined]> {
  const { value } = await changes.next()
  return [value.key, value.value]
}

async function tells(peer: Peer): Promise<void> {
  const prices = peer.topic<number | null>('prices')
  await prices.publish(1, { key: 'tea' })
  await prices.publish(2)
  const table = await prices.table()
  assert.is(table.get('tea'), 1)
  const changes = table.changes()[Symbol.asyncIterator]()
  await prices.publish(5, { key: 'milk' })
  assert.equal(await next(changes), ['milk', 5])
  await prices.publish(null, { key: 'tea' })
  assert.equal(await next(changes), ['tea', undefined])
  assert.equal([table.size, table.has('tea'), [...table.keys()], [...table.values()]], [1, false, ['milk'], [5]])
  // Nobody reads meanwhile.
  for (const price of [6, 7, 8]) await prices.publish(price, { key: 'milk' })
  await until(() => table.get('milk') === 8, 5_000, 'the last price')
  assert.equal(await next(changes), ['milk', 8])
  assert.is(table.isLive, true)
  await table.close()
  assert.equal([table.isLive, await table.ended], [false, undefined])
  assert.is((await changes.next()).done, true)
  assert.is(new Map(table).get('milk'), 8)
}

test('a table tells its changes, of each key the newest', async ({ use }) => tells(await peerOf(use)))

test('a table over the local API does the same', async ({ use }) => {
  const gateway = use(await startGateway({ peer: await peerOf(use) }))
  const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  await tells(remote)
  assert.is((await remote.topic('empty').table()).size, 0)
  assert.is((await refusal(remote.topic('prices.*').table())).code, 'InvalidTopic')
})

test('empty texts and bytes remove keys, and records of another codec spoil only their own', async ({ use }) => {
  const peer = await peerOf(use)
  const names = peer.topic('names', { codec: 'text' })
  for (const [key, value] of Object.entries({ a: 'null', b: 'x', c: '7' })) await names.publish(value, { key })
  await names.publish('', { key: 'b' })
  assert.equal(sorted(await names.table()), Object.entries({ a: 'null', c: '7' }))
  await names.publish('{', { key: 'd' })
  const wrong = await peer.topic('names').table()
  assert.is(wrong.get('c'), 7)
  assert.throws(
    () => wrong.get('d'),
    (error: { code: string }) => error.code === 'CodecFailed',
  )
  const bytes = peer.topic('bytes', { codec: 'bytes' })
  await bytes.publish(new Uint8Array([1]), { key: 'a' })
  await bytes.publish(new Uint8Array([1]), { key: 'b' })
  await bytes.publish(new Uint8Array(0), { key: 'a' })
  assert.equal([...(await bytes.table())], [['b', new Uint8Array([1])]])
})

test('a table ends with its topic, and with its peer', async ({ use }) => {
  const peer = await peerOf(use)
  const prices = peer.topic('prices')
  await prices.publish(1, { key: 'tea' })
  const table = await prices.table()
  const deleted = table.changes()[Symbol.asyncIterator]()
  const waiting = refusal(deleted.next())
  await prices.delete()
  assert.is((await waiting).code, 'TopicDeleted')
  assert.ok(isError(await table.ended, 'TopicDeleted'))
  assert.is(table.isLive, false)
  for (const read of [() => table.get('tea'), () => table.has('tea'), () => table.size, () => [...table]])
    assert.throws(read, (error: unknown) => isError(error, 'TopicDeleted'))
  await peer.topic('others').publish(2, { key: 'milk' })
  const others = await peer.topic('others').table()
  const open = others.changes()[Symbol.asyncIterator]()
  await peer.close()
  assert.ok(isError(await others.ended, 'PeerClosed'))
  assert.equal([others.isLive, others.get('milk')], [false, 2])
  assert.is((await open.next()).done, true)
  assert.is((await refusal(peer.topic('others').table())).code, 'PeerClosed')
})

test('a table over the local API says that its connection is lost, and fails when the client gives up', async ({
  use,
}) => {
  const peer = await peerOf(use)
  await peer.topic('prices').publish(1, { key: 'tea' })
  const gateway = use(await startGateway({ peer }))
  const remote = use(await connectPeer({ api: gateway.address, token: gateway.token, patienceMs: 500 }))
  const table = await remote.topic('prices').table()
  await gateway.close()
  await until(() => !table.isLive, 10_000, 'the table to notice')
  assert.ok(isError(await table.ended, 'ApiFailed'))
  assert.throws(
    () => table.get('tea'),
    (error: unknown) => isError(error, 'ApiFailed'),
  )
})

/** One peer keeps 3,000 keys, and the other peer keeps nothing. */
async function withOneKeeper(
  story: (world: SimulatedWorld, keeper: SimulatedPeer, reader: SimulatedPeer) => Promise<void>,
) {
  await simulate({ peers: [{}, { keep: 0, role: 'guest' }] }, async (world) => {
    const [keeper, reader] = world.peers as [SimulatedPeer, SimulatedPeer]
    const noise = () => Array.from({ length: 20 }, () => world.random()).join()
    for (let at = 0; at < 3_000; at += 100) {
      const rows = Array.from({ length: 100 }, (_, i) => ({ key: `k${at + i}`, value: noise() }))
      await keeper.topic('prices').publishMany(rows)
    }
    await world.sleep(5_000)
    await story(world as SimulatedWorld, keeper, reader)
  })
}

test('a table is refused, not empty, while the only keeper is silent', () =>
  withOneKeeper(async (world, keeper, reader) => {
    await keeper.pause()
    for (let tries = 0; tries < 2; tries++) {
      const { code, data } = await refusal(reader.topic('prices').table())
      assert.equal([code, data], ['ReadTimeout', { topic: 'prices', waitingFor: [keeper.id] }])
    }
    await keeper.resume()
    await world.connected()
    assert.is((await reader.topic('prices').table()).size, 3_000)
  }))

test('a table is refused, not short of keys, when the only keeper dies while it sends', () =>
  withOneKeeper(async (world, keeper, reader) => {
    await world.link(keeper, reader, { bytesPerSecond: 100_000 })
    const refused = refusal(reader.topic('prices').table())
    await world.sleep(2_000)
    await keeper.crash()
    assert.is((await refused).code, 'ReadTimeout')
    assert.is((await refusal(reader.topic('prices').table())).code, 'ReadTimeout')
  }))

test('a table waits for a keeper that is slow', () =>
  withOneKeeper(async (world, keeper, reader) => {
    await keeper.pause()
    const opening = reader.topic('prices').table()
    await world.sleep(7_000)
    await keeper.resume()
    assert.is((await opening).size, 3_000)
  }))

test('a new peer that cannot reach the peers it joins refuses a table', () =>
  withOneKeeper(async (world, keeper, reader) => {
    await world.partition([keeper, reader])
    const late = await world.addPeer()
    assert.is((await refusal(late.topic('prices').table())).code, 'ReadTimeout')
  }))

test('a keeper answers from its own copy when the others are gone', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await b.publish('prices', 3, { key: 'milk' })
    await world.converged()
    await b.crash('power')
    assert.equal(sorted(await a.topic('prices').table()), [['milk', 3]])
    await c.crash('power')
    await a.restart()
    assert.equal(sorted(await a.topic('prices').table()), [['milk', 3]])
  }))

test.run()
