/** The judge of groups, on histories made by hand. */
import * as assert from 'uvu/assert'
import { GroupWork } from '../../sim/check/group-work.ts'
import { StoredPartition } from '../../sim/disks/partitions.ts'
import type { FaultEvent } from '../../sim/fault/kinds.ts'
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
  work(story, a, 2, { unit: 'k0', attempt: 2, token: 2 })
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
    longestPauseMs: 8_500,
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
    'a record that returns behind a later record of its key',
    /handed f+\/0 .* after a of t\/g was handed f+\/1/,
    {},
    (story) => {
      story.made.ack(story.made.hand(story.a, 0), 'nack')
      work(story, story.a, 1, { token: 2 })
      work(story, story.a, 0, { token: 3, attempt: 2 })
    },
  ],
  [
    'a settlement after the record has gone to another consumer',
    /and could settle it at 66000 ms, after b of t\/g was handed/,
    {},
    ({ made, a, b }) => {
      const late = made.hand(a, 0)
      made.now += 5_000
      made.hand(b, 0, { token: 2, attempt: 2 })
      made.now += 1_000
      made.ack(late)
    },
  ],
  [
    'a lease that does not end',
    /a hung with f+\/0 of t\/g at 65000 ms, and b waited for it until 67000 ms/,
    {},
    ({ made, a }) => {
      const late = made.hand(a, 0)
      made.now += 8_000
      made.ack(late)
    },
  ],
  [
    'a second log without a deletion',
    /b of t\/g was handed .* from a second log/,
    { type: 'shared' },
    (story) => {
      work(story, story.a, 0, { unit: 'r0', log: 'one' })
      work(story, story.b, 1, { unit: 'r1', log: 'two' })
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

/** Gives the group a log whose disks are watched. */
function watch({ history }: Made): StoredPartition {
  const partition = new StoredPartition()
  history.disks.isWatched = true
  history.partitions.set('$logs.one.0', partition)
  history.groups.queues.set('one', '$groups.t.g')
  history.logNames.learn('a', { name: 'log/$queues.hash/one', value: '{}' } as never)
  return partition
}

/** `b` gets the record that `a` holds. Unless `b` is fenced off from `a`, both have it as their first delivery. */
function both(trouble: (made: Made) => void, { isFenced }: { isFenced: boolean }): number {
  const story = begin()
  const { made, a, b } = story
  made.publish()
  made.hand(a, 0)
  made.now += 1_000
  trouble(made)
  made.now += 1_000
  made.hand(b, 0, isFenced ? { token: 2, attempt: 2 } : {})
  return verdictsOf(story).length
}

const cut = (kind: string) => (made: Made) => fault(made, { ...apart, kind } as FaultEvent, 500)
const pause = (peer: string) => (made: Made) => fault(made, { kind: 'pause', at: 0, forMs: 0, peer }, 100)
const skew = (made: Made) => fault(made, { kind: 'skew', at: 0, forMs: 0, peer: 'a', skewMs: -9_000 }, 100)
const death = (made: Made) => made.history.note('c', 'power')

test('G7 excuses a delivery on both sides by no partition, pause, clock, disk or death', () => {
  const faults = ['partition', 'delay', 'halfopen', 'reset', 'slowdisk', 'fulldisk'].map(cut)
  for (const trouble of [...faults, pause('a'), skew, death]) assert.ok(both(trouble, { isFenced: false }) >= 2)
})

test('G7 lets the leader take a record from a silent consumer, or when a clock jumps, and counts that', () => {
  const found = (trouble: (made: Made) => void) => both(trouble, { isFenced: true })
  assert.equal([cut('partition'), pause('a'), skew].map(found), [0, 0, 0])
  assert.equal([cut('slowdisk'), pause('c'), death].map(found), [1, 1, 1])
  const story = begin()
  cut('partition')(story.made)
  work(story, story.a, 0)
  const { excused } = new GroupWork(story.made.evidence).coverage().find(({ check }) => /lease/.test(check)) ?? {}
  assert.equal(excused, { 'links were disturbed': 1 })
})

test('G7 does not excuse a forgotten acknowledgement by a partition, or by peers that stopped', () => {
  const story = begin()
  const { made, a, b } = story
  made.publish()
  fault(made, apart, 20_000)
  work(story, a, 0)
  for (const peer of ['a', 'c']) made.history.note(peer, 'killed')
  made.now += 9_000
  made.hand(b, 0, { token: 2, attempt: 2 })
  assert.match(verdictsOf(story).join(), /again, which a had acknowledged/)
})

test('G7 ends only when half of the voters of the group have lost data', () => {
  const found = (isHalf: boolean) =>
    both(
      (made) => {
        const partition = watch(made)
        made.history.note('a', 'lost')
        if (isHalf) partition.lostAt = made.now
      },
      { isFenced: false },
    )
  assert.equal([found(false) > 0, found(true) > 0], [true, false])
})

test('G7 tells a deleted group from its successor by their logs', () => {
  const found = (log: string) => {
    const story = begin()
    watch(story.made)
    story.made.publish()
    work(story, story.a, 0, { log: 'one' })
    story.made.delete(1, ['a', 'b'], 'gone/$groups.t.g')
    story.made.now += 1
    work(story, story.a, 0, { log })
    return verdictsOf(story).length > 0
  }
  assert.equal(['one', 'two'].map(found), [true, false])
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
  made.history.groups.dead.push({ group: 't/g', id: 1, feed, index: 1, reason: 'max-receives', attempts: 3, time: 0 })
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

test('G7 expects nothing of a group that has lost half of its voters', () => {
  const { made, a } = begin()
  const partition = watch(made)
  made.publish()
  a.status = { lag: 1 }
  assert.is(new GroupWork(made.evidence).pending().length, 2)
  partition.lostAt = made.now
  assert.equal(new GroupWork(made.evidence).pending(), [])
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
  a.answeredAt = made.now
  made.now += 1_000
  made.publish()
  const undone = () => new GroupWork(made.evidence).pending().flatMap((text) => text.match(/^record \d/) ?? [])
  assert.equal(undone(), ['record 2'])
  // A member that joins the existing group does not move its start.
  made.now += 1_000
  made.history.groups.begin('a', 't/g').answeredAt = made.now
  assert.equal(undone(), ['record 2'])
})

for (const how of ['killed', 'power'] as const)
  test(`G7 sees that an idle consumer does not get the record of a dead process in time (${how})`, () => {
    const late = (afterMs: number, isTaken: boolean, servers = ['a', 'b', 'c']) => {
      const story = begin({ leaseMs: 30_000 })
      const { made, a, b } = story
      made.evidence.plan.peers = servers.map((name) => ({ name, join: [] }))
      made.hand(a, 0, { until: made.now + 30_000 })
      made.history.note('a', how)
      made.history.processEnded('a')
      made.now += afterMs
      if (isTaken) made.hand(b, 0, { token: 2, attempt: 2 })
      return verdictsOf(story).length
    }
    assert.equal([late(16_000, true), late(18_000, true)], [0, 1])
    assert.equal([late(16_000, false), late(18_000, false)], [0, 1], 'a run that ends sooner says nothing')
    assert.is(late(18_000, false, ['a', 'b']), 0, 'one member of a pair is no majority')
  })

test.run()
