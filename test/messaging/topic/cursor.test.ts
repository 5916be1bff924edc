import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId } from '../../../node/base/types.ts'
import { Cursor, type CursorState, parseCursorState } from '../../../node/messaging/topic/cursor.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const [a, b] = ['aa', 'bb'].map((byte) => byte.repeat(16) as FeedId) as [FeedId, FeedId]

/** The same as plain sets. */
class Model {
  readonly done = new Map<FeedId, Set<number>>()
  readonly skips = new Map<FeedId, number>()
  since = 0

  mark(feed: FeedId, from: number, to: number): void {
    const set = this.done.get(feed) ?? new Set()
    this.done.set(feed, set)
    for (let i = from; i < to; i++) set.add(i)
  }

  /** Both began at one time: of a feed that both left out in part, the smaller part. */
  merge({ done, skips }: Model): void {
    for (const [feed, indexes] of done) for (const index of indexes) this.mark(feed, index, index + 1)
    for (const [feed, seq] of skips) {
      const known = [seq, this.skips.get(feed) ?? 0].filter((each) => each > 0)
      this.skips.set(feed, known.length === 0 ? 0 : Math.min(...known))
    }
  }

  has(feed: FeedId, from: number, to = from + 1): boolean {
    for (let i = from; i < to; i++) if (!this.done.get(feed)?.has(i)) return false
    return true
  }

  lacks(feed: FeedId, from: number, to: number): boolean {
    for (let i = from; i < to; i++) if (this.done.get(feed)?.has(i)) return false
    return true
  }
}

const feed = fc.constantFrom(a, b)
const step = fc.oneof(
  fc.record({ do: fc.constant('done' as const), feed, from: fc.nat(60), count: fc.integer({ min: 1, max: 9 }) }),
  fc.record({ do: fc.constant('skip' as const), feed, seq: fc.nat(5) }),
)
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never

function apply(steps: readonly Step[], cursor: Cursor, models: readonly Model[]): void {
  for (const each of steps) {
    if (each.do === 'done') assert.ok(cursor.done(each.feed, each.from, each.from + each.count))
    else cursor.skip(each.feed, each.seq)
    for (const model of models) {
      if (each.do === 'done') model.mark(each.feed, each.from, each.from + each.count)
      else model.skips.set(each.feed, Math.max(each.seq, model.skips.get(each.feed) ?? 0))
    }
  }
}

function compare(cursor: Cursor, model: Model): void {
  for (const feed of [a, b]) {
    const skip = model.skips.get(feed) ?? 0
    for (let i = 0; i < 72; i++) {
      assert.is(cursor.isDone(feed, i), model.has(feed, i), `record ${i}`)
      assert.is(cursor.isOpen(feed, i, 4), model.lacks(feed, i, i + 4), `4 records from ${i}`)
      for (const count of [1, 4])
        for (const seq of [Math.max(1, skip), skip + 1])
          assert.is(
            cursor.coversBatch(feed, seq, i, count),
            seq <= skip || model.has(feed, i, i + count),
            `batch ${seq}`,
          )
    }
  }
  for (const { low, ranges } of Object.values(cursor.state(undefined, 1e6).feeds)) {
    let before = low
    for (const [from, to] of ranges) {
      assert.ok(from > before && to > from, `${JSON.stringify(ranges)} above ${low}`)
      before = to
    }
  }
}

test('a cursor knows the same as a set of everything that was done', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const [cursor, model] = [new Cursor(), new Model()]
      apply(steps, cursor, [model])
      compare(cursor, model)
    }),
    { numRuns: 100 },
  )
})

test('two cursors of one name merge to what either has done, in any order and as often as they like', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), fc.array(step, { maxLength: 20 }), (mine, theirs) => {
      const [left, right, model, other] = [new Cursor(), new Cursor(), new Model(), new Model()]
      apply(mine, left, [model])
      apply(theirs, right, [other])
      model.merge(other)
      const [leftState, rightState] = [left.state(), right.state()]
      left.merge(rightState)
      assert.equal(left.merge(rightState), [], 'a second time changes nothing')
      right.merge(leftState)
      compare(left, model)
      compare(right, model)
    }),
    { numRuns: 60 },
  )
})

const beginning = fc.record({ begun: fc.nat(20), since: fc.nat(5), steps: fc.array(step, { maxLength: 10 }) })

function begin({ begun, since, steps }: { begun: number; since: number; steps: Step[] }): Cursor {
  const cursor = new Cursor()
  cursor.starts = { [begun]: since }
  apply(steps, cursor, [])
  return cursor
}

function merged(...all: CursorState[]): Cursor {
  const cursor = new Cursor()
  cursor.starts = {}
  for (const state of all) cursor.merge(parseCursorState(JSON.stringify(state)) as CursorState)
  return cursor
}

test('several beginnings come to the same in whatever order they are heard of', () => {
  fc.assert(
    fc.property(fc.array(beginning, { minLength: 3, maxLength: 12 }), fc.integer({ min: 1, max: 2 }), (starts, at) => {
      const states = starts.map((start) => begin(start).state())
      const all = merged(...states).state([a, b])
      assert.equal(merged(...states.toReversed(), ...states.slice(at)).state([a, b]), all)
      assert.equal(
        merged(merged(...states.slice(at)).state(), merged(...states.slice(0, at)).state()).state([a, b]),
        all,
      )
    }),
    { numRuns: 200 },
  )
})

test('what any of several beginnings wants is wanted, whichever clock was ahead', () => {
  const several = fc.uniqueArray(beginning, { minLength: 1, maxLength: 8, selector: ({ begun }) => begun })
  fc.assert(
    fc.property(several, (starts) => {
      const cursors = starts.map(begin)
      const all = merged(...cursors.map((cursor) => cursor.state()))
      for (const feed of [a, b])
        for (let seq = 1; seq < 7; seq++)
          assert.is(all.wantedSince(feed, seq), Math.min(...cursors.map((cursor) => cursor.wantedSince(feed, seq))))
    }),
    { numRuns: 200 },
  )
})

test('a state from before several beginnings were kept is read', () => {
  const feeds = { [a]: { low: 1, ranges: [], skip: 3 } }
  for (const [told, starts] of [
    [{ since: 7, feeds }, { 7: 7 }],
    [{ begun: 9, since: 7, feeds }, { 9: 7 }],
  ] as const) {
    const cursor = merged(told as unknown as CursorState)
    assert.equal(cursor.starts, starts)
    assert.equal(
      [3, 4].map((seq) => cursor.wantedSince(a, seq)),
      [Number.POSITIVE_INFINITY, 0],
    )
  }
})

test('a state survives being written and read', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), fc.nat(), (steps, since) => {
      const cursor = new Cursor()
      cursor.starts = { [since]: since }
      apply(steps, cursor, [])
      assert.equal(merged(cursor.state()).state(), cursor.state())
    }),
    { numRuns: 50 },
  )
})

test('more ranges than are kept are refused, and what closes gaps is not', () => {
  const cursor = new Cursor()
  for (let i = 0; i < limits.ackRangesMax; i++) assert.ok(cursor.done(a, 2 * i + 1, 2 * i + 2))
  const beyond = 2 * limits.ackRangesMax + 1
  assert.not.ok(cursor.done(a, beyond, beyond + 1))
  assert.not.ok(cursor.isDone(a, beyond))
  assert.ok(cursor.done(a, 2, 3), 'joins two ranges')
  assert.ok(cursor.done(a, beyond, beyond + 1), 'now there is room')
  assert.ok(cursor.done(a, 0, 1))
  assert.is(cursor.state([a]).feeds[a]?.low, 4)
})

test('feeds that are not here make room where there are more than a topic can have', () => {
  const cursor = new Cursor()
  const numbered = (i: number) => i.toString(16).padStart(32, '0') as FeedId
  cursor.done(a, 0, 7)
  for (let i = 1; i < limits.feedsPerTopicMax; i++) cursor.done(numbered(i), 0, 1)
  assert.equal(
    cursor.forgetGone(() => false),
    [],
    'there is room for all of them',
  )
  cursor.done(b, 0, 7)
  const gone = cursor.forgetGone((feed) => feed === a)
  assert.is(gone[0], numbered(1), 'the one known longest')
  assert.ok(gone.length > 1 && [...cursor.feeds()].length < limits.feedsPerTopicMax)
  assert.ok(cursor.isDone(a, 6) && cursor.isDone(b, 6))
  assert.not.ok(cursor.isDone(numbered(1), 0))
})

const tooMany = Array.from({ length: 1_001 }, (_, i) => [
  i.toString(16).padStart(32, '0'),
  { low: 1, ranges: [], skip: 0 },
])
const bad: [what: string, state: unknown][] = [
  ['nothing', null],
  ['a list', []],
  ['no time', { feeds: {} }],
  ['a negative time', { since: -1, feeds: {} }],
  ['no feeds', { since: 0 }],
  ['a beginning that is no time', { begun: 'now', since: 0, feeds: {} }],
  ['beginnings without a time', { since: 0, starts: { now: 0 }, feeds: {} }],
  ['beginnings that are none', { since: 0, feeds: { [a]: { low: 0, ranges: [], skip: 0, skips: [-1] } } }],
  ['a feed id that is none', { since: 0, feeds: { __proto__x: { low: 0, ranges: [], skip: 0 } } }],
  ['a low-water mark that is no number', { since: 0, feeds: { [a]: { low: '1', ranges: [], skip: 0 } } }],
  ['a fraction', { since: 0, feeds: { [a]: { low: 0.5, ranges: [], skip: 0 } } }],
  ['an empty range', { since: 0, feeds: { [a]: { low: 0, ranges: [[3, 3]], skip: 0 } } }],
  ['half a range', { since: 0, feeds: { [a]: { low: 0, ranges: [[3]], skip: 0 } } }],
  ['more feeds than one record tells of', { since: 0, feeds: Object.fromEntries(tooMany) }],
  ['a number beyond all', { since: 0, feeds: { [a]: { low: 2 ** 60, ranges: [], skip: 0 } } }],
]
for (const [what, state] of bad) {
  test(`a state with ${what} is not taken`, () => {
    assert.is(parseCursorState(JSON.stringify(state)), undefined)
  })
}

test('text that is no JSON is no state', () => {
  assert.is(parseCursorState('{"since":0,'), undefined)
})

test('the shared parts have every range, and a part ends once it has many', () => {
  const cursor = new Cursor()
  const feeds = ['aa', 'bb', 'cc'].map((text) => text.repeat(16) as FeedId)
  for (const feed of feeds) for (let at = 1; at <= 6_000; at++) cursor.done(feed, 2 * at, 2 * at + 1)
  const counts = Array.from(cursor.parts(), (part) => Object.values(part.feeds).map(({ ranges }) => ranges.length))
  assert.equal(counts, [[6_000, 6_000], [6_000]])
})

test.run()
