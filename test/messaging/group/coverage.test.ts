import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId } from '../../../node/base/types.ts'
import { Coverage, includes, SnapshotAssembler } from '../../../node/messaging/group/journal/coverage.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')
const feedOf = (number: number) => String(number).padStart(32, '0') as FeedId
const [a, b] = [feedOf(1), feedOf(2)]
const held = new Map([
  [a, 1],
  [b, 1],
])

test('messages behind a gap are not covered until a snapshot covers the gap', () => {
  const coverage = new Coverage()
  coverage.addMessage(a, 1)
  coverage.addMessage(a, 2)
  assert.is(coverage.gaps, 0)
  coverage.addMessage(a, 5)
  coverage.addMessage(b, 7)
  assert.equal(coverage.versionVector(held), { [a]: 2 })
  assert.is(coverage.gaps, 2)
  coverage.addSnapshot({ [a]: 3, [b]: 6 })
  assert.equal(coverage.versionVector(held), { [a]: 3, [b]: 7 })
  assert.is(coverage.gaps, 1)
  coverage.addMessage(a, 4)
  assert.equal(coverage.versionVector(held), { [a]: 5, [b]: 7 })
  assert.is(coverage.gaps, 0)
})

test('with too many feeds, the oldest that are not held are forgotten', () => {
  const coverage = new Coverage()
  const last = feedOf(9_999_999)
  coverage.addMessage(a, 1)
  coverage.addMessage(b, 9)
  for (let i = 10; i < limits.emptiedFeedsMax + 10; i++) coverage.addMessage(feedOf(i), 1)
  coverage.addMessage(last, 1)
  const covers = coverage.versionVector(new Map([[a, 1]]))
  assert.is(covers[a], 1)
  assert.is(covers[last], 1)
  assert.is(covers[feedOf(10)], undefined)
  assert.is(covers[feedOf(20)], 1)
  assert.is(coverage.gaps, 0)
})

test('a snapshot is complete when all its parts followed each other', () => {
  const gathering = new SnapshotAssembler()
  const covers = { [a]: 4 }
  assert.equal(gathering.add(a, 7, { part: [0, 1], covers }), { offset: 7, covers })
  assert.is(gathering.add(a, 8, { part: [0, 3] }), undefined)
  assert.is(gathering.add(b, 9, { part: [0, 2] }), undefined)
  assert.is(gathering.add(a, 10, { part: [1, 3] }), undefined)
  assert.equal(gathering.add(a, 11, { part: [2, 3], covers }), { offset: 8, covers })
  assert.equal(gathering.add(b, 12, { part: [1, 2], covers: {} }), { offset: 9, covers: {} })
  // A part is missing; a snapshot was begun again; a message is no part of any.
  gathering.add(a, 13, { part: [0, 3] })
  assert.is(gathering.add(a, 14, { part: [2, 3], covers }), undefined)
  gathering.add(a, 15, { part: [0, 2] })
  gathering.add(a, 16, { part: [0, 2] })
  assert.equal(gathering.add(a, 17, { part: [1, 2], covers }), { offset: 16, covers })
  assert.is(gathering.add(a, 18, { covers }), undefined)
  assert.is(gathering.add(a, 19, { part: [0, 1] }), undefined)
})

test('a version vector that lacks part of one feed does not include another', () => {
  assert.ok(includes({ [a]: 2, [b]: 1 }, { [a]: 2 }))
  assert.not(includes({ [a]: 1, [b]: 1 }, { [a]: 2 }))
  assert.not(includes({ [b]: 1 }, { [a]: 2 }))
  assert.ok(includes({}, {}))
})

test.run()
