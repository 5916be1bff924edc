import { readFile, rename } from 'node:fs/promises'
import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { TopicName } from '../../../node/base/types.ts'
import { type Batch, openHead } from '../../../node/base/wire/head.ts'
import { systemDisk } from '../../../node/storage/store/disk.ts'
import { indexPathOf } from '../../../node/storage/store/folder.ts'
import { frameBytes, frameOf, skipFrame } from '../../../node/storage/store/frame.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { suite } from '../../helper/suite.ts'
import {
  bytesOf,
  feed,
  flipBit,
  folder,
  markSynced,
  missingIn,
  namesOf,
  readAll,
  rewrite,
  segments,
  topic,
} from './fixture.ts'

const test = suite('store')

/** A closed folder with these batches in it, and where each frame begins. */
async function filled(batches: readonly Batch[], segmentBytesMax?: number) {
  const place = folder(memoryDisk(), segmentBytesMax)
  const { log, close } = await place.open()
  for (const batch of batches) await log.append([batch])
  await close()
  const paths = await segments(place.disk)
  const starts: number[] = []
  let at = 16
  for (const batch of batches) {
    starts.push(at)
    at += frameBytes(batch)
  }
  return { ...place, paths, path: paths[0] as string, starts, bytes: await bytesOf(place.disk, paths[0] as string) }
}

test('an end torn at any byte of the last frame is cut, and the log goes on', async () => {
  const a = feed(1)
  const batches = a.many(3)
  const place = await filled(batches)
  for (let size = (place.starts[2] as number) + 1; size < place.bytes.length; size++) {
    await rewrite(place.disk, place.path, place.bytes.slice(0, size))
    await markSynced(place.disk, 4)
    const { log, store, close } = await place.open()
    assert.equal(store.found, [
      {
        topic: log.topic,
        file: place.path,
        position: place.starts[2],
        bytes: size - (place.starts[2] as number),
        kind: 'torn-end',
      },
    ])
    assert.equal(await readAll(log), namesOf(batches.slice(0, 2)))
    assert.equal(missingIn(log), [])
    await log.append([batches[2] as Batch])
    assert.equal(await readAll(log), namesOf(batches))
    await close()
    assert.equal(await bytesOf(place.disk, place.path), place.bytes)
  }
})

test('whatever is left of a last batch that was synced, it is damage: reported, saved, and its offsets stay free', async () => {
  const [a, b] = [feed(1), feed(2)]
  const batches = a.many(3)
  const place = await filled(batches)
  const last = place.starts[2] as number
  const later = b.next()
  const left = [
    ...[0, 9, 24, 300].map((at) => Uint8Array.from(place.bytes).fill(0x33, last + at, last + at + 1)),
    ...[0, 1, 23, 24, 300].map((size) => place.bytes.slice(0, last + size)),
    Buffer.concat([place.bytes.slice(0, last), Buffer.alloc(5_000)]),
  ]
  for (const bytes of left) {
    await rewrite(place.disk, place.path, bytes)
    await markSynced(place.disk, 6)
    const { log, store, close } = await place.open()
    const lost = bytes.length > place.bytes.length ? 0 : bytes.length - last
    assert.equal(store.found, [{ topic, file: place.path, position: last, bytes: lost, kind: 'damaged' }])
    if (lost > 0)
      assert.equal(await bytesOf(place.disk, `topics/orders/damaged/0-${last}`), Uint8Array.from(bytes.slice(last)))
    // A friend brings it back like any new batch, or nobody does.
    await log.append([later])
    await log.append([batches[2] as Batch])
    const expected = [...namesOf(batches.slice(0, 2)), `${b.id.slice(0, 4)}/1@6`, `${a.id.slice(0, 4)}/3@8`]
    assert.equal(await readAll(log), expected)
    await close()
    const again = await place.open()
    assert.equal(again.store.found, [])
    assert.equal(await readAll(again.log), expected)
    await again.close()
    await place.disk.remove('topics/orders/damaged')
  }
})

test('a whole last segment that is gone is damage too', async ({ use }) => {
  const batches = feed(1).many(30)
  const place = await filled(batches, 4_000)
  await place.disk.remove(place.paths.at(-1) as string)
  const { log, store } = use(await place.open())
  assert.equal(
    store.found.map(({ kind, file, bytes }) => [kind, file, bytes]),
    [['damaged', place.paths.at(-2), 0]],
  )
  assert.is(log.endOffset, 60)
  const [more] = feed(2).many(1) as [Batch]
  await log.append([more])
  assert.is((await readAll(log)).at(-1), `${more.head.feed.slice(0, 4)}/1@60`)
})

test('a damaged end that cannot be saved stays as it is, and the log goes on in another file', async ({ use }) => {
  const [a, b] = [feed(1), feed(2)]
  const place = await filled(a.many(3))
  const harmed = Uint8Array.from(place.bytes).fill(0x33, (place.starts[2] as number) + 99)
  await rewrite(place.disk, place.path, harmed)
  const { open } = place.disk
  place.disk.open = async (path, options) => {
    if (path.includes('/damaged/')) throw Object.assign(new Error('as the test wanted it'), { code: 'ENOSPC' })
    return open.call(place.disk, path, options)
  }
  const { log, close } = await place.open()
  await log.append([b.next()])
  assert.equal((await readAll(log)).slice(2), ['damaged', `${b.id.slice(0, 4)}/1@6`])
  await close()
  assert.equal(await bytesOf(place.disk, place.path), harmed)
  place.disk.open = open
  const again = use(await place.open())
  assert.equal(
    again.store.found.map(({ kind }) => kind),
    ['damaged'],
  )
  assert.equal((await readAll(again.log)).slice(2), [`${b.id.slice(0, 4)}/1@6`])
  assert.equal(await bytesOf(place.disk, `topics/orders/damaged/0-${place.starts[2]}`), harmed.slice(place.starts[2]))
})

test('after a power cut the mark may be older, but a last batch of which no part is missing is no unfinished write', async () => {
  const place = await filled(feed(1).many(3, 2, 900))
  const last = place.starts[2] as number
  const sector = Math.ceil(last / 512) * 512
  for (const [what, bytes] of [
    ['damaged', Uint8Array.from(place.bytes).fill(0x33, last + 700, last + 701)],
    ['damaged', Uint8Array.from(place.bytes).fill(0x33, last, last + 1)],
    ['torn-end', Uint8Array.from(place.bytes).fill(0, sector, sector + 512)],
    ['torn-end', Uint8Array.from(place.bytes).fill(0, last, sector)],
    ['torn-end', place.bytes.slice(0, -1)],
  ] as const) {
    await rewrite(place.disk, place.path, bytes)
    await markSynced(place.disk, 2)
    const { store, log, close } = await place.open()
    assert.equal(
      store.found.map(({ kind, isUnsure }) => [kind, isUnsure]),
      [[what, undefined]],
    )
    assert.is(log.endOffset, 4)
    const saved = await place.disk.list('topics/orders/damaged')
    assert.is(saved.length, what === 'damaged' ? 1 : 0)
    await place.disk.remove('topics/orders/damaged')
    await close()
  }
})

test('a torn end in a folder of a version without marks may have been stored, which the report says', async ({
  use,
}) => {
  const place = await filled(feed(1).many(3))
  await rewrite(place.disk, place.path, place.bytes.slice(0, -1))
  await markSynced(place.disk, undefined)
  const { store, log } = use(await place.open())
  assert.equal(
    store.found.map(({ kind, isUnsure }) => [kind, isUnsure]),
    [['torn-end', true]],
  )
  assert.is(log.endOffset, 4)
})

test('zeros that were written ahead are no damage, and are cut', async () => {
  const batches = feed(1).many(40)
  for (const zeros of [1, 23, 24, 5_000, limits.roomBytesMax]) {
    const place = await filled(batches.slice(0, 39), 4_000)
    assert.ok(place.paths.length > 2)
    const before = await Promise.all(place.paths.map((path) => bytesOf(place.disk, path)))
    for (const [i, path] of place.paths.entries())
      await rewrite(place.disk, path, Buffer.concat([before[i] as Uint8Array, Buffer.alloc(zeros)]))
    const { log, store, events, close } = await place.open()
    assert.equal(store.found, [])
    assert.equal(await readAll(log), namesOf(batches.slice(0, 39)))
    await log.append([batches[39] as Batch])
    assert.equal(await readAll(log), namesOf(batches))
    await close()
    assert.equal(events, [])
    assert.equal(
      await Promise.all(place.paths.slice(0, -1).map((path) => bytesOf(place.disk, path))),
      before.slice(0, -1),
    )
  }
})

test('an end torn before zeros that were written ahead is cut with them', async () => {
  const batches = feed(1).many(3)
  const place = await filled(batches)
  const last = place.starts[2] as number
  for (let size = last + 1; size < place.bytes.length; size += 7) {
    await rewrite(place.disk, place.path, Buffer.concat([place.bytes.slice(0, size), Buffer.alloc(3_000)]))
    await markSynced(place.disk, 4)
    const { log, store, close } = await place.open()
    assert.equal(
      store.found.map(({ kind, position }) => [kind, position]),
      [['torn-end', last]],
    )
    await log.append([batches[2] as Batch])
    assert.equal(await readAll(log), namesOf(batches))
    await close()
    assert.equal(await bytesOf(place.disk, place.path), place.bytes)
  }
})

test('one flipped bit anywhere in a middle frame costs that frame, and giving it back restores every byte', async () => {
  const [a, b] = [feed(1), feed(2)]
  const batches = [a.next(), b.next(), a.next(), b.next(1), a.next(), b.next()]
  const place = await filled(batches)
  const from = (place.starts[2] as number) * 8
  const to = (place.starts[3] as number) * 8
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: from, max: to - 1 }), async (bit) => {
      await rewrite(place.disk, place.path, place.bytes)
      await flipBit(place.disk, place.path, bit)
      const { log, store, events, close } = await place.open()
      assert.equal(
        store.found.map(({ kind, position }) => [kind, position]),
        [['damaged', place.starts[2]]],
      )
      const names = namesOf(batches)
      assert.equal(await readAll(log), names.with(2, 'damaged'))
      assert.equal(missingIn(log), [{ feed: a.id, seq: 2 }])
      assert.is(await log.repair([batches[1] as Batch]), false)
      assert.is(await log.repair([batches[2] as Batch]), true)
      assert.equal(await readAll(log), names)
      assert.equal(missingIn(log), [])
      assert.equal(
        events.map(({ type }) => type),
        ['damage-repaired'],
      )
      await close()
      assert.equal(await bytesOf(place.disk, place.path), place.bytes)
    }),
    { numRuns: 300 },
  )
})

test('one flipped bit anywhere in a file never yields a wrong batch, and what is lost can be given back', async () => {
  const [a, b] = [feed(1), feed(2)]
  const batches = [a.next(), b.next(), a.next(), b.next(1), a.next()]
  const place = await filled(batches)
  const genuine = new Map(batches.map((batch) => [`${batch.head.feed}/${batch.head.fields.seq}`, batch]))
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: 0, max: place.bytes.length * 8 - 1 }), async (bit) => {
      await rewrite(place.disk, place.path, place.bytes)
      await flipBit(place.disk, place.path, bit)
      await markSynced(place.disk, 9)
      place.loseState()
      const { log, store, close } = await place.open()
      assert.is(store.found.length, 1)
      for (const hole of missingIn(log)) assert.ok(await log.repair([genuine.get(`${hole.feed}/${hole.seq}`) as Batch]))
      // What was the last of its feed is simply behind; sync brings it.
      for (const batch of batches) {
        if ((log.feeds.get(batch.head.feed)?.last ?? 0) < batch.head.fields.seq) await log.append([batch])
      }
      assert.equal(missingIn(log), [])
      assert.is((await readAll(log)).length, 5)
      for (const batch of batches) {
        const { feed, fields: head } = batch.head
        assert.equal((await log.read(feed, head.seq))?.body, batch.body)
      }
      await close()
      const again = await place.open()
      assert.equal(again.store.found, [])
      assert.is((await readAll(again.log)).length, 5)
      await again.close()
    }),
    { numRuns: 300 },
  )
})

test('neighbouring damaged frames of two feeds are put back together, whichever comes first', async ({ use }) => {
  const [a, b] = [feed(1), feed(2)]
  const batches = [a.next(), b.next(), a.next(3, 40), b.next(1, 99), a.next(), b.next()]
  const place = await filled(batches)
  for (const frame of [2, 3]) await flipBit(place.disk, place.path, (place.starts[frame] as number) * 8 + 999)
  const { log, store } = use(await place.open())
  assert.equal(
    store.found.map(({ position, bytes }) => [position, bytes]),
    [[place.starts[2], (place.starts[4] as number) - (place.starts[2] as number)]],
  )
  assert.is(await log.repair([batches[3] as Batch]), true)
  const { feed: other, fields: head } = (batches[3] as Batch).head
  assert.is(await log.read(other, head.seq), undefined, 'it waits for its neighbour')
  assert.equal((await log.head(other, head.seq))?.hash, batches[3]?.head.hash, 'whoever brings the next one can tell')
  assert.equal(missingIn(log), [{ feed: a.id, seq: 2 }])
  assert.is((await readAll(log)).filter((name) => name === 'damaged').length, 1)
  assert.is(await log.repair([batches[2] as Batch]), true)
  assert.is(log.batches, 6)
  assert.is(log.records, 12)
  assert.is((await readAll(log)).length, 6)
  assert.equal(new Set(await readAll(log)).size, 6)
})

test('two places damaged are repaired each for itself, in any order', async ({ use }) => {
  const a = feed(1)
  const batches = a.many(7)
  const place = await filled(batches)
  for (const frame of [1, 4]) await flipBit(place.disk, place.path, (place.starts[frame] as number) * 8 + 1_000)
  const { log, close } = await place.open()
  assert.equal(await readAll(log), namesOf(batches).with(1, 'damaged').with(4, 'damaged'))
  await log.repair([batches[4] as Batch])
  assert.equal(await readAll(log), namesOf(batches).with(1, 'damaged'))
  await log.repair([batches[1] as Batch])
  assert.equal(await readAll(log), namesOf(batches))
  await close()
  const again = use(await place.open())
  assert.equal(again.store.found, [])
  assert.equal(await readAll(again.log), namesOf(batches))
})

test('the first batch of a feed is a hole too, and comes back to its place', async ({ use }) => {
  const [a, b] = [feed(1), feed(2)]
  const batches = [b.next(), a.next(), a.next(), a.next()]
  const place = await filled(batches)
  await flipBit(place.disk, place.path, (place.starts[1] as number) * 8 + 700)
  const { log } = use(await place.open())
  assert.equal(missingIn(log), [{ feed: a.id, seq: 1 }])
  assert.is(log.feeds.get(a.id)?.base, 1, 'what is damaged is not told to be removed')
  assert.is(await log.repair([batches[1] as Batch]), true)
  assert.is(log.feeds.get(a.id)?.base, 1)
  assert.equal(await readAll(log), namesOf(batches))
})

test('a place whose batch nothing tells of is voided at once, and not found again', async ({ use }) => {
  const [a, b] = [feed(1), feed(2)]
  const batches = [a.next(), b.next(), a.next()]
  const place = await filled(batches)
  await flipBit(place.disk, place.path, (place.starts[1] as number) * 8 + 700)
  const { log, store, close } = await place.open()
  assert.is(store.found.length, 1)
  assert.equal(missingIn(log), [])
  assert.equal(await readAll(log), namesOf(batches).toSpliced(1, 1))
  await log.append([batches[1] as Batch])
  assert.is(log.feeds.get(b.id)?.last, 1)
  await close()
  const again = use(await place.open())
  assert.equal(again.store.found, [])
  assert.equal((await readAll(again.log)).length, 3)
  assert.is(again.log.endOffset, 8)
  const aside = await place.disk.list('topics/orders/damaged')
  assert.equal(aside, [`0-${place.starts[1]}`])
})

test('a place is voided once all that was known to be missing has found its own', async ({ use }) => {
  const [a, b, c] = [feed(1), feed(2), feed(3)]
  const batches = [a.next(), c.next(), a.next(), b.next(), c.next(5), a.next()]
  const place = await filled(batches)
  // The second of a and, elsewhere, the newest of c: that one nothing tells of, and the hole of a may be in either place.
  for (const frame of [2, 4]) await flipBit(place.disk, place.path, (place.starts[frame] as number) * 8 + 700)
  const { log } = use(await place.open())
  assert.equal(missingIn(log), [{ feed: a.id, seq: 2 }])
  await log.repair([batches[2] as Batch])
  assert.equal(await readAll(log), namesOf(batches).toSpliced(4, 1))
  await log.append([batches[4] as Batch])
  assert.equal(await readAll(log), namesOf([...batches, batches[4] as Batch]).toSpliced(4, 1))
})

test('what nobody brings back is given up in time, and appended when it comes after all', async ({ use }) => {
  const a = feed(1)
  const batches = a.many(4)
  const place = await filled(batches)
  await flipBit(place.disk, place.path, (place.starts[1] as number) * 8 + 700)
  const { log, events, close } = await place.open()
  assert.is(await log.giveUp(place.clock.now() + limits.repairWaitMs - 1), 0)
  let changes = 0
  log.onChange(() => changes++)
  assert.is(await log.giveUp(place.clock.now() + limits.repairWaitMs), 1)
  assert.is(changes, 1)
  assert.equal(await readAll(log), namesOf(batches).toSpliced(1, 1))
  assert.equal(missingIn(log), [{ feed: a.id, seq: 2 }])
  await close()
  const again = use(await place.open())
  assert.equal(again.store.found, [])
  assert.equal(missingIn(again.log), [{ feed: a.id, seq: 2 }])
  assert.is(await again.log.repair([batches[1] as Batch]), true)
  assert.equal(missingIn(again.log), [])
  assert.equal((await again.log.read(a.id, 2))?.body, (batches[1] as Batch).body)
  assert.equal((await readAll(again.log)).at(-1)?.slice(4), '/2@8')
  assert.equal([again.log.feeds.get(a.id)?.last, again.log.endOffset], [4, 10])
  assert.equal(
    [...events, ...again.events].map(({ type }) => type),
    ['damage-lost', 'damage-repaired'],
  )
})

test('what damage took may come back for a time, what retention removed does not', async ({ use }) => {
  const a = feed(1)
  const batches = a.many(20)
  const place = await filled(batches, 1_500)
  await flipBit(place.disk, place.path, (place.starts[1] as number) * 8 + 700)
  const { log, store } = use(await place.open())
  await store.scrubbed
  log.addRepairWait(limits.lostWaitMs)
  assert.equal([log.firstFrom(a.id, 1), log.firstFrom(a.id, 2)], [1, 2])
  log.addRepairWait(1)
  assert.equal([log.firstFrom(a.id, 2), log.firstFrom(a.id, 3), log.firstFrom(a.id, 21)], [3, 3, 21])
  await log.giveUp(place.clock.now() + limits.repairWaitMs)
  await log.repair([batches[1] as Batch])
  const dropped = await log.retain({ beforeOffset: 30 }, place.clock.now())
  assert.ok(dropped > 3)
  assert.equal([log.feeds.get(a.id)?.base, log.firstFrom(a.id, 2), log.firstFrom(a.id, 3)], [2, 2, dropped + 2])
})

test('a damaged place is not waited for any longer because the clock was set back', async ({ use }) => {
  const batches = feed(1).many(3)
  const place = await filled(batches)
  await flipBit(place.disk, place.path, (place.starts[1] as number) * 8 + 700)
  const { log } = use(await place.open())
  place.pass(-3_600_000)
  assert.is(await log.giveUp(place.clock.now()), 1)
  assert.equal(await readAll(log), namesOf(batches).toSpliced(1, 1))
})

test('damage found when reading is never returned, and repaired like any other', async ({ use }) => {
  const a = feed(1)
  const batches = a.many(3)
  const place = await filled(batches)
  const { log, events } = use(await place.open())
  for (const frame of [1, 2]) await flipBit(place.disk, place.path, (place.starts[frame] as number) * 8 + 1_000)
  assert.is(await log.read(a.id, 2), undefined)
  assert.equal(await readAll(log), namesOf(batches).with(1, 'damaged').with(2, 'damaged'))
  assert.equal(
    missingIn(log).map(({ seq }) => seq),
    [2, 3],
  )
  assert.equal(
    events.map(({ type }) => type),
    ['damage-found', 'damage-found'],
  )
  const four = a.next()
  await log.append([four])
  await log.repair([batches[2] as Batch])
  await log.repair([batches[1] as Batch])
  assert.equal(await readAll(log), namesOf([...batches, four]))
  assert.equal((await log.read(a.id, 3))?.body, (batches[2] as Batch).body)
})

test('a lost segment file in the middle leaves a gap and holes', async ({ use }) => {
  const a = feed(1)
  const batches = a.many(20)
  const place = await filled(batches, 1_500)
  assert.ok(place.paths.length >= 3)
  const [from, to] = place.paths.slice(1, 3).map((path) => Number(/(\d+)\.seg/.exec(path)?.[1])) as [number, number]
  await place.disk.remove(place.paths[1] as string)
  const { log } = use(await place.open())
  const lost = batches.slice(from / 2, to / 2)
  assert.equal(
    missingIn(log).map(({ seq }) => seq),
    lost.map(({ head }) => head.fields.seq),
  )
  assert.equal(await readAll(log), namesOf(batches).toSpliced(from / 2, lost.length))
  for (const batch of lost) assert.is(await log.repair([batch]), true)
  assert.equal(missingIn(log), [])
  assert.is((await readAll(log)).length, 20)
})

for (const [what, ruin] of Object.entries({
  emptied: () => new Uint8Array(0),
  'all garbage': (bytes: Uint8Array) => new Uint8Array(bytes.length).fill(0x47),
  'without its header': (bytes: Uint8Array) => bytes.slice(16),
  'with a bad header': (bytes: Uint8Array) => Uint8Array.from(bytes, (byte, at) => (at < 16 ? 0xff : byte)),
  'cut in the middle': (bytes: Uint8Array) => bytes.slice(0, bytes.length / 2),
  'cut between two frames': (bytes: Uint8Array) => bytes.slice(0, 16 + frameBytes(feed(1).next())),
  'shorter than a header': (bytes: Uint8Array) => bytes.slice(0, 7),
})) {
  for (const which of ['first', 'middle', 'last'] as const) {
    test(`a ${which} segment that is ${what} is told of, and all of it can be brought back`, async ({ use }) => {
      const a = feed(1)
      const batches = a.many(20)
      const place = await filled(batches, 1_500)
      const path = place.paths.at({ first: 0, middle: 1, last: -1 }[which]) as string
      await rewrite(place.disk, path, ruin(await bytesOf(place.disk, path)))
      const { log, store, events, close } = await place.open()
      await store.scrubbed
      // One event for each frame of it where an index tells of them, else one for all.
      const found = [...store.found, ...events.filter((event) => event.type === 'damage-found')]
      assert.equal(new Set(found.map(({ file }) => file)), new Set([path]))
      for (const { seq } of missingIn(log)) assert.is(await log.repair([batches[seq - 1] as Batch]), true)
      await log.giveUp(place.clock.now() + limits.repairWaitMs)
      await log.append(batches.slice(log.feeds.get(a.id)?.last ?? 0))
      assert.equal(missingIn(log), [])
      assert.is((await readAll(log)).length, 20)
      await close()
      const again = use(await place.open())
      await again.store.scrubbed
      assert.equal(again.events, [])
      if (what !== 'without its header') assert.equal(again.store.found, [])
      const read = await readAll(again.log)
      const withoutOffsets = (names: string[]) => names.map((name) => name.replace(/@.*/, ''))
      if (which !== 'last') assert.equal(read, namesOf(batches), 'each in its old place')
      // Nothing is known of the newest batches of a feed, so they come like new ones.
      else assert.equal(withoutOffsets(read), withoutOffsets(namesOf(batches)))
      for (const batch of batches) {
        assert.equal((await again.log.read(a.id, batch.head.fields.seq))?.body, batch.body)
      }
    })
  }
}

for (const { what, ruin } of [
  { what: 'nothing', ruin: () => new Uint8Array(0) },
  { what: 'its header', ruin: (bytes: Uint8Array) => bytes.slice(0, 16) },
  { what: 'half of it', ruin: (bytes: Uint8Array) => bytes.slice(0, bytes.length / 2) },
  { what: 'a frame', ruin: (bytes: Uint8Array) => bytes.slice(0, 16 + frameBytes(feed(1).next())) },
]) {
  test(`what is missing of a segment that was cut to ${what} comes back to its place after any number of starts, or never`, async () => {
    const a = feed(1)
    const batches = a.many(20)
    const place = await filled(batches, 1_500)
    const path = place.paths[1] as string
    await rewrite(place.disk, path, ruin(await bytesOf(place.disk, path)))
    const lost: number[] = []
    for (let start = 0; start < 3; start++) {
      const { log, store, close } = await place.open()
      await store.scrubbed
      lost.splice(0, lost.length, ...missingIn(log).map(({ seq }) => seq))
      assert.ok(lost.length > 0)
      assert.is((await readAll(log)).filter((name) => name === 'damaged').length, 1)
      await close()
    }
    const half = lost.slice(0, Math.ceil(lost.length / 2))
    for (const [seqs, left] of [
      [lost, namesOf(batches)],
      [half, namesOf(batches).filter((_, i) => !lost.includes(i + 1))],
    ] as const) {
      const before = await Promise.all(place.paths.map((each) => bytesOf(place.disk, each)))
      const { log, close } = await place.open()
      for (const seq of seqs) await log.repair([batches[seq - 1] as Batch])
      await log.giveUp(place.clock.now() + limits.repairWaitMs)
      if (seqs === lost) assert.equal(await readAll(log), left)
      await close()
      const again = await place.open()
      await again.store.scrubbed
      assert.equal([again.store.found, again.events], [[], []])
      if (seqs === lost) assert.equal(await readAll(again.log), left)
      else assert.not((await readAll(again.log)).includes('damaged'))
      await again.close()
      for (const [i, each] of place.paths.entries()) await rewrite(place.disk, each, before[i] as Uint8Array)
    }
  })
}

test('a folder that was copied or renamed is left as it is, and told of', async ({ use }) => {
  const batches = feed(1).many(20)
  const place = await filled(batches, 1_500)
  const copies = place.paths.flatMap((path) => [path, indexPathOf(path)]).slice(0, -1)
  for (const path of copies)
    await rewrite(place.disk, path.replace('orders', 'orders.bak'), await bytesOf(place.disk, path))
  const { store } = use(await place.open())
  const file = 'topics/orders.bak'
  assert.equal(store.found, [{ topic: 'orders.bak', file, position: 0, bytes: 0, kind: 'misplaced' }])
  assert.equal(store.topics(), [topic])
  assert.match(await store.open('orders.bak' as TopicName).catch((error) => error.message), 'the records of orders')
  for (const path of copies)
    assert.equal(await bytesOf(place.disk, path.replace('orders', 'orders.bak')), await bytesOf(place.disk, path))
})

test('a misplaced folder that is moved away while the store is open stays whole, and no other is begun', async ({
  use,
  dir,
}) => {
  const data = dir()
  const place = folder(systemDisk(data))
  const { log, close } = await place.open()
  await log.append(feed(1).many(3))
  await close()
  await rename(`${data}/topics/orders`, `${data}/topics/payments`)
  const { store } = use(await place.open())
  const payments = 'payments' as TopicName
  const before = await readFile(`${data}/topics/payments/0000000000000000.seg`)
  await rename(`${data}/topics/payments`, `${data}/moved`)
  const append = async () => (await store.open(payments)).append([feed(2, payments).next()])
  assert.match(await append().catch((error) => error.message), 'the records of orders')
  assert.equal(await readFile(`${data}/moved/0000000000000000.seg`), before)
  assert.not.ok((await place.disk.list('topics')).includes('payments'))
})

test('whole frames that do not belong at the end are kept when they are cut off', async ({ use }) => {
  const place = await filled(feed(1).many(20), 1_500)
  const last = place.paths.at(-1) as string
  await rewrite(place.disk, last, place.bytes)
  const { store } = use(await place.open())
  assert.equal(
    store.found.map(({ file, kind }) => [file, kind]),
    [[last, 'damaged']],
  )
  const [kept] = await place.disk.list('topics/orders/damaged')
  assert.equal(await bytesOf(place.disk, `topics/orders/damaged/${kept}`), place.bytes.slice(16))
})

test('what was lost in a segment that retention drops is not missing any more', async ({ use }) => {
  const [a, b] = [feed(1), feed(2)]
  const batches = [b.next(), a.next(), ...b.many(15), a.next()]
  const place = await filled(batches, 1_500)
  await flipBit(place.disk, place.path, (place.starts[1] as number) * 8 + 1_000)
  const { log, store, close } = await place.open()
  await store.scrubbed
  assert.equal(missingIn(log), [{ feed: a.id, seq: 1 }])
  await log.retain({ beforeOffset: log.endOffset }, place.clock.now())
  assert.equal([missingIn(log), log.feeds.get(a.id)?.base], [[], 2])
  assert.is(await log.repair([batches[1] as Batch]), false)
  await close()
  const again = use(await place.open())
  assert.equal([missingIn(again.log), again.log.feeds.get(a.id)?.base], [[], 2])
})

test('what is brought back, in whatever order feeds come, leaves each feed in its own', async () => {
  const batch = fc.record({ feed: fc.nat(2), count: fc.integer({ min: 1, max: 3 }), bytes: fc.constantFrom(10, 60) })
  const harm = fc.record({ file: fc.nat(9), at: fc.double({ min: 0, max: 1, noNaN: true }) })
  await fc.assert(
    fc.asyncProperty(
      fc.array(batch, { minLength: 4, maxLength: 24 }),
      fc.array(harm, { minLength: 1, maxLength: 5 }),
      fc.infiniteStream(fc.nat(2)),
      async (drawn, harms, turns) => {
        const feeds = [feed(1), feed(2), feed(3)]
        const batches = drawn.map(({ feed, count, bytes }) => (feeds[feed] as (typeof feeds)[0]).next(count, bytes))
        const place = await filled(batches, 1_500)
        // Of one place nobody knows how much was there.
        for (const [i, { file, at }] of harms.entries()) {
          const path = place.paths[file % place.paths.length] as string
          const bytes = await bytesOf(place.disk, path)
          const position = Math.floor(bytes.length * at)
          if (i === 0) await rewrite(place.disk, path, bytes.subarray(0, position))
          else if (position < bytes.length) await flipBit(place.disk, path, position * 8)
        }
        const { log, store, close } = await place.open()
        await store.scrubbed
        // From the end of each feed, as friends bring it.
        while (log.holes().length > 0) {
          const turn = turns.next().value as number
          const lost = missingIn(log).filter((hole) => hole.feed === feeds[turn]?.id)
          const { feed: id, seq } = lost.at(-1) ?? (missingIn(log).at(-1) as (typeof lost)[0])
          const found = batches.find(({ head }) => head.feed === id && head.fields.seq === seq)
          assert.ok(await log.repair([found as Batch]))
        }
        const check = async (from: typeof log) => {
          const seen = (await readAll(from)).map((name) => name.split('@')[0] as string)
          for (const { id } of feeds) {
            const seqs = seen.filter((name) => name.startsWith(id.slice(0, 4))).map((name) => Number(name.slice(5)))
            assert.equal(
              seqs,
              seqs.map((_, i) => i + 1),
              seen.join(' '),
            )
          }
        }
        await check(log)
        await close()
        const again = await place.open()
        await check(again.log)
        await again.close()
      },
    ),
    { numRuns: 500 },
  )
})

test('frames inside a record, put there on purpose, are not taken for frames of the log', async ({ use }) => {
  const [a, b] = [feed(1), feed(2)]
  const one = a.next()
  const honest = b.next()
  const unsigned = openHead(honest.head.bytes.with(-1, (honest.head.bytes.at(-1) as number) ^ 1))
  const forged = Buffer.concat(frameOf({ head: unsigned, body: honest.body }, 3))
  const far = Buffer.concat(frameOf(honest, 2 ** 50))
  const bait = a.holding(Buffer.concat([forged, far, skipFrame(300, 3, 1), new Uint8Array(50)]))
  const batches = [one, bait, a.next(), a.next()]
  const place = await filled(batches)
  await flipBit(place.disk, place.path, (place.starts[1] as number) * 8 + 8 * 12 + 1)
  const { log, store } = use(await place.open())
  assert.equal(
    store.found.map(({ position, bytes }) => [position, bytes]),
    [[place.starts[1], (place.starts[2] as number) - (place.starts[1] as number)]],
  )
  assert.not(log.feeds.has(b.id))
  await log.repair([bait])
  assert.equal(await readAll(log), namesOf(batches))
})

test('whatever happens to the bytes, opening works and only genuine batches are read', async () => {
  const [a, b] = [feed(1), feed(2)]
  const batches = [a.next(), b.next(), a.next(), a.next(), b.next(), a.next()]
  const place = await filled(batches, 900)
  const indexes = place.paths.slice(0, -1).map((path) => path.replace('.seg', '.idx'))
  const paths = [...place.paths, ...indexes]
  const files = await Promise.all(paths.map((path) => bytesOf(place.disk, path)))
  const names = new Set(batches.map(({ head }) => `${head.feed.slice(0, 4)}/${head.fields.seq}`))
  const edit = fc.record({
    file: fc.nat(paths.length - 1),
    at: fc.nat(900),
    cut: fc.nat(200),
    insert: fc.uint8Array({ maxLength: 60 }),
  })
  await fc.assert(
    fc.asyncProperty(fc.array(edit, { minLength: 1, maxLength: 4 }), async (edits) => {
      // What one run gave up is missing in no other, nor are its files there, and each can be repeated by itself.
      place.loseState()
      await place.disk.remove(`topics/${topic}`)
      const content = files.map((bytes) => Buffer.from(bytes))
      for (const { file, at, cut, insert } of edits) {
        const old = content[file] as Buffer
        content[file] = Buffer.concat([old.subarray(0, at), insert, old.subarray(at + cut)])
      }
      for (const [i, path] of paths.entries()) await rewrite(place.disk, path, content[i] as Buffer)
      const { log, store, close } = await place.open()
      await store.scrubbed
      for (const { feed, seq } of missingIn(log)) {
        const batch = batches.find(({ head }) => head.feed === feed && head.fields.seq === seq)
        assert.ok(batch)
        await log.repair([batch as Batch])
      }
      await log.giveUp(place.clock.now() + limits.repairWaitMs)
      for (const batch of batches) {
        if ((log.feeds.get(batch.head.feed)?.last ?? 0) < batch.head.fields.seq) await log.append([batch])
      }
      const check = async (from: typeof log) => {
        const seen = (await readAll(from)).map((name) => name.split('@')[0] as string)
        assert.is(seen.length, 6)
        assert.equal(new Set(seen), names)
      }
      await check(log)
      await close()
      const again = await place.open()
      await check(again.log)
      await again.close()
    }),
    { numRuns: 200 },
  )
})

test('in a control topic, an unsynced write that a power cut lost before a later one is no damage', async ({ use }) => {
  const control = '$groups.orders.workers' as typeof topic
  const place = folder()
  const first = await place.open()
  const batches = feed(1, control).many(3)
  await (await first.store.open(control)).append(batches)
  await first.close()
  const path = 'topics/=0groups.orders.workers/0000000000000000.seg'
  const bytes = await bytesOf(place.disk, path)
  const length = frameBytes(batches[2] as Batch)
  await rewrite(place.disk, path, bytes.fill(0, bytes.length - 2 * length, bytes.length - length))
  await place.disk.remove('state/synced')
  for (const kinds of [['torn-end'], []]) {
    const { store, close } = use(await place.open())
    const log = await store.open(control)
    assert.equal([store.found.map(({ kind }) => kind), log.batches, log.holes().length], [kinds, 2, 1])
    await close()
  }
})

test.run()
