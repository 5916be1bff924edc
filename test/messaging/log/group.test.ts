/** Groups on ordered logs, between whole peers on loopback. */
import * as assert from 'uvu/assert'
import type { GroupEvent, LogGroup, LogGroupRecord, Peer } from '../../../node/base/types.ts'
import { codeOf, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('log')

/** Handles so many records, one after the other. */
async function work<T>(
  group: LogGroup<T>,
  count: number,
  act: (record: LogGroupRecord<T>) => Promise<void> = (record) => record.ack(),
): Promise<LogGroupRecord<T>[]> {
  const handled: LogGroupRecord<T>[] = []
  for await (const record of group.consume()) {
    await act(record)
    if (handled.push(record) === count) break
  }
  return handled
}

async function filled(peer: Peer, name: string, values: readonly string[], partitions = 1): Promise<void> {
  const log = peer.log<string>(name, { partitions })
  await log.create()
  await log.appendMany(values.map((value) => ({ value, key: value.split(' ')[0] as string })))
}

async function firstOf<T>(values: AsyncIterable<T>): Promise<T | undefined> {
  for await (const value of values) return value
  return undefined
}

const numbered = (count: number) => Array.from({ length: count }, (_, i) => `k${i % 5} ${i}`)

test('a group goes on where its last member stopped', async ({ use }) => {
  const peer = await peerOf(use)
  await filled(peer, 'orders', numbered(6))
  const billing = () => peer.log<string>('orders').group('billing', { from: 'earliest' })
  const first = billing()
  assert.equal(
    (await work(first, 2)).map(({ id, value, attempt }) => [id, value, attempt]),
    [
      ['0/0', 'k0 0', 1],
      ['0/1', 'k1 1', 1],
    ],
  )
  await first.drain()
  assert.is((await billing().status()).lag, 4)
  assert.equal((await peer.log('orders').status()).groups, ['billing'])
  assert.equal(
    (await work(billing(), 4)).map(({ offset }) => offset),
    [2, 3, 4, 5],
  )
})

test('members share the partitions, and each record goes to one of them', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await filled(peers[0], 'shared', [], 6)
  const seen = new Map<string, string[]>()
  const stop = new AbortController()
  const working = peers.map(async (peer, at) => {
    const group = peer.log<string>('shared').group('work', { from: 'earliest' })
    for await (const record of group.consume({ concurrency: 10, signal: stop.signal })) {
      seen.set(record.id, [...(seen.get(record.id) ?? []), `${at}`])
      await record.ack()
    }
    await group.drain()
  })
  const group = peers[0].log('shared').group('work')
  await until(
    async () => (await group.status()).partitions.every(({ holder }) => holder !== undefined),
    15_000,
    'all partitions have a holder',
  )
  await until(
    async () => {
      const { members } = await group.status()
      return members.length === 3 && members.every(({ partitions }) => partitions.length === 2)
    },
    15_000,
    'each member has two partitions',
  )
  await until(
    async () => new Set((await group.status()).partitions.map(({ holder }) => holder)).size === 3,
    15_000,
    'all members hold some',
  )
  await peers[1]
    .log<string>('shared')
    .appendMany(Array.from({ length: 300 }, (_, i) => ({ value: `${i}`, key: `${i}` })))
  await until(() => seen.size === 300, 15_000, '300 records')
  stop.abort()
  await Promise.all(working)
  assert.is([...seen.values()].filter((by) => by.length > 1).length, 0)
  assert.is(new Set([...seen.values()].flat()).size, 3)
  assert.is((await group.status()).lag, 0)
})

test('a refused record comes again before later ones of its key, and ends as a dead letter', async ({ use }) => {
  const peer = await peerOf(use)
  await filled(peer, 'jobs', ['a 1', 'a 2', 'b 1'])
  const seen: string[] = []
  const group = peer.log<string>('jobs').group('work', { from: 'earliest', maxReceives: 3 })
  for await (const record of group.consume({ concurrency: 3 })) {
    seen.push(`${record.value}/${record.attempt}`)
    if (record.value === 'a 1') await record.nack()
    else await record.ack()
    if (record.value === 'a 2') break
  }
  assert.equal(
    seen.filter((each) => each.startsWith('a')),
    ['a 1/1', 'a 1/2', 'a 1/3', 'a 2/1'],
  )
  for await (const { value, headers } of peer.topic('jobs.dead').subscribe({ from: 'earliest' })) {
    assert.is(value, 'a 1')
    assert.is(headers['grapevine-dead-group'], 'work')
    break
  }
})

test('dead letters are handled again at their old offsets, once, and other readers do not see them', async ({
  use,
}) => {
  const peers = await meshOf(use, 2)
  const log = peers[0].log<string>('redo')
  await log.create()
  for (const value of ['a 1', 'b 1', 'c 1'])
    await log.append(value, { key: value.slice(0, 1), headers: { from: 'test' } })
  const group = log.group('work', { from: 'earliest', maxReceives: 1 })
  await work(group, 3, (record) => record.nack())
  const letters = await group.deadLetters()
  assert.equal(letters.map(({ value }) => value).sort(), ['a 1', 'b 1', 'c 1'])
  assert.equal((await log.group('others').deadLetters()).length, 0)
  const both = await Promise.all(peers.map((peer) => peer.log<string>('redo').group('work').redrive()))
  assert.is(both[0] + both[1], 3)
  assert.is((await group.status()).lag, 3)
  const again = await work(peers[1].log<string>('redo').group('work'), 3)
  assert.equal(again.map(({ offset, key, value, headers }) => [offset, key, value, headers]).sort(), [
    [0, 'a', 'a 1', { from: 'test' }],
    [1, 'b', 'b 1', { from: 'test' }],
    [2, 'c', 'c 1', { from: 'test' }],
  ])
  await until(async () => (await group.status()).lag === 0, 5_000, 'nothing is left')
  assert.equal([await group.redrive(), await group.deadLetters()], [0, []])
  assert.is((await log.status()).state[0]?.end, 3)
})

test('a redriven record that fails is a dead letter again, and one that was removed stays one', async ({ use }) => {
  const peer = await peerOf(use)
  const log = peer.log<string>('worse', { retention: { maxRecords: 10 } })
  await log.create()
  await log.append('bad')
  const group = log.group('work', { from: 'earliest', maxReceives: 2 })
  await work(group, 2, (record) => record.nack())
  assert.is(await group.redrive(), 1)
  const attempts = await work(group, 2, (record) => record.nack())
  assert.equal(
    attempts.map(({ value, attempt }) => [value, attempt]),
    [
      ['bad', 1],
      ['bad', 2],
    ],
  )
  await log.appendMany(Array.from({ length: 100 }, (_, i) => ({ value: `${i}` })))
  const first = async () => (await firstOf(log.read({ from: 'earliest' })))?.offset
  await until(async () => ((await first()) ?? 0) > 0, 15_000, 'records are removed')
  assert.is(await codeOf(group.redrive()), 'OffsetRemoved')
  assert.is((await group.deadLetters()).length, 1)
})

test('a record whose last consumer went away without settling it is a dead letter', async ({ use }) => {
  const peer = await peerOf(use)
  await filled(peer, 'left', ['a 1', 'b 1'])
  const group = peer.log<string>('left').group('work', { from: 'earliest', maxReceives: 1, leaseMs: 1_000 })
  await work(group, 1, async () => undefined)
  assert.is((await work(group, 1))[0]?.value, 'b 1')
  await until(async () => (await group.deadLetters()).length === 1, 5_000, 'a dead letter')
})

test('events tell who joins and leaves, which partitions move, and what dies', async ({ use }) => {
  const peers = await meshOf(use, 2)
  await filled(peers[0], 'watched', ['a 1'])
  const seen: GroupEvent[] = []
  const watch = async () => {
    for await (const event of peers[0].log('watched').group('work').events()) seen.push(event)
  }
  const watching = watch()
  const group = peers[0].log<string>('watched').group('work', { from: 'earliest', maxReceives: 1, leaseMs: 1_000 })
  await until(async () => (await group.status()).members.length === 0, 5_000, 'the group can be looked at')
  await work(group, 1, (record) => record.nack())
  await group.drain()
  const stop = new AbortController()
  const other = (async () => {
    for await (const record of peers[1].log('watched').group('work').consume({ signal: stop.signal }))
      await record.ack()
  })()
  const joined = (peer: Peer) => seen.some((event) => event.type === 'joined' && event.peer === peer.id)
  await until(() => joined(peers[1]), 10_000, 'the other has joined')
  stop.abort()
  await other
  await until(() => seen.some((event) => event.type === 'left' && event.peer === peers[1].id), 10_000, 'it has left')
  const [taken, dead, lost] = seen.filter(({ type }) => type !== 'joined' && type !== 'left')
  assert.equal([taken?.type, dead?.type, lost?.type], ['slot-taken', 'dead-letter', 'slot-lost'])
  assert.is(dead?.type === 'dead-letter' && dead.id, '0/0')
  await peers[0].close()
  await watching
  assert.is(await codeOf(firstOf(peers[1].log('none').group('work').events())), 'NoLog')
})

test('a member that is gone loses its partitions, and cannot acknowledge what it has', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await filled(peers[0], 'fenced', numbered(3))
  const options = { from: 'earliest', leaseMs: 1_000 } as const
  const [late] = await work(peers[0].log<string>('fenced').group('work', options), 1, async () => undefined)
  assert.ok(late !== undefined)
  const [next] = await work(peers[1].log<string>('fenced').group('work', options), 1)
  assert.is(next?.id, late.id)
  assert.is(next?.attempt, 2)
  assert.ok((next?.fencingToken ?? 0) > late.fencingToken)
  assert.is(await codeOf(late.ack()), 'LeaseLost')
})

test('a group that seeks gets records again, and a deleted one begins anew', async ({ use }) => {
  const peer = await peerOf(use)
  await filled(peer, 'audit', numbered(4))
  const group = peer.log<string>('audit').group('all', { from: 'earliest' })
  await work(group, 4)
  await group.drain()
  await group.seek(2)
  assert.equal(
    (await work(group, 2)).map(({ offset }) => offset),
    [2, 3],
  )
  const waiting = codeOf(work(group, 1))
  await until(async () => (await group.status()).members.length === 1, 5_000, 'a member')
  await group.delete()
  assert.is(await waiting, 'GroupDeleted')
  assert.is((await work(group, 1))[0]?.offset, 0)
})

test('a group that is behind goes on at the first record that was not removed, and counts the others', async ({
  use,
}) => {
  const peer = await peerOf(use)
  const log = peer.log<string>('short', { retention: { maxRecords: 10 } })
  await log.create()
  const group = log.group('late', { from: 'earliest' })
  await log.append('0')
  await work(group, 1)
  await group.drain()
  await log.appendMany(Array.from({ length: 100 }, (_, i) => ({ value: `${i + 1}` })))
  const first = async () => (await firstOf(log.read({ from: 'earliest' })))?.offset
  await until(async () => ((await first()) ?? 0) > 50, 15_000, 'records are removed')
  const [next] = await work(group, 1)
  assert.ok((next?.offset ?? 0) > 50)
  await group.drain()
  assert.is((await group.status()).partitions[0]?.missed, (next?.offset ?? 0) - 1)
})

test('wrong options are refused, and so is a group on a log that nobody has made', async ({ use }) => {
  const peer = await peerOf(use)
  const log = peer.log('none')
  assert.throws(() => log.group('a b'), /letter or a digit/)
  assert.throws(() => log.group('a', { leaseMs: 1 }), /leaseMs/)
  assert.throws(() => log.group('a', { type: 'shared' } as object), /type/)
  assert.is(await codeOf(work(log.group('a'), 1)), 'NoLog')
})

test.run()
