import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { StateDb } from '../../../node/base/ports.ts'
import type { FeedId } from '../../../node/base/types.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { Cursor, type CursorState } from '../../../node/messaging/topic/cursor.ts'
import { CursorLogReader } from '../../../node/messaging/topic/cursor-log.ts'
import { findUnshared, NamedCursor } from '../../../node/messaging/topic/named-cursor.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { frameBytes } from '../../../node/storage/store/frame.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { handClock } from '../../helper/clock.ts'
import { codeOf } from '../../helper/mesh.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { flipBit, folder, segments, startTime, topic } from '../../storage/store/fixture.ts'

const test = suite('topic')
const feed = 'aa'.repeat(16) as FeedId
const allFeeds = async () => () => true

async function room(db?: StateDb, name = 'billing') {
  const state = db ?? (await openState(null))
  const clock = handClock()
  const shared: CursorState[] = []
  const disk = { isFull: false, isGone: false }
  const keeper = new NamedCursor({
    topic,
    name,
    db: state,
    clock,
    share: async (_name, told) => {
      if (disk.isFull) throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' })
      shared.push(told)
    },
    onFailed: () => {},
    isOver: () => disk.isGone,
    needsCopy: () => false,
  })
  return { db: state, clock, shared, keeper, disk }
}

test('what was acknowledged is known after a restart, by its name alone', async () => {
  const { db, keeper } = await room()
  assert.not.ok(await keeper.load())
  await keeper.begin(new Cursor())
  await Promise.all([keeper.ack(feed, 0), keeper.ack(feed, 2)])
  const again = await room(db)
  assert.ok(await again.keeper.load())
  assert.equal(again.keeper.cursor.state().feeds[feed], { low: 1, ranges: [[2, 3]], skip: 0 })
  assert.not.ok(await (await room(db, 'bill')).keeper.load())
})

test('a new subscription is remembered though nothing was acknowledged', async () => {
  const { db, keeper } = await room()
  const start = new Cursor()
  start.starts = { 80: 77 }
  await keeper.begin(start)
  const again = await room(db)
  assert.ok(await again.keeper.load())
  assert.equal(again.keeper.cursor.state(), { begun: 80, since: 77, feeds: {} })
})

test('acknowledgements are told to others within their time, once for all', async () => {
  const { clock, shared, keeper } = await room()
  await keeper.begin(new Cursor())
  shared.length = 0
  await Promise.all([0, 1, 2].map((index) => keeper.ack(feed, index)))
  assert.is(shared.length, 0)
  clock.pass(limits.cursorShareMs)
  assert.equal(shared, [{ begun: 0, since: 0, feeds: { [feed]: { low: 3, ranges: [], skip: 0 } } }])
  clock.pass(limits.cursorShareMs * 5)
  assert.is(shared.length, 1)
})

test('what is not told yet is marked, and told by the next run though nobody opens the name', async () => {
  const { clock, db, keeper, disk } = await room()
  await keeper.begin(new Cursor())
  assert.equal(await findUnshared(db), [])
  await keeper.ack(feed, 0)
  disk.isFull = true
  clock.pass(limits.cursorShareMs)
  await setImmediate()
  assert.equal(await findUnshared(db), [[topic, 'billing']])
  const next = await room(db)
  await next.keeper.shareStored()
  await setImmediate()
  assert.equal(next.shared, [{ begun: 0, since: 0, feeds: { [feed]: { low: 1, ranges: [], skip: 0 } } }])
  assert.equal(await findUnshared(db), [])
})

test('closing tells the last acknowledgements', async () => {
  const { clock, shared, keeper } = await room()
  await keeper.ack(feed, 0)
  await keeper.close()
  assert.is(shared.length, 1)
  assert.is(clock.timers, 0)
})

test('an acknowledgement that comes when all is over is told to nobody', async () => {
  const { clock, keeper, disk } = await room()
  disk.isGone = true
  await keeper.ack(feed, 0)
  assert.is(clock.timers, 0)
})

test('what could not be told is told with the next', async () => {
  const { clock, shared, keeper, disk } = await room()
  disk.isFull = true
  await keeper.ack(feed, 0)
  clock.pass(limits.cursorShareMs)
  const other = 'bb'.repeat(16) as FeedId
  await keeper.ack(other, 0)
  disk.isFull = false
  clock.pass(limits.cursorShareMs)
  assert.equal(Object.keys(shared[0]?.feeds ?? {}).sort(), [feed, other])
})

test('what an earlier run had no time to tell is told by the next, once', async ({ use }) => {
  const { log } = use(await folder().open())
  const { db, keeper } = await room()
  await keeper.begin(new Cursor())
  await keeper.ack(feed, 0)
  const next = async () => {
    const { keeper, shared, clock } = await room(db)
    await keeper.load()
    await keeper.follow(log, allFeeds)
    clock.pass(limits.cursorShareMs)
    await keeper.close()
    return shared
  }
  const [told] = await next()
  assert.equal(told?.feeds, { [feed]: { low: 1, ranges: [], skip: 0 } })
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, startTime, new Uint8Array(8))
  const record = { key: 'billing', value: Buffer.from(JSON.stringify(told)), time: 0 }
  await log.append([seal(writer, [record], { time: startTime, tick: 0 })])
  assert.equal(await next(), [])
})

test('what others acknowledged is taken over as it comes, and is not theirs alone', async ({ use }) => {
  const { log } = use(await folder().open())
  const { keeper, db } = await room()
  assert.not.ok(await keeper.follow(log, allFeeds))
  const told: CursorState = { begun: 0, since: 0, feeds: { [feed]: { low: 5, ranges: [[7, 9]], skip: 0 } } }
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, startTime, new Uint8Array(8))
  const records = [
    { key: 'billing', value: Buffer.from(JSON.stringify(told)), time: 0 },
    {
      key: 'other',
      value: Buffer.from(JSON.stringify({ since: 0, feeds: { [feed]: { low: 50, ranges: [], skip: 0 } } })),
      time: 0,
    },
    { key: 'billing', value: Buffer.from('{nonsense'), time: 0 },
  ]
  await log.append([seal(writer, records, { time: startTime, tick: 0 })])
  await until(() => keeper.cursor.isDone(feed, 4))
  assert.equal(keeper.cursor.state().feeds[feed], told.feeds[feed])
  await keeper.close()
  const again = await room(db)
  await again.keeper.load()
  assert.ok(again.keeper.cursor.isDone(feed, 8), 'saved here too')
  assert.ok(await again.keeper.follow(log, allFeeds), 'and found by whoever reads from the start')
})

test('what was told is read once for all names that are opened together, and what is new for all that are open', async ({
  use,
}) => {
  const { log } = use(await folder().open())
  const names = Array.from({ length: 50 }, (_, i) => `name-${i}`)
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, startTime, new Uint8Array(8))
  const tell = async (low: number) => {
    const value = Buffer.from(JSON.stringify({ begun: 0, since: 0, feeds: { [feed]: { low, ranges: [], skip: 0 } } }))
    const records = names.map((key) => ({ key, value, time: 0 }))
    await log.append([seal(writer, records, { time: startTime + low, tick: 0 })])
  }
  let reads = 0
  const at = log.at.bind(log)
  log.at = (offset) => {
    if (offset < log.endOffset) reads++
    return at(offset)
  }
  const { db } = await room()
  const open = async (name: string) => {
    const { keeper } = await room(db, name)
    assert.ok(await keeper.follow(log, allFeeds))
    return keeper
  }
  for (let low = 1; low <= 3; low++) await tell(low)
  const keepers = await Promise.all(names.slice(1).map(open))
  await tell(4)
  await until(() => keepers.every(({ cursor }) => cursor.isDone(feed, 3)))
  assert.is(reads, 4)
  keepers.push(await open('name-0'))
  assert.ok(keepers.every(({ cursor }) => cursor.isDone(feed, 3)))
  for (const keeper of keepers) await keeper.close()
})

test('what others tell of names and feeds takes no memory beyond what those keep that are open', async ({ use }) => {
  const { log } = use(await folder().open())
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, startTime, new Uint8Array(8))
  const records = Array.from({ length: 50 }, (_, part) => {
    const made = (i: number) => (part * 1_000 + i).toString(16).padStart(32, '0')
    const feeds = Array.from({ length: 1_000 }, (_, i) => `"${made(i)}":{"low":1,"ranges":[],"skip":0}`)
    const value = Buffer.from(`{"begun":0,"since":0,"feeds":{${feeds}}}`)
    return { key: part % 2 === 0 ? 'billing' : `made-up-${part}`, value, time: 0 }
  })
  await log.append([seal(writer, records, { time: startTime, tick: 0 })])
  setFlagsFromString('--expose-gc')
  const collect: () => void = runInNewContext('gc')
  const heapBytes = async () => {
    await setImmediate()
    collect()
    return process.memoryUsage().heapUsed
  }
  const before = await heapBytes()
  const told = CursorLogReader.of(log, handClock())
  assert.ok(await told.follow('billing', async () => {}))
  // 18 MB where all is kept.
  assert.ok((await heapBytes()) - before < 2_000_000)
  told.leave('billing')
})

test('what others acknowledged is known also where it was damaged here, once it is repaired', async ({ use }) => {
  const place = folder()
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, startTime, new Uint8Array(8))
  const batches = [1, 2].map((low) => {
    const told: CursorState = { begun: 0, since: 0, feeds: { [`${low}a`.repeat(16)]: { low, ranges: [], skip: 0 } } }
    const record = { key: 'billing', value: Buffer.from(JSON.stringify(told)), time: 0 }
    return seal(writer, [record], { time: startTime + low, tick: 0 })
  }) as [Batch, Batch]
  const first = await place.open()
  await first.log.append(batches)
  await first.close()
  const [path] = await segments(place.disk)
  await flipBit(place.disk, path as string, 16 * 8 + frameBytes(batches[0]) * 4)
  const { log } = use(await place.open())
  const { keeper } = await room()
  assert.ok(await keeper.follow(log, allFeeds))
  assert.equal([...keeper.cursor.feeds()], ['2a'.repeat(16)])
  assert.ok(await log.repair([batches[0]]))
  await until(() => keeper.cursor.isDone('1a'.repeat(16) as FeedId, 0))
  await keeper.close()
})

test('acknowledgements beyond the gaps that are kept wait for older ones, and none is lost', async () => {
  const { db, keeper } = await room()
  await keeper.begin(new Cursor())
  const late: Promise<void>[] = []
  for (let i = 0; i < limits.ackRangesMax + 100; i++) late.push(keeper.ack(feed, 2 * i + 1))
  let early = 0
  for (const ack of late.slice(limits.ackRangesMax)) void ack.then(() => early++)
  await late[0]
  assert.is(early, 0)
  for (let i = 0; i < limits.ackRangesMax + 100; i++) late.push(keeper.ack(feed, 2 * i))
  await Promise.all(late)
  const again = await room(db)
  await again.keeper.load()
  assert.equal(again.keeper.cursor.state().feeds[feed], { low: 2 * (limits.ackRangesMax + 100), ranges: [], skip: 0 })
})

test('tens of thousands of acknowledgements that wait for older ones hold up nobody', async () => {
  const { keeper } = await room()
  const start = process.cpuUsage()
  const count = limits.ackRangesMax + 30_000
  const acks = Array.from({ length: count }, (_, i) => keeper.ack(feed, 2 * i + 1))
  for (let i = 0; i < count; i++) acks.push(keeper.ack(feed, 2 * i))
  await Promise.all(acks)
  // 0.3 s; 16 s where all that wait are looked at for each.
  assert.ok(process.cpuUsage(start).user < 4_000_000)
})

test('an acknowledgement that still waits when the subscription closes says so', async () => {
  const { keeper } = await room()
  const acks: Promise<void>[] = []
  for (let i = 0; i <= limits.ackRangesMax; i++) acks.push(keeper.ack(feed, 2 * i + 1))
  const last = codeOf(acks.at(-1) as Promise<void>)
  await keeper.close()
  assert.is(await last, 'PeerClosed')
})

test('feeds that others made up are forgotten here and in the database, and none that is here', async ({ use }) => {
  const { log } = use(await folder().open())
  const { keeper, db } = await room()
  await keeper.begin(new Cursor())
  await keeper.ack(feed, 0)
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, startTime, new Uint8Array(8))
  const made = (i: number) => i.toString(16).padStart(32, '0') as FeedId
  const records = Array.from({ length: limits.feedsPerTopicMax / 1_000 + 1 }, (_, part) => {
    const feeds = Array.from({ length: 1_000 }, (_, i) => `"${made(part * 1_000 + i)}":{"low":1,"ranges":[],"skip":0}`)
    return { key: 'billing', value: Buffer.from(`{"begun":0,"since":0,"feeds":{${feeds}}}`), time: 0 }
  })
  await log.append([seal(writer, records, { time: startTime, tick: 0 })])
  await keeper.follow(log, async () => (each) => each === feed)
  await keeper.close()
  assert.ok([...keeper.cursor.feeds()].length < limits.feedsPerTopicMax)
  assert.ok(keeper.cursor.isDone(feed, 0))
  assert.is(await db.get(`cursor/${topic}/billing/${made(0)}`), undefined)
})

test('a subscription whose beginning was written in part begins anew', async () => {
  const { db, keeper } = await room()
  const start = new Cursor()
  for (let i = 0; i < 1_500; i++) start.skip(i.toString(16).padStart(32, '0') as FeedId, 1)
  const batch = db.batch
  let writes = 0
  db.batch = ((...given: Parameters<typeof batch>) =>
    ++writes > 1 ? Promise.reject(new Error('no')) : batch.apply(db, given)) as never
  assert.ok((await codeOf(keeper.begin(start))) instanceof Error)
  db.batch = batch
  const again = await room(db)
  assert.not.ok(await again.keeper.load())
  const other = new Cursor()
  other.skip(feed, 1)
  await again.keeper.begin(other)
  const third = await room(db)
  assert.ok(await third.keeper.load())
  assert.equal([...third.keeper.cursor.feeds()], [feed], 'nothing of the first beginning is left')
})

test('what could not be saved is saved with the next', async () => {
  const { db, keeper } = await room()
  await keeper.begin(new Cursor())
  const other = 'bb'.repeat(16) as FeedId
  const batch = db.batch
  db.batch = (() => Promise.reject(new Error('no'))) as never
  assert.ok((await codeOf(keeper.ack(feed, 0))) instanceof Error)
  db.batch = batch
  await keeper.ack(other, 0)
  const again = await room(db)
  await again.keeper.load()
  assert.ok(again.keeper.cursor.isDone(feed, 0))
})

test.run()
