import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { DeliveryCounts } from '../../../node/messaging/group/progress/delivery-counts.ts'
import { Indexes } from '../../../node/messaging/group/progress/indexes.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

const indexes = fc
  .uniqueArray(fc.nat({ max: 30 }), { minLength: 1, maxLength: 8 })
  .map((some) => some.sort((a, b) => a - b))

test('runs of delivered records hold the same as one number for each record', () => {
  const step = fc.oneof(
    fc.record({ what: fc.constant('add' as const), indexes, count: fc.integer({ min: 1, max: 4 }) }),
    fc.record({ what: fc.constant('delete' as const), from: fc.nat({ max: 30 }), length: fc.nat({ max: 12 }) }),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const tried = new DeliveryCounts()
      const model = new Map<number, number>()
      for (const one of steps) {
        if (one.what === 'add') {
          for (const some of Indexes.of(one.indexes)) tried.add(some, one.count)
          for (const index of one.indexes) model.set(index, Math.max(model.get(index) ?? 0, one.count))
        } else {
          tried.delete(one.from, one.from + one.length)
          for (const index of model.keys()) if (index >= one.from && index < one.from + one.length) model.delete(index)
        }
        assert.ok(tried.size >= model.size)
        for (let index = 0; index <= 30; index++) assert.is(tried.get(index), model.get(index) ?? 0)
        assert.equal([...tried.entries()].sort(byIndex), [...model].sort(byIndex))
      }
      tried.delete(0, 31)
      assert.is(tried.size, 0)
    }),
    { numRuns: 500 },
  )
})

test('the latest counts are forgotten last, wherever they are', () => {
  const tried = new DeliveryCounts()
  for (const [count, first] of [5, 3, 1].entries()) tried.add(new Indexes(first), count + 1)
  tried.shift()
  assert.equal(
    [...tried.entries()],
    [
      [1, 3],
      [3, 2],
    ],
  )
  tried.add(new Indexes(3), 3)
  tried.add(new Indexes(1), 4)
  tried.add(new Indexes(3), 4)
  tried.shift()
  assert.equal([...tried.entries()], [[3, 4]])
})

test('records that come again in other runs take no more room', () => {
  const tried = new DeliveryCounts()
  const count = 400
  for (const [round, step] of [1, 7, 11, 13, 17].entries())
    for (let i = 0; i < count; i += 20) {
      const some = Array.from({ length: 20 }, (_, j) => ((i + j) * step) % count).sort((a, b) => a - b)
      for (const indexes of Indexes.of(some)) tried.add(indexes, round + 1)
      if (round > 0) assert.is(tried.size, count)
    }
  assert.ok([...tried.entries()].every(([, times]) => times === 5))
})

function byIndex([one]: readonly [number, number], [other]: readonly [number, number]): number {
  return one - other
}

test.run()
