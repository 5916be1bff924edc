/** Batches are removed from the middle of a log, and the others keep their offsets and numbers. */
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { Disk } from '../../../node/base/ports.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { findRecord } from '../../../node/messaging/topic/find.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { suite } from '../../helper/suite.ts'
import { bytesOf, feed, flipBit, folder, missingIn, namesOf, readAll, segments, topic } from './fixture.ts'

const test = suite('store')
const segmentBytes = 2_000
/** A disk in memory that checks checksums. */
const checkedDisk = (): Disk => ({ ...memoryDisk(), isMemory: false })

async function appendAll(log: TopicLog, batches: readonly Batch[]): Promise<void> {
  for (const batch of batches) await log.append([batch])
}

/** Each batch has two records, so batch `i` is at offset `2 * i`. */
async function thinAll(log: TopicLog, isKept: (i: number) => boolean): Promise<void> {
  for (const { offset } of log.segmentRanges()) await log.thin(offset, (at) => !isKept(at / 2))
}

async function assertHolds(log: TopicLog, batches: readonly Batch[], isKept: (i: number) => boolean): Promise<void> {
  const held = await readAll(log)
  const names = namesOf(batches)
  assert.equal(
    held,
    names.filter((name, i) => isKept(i) || held.includes(name)),
  )
  assert.is(log.records, 2 * held.length)
  assert.ok(log.isWhole)
  for (const [i, { head }] of batches.entries()) {
    const isHeld = held.includes(names[i] as string)
    assert.is(log.offsetOf(head.feed, head.fields.seq), isHeld ? 2 * i : undefined)
    assert.is((await findRecord(log, head.feed, head.fields.firstIndex + 1)) !== undefined, isHeld)
    assert.ok((log.feeds.get(head.feed)?.last ?? 0) >= head.fields.seq)
  }
}

async function removeIndexes(disk: Disk): Promise<void> {
  for (const name of await disk.list(`topics/${topic}`))
    if (name.endsWith('.idx')) await disk.remove(`topics/${topic}/${name}`)
}

test('any batches of any feeds can be removed in rounds, with restarts and lost indexes in between', () =>
  fc.assert(
    fc.asyncProperty(
      fc.array(fc.record({ feed: fc.nat(2), round: fc.constantFrom(0, 0, 0, 0, 1, 2, 3) }), {
        minLength: 20,
        maxLength: 70,
      }),
      fc.array(fc.constantFrom('none', 'restart', 'no indexes'), { minLength: 4, maxLength: 4 }),
      async (plan, breaks) => {
        const place = folder(checkedDisk(), segmentBytes)
        const feeds = [feed(1), feed(2), feed(3)]
        const batches = plan.map((each) => feeds[each.feed]?.next() as Batch)
        let opened = await place.open()
        await appendAll(opened.log, batches)
        await opened.log.endSegment()
        for (const [round, between] of breaks.entries()) {
          const isKept = (i: number) => (plan[i]?.round ?? 0) > round
          await thinAll(opened.log, isKept)
          await assertHolds(opened.log, batches, isKept)
          if (between === 'none') continue
          const before = await readAll(opened.log)
          await opened.close()
          if (between === 'no indexes') await removeIndexes(place.disk)
          opened = await place.open()
          assert.equal([...opened.store.found, ...opened.events], [])
          assert.equal(await readAll(opened.log), before)
          await assertHolds(opened.log, batches, isKept)
        }
        assert.equal(await readAll(opened.log), [])
        assert.is((await segments(place.disk)).length, 1)
        await opened.close()
      },
    ),
    { numRuns: 60, seed: 1 },
  ))

test('the newest batch of a feed stays as long as an older one, and friends are told where to go on', async () => {
  const { log, close } = await folder(checkedDisk(), segmentBytes).open()
  const one = feed()
  await appendAll(log, one.many(32))
  await log.endSegment()
  await thinAll(log, (i) => i === 2)
  assert.is(log.feeds.get(one.id)?.base, 3)
  assert.equal([log.firstFrom(one.id, 1), log.firstFrom(one.id, 4), log.batches], [3, 32, 2])
  await close()
})

test('a crash at any step of thinning loses no batch that was to stay, and is not taken for damage', async () => {
  const isKept = (i: number) => i % 13 === 0
  for (let stepsLeft = 0, hasCrashed = true; hasCrashed; stepsLeft++) {
    const inner = checkedDisk()
    let left = Number.POSITIVE_INFINITY
    const step = async <T>(act: () => Promise<T>) =>
      left-- > 0 ? act() : Promise.reject(Object.assign(new Error('crashed'), { code: 'EIO' }))
    const disk: Disk = {
      ...inner,
      remove: (path) => step(() => inner.remove(path)),
      open: async (path) => {
        const file = await inner.open(path)
        return {
          size: () => file.size(),
          read: (into, position) => file.read(into, position),
          sync: () => file.sync(),
          close: () => file.close(),
          write: (pieces, position) => step(() => file.write(pieces, position)),
          truncate: (size) => step(() => file.truncate(size)),
        }
      },
    }
    const place = folder(disk, segmentBytes)
    const batches = feed().many(30)
    const first = await place.open()
    await appendAll(first.log, batches)
    left = stepsLeft
    await thinAll(first.log, isKept).catch(() => undefined)
    hasCrashed = left < 0
    await assertHolds(first.log, batches, isKept)
    await first.close()
    left = Number.POSITIVE_INFINITY
    const second = await place.open()
    assert.equal(second.store.found, [], `after ${stepsLeft} steps`)
    await assertHolds(second.log, batches, isKept)
    assert.not.match((await disk.list(`topics/${topic}`)).join(), 'thin')
    await second.close()
  }
})

test('a damaged batch between removed batches is asked for, and returns to its offset', async () => {
  const place = folder(checkedDisk(), segmentBytes)
  const one = feed()
  const batches = one.many(30)
  const isKept = (i: number) => i === 1 || i === 14
  const first = await place.open()
  await appendAll(first.log, batches)
  await thinAll(first.log, isKept)
  await first.close()
  const path = (await segments(place.disk))[1] as string
  await flipBit(place.disk, path, 8 * ((await bytesOf(place.disk, path)).length - 30))
  const { log, store, close } = await place.open()
  await store.scrubbed
  assert.equal(missingIn(log), [{ feed: one.id, seq: 15 }])
  assert.ok(await log.repair([batches[14] as Batch]))
  await assertHolds(log, batches, isKept)
  await close()
})

test.run()
