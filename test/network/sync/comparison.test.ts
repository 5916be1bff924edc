/** Two friends learn what the other holds of a topic, whatever happens between their frames. */
import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerId, TopicName } from '../../../node/base/types.ts'
import { decodeFrame } from '../../../node/base/wire/frame.ts'
import type { FrameBytes, Link } from '../../../node/network/host/link.ts'
import { Comparison } from '../../../node/network/sync/comparison.ts'
import { Holdings, type HoldMode } from '../../../node/network/sync/holdings.ts'
import type { FeedRange, TopicLog } from '../../../node/storage/store/topic-log.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sync')
const topic = 'orders' as TopicName
/** With more feeds, buckets are compared first. */
const many = 70

function feedOf(number: number): FeedId {
  return createHash('md5').update(`${number}`).digest('hex') as FeedId
}

/** One of two friends: its log, and the frames on their way to the other. */
class Side {
  readonly topic = topic
  readonly feeds = new Map<FeedId, FeedRange>()
  changes = 0
  heardBytes = 0
  readonly sent: FrameBytes[] = []
  readonly comparison: Comparison
  readonly #holdings = new Holdings()

  constructor(now: () => number) {
    const link = { send: (frame: FrameBytes) => this.sent.push(frame) } as unknown as Link
    this.comparison = new Comparison(link, this.#holdings, now, () => undefined)
    this.begin()
  }

  begin(mode: HoldMode = 'carry'): void {
    this.#holdings.hold(this as unknown as TopicLog, mode)
    this.comparison.ask([topic])
  }

  drop(): void {
    this.#holdings.release(topic)
    this.feeds.clear()
    this.comparison.forget(topic)
  }

  /** Holds this feed from `base` to `last` from now on. */
  set(feed: number, last: number, base = 1): void {
    const hash = new Uint8Array(createHash('sha256').update(`${feed}/${last}`).digest())
    const rest = { nextIndex: last, author: 'ann' as PeerId, forked: false, started: 0, isSplit: false }
    this.feeds.set(feedOf(feed), { base, last, hash, ...rest })
    this.changes++
  }

  /** Handles the next frame of the other; false if there is none. */
  hear(other: Side): boolean {
    const bytes = other.sent.shift()
    const frame = bytes && decodeFrame(bytes.subarray())
    this.heardBytes += bytes?.byteLength ?? 0
    if (frame?.type === 'digest') this.comparison.onDigest(frame)
    if (frame?.type === 'buckets') this.comparison.onBuckets(frame)
    if (frame?.type === 'frontier') this.comparison.onFrontier(frame)
    return frame !== undefined
  }
}

function friends() {
  let now = 0
  const [ann, ben] = [new Side(() => now), new Side(() => now)]
  /** By default long enough for topics that stay different to be compared again. */
  const compare = (afterMs = 20_000) => {
    now += afterMs
    for (const { comparison } of [ann, ben]) comparison.sendChanges()
  }
  const talk = (afterMs?: number) => {
    compare(afterMs)
    while (ann.hear(ben) || ben.hear(ann));
  }
  return { ann, ben, compare, talk }
}

for (const emptied of [1, many])
  test(`a friend has all there is also without the ${emptied} that retention has emptied, and so have we`, () => {
    const { ann, ben, talk } = friends()
    for (let feed = 1; feed <= emptied; feed++) ann.set(feed, 5, 6)
    for (const side of [ann, ben]) side.set(0, 3)
    talk()
    assert.equal([ann.comparison.isLevel(topic), ben.comparison.isLevel(topic)], [true, true])
    ann.set(0, 4)
    assert.not(ann.comparison.isLevel(topic))
    talk()
    assert.not(ann.comparison.isLevel(topic))
  })

test('a peer that only publishes is not sent unwanted frontiers again and again', () => {
  const { ann, ben, talk } = friends()
  for (let feed = 1; feed <= 1_000; feed++) ben.set(feed, 1)
  ann.begin('offer')
  talk()
  ann.heardBytes = 0
  for (let last = 1; last <= 10; last++) {
    for (const side of [ann, ben]) side.set(0, last)
    ben.set(1, last + 1)
    talk(limits.digestMs)
  }
  assert.ok(ann.heardBytes < 30_000, `${ann.heardBytes} bytes`)
})

test('feeds that retention has emptied are not sent again with each record', () => {
  const { ann, ben, talk } = friends()
  for (let feed = 1; feed <= 1_000; feed++) ann.set(feed, 5, 6)
  talk()
  talk()
  ben.heardBytes = 0
  for (let last = 1; last <= 10; last++) {
    for (const side of [ann, ben]) side.set(0, last)
    talk(limits.digestMs)
  }
  assert.ok(ben.heardBytes < 5_000, `${ben.heardBytes} bytes where both have the same`)
  for (let last = 11; last <= 20; last++) {
    ann.set(0, last)
    talk(limits.digestMs)
  }
  assert.ok(ben.heardBytes < 250_000, `${ben.heardBytes} bytes where one is ahead`)
  talk()
  ben.set(0, 20)
  talk()
  assert.equal([ann.comparison.isLevel(topic), ben.comparison.isLevel(topic)], [true, true])
})

test('a friend whose own feeds exceed the number that a topic takes is not at fault', () => {
  const { ann, ben, talk } = friends()
  for (let feed = 0; feed <= limits.feedsPerTopicMax; feed++) ann.set(feed, 1)
  for (let feed = 0; feed < many; feed++) ben.set(feed, 2)
  assert.not.throws(talk)
})

test('a friend that removed its copy and starts again is taken to have nothing', () => {
  const { ann, ben, talk } = friends()
  ben.set(1, 5, 6)
  talk()
  ann.set(1, 5)
  assert.ok(ann.comparison.isLevel(topic))
  ben.drop()
  ben.begin()
  talk()
  assert.not(ann.comparison.isLevel(topic))
})

test('topics that stay different are compared again after the clock was set back', () => {
  const { ann, compare, talk } = friends()
  ann.set(1, 5)
  talk()
  compare(-3_600_000)
  assert.is(ann.sent.length, 1)
})

test('a friend that lacks a batch is never taken to have all, whatever changes while frontiers travel', () => {
  const acts = ['ann hears', 'ben hears', 'compare', 'talk', 'publish', 'ann fetches', 'ben fetches', 'empty', 'drop']
  const step = fc.record({ act: fc.constantFrom(...acts), feed: fc.nat(3), isBen: fc.boolean() })
  let times = 0
  const run = (steps: readonly { act: string; feed: number; isBen: boolean }[], isLarge: boolean) => {
    const { ann, ben, compare, talk } = friends()
    const newest = new Map<number, number>()
    if (isLarge) for (let feed = 10; feed < 10 + many; feed++) ann.set(feed, 5, 6)
    const fetch = (side: Side, feed: number, from: FeedRange | undefined) => {
      const last = side.feeds.get(feedOf(feed))?.last ?? 0
      if (from !== undefined && from.base <= from.last && from.last > last) side.set(feed, from.last)
    }
    for (const { act, feed, isBen } of steps) {
      const [mine, theirs] = [ann, ben].map(({ feeds }) => feeds.get(feedOf(feed)))
      if (act === 'ann hears') ann.hear(ben)
      if (act === 'ben hears') ben.hear(ann)
      if (act === 'compare') compare()
      if (act === 'talk') talk()
      if (act === 'publish') {
        newest.set(feed, (newest.get(feed) ?? 0) + 1)
        ;(isBen ? ben : ann).set(feed, newest.get(feed) ?? 0)
      }
      if (act === 'ann fetches') fetch(ann, feed, theirs)
      if (act === 'ben fetches') fetch(ben, feed, mine)
      if (act === 'empty' && mine !== undefined) ann.set(feed, mine.last, mine.last + 1)
      if (act === 'drop') {
        ben.drop()
        while (ann.hear(ben));
        ben.begin()
      }
      if (!ann.comparison.isLevel(topic)) continue
      times++
      for (const [id, { base, last }] of ann.feeds)
        if (base <= last) assert.ok((ben.feeds.get(id)?.last ?? 0) >= last, `ben lacks some after ${act}`)
      if (act !== 'talk') continue
      for (const [id, { base, last }] of ben.feeds)
        if (base <= last) assert.ok((ann.feeds.get(id)?.last ?? 0) >= last, 'ann lacks some')
    }
  }
  fc.assert(fc.property(fc.array(step, { maxLength: 60 }), fc.boolean(), run), { numRuns: 300 })
  assert.ok(times > 100)
})

test.run()
