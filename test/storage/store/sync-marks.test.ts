import * as assert from 'uvu/assert'
import type { Disk } from '../../../node/base/ports.ts'
import type { TopicName } from '../../../node/base/types.ts'
import { systemDisk } from '../../../node/storage/store/disk.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { SyncMarks, syncMarksPath } from '../../../node/storage/store/sync-marks.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { faultyDisk } from './faulty.ts'
import { bytesOf, feed, flipBit, folder, topic } from './fixture.ts'

const test = suite('store')
const turn = () => new Promise((resolve) => setTimeout(resolve, 5))
/** Its timers are due at once. */
const { clock } = folder()
const names = Array.from({ length: 300 }, (_, i) => `t${i}` as TopicName)

test('marks of many topics are there at the next start, and a removed one is not', async () => {
  const disk = memoryDisk()
  const marks = await SyncMarks.open(disk, clock)
  for (const [i, name] of names.entries()) marks.advance(name, i)
  for (const [i, name] of names.entries()) marks.advance(name, 2 ** 40 + i)
  marks.advance(names[5] as TopicName, 3)
  await marks.remove(names[7] as TopicName)
  marks.advance('other' as TopicName, 1)
  await marks.close()
  const size = (await bytesOf(disk, syncMarksPath)).length
  const again = await SyncMarks.open(disk, clock)
  for (const [i, name] of names.entries()) assert.is(again.get(name), i === 7 ? undefined : 2 ** 40 + i)
  assert.is(again.get('other' as TopicName), 1)
  await again.remove(names[8] as TopicName)
  again.advance('another' as TopicName, 1)
  await again.close()
  assert.is((await bytesOf(disk, syncMarksPath)).length, size, 'it takes the place of the removed one')
})

test('a mark that was not written completely says nothing', async () => {
  const disk = memoryDisk()
  const marks = await SyncMarks.open(disk, clock)
  for (const name of names.slice(0, 3)) marks.advance(name, 9)
  await marks.close()
  await flipBit(disk, syncMarksPath, 8 * (32 + 24))
  const again = await SyncMarks.open(disk, clock)
  assert.equal(
    names.slice(0, 3).map((name) => again.get(name)),
    [9, undefined, 9],
  )
})

test('a full disk leaves older marks, and no write fails because of them', async ({ use }) => {
  const { disk, faults } = faultyDisk(memoryDisk())
  const marks = use(await SyncMarks.open(disk, clock))
  marks.advance(topic, 4)
  await turn()
  faults.quota = 0
  marks.advance(topic, 6)
  await turn()
  assert.is((await SyncMarks.open(disk, clock)).get(topic), 4)
  faults.quota = Number.POSITIVE_INFINITY
  marks.advance(topic, 8)
  await turn()
  assert.is((await SyncMarks.open(disk, clock)).get(topic), 8)
})

test('only the first mark of an ordered log is synced', async () => {
  let syncs = 0
  const file = { size: async () => 0, read: async () => 0, write: async () => {}, sync: async () => void syncs++ }
  const marks = await SyncMarks.open({ open: async () => file }, clock)
  const seen = []
  for (const [at, name] of [topic, '$logs.0123456789abcdef.0', '$logs.0123456789abcdef.0'].entries()) {
    marks.advance(name, at)
    await turn()
    seen.push(syncs)
  }
  assert.equal(seen, [0, 1, 1])
})

/** The mark on disk, as a start after a crash would find it. */
async function markOn(disk: Disk): Promise<number | undefined> {
  await turn()
  return (await SyncMarks.open(disk, clock)).get(topic)
}

test('a mark follows each synced batch, and the others once they are synced', async () => {
  const place = folder()
  const { log, close } = await place.open()
  const a = feed(1)
  assert.is(await markOn(place.disk), 0)
  await log.append([a.next()])
  assert.is(await markOn(place.disk), 2)
  await log.append([a.next()], { isSynced: false })
  assert.is(await markOn(place.disk), 2)
  await log.sync()
  assert.is(await markOn(place.disk), 4)
  await log.append([a.next()], { isSynced: false })
  await log.append([a.next()])
  assert.is(await markOn(place.disk), 8)
  await log.append([a.next()], { isSynced: false })
  await close()
  assert.is(await markOn(place.disk), 10)
})

test('while writes are synced later, only a start and an orderly end set the mark', async ({ dir }) => {
  const policy = { everyMs: 1_000, clock: handClock(), turn: async () => undefined }
  const place = folder(systemDisk(dir(), policy))
  const { log, close } = await place.open()
  await log.append([feed(1).next()])
  await log.sync()
  assert.is(await markOn(place.disk), 0)
  await close()
  assert.is(await markOn(place.disk), 2)
})

test('a topic that was removed and comes back begins without a mark', async () => {
  const place = folder()
  const { store, log, close } = await place.open()
  await log.append(feed(1).many(3))
  await store.remove(topic)
  assert.is(await markOn(place.disk), undefined)
  await (await store.open(topic)).append([feed(2).next()])
  assert.is(await markOn(place.disk), 2)
  await close()
  // Or its files, while no peer runs.
  await place.disk.remove(`topics/${topic}`)
  const again = await place.open()
  assert.equal([again.log.endOffset, again.store.found], [0, []])
  assert.is(await markOn(place.disk), 0)
  await again.close()
})

test.run()
