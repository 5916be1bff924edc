import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerId, TopicName } from '../../../node/base/types.ts'
import { type FetchEffect, type FetchInput, FetchScheduler } from '../../../node/network/sync/scheduler.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sync')

const topic = 'orders' as TopicName
const control = '$groups.orders/all' as TopicName
const [ann, ben, cat] = ['ann', 'ben', 'cat'] as [PeerId, PeerId, PeerId]
const feed = 'f1' as FeedId
const { stallMs, gapPatienceMs } = limits

interface Offering {
  base?: number
  held?: number
  of?: FeedId
  on?: TopicName
  carriers?: readonly PeerId[]
}

const offered = (
  peer: PeerId,
  last: number,
  { base = 1, held = 0, of = feed, on = topic, carriers }: Offering = {},
): FetchInput => ({
  type: 'offered',
  peer,
  topic: on,
  feed: of,
  base,
  last,
  held,
  ...(carriers && { carriers }),
})
const ended = (id: number, reason: 'done' | 'gone' | 'unknown' = 'done', base = 0): FetchInput => ({
  type: 'ended',
  id,
  reason,
  base,
})

/** `want 1 ann f1 1..5`, `cancel 1 ann`. */
function told(effects: FetchEffect[]): string[] {
  return effects.map((effect) =>
    effect.type === 'want'
      ? `want ${effect.id} ${effect.peer} ${effect.feed} ${effect.from}..${effect.to}${effect.gap ? ' after a gap' : ''}`
      : `cancel ${effect.id} ${effect.peer}`,
  )
}

/** Each input with its time and all its effects. */
const stories: [name: string, steps: [atMs: number, input: FetchInput, effects: string[]][]][] = [
  [
    'missing batches that are offered are fetched once',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, offered(ben, 5), []],
      [2, { type: 'progress', id: 1, seq: 5 }, []],
      [3, ended(1), []],
    ],
  ],
  ['batches that we hold are not fetched', [[0, offered(ann, 5, { held: 5 }), []]]],
  [
    'a growing feed has at most two wants, at the same friend',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, offered(ann, 8), ['want 2 ann f1 6..8']],
      [2, offered(ann, 9), []],
      [3, { type: 'progress', id: 1, seq: 5 }, []],
      [4, ended(1), ['want 3 ann f1 9..9']],
    ],
  ],
  [
    'the friend with the fewest wants is asked, or among equals the one that offered first',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, offered(ann, 3, { of: 'f2' as FeedId }), ['want 2 ann f2 1..3']],
      [2, ended(2, 'unknown'), []],
      [3, offered(ben, 3, { of: 'f3' as FeedId }), ['want 3 ben f3 1..3']],
      [4, offered(ann, 3, { of: 'f4' as FeedId }), ['want 4 ann f4 1..3']],
      [5, offered(ben, 3, { of: 'f4' as FeedId }), []],
      [6, offered(cat, 3, { of: 'f4' as FeedId }), []],
      [7, { type: 'lost', peer: ann }, ['want 5 cat f4 1..3']],
    ],
  ],
  [
    'a want without progress moves to another friend, and the slow one is passed over',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [0, offered(ben, 5), []],
      [stallMs, { type: 'progress', id: 1, seq: 2 }, []],
      [2 * stallMs, { type: 'tick' }, []],
      [2 * stallMs + 1, { type: 'tick' }, ['cancel 1 ann', 'want 2 ben f1 3..5']],
      [3 * stallMs, { type: 'lost', peer: ben }, []],
      [12 * stallMs, { type: 'tick' }, []],
      [12 * stallMs + 1, { type: 'tick' }, ['want 3 ann f1 3..5']],
    ],
  ],
  [
    'a late friend finishes its want, and others are asked for the rest unless they are late too',
    [
      [0, offered(ann, 1), ['want 1 ann f1 1..1']],
      [0, offered(ben, 2), []],
      [stallMs / 3 + 1, { type: 'progress', id: 1 }, []],
      [stallMs / 3 + 1, offered(ann, 2), []],
      [stallMs, { type: 'progress', id: 1, seq: 1 }, []],
      [stallMs, ended(1), ['want 2 ben f1 2..2']],
      [2 * stallMs, { type: 'progress', id: 2 }, []],
      [2 * stallMs, offered(ann, 3), []],
      [2 * stallMs, offered(ben, 3), ['want 3 ben f1 3..3']],
    ],
  ],
  [
    'batches that a friend has removed are fetched from others, or else skipped',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [0, offered(ben, 9, { base: 3 }), []],
      [gapPatienceMs, ended(1, 'gone', 6), ['want 2 ben f1 3..9 after a gap']],
      [gapPatienceMs, { type: 'lost', peer: ben }, []],
      [2 * gapPatienceMs, { type: 'tick' }, ['want 3 ann f1 6..9 after a gap']],
    ],
  ],
  [
    'a friend that removed the next batch since is asked for the rest only if nobody else has that batch',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, offered(ann, 8), ['want 2 ann f1 6..8']],
      [2, { type: 'progress', id: 1, seq: 5 }, []],
      [3, offered(ann, 20, { base: 15, held: 5 }), []],
      [4, ended(1), []],
      [5, { type: 'progress', id: 2, seq: 8 }, []],
      [6, ended(2), []],
      [7, offered(ben, 20, { held: 8 }), ['want 3 ben f1 9..20']],
    ],
  ],
  [
    'a want behind removed batches is sent again with the rest',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [0, offered(ann, 10), ['want 2 ann f1 10..10']],
      [1, ended(1, 'gone', 6), ['cancel 2 ann']],
      [1 + gapPatienceMs, { type: 'tick' }, ['want 3 ann f1 6..10 after a gap']],
    ],
  ],
  [
    'members of a group skip summed-up batches at once',
    [
      [0, offered(ann, 9, { on: control }), ['want 1 ann f1 1..9']],
      [1, ended(1, 'gone', 6), ['want 2 ann f1 6..9 after a gap']],
    ],
  ],
  [
    'a friend that has removed all it offered is asked for nothing more',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [1, ended(1, 'gone', 10), []],
      [2, offered(ann, 12, { base: 10 }), []],
      [2 + gapPatienceMs, { type: 'tick' }, ['want 2 ann f1 10..12 after a gap']],
    ],
  ],
  [
    'a friend that begins later waits for one that has it all',
    [
      [0, offered(ann, 9, { base: 4 }), []],
      [1, offered(ben, 9), ['want 1 ben f1 1..9']],
    ],
  ],
  [
    'a feed goes on after a gap if nobody has all of it',
    [
      [0, offered(ann, 9, { base: 7, held: 3 }), []],
      [0, offered(ben, 9, { base: 6, held: 3 }), []],
      [gapPatienceMs, { type: 'tick' }, ['want 1 ben f1 6..9 after a gap']],
    ],
  ],
  [
    'a gap is skipped at once when all carriers of the topic have offered the feed',
    [
      [0, offered(ann, 9, { base: 7, carriers: [ann, ben] }), []],
      [1, offered(ben, 9, { base: 6, carriers: [ann, ben] }), ['want 1 ben f1 6..9 after a gap']],
    ],
  ],
  [
    'a gap is not skipped at once by the word of a friend whose card is not here yet',
    [
      [0, offered(ann, 9, { base: 7, carriers: [] }), []],
      [gapPatienceMs, { type: 'tick' }, ['want 1 ann f1 7..9 after a gap']],
    ],
  ],
  [
    'a stalled friend is waited for if others have removed the next batch, unless it stays silent',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [0, offered(ben, 9, { base: 6 }), []],
      [stallMs + 1, { type: 'tick' }, ['cancel 1 ann']],
      [11 * stallMs + 1, { type: 'tick' }, ['want 2 ann f1 1..9']],
      [12 * stallMs + 2, { type: 'tick' }, ['cancel 2 ann']],
      [21 * stallMs + 1, { type: 'tick' }, ['want 3 ben f1 6..9 after a gap']],
    ],
  ],
  [
    'a lost friend has a moment to come back before batches that only it had are skipped',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [0, offered(ben, 9, { base: 6 }), []],
      [gapPatienceMs, { type: 'lost', peer: ann }, []],
      [2 * gapPatienceMs - 1, offered(ann, 9), ['want 2 ann f1 1..9']],
      [2 * gapPatienceMs, ended(2, 'unknown'), []],
      [3 * gapPatienceMs - 1, offered(ann, 9), ['want 3 ann f1 1..9']],
      [3 * gapPatienceMs, ended(3, 'unknown'), ['want 4 ben f1 6..9 after a gap']],
    ],
  ],
  [
    'a friend that says gone and offers the same again is passed over',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [1, ended(1, 'gone', 1), []],
      [2, { type: 'tick' }, []],
      [1 + 10 * stallMs, { type: 'tick' }, ['want 2 ann f1 1..9']],
    ],
  ],
  [
    'a friend that ends without sending anything is passed over',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [0, offered(ben, 9), []],
      [1, ended(1), ['want 2 ben f1 1..9']],
      [2, ended(2), []],
    ],
  ],
  [
    'a friend that does not know the feed is not asked again until it offers again',
    [
      [0, offered(ann, 9), ['want 1 ann f1 1..9']],
      [1, ended(1, 'unknown'), []],
      [2, { type: 'tick' }, []],
      [3, offered(ann, 9), ['want 2 ann f1 1..9']],
    ],
  ],
  [
    'batches that came another way are not waited for',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, { type: 'stored', topic, feed, seq: 5 }, ['cancel 1 ann']],
      [2, offered(ann, 6, { held: 5 }), ['want 2 ann f1 6..6']],
    ],
  ],
  [
    'batches that did not verify are fetched from another friend',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [0, offered(ben, 5), []],
      [1, { type: 'progress', id: 1, seq: 4 }, []],
      [2, { type: 'rewound', topic, feed, held: 2, blame: ann }, ['cancel 1 ann', 'want 2 ben f1 3..5']],
    ],
  ],
  [
    'a peer that gossips a spoiled batch does not hold up friends that offer it',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, { type: 'rewound', topic, feed, held: 0, blame: cat }, ['cancel 1 ann', 'want 2 ann f1 1..5']],
    ],
  ],
  [
    'fetching pauses for a moment after our own disk failed',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [0, offered(ben, 5), []],
      [1, { type: 'rewound', topic, feed, held: 0 }, ['cancel 1 ann']],
      [stallMs, { type: 'tick' }, []],
      [stallMs + 1, { type: 'tick' }, ['want 2 ann f1 1..5']],
    ],
  ],
  [
    'storing a batch does not search all other feeds, which may be thousands: the tick does',
    [
      [0, offered(ann, 9, { base: 6 }), []],
      [0, offered(ben, 2, { of: 'f2' as FeedId }), ['want 1 ben f2 1..2']],
      [gapPatienceMs, { type: 'stored', topic, feed: 'f2' as FeedId, seq: 1 }, []],
      [gapPatienceMs, { type: 'tick' }, ['want 2 ann f1 6..9 after a gap']],
    ],
  ],
  [
    'a topic that is released is cancelled and forgotten',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, { type: 'released', topic }, ['cancel 1 ann']],
      [2, { type: 'tick' }, []],
    ],
  ],
  [
    'the wants of a lost friend move to others',
    [
      [0, offered(ann, 5), ['want 1 ann f1 1..5']],
      [1, offered(ben, 4), []],
      [2, { type: 'lost', peer: ann }, ['want 2 ben f1 1..4']],
      [3, { type: 'lost', peer: ben }, []],
      [4, { type: 'tick' }, []],
    ],
  ],
]

for (const [name, steps] of stories) {
  test(name, () => {
    const scheduler = new FetchScheduler()
    for (const [atMs, input, effects] of steps)
      assert.equal(told(scheduler.handle(input, atMs)), effects, `${JSON.stringify(input)} at ${atMs} ms`)
  })
}

test('one friend cannot take all wants, and one that does not answer gets one at a time', () => {
  const scheduler = new FetchScheduler()
  const feeds = Array.from({ length: 100 }, (_, i) => `f${i}` as FeedId)
  const wants = new Set<number>()
  const step = (input: FetchInput, now: number) => {
    for (const effect of scheduler.handle(input, now))
      effect.type === 'want' ? wants.add(effect.id) : wants.delete(effect.id)
  }
  for (const of of feeds) step(offered(ann, 3, { of }), 0)
  assert.is(wants.size, limits.wantsAtFriend)
  assert.equal(told(scheduler.handle(offered(ben, 3, { of: 'f99' as FeedId }), 1)), ['want 9 ben f99 1..3'])
  step({ type: 'tick' }, stallMs + 1)
  assert.is(wants.size, 1)
  const [left] = wants
  step({ type: 'progress', id: left as number, seq: 1 }, stallMs + 2)
  step({ type: 'tick' }, stallMs + 3)
  assert.is(wants.size, limits.wantsAtFriend)
})

test('the beginning of a feed is not skipped because the friend that has it is busy', () => {
  const scheduler = new FetchScheduler()
  for (let i = 0; i < limits.wantsAtFriend; i++) scheduler.handle(offered(ann, 3, { of: `x${i}` as FeedId }), 0)
  assert.equal(told(scheduler.handle(offered(ann, 9), 0)), [])
  assert.equal(told(scheduler.handle(offered(ben, 9, { base: 6 }), 0)), [])
  assert.equal(told(scheduler.handle({ type: 'tick' }, gapPatienceMs)), [])
  scheduler.handle({ type: 'progress', id: 1, seq: 3 }, gapPatienceMs)
  assert.equal(told(scheduler.handle(ended(1), gapPatienceMs)), [`want ${limits.wantsAtFriend + 1} ann f1 1..9`])
})

test('control topics skip removed batches without waiting for a busy friend', () => {
  for (const [on, ms] of [
    [control, 0],
    ['$cursors.orders', gapPatienceMs],
  ] as [TopicName, number][]) {
    const scheduler = new FetchScheduler()
    for (let i = 0; i < limits.wantsAtFriend; i++) scheduler.handle(offered(ann, 3, { of: `x${i}` as FeedId }), 0)
    scheduler.handle(offered(ann, 20, { base: 10, on }), 0)
    const after = (input: FetchInput) => [
      ...told(scheduler.handle(input, 0)),
      ...told(scheduler.handle({ type: 'tick' }, ms)),
    ]
    const next = limits.wantsAtFriend + 1
    assert.equal(after(offered(ben, 20, { base: 14, on })), [`want ${next} ben f1 14..20 after a gap`])
  }
})

test('a feed waits while its friend sends other feeds, unless another friend has time', () => {
  const scheduler = new FetchScheduler()
  scheduler.handle(offered(ann, 99, { of: 'f0' as FeedId }), 0)
  scheduler.handle(offered(ann, 9), 0)
  const after = (ms: number) => {
    scheduler.handle({ type: 'progress', id: 1 }, ms)
    return told(scheduler.handle({ type: 'tick' }, ms))
  }
  assert.equal([...after(stallMs), ...after(2 * stallMs)], [])
  scheduler.handle(offered(ben, 9), 2 * stallMs)
  assert.equal(after(2 * stallMs), ['cancel 2 ann', 'want 3 ben f1 1..9'])
  scheduler.handle({ type: 'lost', peer: ben }, 2 * stallMs)
  assert.equal(after(12 * stallMs), ['want 4 ann f1 1..9'])
  for (let turn = 13; turn <= 22; turn++) assert.equal(after(turn * stallMs), [])
  assert.equal(after(22 * stallMs + 1), ['cancel 4 ann'])
})

test('a friend on a slow line is waited for while pieces come, unless another has the batch, and not for ever', () => {
  const scheduler = new FetchScheduler()
  const after = (ms: number) => {
    scheduler.handle({ type: 'sending', peer: ann }, ms)
    return told(scheduler.handle({ type: 'tick' }, ms))
  }
  assert.equal(told(scheduler.handle(offered(ann, 9), 0)), ['want 1 ann f1 1..9'])
  for (let turn = 1; turn <= 10; turn++) assert.equal(after(turn * stallMs), [])
  const again = 10 * stallMs + 1
  assert.equal(after(again), ['cancel 1 ann', 'want 2 ann f1 1..9'])
  scheduler.handle(offered(ben, 9), again)
  assert.equal(after(again + stallMs + 1), ['cancel 2 ann', 'want 3 ben f1 1..9'])
})

test('a large body that is partly here is not fetched from another friend while the rest comes', () => {
  const scheduler = new FetchScheduler()
  scheduler.handle(offered(ann, 9), 0)
  scheduler.handle(offered(ben, 9), 0)
  const after = (ms: number) => {
    scheduler.handle({ type: 'sending', peer: ann }, ms)
    return told(scheduler.handle({ type: 'tick' }, ms))
  }
  scheduler.handle({ type: 'progress', id: 1 }, 1)
  assert.equal(after(2 * stallMs), [])
  scheduler.handle({ type: 'progress', id: 1, seq: 1 }, 2 * stallMs)
  assert.equal(after(4 * stallMs), ['cancel 1 ann', 'want 2 ben f1 2..9'])
})

test('a friend that offers without end fills only its share of memory', () => {
  const scheduler = new FetchScheduler()
  for (let i = 0; i < limits.offersAtFriend + 10; i++)
    scheduler.handle(offered(ann, 2 ** 50, { of: `x${i}` as FeedId }), 0)
  assert.is(scheduler.targets(topic).size, limits.offersAtFriend)
  assert.equal(told(scheduler.handle(offered(ben, 3), 1)), [`want ${limits.wantsAtFriend + 1} ben f1 1..3`])
  scheduler.handle({ type: 'lost', peer: ann }, 2)
  assert.equal([...scheduler.targets(topic).keys()], [feed])
})

test('batches that did not verify are no longer expected, though they are offered', () => {
  const scheduler = new FetchScheduler()
  assert.is(scheduler.expects(topic), false)
  scheduler.handle(offered(ann, 9), 0)
  scheduler.handle(offered(ben, 5), 0)
  scheduler.handle({ type: 'rewound', topic, feed, held: 0, blame: ann }, 1)
  assert.is(scheduler.expects(topic), true)
  scheduler.handle({ type: 'rewound', topic, feed, held: 0, blame: ben }, 2)
  assert.is(scheduler.expects(topic), false)
  assert.equal([...scheduler.targets(topic)], [[feed, 9]])
})

/** Friends that behave in all possible ways, and the judge of what they are asked. */
class World {
  readonly scheduler = new FetchScheduler()
  readonly held = new Map<FeedId, number>()
  /** By friend and feed. */
  readonly shelves = new Map<PeerId, Map<FeedId, { base: number; last: number }>>()
  /** Open wants, with the next batch of each. */
  readonly open = new Map<number, { peer: PeerId; feed: FeedId; next: number; to: number }>()
  now = 0

  input(input: FetchInput): void {
    for (const effect of this.scheduler.handle(input, this.now)) {
      if (effect.type === 'cancel') {
        this.open.delete(effect.id)
        continue
      }
      const { id, peer, feed, from, to } = effect
      assert.ok(from >= 1 && from <= to, `${from}..${to} is no range`)
      assert.ok(from > (this.held.get(feed) ?? 0), `${from} is held already`)
      const others = [...this.open.values()].filter((want) => want.feed === feed)
      assert.ok(others.length < limits.wantsPerFeed, 'too many wants of one feed')
      assert.ok(this.open.size < limits.wantsMax, 'too many wants')
      for (const other of others) {
        assert.is(other.peer, peer, 'one feed is asked of two friends at once')
        assert.ok(from > other.to, `${from}..${to} is asked for while ${other.next}..${other.to} is`)
      }
      const atPeer = [...this.open.values()].filter((want) => want.peer === peer)
      assert.ok(atPeer.length < limits.wantsAtFriend, 'too many wants at one friend')
      this.open.set(id, { peer, feed, next: from, to })
    }
  }

  offer(peer: PeerId, feed: FeedId, base: number, more: number): void {
    const shelf = this.shelves.get(peer) ?? new Map()
    this.shelves.set(peer, shelf)
    const known = shelf.get(feed) ?? { base, last: 0 }
    const grown = { base: Math.max(known.base, base), last: Math.max(known.last, base) + more }
    shelf.set(feed, grown)
    this.input({ type: 'offered', peer, topic, feed, ...grown, held: this.held.get(feed) ?? 0 })
  }

  /** The friend answers one want with up to `count` batches, and ends it when it can send no more. */
  answer(which: number, count: number): void {
    const ids = [...this.open.keys()]
    const id = ids[which % ids.length]
    const want = id === undefined ? undefined : this.open.get(id)
    if (id === undefined || want === undefined) return
    // A friend serves a feed's wants one after the other.
    for (const [other, { feed, peer }] of this.open)
      if (other < id && feed === want.feed && peer === want.peer) {
        this.answer(ids.indexOf(other), count)
        return
      }
    const shelf = this.shelves.get(want.peer)?.get(want.feed)
    for (let sent = 0; sent < count && this.open.has(id); sent++) {
      const end = endOf(want, shelf)
      if (end !== undefined) {
        this.end(id, end, shelf?.base ?? 0)
        return
      }
      const seq = want.next++
      this.held.set(want.feed, Math.max(seq, this.held.get(want.feed) ?? 0))
      this.input({ type: 'progress', id, seq })
      this.input({ type: 'stored', topic, feed: want.feed, seq })
    }
  }

  end(id: number, reason: 'done' | 'gone' | 'unknown', base: number): void {
    this.open.delete(id)
    this.input({ type: 'ended', id, reason, base })
  }

  retain(peer: PeerId, feed: FeedId, by: number): void {
    const range = this.shelves.get(peer)?.get(feed)
    if (range !== undefined) range.base = Math.min(range.base + by, range.last + 1)
  }

  lose(peer: PeerId): void {
    this.shelves.delete(peer)
    for (const [id, want] of this.open) if (want.peer === peer) this.open.delete(id)
    this.input({ type: 'lost', peer })
  }

  pass(ms: number): void {
    this.now += ms
    this.input({ type: 'tick' })
  }
}

/** The `end` for a want of which the friend can send nothing more. */
function endOf(want: { next: number; to: number }, shelf: { base: number; last: number } | undefined) {
  if (want.next > want.to) return 'done'
  if (shelf === undefined || want.next > shelf.last) return 'unknown'
  return want.next < shelf.base ? 'gone' : undefined
}

const peers = fc.constantFrom(ann, ben, cat)
const feeds = fc.constantFrom(...Array.from({ length: 12 }, (_, i) => `f${i}` as FeedId))
const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('offer' as const),
      peer: peers,
      feed: feeds,
      base: fc.integer({ min: 1, max: 4 }),
      more: fc.nat(6),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('answer' as const),
      which: fc.nat(20),
      count: fc.integer({ min: 1, max: 8 }),
    }),
  },
  fc.record({ do: fc.constant('retain' as const), peer: peers, feed: feeds, by: fc.nat(5) }),
  fc.record({ do: fc.constant('lose' as const), peer: peers }),
  fc.record({ do: fc.constant('pass' as const), ms: fc.nat(2 * stallMs) }),
)

test('whatever friends do, no batch is asked of two at once, and everything offered is fetched and then forgotten', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
      const world = new World()
      for (const each of steps) {
        if (each.do === 'offer') world.offer(each.peer, each.feed, each.base, each.more)
        else if (each.do === 'answer') world.answer(each.which, each.count)
        else if (each.do === 'retain') world.retain(each.peer, each.feed, each.by)
        else if (each.do === 'lose') world.lose(each.peer)
        else world.pass(each.ms)
      }
      // From here on all friends answer, and repeat their offers now and then.
      for (let round = 0; round < 60; round++) {
        for (const [peer, shelf] of world.shelves)
          for (const [of, { base, last }] of shelf)
            if (base <= last) world.input(offered(peer, last, { base, of, held: world.held.get(of) ?? 0 }))
        for (let i = 0; i < 40; i++) world.answer(i, 10)
        world.pass(limits.stallMs)
      }
      for (const shelf of world.shelves.values())
        for (const [of, { base, last }] of shelf)
          if (base <= last)
            assert.ok((world.held.get(of) ?? 0) >= last, `${of} is held to ${world.held.get(of)} of ${last}`)
      assert.is(world.open.size, 0)
      assert.is(world.scheduler.targets(topic).size, 0)
      assert.is(world.scheduler.size, 0)
    }),
    { numRuns: 300 },
  )
})

test('there is a gap while nobody offers the next batch', () => {
  const scheduler = new FetchScheduler()
  assert.is(scheduler.hasGap(topic), false)
  scheduler.handle(offered(ann, 5, { held: 2 }), 0)
  assert.is(scheduler.hasGap(topic), false)
  scheduler.handle(offered(ben, 9, { base: 7, of: 'f2' as FeedId, held: 3 }), 1)
  assert.is(scheduler.hasGap(topic), true)
  assert.is(scheduler.hasGap('other' as TopicName), false)
  scheduler.handle(offered(cat, 9, { base: 2, of: 'f2' as FeedId, held: 3 }), 2)
  assert.is(scheduler.hasGap(topic), false)
  scheduler.handle({ type: 'lost', peer: cat }, 3)
  assert.is(scheduler.hasGap(topic), true)
  scheduler.handle({ type: 'stored', topic, feed: 'f2' as FeedId, seq: 9 }, 4)
  assert.is(scheduler.hasGap(topic), false)
})

test('endless feeds do not keep a friend from sending others that only it has', () => {
  const scheduler = new FetchScheduler()
  const asked: Extract<FetchEffect, { type: 'want' }>[] = []
  const give = (input: FetchInput) => {
    for (const effect of scheduler.handle(input, 0)) if (effect.type === 'want') asked.push(effect)
  }
  for (let n = 1; n <= limits.wantsAtFriend; n++) give(offered(ann, 1, { of: `f${n}` as FeedId }))
  give(offered(ann, 1, { of: 'other' as FeedId }))
  for (let i = 0; i < 4 * limits.wantsAtFriend; i++) {
    const { id, feed, to } = asked[i] as (typeof asked)[number]
    if (feed !== 'other') give(offered(ann, to + 1, { of: feed }))
    give({ type: 'progress', id, seq: to })
    give(ended(id))
  }
  assert.ok(asked.some(({ feed }) => feed === 'other'))
})

test('a friend in the own zone takes over a feed, and is passed over when it stalls', () => {
  const scheduler = new FetchScheduler((peer) => peer === cat)
  const after = (input: FetchInput, now = 0) => told(scheduler.handle(input, now))
  assert.equal(after(offered(ann, 5)), ['want 1 ann f1 1..5'])
  assert.equal(after(offered(ben, 5)), [])
  assert.equal(after(offered(cat, 9)), [])
  assert.equal(after(offered(ann, 9)), [])
  after({ type: 'progress', id: 1, seq: 5 })
  assert.equal(after(ended(1)), ['want 2 cat f1 6..9'])
  assert.equal(after({ type: 'tick' }, stallMs + 1), ['cancel 2 cat', 'want 3 ann f1 6..9'])
})

test('a long want moves to a friend in the own zone as soon as that friend offers enough of it', () => {
  const scheduler = new FetchScheduler((peer) => peer === cat)
  const after = (input: FetchInput) => told(scheduler.handle(input, 0))
  assert.equal(after(offered(ann, 100)), ['want 1 ann f1 1..100'])
  after({ type: 'progress', id: 1, seq: 2 })
  assert.equal(after(offered(ben, 100)), [])
  assert.equal(after(offered(cat, 5)), [])
  assert.equal(after(offered(cat, 50)), ['cancel 1 ann', 'want 2 cat f1 3..50'])
})

test.run()
