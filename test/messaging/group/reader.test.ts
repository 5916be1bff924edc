import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { Backlog } from '../../../node/messaging/group/delivery/backlog.ts'
import { Duplicates } from '../../../node/messaging/group/delivery/duplicates.ts'
import { Reader, type ReaderOptions } from '../../../node/messaging/group/delivery/reader.ts'
import { Slots } from '../../../node/messaging/group/membership/slots.ts'
import { Progress } from '../../../node/messaging/group/progress/progress.ts'
import type { Delivery } from '../../../node/messaging/lending/client/delivery.ts'
import { HybridClock } from '../../../node/storage/feed/hlc.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { fileHeaderBytes, frameBytes } from '../../../node/storage/store/frame.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'
import { feed, flipBit, folder, segments } from '../../storage/store/fixture.ts'
import { jobs, place, settle } from './members.ts'

const test = suite('group')

function readerOf(
  options: Pick<ReaderOptions, 'log' | 'clock' | 'backlog' | 'progress' | 'isOurs'> & Partial<ReaderOptions>,
): Reader {
  return new Reader({
    group: 'work',
    slots: new Slots('shared'),
    byKey: false,
    attributesOf: undefined,
    where: () => undefined,
    duplicates: new Duplicates(),
    wallTime: () => options.clock.now(),
    heldUntil: () => undefined,
    start: () => ({ since: 0, skip: {} }),
    isStartFinal: () => false,
    latestBy: (_, since) => since,
    behindMs: () => 0,
    onRead: () => undefined,
    ...options,
  })
}

async function readAll(reader: Reader): Promise<void> {
  reader.read()
  while (reader.isReading) await settle()
}

function take(backlog: Backlog, most: number): Delivery[] {
  return backlog.take(
    most,
    () => 1,
    () => 0,
  )
}

/** In buffers. */
function bytesInUse(): number {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc')
  // The second waits until the first has given everything back.
  collect()
  collect()
  return process.memoryUsage().arrayBuffers
}

test('a record that arrives in the moment in which all is read is read as well', async () => {
  const { log, clock } = await place()
  for (let turns = 0; turns < 20; turns++) {
    const jobsLog = await log(jobs)
    let looked = 0
    const empty = Object.assign(jobsLog, {
      at: async () => {
        looked++
        return undefined
      },
    })
    const reader = readerOf({ log: empty, clock, backlog: new Backlog(), progress: new Progress(), isOurs: () => true })
    reader.read()
    for (let turn = 0; turn < turns; turn++) await null
    const before = looked
    reader.read()
    await settle()
    assert.ok(looked > before, `after ${turns} turns`)
    reader.close()
  }
})

test('a backlog of small batches reaches the dispatcher in runs, and a new record at once', async () => {
  const { peer, log, clock } = await place()
  const [author, backlog, sizes] = [peer(1), new Backlog(), []]
  for (let i = 0; i < 600; i++) await author.publish(i)
  const onRead = (hasOurs) => sizes.push(hasOurs && backlog.size)
  const reader = readerOf({
    log: await log(jobs),
    clock,
    backlog,
    progress: new Progress(),
    isOurs: () => true,
    onRead,
  })
  await readAll(reader)
  await author.publish(600)
  await settle()
  assert.equal(sizes, [250, 500, 600, 601])
  reader.close()
})

test("records before the group's start are done once no earlier start is expected", async () => {
  const { peer, log, clock } = await place()
  const author = peer(1)
  for (let i = 0; i < 4; i++) await author.publish(i)
  const jobsLog = await log(jobs)
  const [feed] = [...jobsLog.feeds.keys()] as [FeedId]
  const progress = new Progress()
  for (let slot = 0; slot < 64; slot++) progress.done(slot, feed, 2, 4)
  let isSure = false
  const reader = readerOf({
    log: jobsLog,
    clock,
    backlog: new Backlog(),
    progress,
    isOurs: () => true,
    start: () => ({ since: 0, skip: { [feed]: 2 }, latest: true }),
    isStartFinal: () => isSure,
  })
  await reader.advanceLowWatermark()
  assert.is(progress.doneBeforeOf(feed), 0)
  isSure = true
  await reader.advanceLowWatermark()
  assert.equal(progress.state().feeds[feed], { all: 4, slots: [] })
  reader.close()
})

/** Which offsets are read of a log. */
function watch(log: TopicLog): { log: TopicLog; looked: number[] } {
  const looked: number[] = []
  const { at } = log
  const watched = Object.assign(log, {
    at: (offset: number) => {
      looked.push(offset)
      return at.call(log, offset)
    },
  })
  return { log: watched, looked }
}

/** A log with a hundred batches of one feed and one of another. */
async function two() {
  const { peer, log, clock } = await place()
  const [first, second] = [peer(1), peer(2)]
  for (let i = 0; i < 100; i++) await first.publish(i)
  await second.publish(0)
  const watched = watch(await log(jobs))
  const [long, short] = [...watched.log.feeds.keys()] as [FeedId, FeedId]
  return { ...watched, clock, long, short }
}

/** A log to fill with batches of one feed, of one record each. */
async function chain(count: number) {
  const { log, clock } = await place()
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32)), jobs, 0, new Uint8Array(8))
  const hybrid = new HybridClock(() => clock.now())
  const batches = Array.from({ length: count }, () => seal(writer, [{ value: new Uint8Array(1) }], hybrid.stamp()))
  return { log: await log(jobs), clock, feed: writer.feed, batches }
}

/** A feed that goes on after a gap. The first of the three batches before the gap is done. */
async function gap() {
  const { log, clock, feed, batches } = await chain(6)
  await log.append(batches.slice(0, 3))
  await log.append(batches.slice(5))
  assert.is(log.firstFrom(feed, 4), 6)
  const progress = new Progress()
  progress.doneBefore(feed, 1)
  return { log, clock, progress }
}

test('counting open records reads no done ones', async () => {
  const { log, looked, clock, long, short } = await two()
  const progress = new Progress()
  progress.doneBefore(long, 97)
  const reader = readerOf({ log, clock, backlog: new Backlog(), progress, isOurs: () => true })
  const lag = async () => (await reader.lag()).reduce((sum, each) => sum + each, 0)
  assert.is(await lag(), 4)
  assert.equal(looked.splice(0), [97, 98, 99, 100, 101])
  progress.doneBefore(long, 100)
  progress.doneBefore(short, 1)
  assert.is(await lag(), 0)
  assert.equal(looked, [101])
  reader.close()
})

test('a new reader reads no done records', async () => {
  const { log, looked, clock, long, short } = await two()
  const some = new Progress()
  some.doneBefore(long, 97)
  const all = new Progress()
  all.doneBefore(long, 100)
  all.doneBefore(short, 1)
  const begins = async (progress: Progress) => {
    const backlog = new Backlog()
    const reader = readerOf({ log, clock, backlog, progress, isOurs: () => true })
    await readAll(reader)
    await reader.advanceLowWatermark()
    reader.close()
    return { count: backlog.size, from: Math.min(...looked.splice(0)) }
  }
  assert.equal(await begins(some), { count: 4, from: 97 })
  assert.equal(await begins(all), { count: 0, from: 101 })
})

test("a reader that begins behind the group's start makes one mark of what is done", async () => {
  const { peer, log, clock } = await place()
  const author = peer(1)
  for (let i = 0; i < 10; i++) await author.publish(i)
  const jobsLog = await log(jobs)
  const [feed] = [...jobsLog.feeds.keys()] as [FeedId]
  const progress = new Progress()
  const start = () => ({ since: 0, skip: { [feed]: 3 }, latest: true as const })
  const backlog = new Backlog()
  const isStartFinal = () => true
  const reader = readerOf({ log: jobsLog, clock, backlog, progress, isOurs: () => true, start, isStartFinal })
  await readAll(reader)
  const taken = take(backlog, 100)
  assert.is(taken.length, 7)
  for (const { slot, feed, from, index } of taken) progress.done(slot, feed, from, index + 1)
  await reader.advanceLowWatermark()
  assert.equal(progress.state().feeds[feed], { all: 10, slots: [] })
  reader.close()
})

test('a reader that cannot read some place still gets the records before it', async () => {
  const { peer, log, clock } = await place()
  const author = peer(1)
  for (let i = 0; i < 10; i++) await author.publish(i)
  const jobsLog = await log(jobs)
  const { at } = jobsLog
  const fails = () => Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' }))
  const broken = Object.assign(jobsLog, {
    at: (offset: number) => (offset === 4 ? fails() : at.call(jobsLog, offset)),
    head: fails,
  })
  const progress = new Progress()
  progress.doneBefore([...jobsLog.feeds.keys()][0] as FeedId, 2)
  const backlog = new Backlog()
  const reader = readerOf({ log: broken, clock, backlog, progress, isOurs: () => true })
  await readAll(reader)
  assert.is(backlog.size, 2)
  reader.close()
})

test('a record that was damaged at first and is repaired in place is delivered', async ({ use }) => {
  const files = folder()
  const batches = feed(1).many(4, 1)
  const before = await files.open()
  for (const batch of batches) await before.log.append([batch])
  await before.close()
  const { log } = use(await files.open())
  const [path] = (await segments(files.disk)) as [string]
  let position = fileHeaderBytes
  for (const batch of batches.slice(0, 2)) {
    await flipBit(files.disk, path, 8 * (position + 100))
    position += frameBytes(batch)
    assert.is(await log.read(batch.head.feed, batch.head.fields.seq), undefined)
  }
  const backlog = new Backlog()
  const reader = readerOf({ log, clock: files.clock, backlog, progress: new Progress(), isOurs: () => true })
  await readAll(reader)
  for (const batch of batches.slice(0, 2)) await log.repair([batch])
  while (reader.isReading) await settle()
  assert.is(backlog.size, 4)
  reader.close()
})

test('records that were removed here are not done for others, and a new reader skips what is done', async () => {
  const { log: whole, clock, feed, batches } = await chain(300)
  const { log, looked } = watch(whole)
  await log.append(batches.slice(10, 290))
  const progress = new Progress()
  const begin = async () => {
    const backlog = new Backlog()
    const reader = readerOf({ log, clock, backlog, progress, isOurs: () => true })
    await readAll(reader)
    const taken = take(backlog, 1_000)
    for (const { slot, feed, from, index } of taken) progress.done(slot, feed, from, index + 1)
    await reader.advanceLowWatermark()
    reader.close()
    return taken.length
  }
  assert.is(await begin(), 280)
  for (let slot = 0; slot < 64; slot++) assert.not(progress.isDone(slot, feed, 9))
  looked.length = 0
  await log.append(batches.slice(290))
  assert.is(await begin(), 10)
  assert.is(Math.min(...looked), 280)
})

test('in a queue, a new reader reads only as many done records as may tell duplicates', async () => {
  const { peer, log, clock } = await place()
  const author = peer(1)
  for (let i = 0; i < 20; i++) {
    await author.publish(i)
    clock.pass(60_000)
  }
  const { log: watched, looked } = watch(await log(jobs))
  const backlog = new Backlog()
  const reader = readerOf({
    log: watched,
    clock,
    backlog,
    progress: new Progress(),
    isOurs: () => true,
    attributesOf: () => ({ dedupId: 'same' }),
  })
  reader.markAllDone()
  await readAll(reader)
  reader.close()
  assert.equal([backlog.size, Math.min(...looked)], [0, 8])
})

test('open records before a gap in a feed are counted', async () => {
  const { log, clock, progress } = await gap()
  const reader = readerOf({ log, clock, backlog: new Backlog(), progress, isOurs: () => true })
  assert.is(
    (await reader.lag()).reduce((sum, each) => sum + each, 0),
    3,
  )
  reader.close()
})

test('a new reader does not skip open records before a gap in a feed', async () => {
  const { log, clock, progress } = await gap()
  const backlog = new Backlog()
  const reader = readerOf({ log, clock, backlog, progress, isOurs: () => true })
  await readAll(reader)
  assert.is(backlog.size, 3)
  reader.close()
})

test('new readers get every open record, again and again, whatever gaps there are', async () => {
  const key = signingKeyOf(new Uint8Array(32))
  const story = fc.record({
    /** Which feed goes on, and after how many batches that never come. */
    batches: fc.array(fc.tuple(fc.nat(2), fc.oneof(fc.constant(0), fc.nat(3))), { minLength: 1, maxLength: 20 }),
    /** Of each feed, how much was done at first; and how many are done by each who begins. */
    done: fc.tuple(fc.nat(12), fc.nat(12), fc.nat(12)),
    some: fc.integer({ min: 1, max: 6 }),
  })
  await fc.assert(
    fc.asyncProperty(story, async ({ batches, done, some }) => {
      const { log, clock } = await place()
      const jobsLog = await log(jobs)
      const hybrid = new HybridClock(() => clock.now())
      const writers = done.map((_, i) => new FeedWriter(key, jobs, i, new Uint8Array(8)))
      const open = new Set<string>()
      for (const [number, skipped] of batches) {
        const writer = writers[number] as FeedWriter
        const next = () => seal(writer, [{ value: new Uint8Array(1) }], hybrid.stamp())
        for (let i = 0; i < skipped; i++) next()
        const batch = next()
        await jobsLog.append([batch])
        const { firstIndex } = batch.head.fields
        if (firstIndex >= (done[number] as number)) open.add(`${writer.feed}/${firstIndex}`)
      }
      const progress = new Progress()
      for (const [i, { feed }] of writers.entries()) progress.doneBefore(feed, done[i] as number)
      while (open.size > 0) {
        const backlog = new Backlog()
        const reader = readerOf({ log: jobsLog, clock, backlog, progress, isOurs: () => true })
        await readAll(reader)
        const taken = take(backlog, some)
        assert.ok(taken.length > 0, `${[...open]} never come`)
        for (const { slot, feed, from, index } of taken) {
          assert.ok(open.delete(`${feed}/${index}`), `${feed}/${index} was done`)
          progress.done(slot, feed, from, index + 1)
        }
        await reader.advanceLowWatermark()
        reader.close()
      }
    }),
  )
})

test('a feed whose records are all done takes next to no memory', async () => {
  const { log, clock } = await place()
  const jobsLog = await log(jobs)
  const key = signingKeyOf(new Uint8Array(32))
  const hybrid = new HybridClock(() => clock.now())
  const batches = Array.from({ length: 4_000 }, (_, i) => {
    const writer = new FeedWriter(key, jobs, i, new Uint8Array(8))
    return seal(writer, [{ value: new Uint8Array(1), time: clock.now() }], hybrid.stamp())
  })
  await jobsLog.append(batches)
  const progress = new Progress()
  const reader = readerOf({ log: jobsLog, clock, backlog: new Backlog(), progress, isOurs: () => false })
  const before = bytesInUse()
  await readAll(reader)
  reader.markAllDone()
  await reader.advanceLowWatermark()
  const bytes = (bytesInUse() - before) / batches.length
  assert.ok(bytes < 100, `${bytes} bytes of each feed`)
  reader.close()
})

test('records of slots that are taken over are there at once, also if the backlog is full', async () => {
  const { peer, log, clock } = await place()
  const author = peer(1)
  const count = 2 * limits.groupBacklogMax + 500
  for (let i = 1; i < count; i++) void author.publish(i)
  await author.publish(count)
  const backlog = new Backlog()
  const progress = new Progress()
  let ours = 32
  const reader = readerOf({ log: await log(jobs), clock, progress, backlog, isOurs: (slot) => slot < ours })
  const read = async () => {
    while (reader.isReading) await settle()
  }
  reader.read()
  await read()
  assert.is(backlog.size, limits.groupBacklogMax, 'it is full')

  ours = 64
  reader.restart()
  await read()
  assert.ok(backlog.size <= limits.groupBacklogMax)
  const termOf = (slot: number) => (slot < 32 ? undefined : 1)
  const taken = backlog.take(1_000, termOf, () => 0)
  assert.is(taken.length, 1_000)
  for (const delivery of taken) backlog.requeue(delivery)

  const seen = new Set<number>()
  for (let some: Delivery[]; ; ) {
    some = take(backlog, 500)
    if (some.length === 0) break
    for (const delivery of some) {
      seen.add(delivery.index)
      progress.done(delivery.slot, delivery.feed, delivery.from, delivery.index + 1)
      backlog.finish(delivery)
    }
    reader.onRoom()
    await read()
  }
  assert.is(seen.size, count, 'and what gave way to them comes later')
  reader.close()
})

test.run()
