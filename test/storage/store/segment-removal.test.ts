/** What retention takes away, on disks and with clocks that misbehave. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import type { Disk, StateDb } from '../../../node/base/ports.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { openStore } from '../../../node/storage/store/store.ts'
import { suite } from '../../helper/suite.ts'
import { feed, folder, namesOf, type OpenedStore, readAll, rewrite, segments, topic } from './fixture.ts'

const test = suite('store')
const dayMs = 86_400_000
const segmentBytesMax = 2_000

/** Lets days pass in which the log is looked at each minute; returns how many batches went by their age. */
async function live(place: ReturnType<typeof folder>, { log }: OpenedStore, days: number, maxAgeMs = dayMs) {
  let dropped = 0
  for (let ms = 0; ms < days * dayMs; ms += 60_000) {
    place.pass(60_000)
    dropped += await log.retain({ maxAgeMs }, place.clock.now())
  }
  return dropped
}

function full(): Error {
  return Object.assign(new Error('no space left'), { code: 'ENOSPC' })
}

test('what came while our clock was a month behind is as old as it is once the clock is right', async () => {
  const place = folder(memoryDisk(), segmentBytesMax)
  const late = feed(1)
  const batches = late.many(10, 1, 1_500)
  place.pass(-30 * dayMs)
  const first = await place.open()
  for (const batch of batches) await first.log.append([batch])
  await first.close()
  const second = await place.open()
  place.pass(30 * dayMs + 60_000)
  assert.is(await second.log.retain({ maxAgeMs: 7 * dayMs }, place.clock.now()), 0)
  place.pass(8 * dayMs)
  assert.ok((await second.log.retain({ maxAgeMs: 7 * dayMs }, place.clock.now())) > 0)
  await second.close()
})

test('a clock that is set ahead by a week takes nothing that has just come', async () => {
  const place = folder(memoryDisk())
  const records = feed(1)
  const first = await place.open()
  await first.log.append([records.next(1, 50, place.clock.now())])
  place.pass(8 * dayMs)
  assert.is(await live(place, first, 1, 7 * dayMs), 0)
  await first.log.append([records.next(1, 50, place.clock.now())])
  await first.close()
  const second = await place.open()
  place.pass(8 * dayMs)
  assert.is(await live(place, second, 6, 7 * dayMs), 0, 'nor what came right before a restart')
  assert.is(await live(place, second, 2, 7 * dayMs), 2)
  await second.close()
})

test('a publisher whose clock is ahead keeps nobody from letting old records go', async () => {
  const place = folder(memoryDisk(), segmentBytesMax)
  const opened = await place.open()
  const { log, close } = opened
  const records = feed(1)
  const now = place.clock.now()
  await log.append([records.next(1, 1_500, now + 60 * dayMs)])
  for (let i = 0; i < 5; i++) await log.append([records.next(1, 1_500, now)])
  assert.is(await live(place, opened, 2), 6)
  await close()
})

test('where nobody writes any more all records go, and what comes later goes on behind them', async () => {
  const place = folder(memoryDisk(), segmentBytesMax)
  const records = feed(1)
  const first = await place.open()
  for (const batch of records.many(5)) await first.log.append([batch])
  assert.is(await live(place, first, 2), 5)
  const { changes } = first.log
  assert.is(await live(place, first, 2), 0)
  assert.is(first.log.changes, changes, 'an empty segment stays')
  await first.close()
  const second = await place.open()
  const { log } = second
  assert.equal([log.startOffset, log.endOffset, log.holes(), second.events], [10, 10, [], []])
  assert.equal([log.feeds.get(records.id)?.base, log.feeds.get(records.id)?.last], [6, 5], 'it is not fetched again')
  const [next] = records.many(1)
  await log.append([next as Batch])
  assert.is((await log.at(0))?.nextOffset, 12)
  await second.close()
})

test('a crash before the last records are gone leaves them to the next time', async () => {
  const inner = memoryDisk()
  let isDown = true
  const remove: Disk['remove'] = (path) =>
    isDown && path.endsWith('.seg') ? Promise.reject(full()) : inner.remove(path)
  const place = folder({ ...inner, remove }, segmentBytesMax)
  const batches = feed(1).many(5)
  const first = await place.open()
  for (const batch of batches) await first.log.append([batch])
  place.pass(2 * dayMs)
  await first.log.retain({ maxAgeMs: dayMs }, place.clock.now()).catch(() => undefined)
  await first.close()
  isDown = false
  const { log, events, close } = await place.open()
  assert.equal([await readAll(log), events], [namesOf(batches), []])
  assert.is(await log.retain({ maxAgeMs: dayMs }, place.clock.now()), 5)
  assert.is(log.endOffset, 10)
  await close()
})

test('what has just come from a publisher whose clock is behind does not go at once', async () => {
  const place = folder(memoryDisk())
  const opened = await place.open()
  const { log, close } = opened
  await log.append([feed(1).next(1, 50, place.clock.now() - 30 * dayMs)])
  assert.is(await log.retain({ maxAgeMs: dayMs }, place.clock.now()), 0)
  assert.is(await live(place, opened, 2), 1)
  await close()
})

test('a segment whose batches are lost is not taken for an old one before they could come back', async () => {
  const place = folder(memoryDisk(), segmentBytesMax)
  const batches = feed(1).many(4, 1, 1_500)
  const first = await place.open()
  for (const batch of batches) await first.log.append([batch])
  await first.close()
  const [oldest = ''] = await segments(place.disk)
  await rewrite(place.disk, oldest, new Uint8Array(0))
  const { log, close } = await place.open()
  await log.retain({ maxAgeMs: dayMs }, place.clock.now())
  assert.ok(await log.repair(batches.slice(0, 1)))
  assert.equal(await readAll(log), namesOf(batches))
  await close()
})

test('a full disk gets room also where nothing can be marked before', async () => {
  const { disk, clock } = folder(memoryDisk())
  const inner = await openState(null)
  let isFull = false
  const state: StateDb = new Proxy(inner, {
    get(target, name) {
      if (name === 'batch' && isFull) return () => Promise.reject(full())
      const value: unknown = Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  const store = await openStore({ clock, disk, openState: async () => state }, { data: null, segmentBytesMax })
  const log = await store.open(topic)
  for (const batch of feed(1).many(60)) await log.append([batch])
  const before = (await segments(disk)).length
  isFull = true
  await log.retain({ maxBytes: 4_000 }, clock.now()).catch(() => undefined)
  const after = (await segments(disk)).length
  assert.ok(after < before / 2, `${after} of ${before} files are left`)
  await store.close()
})

test('a power cut finds no file gone that is not marked to be', async () => {
  const inner = memoryDisk()
  const done: string[] = []
  const disk: Disk = {
    ...inner,
    async remove(path) {
      if (path.endsWith('.seg')) done.push('removed')
      await inner.remove(path)
    },
  }
  const state = await openState(null)
  const batch = state.batch as (puts: unknown, options?: { sync?: boolean }) => Promise<void>
  const watched: typeof batch = (puts, options) => {
    if (options?.sync) done.push('synced')
    return batch(puts, options)
  }
  Object.assign(state, { batch: watched })
  const { clock } = folder(disk)
  const store = await openStore({ clock, disk, openState: async () => state }, { data: null, segmentBytesMax })
  const log = await store.open(topic)
  for (const batch of feed(1).many(60)) await log.append([batch])
  done.length = 0
  await log.retain({ maxBytes: 4_000 }, clock.now())
  assert.is(done.filter((what) => what === 'synced').length, 1)
  assert.is(done[0], 'synced')
  assert.ok(done.length > 2)
  await store.close()
})

test('what is dropped while a segment begins does not come back', async () => {
  const inner = memoryDisk()
  let gate: Promise<void> | undefined
  const disk: Disk = {
    ...inner,
    async open(path, options) {
      await gate
      return inner.open(path, options)
    },
  }
  const place = folder(disk, segmentBytesMax)
  const { log, close } = await place.open()
  const records = feed(1)
  for (const batch of records.many(30)) await log.append([batch])
  const { promise, resolve } = Promise.withResolvers<void>()
  gate = promise
  const writing = log.append([records.next(2, 900)])
  await sleep(20)
  assert.ok((await log.retain({ maxBytes: 4_000 }, place.clock.now())) > 0)
  const { startOffset } = log
  resolve()
  await writing
  assert.is(log.startOffset, startOffset)
  await close()
})

test('what a segment that could not begin has left does not cut off what is written after it', async () => {
  const inner = memoryDisk()
  let isFull = false
  const disk: Disk = {
    ...inner,
    async open(path, options) {
      const file = await inner.open(path, options)
      return {
        size: () => file.size(),
        read: (into, position) => file.read(into, position),
        write: (pieces, position) => (isFull ? Promise.reject(full()) : file.write(pieces, position)),
        truncate: (size) => file.truncate(size),
        sync: () => file.sync(),
        close: () => file.close(),
      }
    },
    remove: (path) => (isFull && path.endsWith('.seg') ? Promise.reject(full()) : inner.remove(path)),
  }
  const place = folder(disk, segmentBytesMax)
  const first = await place.open()
  for (const batch of feed(1).many(3)) await first.log.append([batch])
  isFull = true
  await first.log.append([feed(2).next(2, 1_000)]).catch(() => undefined)
  isFull = false
  for (const batch of feed(3).many(2)) await first.log.append([batch])
  const written = await readAll(first.log)
  await first.close()
  const second = await place.open()
  assert.equal(await readAll(second.log), written)
  await second.close()
})

test.run()
