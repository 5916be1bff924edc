import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { FeedId } from '../../../node/base/types.ts'
import { LiveRecords, type Place, planOf } from '../../../node/messaging/topic/compaction-live.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const [a, b] = ['aa', 'bb'].map((byte) => byte.repeat(16) as FeedId) as [FeedId, FeedId]
const never = () => Number.POSITIVE_INFINITY

interface Stored {
  key: string | undefined
  index: number
  copiedAt: number | undefined
  isSafe: boolean
}

const stored: fc.Arbitrary<Stored> = fc
  .record({ index: fc.nat(8), copiedAt: fc.option(fc.nat(5), { nil: undefined }), isSafe: fc.boolean() })
  // The key follows from the id, as that of a copy does.
  .map((each) => ({ ...each, key: ['x', 'y', undefined][each.index % 3] }))

function placeOf({ index, copiedAt, isSafe }: Stored, offset: number): Place {
  const copy = copiedAt === undefined ? undefined : { time: 100 + copiedAt, feed: b, index: offset, isSafe }
  return { time: index, feed: a, index, offset, copy }
}

test('of each key the newest record stays, in one place, and safe copies replace their originals', () => {
  const log = fc.array(stored, { maxLength: 30 })
  fc.assert(
    fc.property(log, (all) => {
      const live = new LiveRecords()
      for (const [offset, each] of all.entries()) live.take(each.key, placeOf(each, offset), never)
      const left = live.offsets(0).map((offset) => all[offset] as Stored)
      const newest = new Set<number>()
      for (const key of ['x', 'y']) {
        const indexes = all.filter((each) => each.key === key).map(({ index }) => index)
        if (indexes.length > 0) newest.add(Math.max(...indexes))
      }
      for (const { key, index } of all) if (key === undefined) newest.add(index)
      assert.equal(left.map(({ index }) => index).sort(), [...newest].sort())
      for (const { index, copiedAt, isSafe } of left) {
        const safe = all.filter((each) => each.index === index && each.isSafe && each.copiedAt !== undefined)
        if (safe.length === 0) continue
        assert.ok(isSafe)
        assert.is(copiedAt, Math.max(...safe.map((each) => each.copiedAt ?? 0)))
      }
    }),
  )
})

test('records are copied where much more goes than is written again', () => {
  const batches = Array.from({ length: 8 }, (_, i) => ({ offset: i * 10, nextOffset: i * 10 + 10, bytes: 100 }))
  assert.equal(planOf(batches, [42, 71]), { free: 42, copyUpTo: 80, liveBytes: 20 })
  assert.equal(planOf(batches, [2, 71, 72, 73, 74, 75, 76]), { free: 2, copyUpTo: 70, liveBytes: 70 })
  const crowded = Array.from({ length: 60 }, (_, i) => i)
  assert.equal(planOf(batches, crowded), { free: 0, copyUpTo: 0, liveBytes: 600 })
})

test('what has expired need not stay', () => {
  const live = new LiveRecords()
  live.take('x', { time: 1, feed: a, index: 0, offset: 0, copy: undefined }, () => 50)
  live.take('y', { time: 2, feed: a, index: 1, offset: 1, copy: undefined }, never)
  assert.equal([live.offsets(49), live.nextExpiry(49)], [[0, 1], 50])
  assert.equal([live.offsets(50), live.nextExpiry(50)], [[1], Number.POSITIVE_INFINITY])
})

test.run()
