import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerId } from '../../../node/base/types.ts'
import { decodeMessage, encodeMessage } from '../../../node/messaging/group/journal/message.ts'
import { Indexes } from '../../../node/messaging/group/progress/indexes.ts'
import { Progress, type ProgressState } from '../../../node/messaging/group/progress/progress.ts'
import { suite } from '../../helper/suite.ts'
import { settings } from './roster-simulation.ts'

const test = suite('group')
const feeds = ['aa', 'bb'].map((text) => text.repeat(16) as FeedId)
const [feed] = feeds as [FeedId]

/** One thing that becomes known. */
type Fact =
  | { what: 'done'; slot: number; feed: FeedId; from: number; length: number }
  | { what: 'before'; feed: FeedId; index: number }
  | { what: 'attempted'; slot: number; feed: FeedId; index: number; count: number }

const slot = fc.nat({ max: 2 })
const index = fc.nat({ max: 30 })
const fact: fc.Arbitrary<Fact> = fc.oneof(
  fc.record({
    what: fc.constant('done' as const),
    slot,
    feed: fc.constantFrom(...feeds),
    from: index,
    length: fc.integer({ min: 1, max: 6 }),
  }),
  fc.record({ what: fc.constant('before' as const), feed: fc.constantFrom(...feeds), index }),
  fc.record({
    what: fc.constant('attempted' as const),
    // A record is in one slot.
    slot: fc.constant(0),
    feed: fc.constantFrom(...feeds),
    index,
    count: fc.integer({ min: 1, max: 9 }),
  }),
)

function learn(facts: readonly Fact[], isOurs = false): Progress {
  const progress = new Progress()
  for (const known of facts) {
    if (isOurs && known.what === 'done') progress.addAck({ ...known, index: known.from + known.length - 1 })
    else if (known.what === 'done') progress.done(known.slot, known.feed, known.from, known.from + known.length)
    else if (known.what === 'before') progress.doneBefore(known.feed, known.index)
    else progress.addAttempts(known.slot, known.feed, new Indexes(known.index), known.count)
  }
  return progress
}

/** In one form, whatever came first. */
function shown(progress: Progress): unknown {
  const { feeds, attempts } = progress.state()
  const known = Object.entries(feeds).filter(([, { all, slots }]) => all > 0 || slots.length > 0)
  return { feeds: known.sort(), attempts: attempts.map((attempt) => attempt.join()).sort() }
}

function merged(...states: ProgressState[]): unknown {
  const progress = new Progress()
  for (const state of states) progress.merge(state)
  return shown(progress)
}

test('acknowledgements made here count like those that are heard of', () => {
  const ofBoth = { what: 'done', slot: 2, feed } as const
  const sameTwice: Fact[] = [
    { ...ofBoth, from: 1, length: 1 },
    { ...ofBoth, from: 0, length: 2 },
  ]
  fc.assert(
    fc.property(fc.array(fact, { maxLength: 40 }), (facts) => {
      assert.equal(shown(learn(facts, true)), shown(learn(facts)))
    }),
    { examples: [[sameTwice]] },
  )
})

test('an acknowledgement covers only its slot, and moves the low watermark', () => {
  const progress = new Progress()
  progress.done(3, feed, 0, 5)
  progress.done(3, feed, 9, 12)
  assert.equal(
    [progress.isDone(3, feed, 4), progress.isDone(3, feed, 5), progress.isDone(4, feed, 4)],
    [true, false, false],
  )
  progress.done(3, feed, 5, 9)
  assert.equal(progress.state().feeds[feed], { all: 0, slots: [[3, 12, []]] })
  progress.doneBefore(feed, 12)
  assert.equal(progress.state().feeds[feed], { all: 12, slots: [] })
  assert.ok(progress.isDone(63, feed, 11))
})

test('the highest count of attempts wins, and is forgotten when the record is done', () => {
  const progress = new Progress()
  progress.addAttempts(1, feed, new Indexes(7), 2)
  progress.addAttempts(1, feed, new Indexes(7), 1)
  assert.is(progress.attempts(1, feed, 7), 2)
  progress.done(1, feed, 0, 8)
  assert.is(progress.attempts(1, feed, 7), 0)
  progress.addAttempts(1, feed, new Indexes(7), 3)
  assert.is(progress.attempts(1, feed, 7), 0)
})

test('beyond the limit, the attempts of the oldest records are counted anew', () => {
  const progress = new Progress()
  for (let i = 0; i <= limits.groupAttemptsMax; i++) progress.addAttempts(0, feed, new Indexes(i), 1)
  assert.equal([progress.attempts(0, feed, 0), progress.attempts(0, feed, 1)], [0, 1])
})

test('refused records keep their counts while many others are done', () => {
  const progress = new Progress()
  for (let first = 0; first < 3 * limits.groupAttemptsMax; first += 100) {
    const [some] = Indexes.of(Array.from({ length: 100 }, (_, i) => first + i))
    progress.addAttempts(0, feed, some as Indexes, 1)
    progress.done(0, feed, first + 1, first + 100)
  }
  assert.is(progress.attempts(0, feed, 0), 1)
})

test('acknowledgements behind as many records as can be delayed are known to all', () => {
  const progress = new Progress()
  const count = limits.queueDelayedMax
  for (let i = 0; i < count; i++) progress.done(0, feed, 2 * i + 1, 2 * i + 2)
  const opened = { settings, start: { since: 0, skip: {} }, created: 1, by: 'a' as PeerId }
  const told = encodeMessage({ type: 'sum', opened, terms: [], progress: progress.state() })
  assert.ok(told.length < limits.recordBytesMax)
  const sum = decodeMessage(told)
  if (typeof sum !== 'object' || sum.type !== 'sum') throw new Error('it is not taken')
  const other = new Progress()
  other.merge(sum.progress)
  const last = 2 * count - 1
  assert.equal(
    [1, 2, last - 1, last].map((index) => other.isDone(0, feed, index)),
    [true, false, false, true],
  )
})

test('all members come to know the same, in whatever order and however often they hear it', () => {
  fc.assert(
    fc.property(fc.array(fact, { maxLength: 30 }), fc.array(fact, { maxLength: 30 }), (some, others) => {
      const together = shown(learn([...some, ...others]))
      assert.equal(shown(learn([...others, ...some])), together)
      assert.equal(shown(learn([...some, ...others, ...some].reverse())), together)
    }),
  )
})

test('merging is commutative, associative and idempotent, and the same as having heard it all', () => {
  const facts = fc.array(fact, { maxLength: 20 })
  fc.assert(
    fc.property(facts, facts, facts, (one, two, three) => {
      const [a, b, c] = [one, two, three].map((each) => learn(each).state()) as [
        ProgressState,
        ProgressState,
        ProgressState,
      ]
      const all = shown(learn([...one, ...two, ...three]))
      assert.equal(merged(a, b, c), all)
      assert.equal(merged(c, b, a, a), all)
      const ab = learn([...one, ...two]).state()
      assert.equal(merged(ab, c), all)
    }),
  )
})

test('the state survives JSON', () => {
  fc.assert(
    fc.property(fc.array(fact, { maxLength: 30 }), (facts) => {
      const progress = learn(facts)
      assert.equal(merged(JSON.parse(JSON.stringify(progress.state()))), shown(progress))
    }),
  )
})

test('no more unused attempts are remembered than a snapshot may hold', () => {
  const progress = new Progress()
  const half = limits.groupAttemptsMax / 2 + 1
  for (const name of ['aa', 'bb'])
    for (let index = 0; index < half; index++) progress.setUnused(0, name.repeat(16) as FeedId, index, 1)
  assert.is(progress.state().unused?.length, limits.groupAttemptsMax)
  progress.doneBefore('aa'.repeat(16) as FeedId, half)
  progress.setUnused(0, 'bb'.repeat(16) as FeedId, half, 1)
  assert.is(progress.state().unused?.length, limits.groupAttemptsMax - half + 1)
})

test('new feeds are remembered beyond the limit, if old ones are gone', () => {
  const progress = new Progress()
  const feedOf = (i: number) => i.toString(16).padStart(32, '0') as FeedId
  const count = limits.feedsPerTopicMax
  for (let i = 0; i < count; i++) progress.done(0, feedOf(i), 0, 1)
  progress.forgetGone((feed) => feed === feedOf(0))
  progress.done(0, feedOf(count), 0, 1)
  const known = [0, 1, count - 1, count].map((i) => progress.isDone(0, feedOf(i), 0))
  assert.equal(known, [true, false, true, true])
})

test('records that are done in every slot are one mark of the feed', () => {
  const progress = new Progress()
  for (const [slot, to] of [5, 9, 7].entries()) progress.done(slot, feed, 0, to)
  progress.done(0, feed, 6, 8)
  assert.is(progress.doneInAllSlots(feed, 4), 0, 'there is one of which nothing is known')
  assert.is(progress.doneInAllSlots(feed, 3), 5)
  assert.equal(progress.state().feeds[feed]?.all, 5)
  assert.not(progress.isDone(0, feed, 5))
  assert.is(progress.doneInAllSlots('cc'.repeat(16) as FeedId, 3), 0)
})

test.run()
