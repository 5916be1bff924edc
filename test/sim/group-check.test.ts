/** The judge of groups, on histories made by hand. */
import * as assert from 'uvu/assert'
import { GroupWork } from '../../sim/check/group-work.ts'
import type { FaultEvent } from '../../sim/fault/kinds.ts'
import { wiped } from '../../sim/history.ts'
import type { GroupPlan } from '../../sim/plan.ts'
import type { GroupDelivery, GroupSession } from '../../sim/workload/group/history.ts'
import { groupStatsOf } from '../../sim/workload/group/stats.ts'
import { suite } from '../helper/suite.ts'
import { Made } from './made.ts'

const test = suite('sim')

interface Story {
  made: Made
  a: GroupSession
  b: GroupSession
}

function begin(of: Partial<GroupPlan> = {}): Story {
  const made = new Made()
  const [a, b] = made.share(of) as [GroupSession, GroupSession]
  return { made, a, b }
}

function verdictsOf({ made }: Story): string[] {
  return new GroupWork(made.evidence).verdict().map(({ text }) => text)
}

/** Delivered, and acknowledged half a second later. */
function work({ made }: Story, session: GroupSession, id: number, of: Partial<GroupDelivery> = {}): GroupDelivery {
  const delivery = made.hand(session, id, of)
  made.now += 500
  made.ack(delivery)
  return delivery
}

function fault(made: Made, event: FaultEvent, forMs: number): void {
  made.history.fault(event).endedAt = made.now + forMs
}

const apart: FaultEvent = { kind: 'partition', shape: 'halves', at: 0, forMs: 0, a: ['a'], b: ['b'] }

test('G7 finds nothing in a healthy group with a refusal, a death and a takeover', () => {
  const story = begin()
  const { made, a, b } = story
  for (let id = 0; id < 6; id++) made.publish()
  work(story, a, 0, { unit: 'k0' })
  work(story, b, 1, { unit: 'k1', token: 4 })
  const refused = made.hand(a, 2, { unit: 'k0' })
  made.ack(refused, 'nack')
  work(story, a, 2, { unit: 'k0', attempt: 2 })
  made.hand(b, 3, { unit: 'k1', token: 4 })
  made.history.note('b', 'killed')
  made.history.processEnded('b')
  made.now += 8_000
  work(story, a, 3, { unit: 'k1', token: 5, attempt: 2 })
  for (const id of [4, 5]) work(story, a, id, { unit: 'k1', token: 5 })
  const again = made.history.groups.begin('b', 't/g')
  again.status = b.status
  assert.equal(verdictsOf(story), [])
  assert.equal(new GroupWork(made.evidence).pending(), [])
  assert.equal(groupStatsOf(made.history, made.evidence.plan.workload.groups ?? []), {
    handedOut: 8,
    acked: 6,
    redelivered: 2,
    dead: 0,
    takeoverMs: { p50: 8_000, p99: 8_000, max: 8_000 },
  })
})

/** Each story breaks one promise; the pattern is the judge's report. */
const wrong: [name: string, RegExp, of: Partial<GroupPlan>, tell: (story: Story) => void][] = [
  [
    'one record at two peers at once',
    /b of t\/g was handed f+\/0 .* while a .* had it still/,
    { type: 'shared' },
    ({ made, a, b }) => {
      made.hand(a, 0, { unit: 'r' })
      made.now += 1_000
      made.hand(b, 0, { unit: 'r', token: 2, attempt: 2 })
    },
  ],
  [
    "a key's second record while the first is out",
    /a of t\/g was handed f+\/1 .* while a .* f+\/0/,
    {},
    ({ made, a }) => {
      made.hand(a, 0)
      made.hand(a, 1)
    },
  ],
  [
    'two active members of a failover group',
    /while a/,
    { type: 'failover' },
    ({ made, a, b }) => {
      made.hand(a, 0, { unit: 'all' })
      made.hand(b, 1, { unit: 'all', token: 2 })
    },
  ],
  [
    'a token that goes back',
    /with token 2 after 3 at a/,
    {},
    (story) => {
      work(story, story.a, 0, { token: 3 })
      work(story, story.b, 1, { token: 2 })
    },
  ],
  [
    'one token at two members',
    /with token 3 after 3 at a/,
    {},
    (story) => {
      work(story, story.a, 0, { token: 3 })
      work(story, story.b, 1, { token: 3 })
    },
  ],
  [
    'a key out of order',
    /handed f+\/0 .* after a of t\/g was handed f+\/1/,
    {},
    (story) => {
      work(story, story.a, 1)
      work(story, story.a, 0)
    },
  ],
  [
    'more attempts than asked for',
    /for the 4th time, 3 at most/,
    {},
    (story) => work(story, story.a, 0, { attempt: 4 }),
  ],
  [
    'an attempt that was not counted',
    /as attempt 1 after 1 before/,
    {},
    (story) => {
      story.made.ack(story.made.hand(story.a, 0), 'nack')
      work(story, story.b, 0, { token: 2 })
    },
  ],
  [
    'a record that comes again after it was acknowledged',
    /again, which a had acknowledged/,
    {},
    (story) => {
      work(story, story.a, 0)
      story.made.now += 1
      work(story, story.a, 0, { attempt: 2 })
    },
  ],
  [
    'a dead letter of what was acknowledged',
    /b made a dead letter of f+\/0, which a had acknowledged/,
    {},
    (story) => {
      const { feed, index } = work(story, story.a, 0)
      const event = { type: 'dead-letter', id: `${feed}/${index}`, reason: 'max-receives', time: 0 } as const
      story.made.history.groups.reported.push({ peer: 'b', group: 't/g', at: story.made.now + 1, event })
    },
  ],
  [
    'a dead letter before its time',
    /became a dead letter of t\/g \(max-receives\) after 2 attempts of 3/,
    {},
    (story) => {
      const { feed, index } = story.made.hand(story.a, 0)
      const letter = { group: 't/g', feed, index, reason: 'max-receives', attempts: 2, time: 0 }
      story.made.history.groups.dead.push(letter)
    },
  ],
  [
    'a dead letter that nobody has seen',
    /f\/0 became a dead letter of t\/g, and nobody was ever handed it/,
    {},
    ({ made }) => {
      const letter = { group: 't/g', feed: 'f', index: 0, reason: 'max-receives', attempts: 3, time: 0 }
      made.history.groups.dead.push(letter)
    },
  ],
  [
    'a settlement of who has lost its lease',
    /and could still settle it, when another had a later token/,
    {},
    ({ made, a }) => {
      const late = made.hand(a, 0)
      late.effect = { what: 'stale', at: made.now }
      made.ack(late, 'nack')
    },
  ],
  [
    'a settlement after the time for it',
    /and could settle it at 66000 ms, after 65000 ms/,
    {},
    ({ made, a }) => {
      const late = made.hand(a, 0)
      made.now += 6_000
      made.ack(late)
    },
  ],
  [
    'a slot taken twice under one term',
    /b took slot 3 of t\/g under term 2, after a under 2/,
    {},
    ({ made }) => {
      for (const peer of ['a', 'b']) {
        const event = { type: 'slot-taken', slot: 3, term: 2, time: 0 } as const
        made.history.groups.reported.push({ peer, group: 't/g', at: made.now, event })
      }
    },
  ],
  [
    'other bytes',
    /nobody published/,
    {},
    ({ made, a }) => void made.hand(a, 0, { wrong: 'a payload that nobody published' }),
  ],
  [
    'a refused member',
    /a could not take part in t\/g: GroupInUse/,
    {},
    ({ a }) => void Object.assign(a, { failure: 'GroupInUse' }),
  ],
]

for (const [name, sentence, of, tell] of wrong) {
  test(`G7 sees ${name}`, () => {
    const story = begin(of)
    for (let id = 0; id < 3; id++) story.made.publish()
    tell(story)
    const verdicts = verdictsOf(story)
    assert.is(verdicts.length, 1, verdicts.join('; '))
    assert.match(verdicts[0] ?? '', sentence)
  })
}

/** One record delivered to both members, with and without a quorum. */
function both(quorum: boolean, trouble: (made: Made) => void): string[] {
  const story = begin({ quorum })
  const { made, a, b } = story
  made.publish()
  made.hand(a, 0)
  made.now += 1_000
  trouble(made)
  made.now += 1_000
  made.hand(b, 0, { token: 2, attempt: 2 })
  return verdictsOf(story)
}

test('G7 excuses partitions and slow links or disks only without a quorum', () => {
  for (const kind of ['partition', 'delay', 'halfopen', 'reset', 'slowdisk', 'fulldisk'] as const) {
    const cut = (made: Made) => fault(made, { ...apart, kind } as FaultEvent, 500)
    assert.is(both(false, cut).length, 0, kind)
    assert.is(both(true, cut).length, 1, kind)
  }
  const dark = (made: Made) => made.history.note('c', 'power')
  assert.equal([both(false, dark).length, both(true, dark).length], [0, 1])
})

test('G7 excuses changed clocks, lost disks and members that have not met, but no pause and no death', () => {
  const skew = (made: Made) => fault(made, { kind: 'skew', at: 0, forMs: 0, peer: 'a', skewMs: -9_000 }, 100)
  const lost = (made: Made) => made.history.note('a', 'lost')
  const pause = (made: Made) => fault(made, { kind: 'pause', at: 0, forMs: 0, peer: 'a' }, 100)
  const other = (made: Made) => made.history.note('c', 'killed')
  for (const quorum of [false, true]) {
    assert.equal(
      [skew, lost, pause, other].map((trouble) => both(quorum, trouble).length),
      [0, 0, 1, 1],
    )
    const early = begin({ quorum })
    early.made.now = 3_000
    early.made.hand(early.a, 0)
    early.made.hand(early.b, 0)
    assert.equal(verdictsOf(early), [])
  }
})

test('G7 excuses no fault that missed the state of the group', () => {
  const found = (trouble: (made: Made) => void) =>
    both(true, (made) => {
      made.history.disks.isWatched = true
      trouble(made)
    }).length
  const lose = (peer: string, topic: string) => (made: Made) => made.history.note(peer, 'lost', '', { topics: [topic] })
  const skew = (made: Made) => fault(made, { kind: 'skew', at: 0, forMs: 0, peer: 'c', skewMs: -9_000 }, 100)
  assert.equal([lose('a', '$groups.t.g'), lose('a', 'other'), lose('c', '$groups.t.g'), skew].map(found), [0, 1, 1, 1])
})

test('G7 excuses the start of a group only until its members have met', () => {
  for (const hasMet of [false, true]) {
    const story = begin({ quorum: true })
    const { made, a, b } = story
    const { groups, disks } = made.history
    disks.isWatched = true
    made.now = 1_000
    if (hasMet) groups.onBatch('$groups.t.g', 'b', 'a')
    made.now = 3_000
    for (const [slot, peer] of ['a', 'b'].entries())
      groups.reported.push({ peer, group: 't/g', at: made.now, event: { type: 'slot-taken', slot, term: 1, time: 0 } })
    made.hand(a, 0)
    made.hand(b, 0)
    assert.is(verdictsOf(story).length > 0, hasMet)
  }
})

test('G7 excuses the loss of work that only two members knew, if both stopped', () => {
  const found = (stopped: string[]) => {
    const story = begin()
    const { made, a, b } = story
    made.publish()
    work(story, a, 0)
    for (const peer of stopped) made.history.note(peer, 'killed')
    made.now += 9_000
    work(story, b, 0, { token: 2, attempt: 2 })
    return verdictsOf(story).length
  }
  assert.equal([found(['a']), found(['b', 'c']), found(['a', 'c'])], [1, 1, 0])
})

test('G7 names records that are not done, and their last member', () => {
  const story = begin()
  const { made, a, b } = story
  for (let id = 0; id < 3; id++) made.publish()
  const fresh = made.read({ fresh: true })
  for (let id = 0; id < 3; id++) made.deliver(fresh, id)
  work(story, a, 0)
  const { feed } = made.hand(b, 1)
  const pending = () => new GroupWork(made.evidence).pending()
  assert.match(
    pending()[0] ?? '',
    /record 1 of t\/g is neither done .* handed out to b at 60500 ms as attempt 1, and not/,
  )
  assert.match(pending()[1] ?? '', /record 2 .* it was never handed out/)
  made.history.groups.dead.push({ group: 't/g', feed, index: 1, reason: 'max-receives', attempts: 3, time: 0 })
  work(story, a, 2)
  assert.equal(pending(), [])
  a.status = { ...a.status, lag: 4 } as never
  b.status = undefined
  assert.equal(pending(), ['a says that 4 records of t/g are not done', 'b has not told how t/g stands'])
  b.endedAt = made.now
  assert.equal(pending()[0], 'b does not take part in t/g')
  b.drainAt = made.now
  assert.match(pending()[0] ?? '', /b drains t\/g since/)
})

test('G7 expects nothing of a quorum group that has lost the majority of its voters', () => {
  for (const [quorum, text, pending] of [
    [true, wiped, 0],
    [true, 'a bit of a file', 2],
    [false, wiped, 2],
  ] as const) {
    const { made, a } = begin({ quorum })
    made.publish()
    made.deliver(made.read({ fresh: true }), 0)
    made.history.note('b', 'lost', text)
    a.status = { ...a.status, lag: 1 } as never
    assert.is(new GroupWork(made.evidence).pending().length, pending, `${quorum} ${text}`)
  }
})

test('G7: a group that starts at latest must finish what was published after its creation', () => {
  const made = new Made()
  made.publish()
  made.now += 1_000
  const [a] = made.share({ from: 'latest' })
  made.history.groups.sessions.splice(1)
  a.openedAt = made.now
  made.publish()
  made.now += 1_000
  made.history.groups.onBatch('$groups.t.g', 'b', 'a')
  made.now += 1_000
  made.publish()
  const undone = () => new GroupWork(made.evidence).pending().flatMap((text) => text.match(/^record \d/) ?? [])
  assert.equal(undone(), ['record 2'])
  // A member that joins the existing group does not move its start.
  made.now += 1_000
  made.history.groups.begin('a', 't/g')
  made.history.groups.onBatch('$groups.t.g', 'b', 'a')
  assert.equal(undone(), ['record 2'])
})

test('G7 counts only the consumer among the voters of an exclusive quorum group', () => {
  const isExcused = (peer: string) => {
    const { made, b } = begin({ quorum: true, type: 'exclusive' })
    b.failure = 'GroupInUse'
    made.history.groups.sessions.push({ ...b, peer: 'c', number: 2 })
    made.publish()
    made.deliver(made.read({ fresh: true }), 0)
    made.history.note(peer, 'lost', wiped)
    return !new GroupWork(made.evidence).pending().some((text) => text.includes('neither done'))
  }
  assert.equal(['a', 'b'].map(isExcused), [true, false])
})

test('G7 does not count a drained member among the voters of a quorum group', () => {
  const isExcused = (drained: string[]) => {
    const { made, a } = begin({ quorum: true })
    const { sessions } = made.history.groups
    sessions.push({ ...a, peer: 'c', number: sessions.length })
    made.publish()
    made.deliver(made.read({ fresh: true }), 0)
    for (const session of sessions) if (drained.includes(session.peer)) session.drainedAt = made.now
    made.now += 1_000
    made.history.note('b', 'lost', wiped)
    return !new GroupWork(made.evidence).pending().some((text) => text.includes('neither done'))
  }
  assert.equal([[], ['c'], ['b'], ['b', 'c']].map(isExcused), [false, true, false, false])
})

test('G7: records that both sides of a partition did must be reported', () => {
  const story = begin()
  const { made, a, b } = story
  made.publish()
  fault(made, apart, 5_000)
  const { feed, index } = work(story, a, 0)
  work(story, b, 0, { token: 2 })
  assert.equal(verdictsOf(story), [])
  assert.match(
    new GroupWork(made.evidence).pending()[0] ?? '',
    /nobody tells that f+\/0 of t\/g was done twice, by b at last/,
  )
  a.status = { ...a.status, deliveredTwice: [`${feed}/${index}`] } as never
  assert.equal(new GroupWork(made.evidence).pending(), [])
})

for (const [name, how] of [
  ['drained', undefined],
  ['died', 'killed'],
  ['lost power', 'power'],
] as const)
  test(`G7 sees that nobody takes over from a member that ${name}, in time`, () => {
    const late = (afterMs: number, isTaken = true, isDraining = false) => {
      const story = begin()
      const { made, a, b } = story
      if (isDraining) b.drainAt = made.now
      const slot = (peer: string, type: 'slot-taken', term: number) =>
        made.history.groups.reported.push({ peer, group: 't/g', at: made.now, event: { type, slot: 0, term, time: 0 } })
      slot('a', 'slot-taken', 1)
      made.now += 20_000
      if (how === undefined) Object.assign(a, { drainAt: made.now, drainedAt: made.now, endedAt: made.now })
      else {
        made.history.note('a', how)
        made.history.processEnded('a')
      }
      made.now += afterMs
      if (isTaken) slot('b', 'slot-taken', 2)
      return verdictsOf(story).length
    }
    const leaseMs = how === undefined ? 0 : 5_000
    assert.equal([late(leaseMs + 3_500), late(leaseMs + 6_000)], [0, 1])
    assert.equal(
      [late(leaseMs + 3_500, false), late(leaseMs + 6_000, false)],
      [0, 1],
      'a run that ends sooner says nothing',
    )
  })

test('G7 excuses a late takeover if the old identity of a lost disk is missing for a majority', () => {
  for (const isWiped of [false, true]) {
    const story = begin({ quorum: true })
    const { made } = story
    // Two of three stay: a majority, unless the third had another identity before.
    made.history.groups.begin('c', 't/g')
    made.now += 1_000
    made.history.note('c', 'killed')
    if (isWiped) made.history.note('c', 'lost', wiped)
    made.history.processEnded('c')
    made.now += 1_000
    made.history.groups.begin('c', 't/g')
    const event = { type: 'slot-taken', slot: 0, term: 1, time: 0 } as const
    made.history.groups.reported.push({ peer: 'b', group: 't/g', at: made.now, event })
    made.now += 20_000
    made.history.note('b', 'killed')
    made.history.processEnded('b')
    made.now += 15_000
    assert.is(verdictsOf(story).length, isWiped ? 0 : 1)
  }
})

test.run()
