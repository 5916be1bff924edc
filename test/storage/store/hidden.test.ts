/** Batches up to the time of a deletion: hidden at once, and then removed. */
import * as assert from 'uvu/assert'
import type { Batch } from '../../../node/base/wire/head.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { suite } from '../../helper/suite.ts'
import { feed, folder, topic } from './fixture.ts'

const test = suite('store')
const timeOf = ({ head }: Batch) => head.fields.time
async function offsetsIn(log: TopicLog): Promise<number[]> {
  const offsets: number[] = []
  for (let at = await log.at(0); at !== undefined && !('damaged' in at); at = await log.at(at.nextOffset))
    offsets.push(at.offset)
  return offsets
}
const filesOf = async (disk: ReturnType<typeof memoryDisk>) =>
  (await disk.list(`topics/${topic}`)).filter((name) => name.endsWith('.seg'))

test('hidden batches are not read, and leave the disk', async () => {
  const place = folder()
  const { log, close } = await place.open()
  const batches = feed().many(10)
  await log.append(batches)
  log.hideUpTo(timeOf(batches[5] as Batch))
  assert.equal(await offsetsIn(log), [12, 14, 16, 18])
  assert.is(await log.retain({}, place.clock.now()), 6)
  assert.equal([log.startOffset, log.batches, log.records], [12, 4, 8])
  assert.equal(await offsetsIn(log), [12, 14, 16, 18], 'the others keep their offsets')
  assert.is((await filesOf(place.disk))[0], '0000000000000012.seg')
  await close()
  const again = await place.open()
  assert.equal(await offsetsIn(again.log), [12, 14, 16, 18])
  assert.equal(again.events, [])
  again.log.hideUpTo(place.clock.now() + 1_000)
  assert.ok(again.log.isEmpty)
  await again.log.retain({}, place.clock.now())
  assert.equal([again.log.batches, again.log.bytes <= 16], [0, true])
  await again.close()
})

test('a feed goes on after a cut, and batches that were cut off do not come back', async () => {
  const place = folder()
  const { log, close } = await place.open()
  const records = feed()
  const old = records.many(4)
  await log.append(old)
  log.hideUpTo(timeOf(old[1] as Batch))
  await log.retain({}, place.clock.now())
  await log.append([records.next()])
  const range = log.feeds.get(records.id)
  assert.equal([range?.base, range?.last], [3, 5])
  const late = feed(2)
  const [hidden, shown] = [late.next(2, 50, timeOf(old[0] as Batch)), late.next(2, 50, place.clock.now() + 9)]
  await log.append([hidden, shown])
  assert.equal([log.feeds.get(late.id)?.base, log.feeds.get(late.id)?.last], [2, 2])
  assert.is(log.batches, 4, 'three of the first feed and one of the second')
  await close()
})

test('a crash in the middle of a cut loses nothing', async () => {
  const disk = memoryDisk()
  const place = folder(disk)
  const { store, log, close } = await place.open()
  const batches = feed().many(6)
  await log.append(batches)
  await close()
  // As left by a crash while the new file was written.
  await store.state.put(`cut/${topic}`, Buffer.from('4'))
  const file = await disk.open(`topics/${topic}/0000000000000004.seg`)
  await file.write([new Uint8Array(20)], 0)
  await file.close()
  const again = await place.open()
  assert.equal(again.store.found, [])
  assert.is(again.log.batches, 6)
  assert.equal(await filesOf(disk), ['0000000000000000.seg'])
  await again.close()
})

test('a batch that arrives with hidden batches while its topic is removed does not bring the folder back', async () => {
  const place = folder()
  const { store, log, close } = await place.open()
  const batches = feed().many(2)
  log.hideUpTo(batches[0]?.head.fields.time ?? 0)
  // The state is slower than the disk.
  const { promise: written, resolve } = Promise.withResolvers<void>()
  Object.assign(store.state, { batch: () => written })
  const appending = log.append(batches)
  const removing = store.remove(log.topic)
  setTimeout(resolve, 50)
  await Promise.all([appending, removing])
  assert.equal(await place.disk.list('topics'), [])
  await close()
})

test.run()
