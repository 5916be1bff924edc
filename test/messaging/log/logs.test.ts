/** Ordered logs of whole peers on loopback. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import type { LogRecord, Peer } from '../../../node/base/types.ts'
import { addressesOf, codeOf, eventsOf, friendly, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('log')

async function take<T>(records: AsyncIterable<LogRecord<T>>, count: number): Promise<LogRecord<T>[]> {
  const taken: LogRecord<T>[] = []
  for await (const record of records) if (taken.push(record) === count) break
  return taken
}

test('all peers read the same records at the same offsets, whoever appended them', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await peers[0].log('ledger').create()
  const appends = peers.flatMap((peer, at) =>
    Array.from({ length: 20 }, (_, i) => peer.log<string>('ledger').append(`${at}/${i}`)),
  )
  const places = await Promise.all(appends)
  assert.is(new Set(places.map(({ offset }) => offset)).size, 60)
  const logs = await Promise.all(peers.map((peer) => take(peer.log<string>('ledger').read({ from: 'earliest' }), 60)))
  const values = logs.map((log) => log.map(({ offset, value }) => `${offset} ${value}`))
  assert.equal(values[1], values[0])
  assert.equal(values[2], values[0])
  for (const [at, { offset }] of places.entries())
    assert.is(values[0]?.[offset], `${offset} ${Math.floor(at / 20)}/${at % 20}`)
})

test('of rivals that expect the same, one wins', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await peers[0].log('names').create()
  const claim = (peer: Peer, at: number) => codeOf(peer.log<number>('names').append(at, { key: 'admin', expect: null }))
  const codes = await Promise.all([...peers, ...peers].map(claim))
  assert.equal(codes.toSorted(), [...Array(5).fill('Conflict'), 'none'])
  const winner = await peers[0].log<number>('names').latest('admin')
  assert.is(winner?.value, codes.indexOf('none'))
  assert.is(await codeOf(peers[1].log('names').append(7, { key: 'admin', expect: winner?.offset ?? -1 })), 'none')
})

test('a mesh that grows gets more voters, and any one may stop', async ({ use }) => {
  const first = await peerOf(use)
  const log = first.log<number>('growing')
  await log.create()
  const join = await addressesOf(first)
  const second = await peerOf(use, { join })
  await friendly(second)
  await log.append(0)
  await second.close()
  await log.append(1)
  const others = await Promise.all([peerOf(use, { join }), peerOf(use, { join })])
  await until(async () => (await log.status()).state[0]?.voters.length === 3, 10_000, 'three voters')
  await first.close()
  const [other] = others
  assert.is((await other.log<number>('growing').append(2)).offset, 2)
  const records = await take(others[1].log<number>('growing').read({ from: 'earliest' }), 3)
  assert.equal(
    records.map(({ value }) => value),
    [0, 1, 2],
  )
})

test('the largest records are appended through any peer, and nobody is blamed for them', async ({ use }) => {
  const peers = await meshOf(use, 3)
  const events = peers.map(eventsOf)
  const value = 'x'.repeat(15_000_000)
  await peers[0].log('large').create()
  const append = (peer: Peer) => peer.log<string>('large').append(value)
  assert.is(new Set((await Promise.all(peers.map(append))).map(({ offset }) => offset)).size, 3)
  assert.equal(
    events.flat().filter(({ type }) => type === 'misbehaved'),
    [],
  )
  const [last] = await take(peers[2].log<string>('large').read({ from: 2 }), 1)
  assert.is(last?.value.length, value.length)
})

test('each partition has its own order, and a key stays in one', async ({ use }) => {
  const peer = await peerOf(use)
  const log = peer.log<string>('split', { partitions: 4 })
  await log.create()
  const { appended } = await log.appendMany(
    Array.from({ length: 400 }, (_, i) => ({ value: `${i}`, key: `k${i % 10}` })),
  )
  assert.is(appended, 400)
  const last = new Map<string | undefined, [partition: number, value: number]>()
  for (const { key, value, partition } of await take(log.read({ from: 'earliest' }), 400)) {
    const [where, before] = last.get(key) ?? [partition, -1]
    assert.is(partition, where)
    assert.ok(Number(value) > before)
    last.set(key, [partition, Number(value)])
  }
  assert.is(last.size, 10)
})

test('wrong names and options are refused, and so is a log that nobody has made', async ({ use }) => {
  const peer = await peerOf(use)
  assert.is(await codeOf(peer.log('nobody').append(1)), 'NoLog')
  assert.throws(() => peer.log('x', { partitions: 0 }), /partitions/)
  assert.throws(() => peer.log('a b'), /not allowed/)
  const log = peer.log<number>('one')
  await log.create()
  await peer.log('one').create()
  assert.is(await codeOf(peer.log('one', { partitions: 2 }).create()), 'LogConflict')
  assert.is(await codeOf(log.append(1, { partition: 1 })), 'InvalidOption')
  assert.is(await codeOf(log.append(1, { expect: -1 })), 'InvalidOption')
})

test('old records of a log go on all peers, and a reader that wants one is told which is the first', async ({
  use,
}) => {
  const [one, two] = await meshOf(use, 2)
  const log = one.log<number>('recent', { retention: { maxRecords: 5 } })
  await log.create()
  assert.equal(await two.log('recent').settings(), { retention: { maxRecords: 5 } })
  for (let i = 0; i < 20; i++) await log.append(i, { key: `${i}` })
  const first = async (peer: Peer) => (await take(peer.log<number>('recent').read({ from: 'earliest' }), 1))[0]
  for (const peer of [one, two]) {
    await until(async () => (await first(peer))?.offset === 15)
    const error = await take(peer.log('recent').read({ from: 3 }), 1).catch((error) => error)
    assert.equal([error.code, error.data], ['OffsetRemoved', { log: 'recent', partition: 0, offset: 3, first: 15 }])
    assert.is(await peer.log('recent').latest('3'), undefined)
  }
  assert.is((await log.append(20, { key: '3', expect: null })).offset, 20)
  assert.is(await codeOf(log.append(21, { key: '15', expect: null })), 'Conflict')
  assert.equal(await log.configure({ retention: null }), { retention: {} })
})

test('a compacted log keeps the newest record of each key at its offset, also for late peers', async ({ use }) => {
  const first = await peerOf(use)
  const log = first.log<string>('prices', { compact: true })
  await log.create()
  assert.equal(await log.settings(), { retention: {}, compact: true })
  const value = () => randomBytes(6_000).toString('base64')
  // Segments take 1 MiB, and compaction begins with two.
  await log.appendMany(Array.from({ length: 700 }, (_, i) => ({ key: i === 5 ? 'old' : `${i % 50}`, value: value() })))
  const offsetsIn = async (peer: Peer) =>
    (await take(peer.log<string>('prices').read({ from: 'earliest' }), 60)).map(({ offset, key }) => `${offset} ${key}`)
  const isCompacted = async () => {
    await log.append('', { key: '0' })
    return (await offsetsIn(first))[1] !== '1 1'
  }
  await until(isCompacted, 15_000, 'compaction')
  assert.is((await offsetsIn(first))[0], '5 old')
  assert.is((await log.latest('old'))?.offset, 5)
  assert.is(await codeOf(log.append('new', { key: 'old', expect: null })), 'Conflict')
  const late = await peerOf(use, { join: await addressesOf(first) })
  await friendly(late)
  assert.equal(await offsetsIn(late), await offsetsIn(first))
  assert.is((await late.log<string>('prices').latest('old'))?.offset, 5)
  const [next] = await take(late.log<string>('prices').read({ from: 0 }), 1)
  assert.is(next?.offset, 5)
})

test('a group goes on behind records that were removed before it got them', async ({ use }) => {
  const log = (await peerOf(use)).log<number>('recent', { retention: { maxRecords: 3 } })
  await log.create()
  const group = log.group('slow', { from: 'earliest' })
  await log.append(0)
  const seen: number[] = []
  const consume = async (count: number) => {
    for await (const record of group.consume()) {
      await record.ack()
      if (seen.push(record.value) === count) return
    }
  }
  await consume(1)
  for (let i = 1; i < 10; i++) await log.append(i)
  await until(async () => (await take(log.read({ from: 'earliest' }), 1))[0]?.offset === 7)
  await consume(4)
  assert.equal(seen, [0, 7, 8, 9])
})

test('a deleted log is gone, and one that is made again begins empty', async ({ use }) => {
  const [one, two] = await meshOf(use, 2)
  const log = one.log<number>('short-lived')
  await log.create()
  await log.append(1)
  await take(two.log<number>('short-lived').read({ from: 'earliest' }), 1)
  const reading = codeOf(take(two.log<number>('short-lived').read({ from: 'earliest' }), 2))
  await log.delete()
  assert.is(await reading, 'NoLog')
  assert.is(await codeOf(log.append(2)), 'NoLog')
  await two.log('short-lived').create()
  assert.equal(await log.append(3), { partition: 0, offset: 0 })
})

test.run()
