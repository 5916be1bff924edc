import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { Backoff } from '../../../node/network/friends/backoff.ts'
import { Offences } from '../../../node/network/friends/offences.ts'
import {
  decide,
  type Effect,
  type FriendView,
  type Need,
  ringAfter,
  type View,
} from '../../../node/network/friends/policy.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')
const now = 1_000_000
const topic = 'orders' as TopicName

function named(count: number, prefix = 'p'): PeerId[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}` as PeerId)
}

function friend(peer: PeerId, change: Partial<FriendView> = {}): FriendView {
  return { peer, since: 0, rttMs: undefined, guest: false, hasReturned: false, sharedTopics: 0, ...change }
}

function view(change: Partial<View>): View {
  const empty: View = {
    self: 'self' as PeerId,
    friends: [],
    connections: 0,
    candidates: [],
    strangers: [],
    joins: [],
    needs: [],
    dialling: new Set(),
    isReady: () => true,
    hasFailed: () => false,
    trialDue: false,
    lostTrialDue: false,
  }
  return { ...empty, ...change }
}

function need(carriers: PeerId[], change: Partial<Need> = {}): Need {
  return { topic, wanted: 3, carriers, isCarried: false, hasNoCarrier: false, ...change }
}

/** What it does, without what it says. */
function shortly(effects: Effect[]): string[] {
  return effects.flatMap((effect) => {
    if (effect.type === 'needs-bridge' || effect.type === 'guest-limit') return []
    if (effect.type === 'dial') return `dial ${effect.peer} ${effect.why}`
    return effect.type === 'join' ? `join ${effect.address}` : `shed ${effect.peer}`
  })
}

const table: { it: string; given: Partial<View>; effects: string[] }[] = [
  { it: 'alone, there is nothing to do', given: {}, effects: [] },
  {
    it: 'in a small mesh everyone is dialled',
    given: { friends: named(2, 'f').map((peer) => friend(peer)), candidates: named(3) },
    effects: ['dial p0 few', 'dial p1 few', 'dial p2 few'],
  },
  {
    it: 'while peers still appear, a small mesh is dialled only up to the minimum',
    given: { friends: named(2, 'f').map((peer) => friend(peer)), candidates: named(3), isGrowing: true },
    effects: ['dial p0 few', 'dial p1 few'],
  },
  {
    it: 'in a large mesh only up to the minimum, counting those on their way',
    given: { friends: [friend('f0' as PeerId)], candidates: named(20), dialling: new Set(named(1)) },
    effects: ['dial p1 few', 'dial p2 few'],
  },
  {
    it: 'who failed just now is passed over',
    given: { candidates: named(3), isReady: (target) => target !== 'p1' },
    effects: ['dial p0 few', 'dial p2 few'],
  },
  {
    it: 'no more than eight dials at a time',
    given: { dialling: new Set(named(7, 'd')), candidates: named(3), needs: [need(named(3))] },
    effects: ['dial p0 topic'],
  },
  {
    it: 'near the greatest number of connections nobody is dialled',
    given: {
      connections: limits.connectionsMax - limits.connectionsSpare,
      candidates: named(3),
      needs: [need(named(3))],
    },
    effects: [],
  },
  {
    it: 'a topic gets as many friends among its carriers as it needs',
    given: {
      friends: named(4, 'f').map((peer) => friend(peer)),
      candidates: named(9),
      needs: [need(['f0' as PeerId, ...named(5)])],
    },
    effects: ['dial p0 topic', 'dial p1 topic'],
  },
  {
    it: 'those that help several topics are dialled first',
    given: {
      friends: named(4, 'f').map((peer) => friend(peer)),
      candidates: named(9),
      needs: [need(['p3', 'p4'] as PeerId[], { wanted: 1 }), need(['p4', 'p5'] as PeerId[], { wanted: 1 })],
    },
    effects: ['dial p4 topic'],
  },
  {
    it: 'a joined address is dialled until it was reached, and again when its peer is gone or friends are few',
    given: {
      friends: named(4, 'f').map((peer) => friend(peer)),
      joins: [
        { address: '/new', reached: false, live: false },
        { address: '/fine', reached: true, live: true },
        { address: '/gone', reached: true, live: false },
      ],
    },
    effects: ['join /new', 'join /gone'],
  },
  {
    it: 'who is found nearby and stays unknown is dialled though there are friends enough',
    given: {
      friends: named(8, 'f').map((peer) => friend(peer)),
      strangers: [
        { peer: 'fresh' as PeerId, from: 'found', since: now - 100 },
        { peer: 'other' as PeerId, from: 'found', since: now - 5_000 },
        { peer: 'old' as PeerId, from: 'remembered', since: 0 },
      ],
    },
    effects: ['dial other found'],
  },
  {
    it: 'with few friends the remembered are tried as well',
    given: {
      strangers: [
        { peer: 'fresh' as PeerId, from: 'found', since: now },
        { peer: 'old' as PeerId, from: 'remembered', since: 0 },
      ],
    },
    effects: ['dial fresh found', 'dial old lost'],
  },
  {
    it: 'now and then one by chance, and one that was lost',
    given: {
      friends: named(4, 'f').map((peer) => friend(peer)),
      candidates: named(9),
      strangers: [{ peer: 'old' as PeerId, from: 'remembered', since: 0 }],
      trialDue: true,
      lostTrialDue: true,
    },
    effects: ['dial p0 trial', 'dial old lost'],
  },
  {
    it: 'above eight the least useful go, not the nearest, nor the new, nor those a topic needs',
    given: {
      friends: [
        friend('near' as PeerId, { rttMs: 1 }),
        friend('nearish' as PeerId, { rttMs: 2 }),
        friend('close' as PeerId, { rttMs: 3 }),
        friend('new' as PeerId, { since: now - 9_000 }),
        friend('needed' as PeerId),
        friend('useful' as PeerId, { sharedTopics: 2 }),
        friend('useless' as PeerId, { rttMs: 9 }),
        friend('handy' as PeerId, { sharedTopics: 1 }),
        friend('more' as PeerId, { sharedTopics: 3 }),
        friend('most' as PeerId, { sharedTopics: 4 }),
        friend('guest' as PeerId, { guest: true }),
      ],
      needs: [need(['needed' as PeerId])],
    },
    effects: ['shed useless', 'shed handy'],
  },
]

test('policy: who came back stays beside the eight, up to a bound that guests lower', () => {
  for (const guests of [0, limits.guestsMax]) {
    const room = limits.returnedMax + limits.guestsMax - guests
    const back = named(room, 'back').map((peer) => friend(peer, { hasReturned: true }))
    const others = [...named(8), ...named(guests, 'g')].map((peer, at) => friend(peer, { guest: at >= 8 }))
    const friends = [...others, ...back]
    assert.equal(decide(view({ friends }), now), [])
    assert.is(decide(view({ friends: [...friends, friend('more' as PeerId, { hasReturned: true })] }), now).length, 1)
  }
})

for (const { it, given, effects } of table) {
  test(`policy: ${it}`, () => assert.equal(shortly(decide(view(given), now)), effects))
}

test('policy: guests that stay leave room for peers, and those that go from one server may stay at another', () => {
  const guests = named(limits.guestsMax + 9, 'g').map((peer) => friend(peer, { guest: true }))
  const passing = named(20, 'new').map((peer) => friend(peer, { guest: true, since: now - 1_000 }))
  const shedBy = (self: string) => {
    const friends = [...guests, ...passing]
    return shortly(decide(view({ self: self as PeerId, friends, connections: friends.length }), now))
  }
  const [ann, ben] = [shedBy('ann'), shedBy('ben')]
  assert.ok([...ann, ...ben].every((effect) => effect.startsWith('shed g')))
  assert.equal([ann.length, ben.length], [9, 9])
  assert.ok(ann.some((effect) => !ben.includes(effect)))
  const full = { friends: guests.slice(9), connections: limits.guestsMax, candidates: named(1) }
  assert.equal(shortly(decide(view(full), now)), ['dial p0 few'])
})

test('policy: who is the only peer for more guests than it keeps says so', () => {
  const friends = named(limits.guestsMax + 1, 'g').map((peer) => friend(peer, { guest: true }))
  const isCrowded = (given: Partial<View>) => decide(view(given), now).some(({ type }) => type === 'guest-limit')
  assert.is(isCrowded({ friends }), true)
  assert.is(isCrowded({ friends: friends.slice(1) }), false)
  assert.is(isCrowded({ friends: [...friends, friend('other' as PeerId)] }), false)
  assert.is(isCrowded({ friends, candidates: ['other' as PeerId] }), false)
})

test('policy: we hold on to our neighbours in the ring of carriers, and to the next when one cannot be reached', () => {
  const carriers = named(7)
  const ring = ringAfter('self' as PeerId, topic, carriers)
  const [first, second, , , , , last] = ring as [PeerId, PeerId, PeerId, PeerId, PeerId, PeerId, PeerId]
  const enough = ring.slice(2, 6)
  const given = { friends: enough.map((peer) => friend(peer)), candidates: carriers }
  const needs = [need(carriers, { isCarried: true })]
  assert.equal(shortly(decide(view({ ...given, needs }), now)), [`dial ${first} topic`])
  const isReady = (target: string) => target !== first
  assert.equal(shortly(decide(view({ ...given, needs, isReady }), now)), [`dial ${second} topic`])
  assert.equal(shortly(decide(view({ ...given, needs: [need(carriers)] }), now)), [])
  const capacity = [...carriers, ...named(4, 'f')].map((peer) =>
    friend(peer, { sharedTopics: peer.startsWith('p') ? 0 : 1 }),
  )
  const shed = shortly(decide(view({ friends: capacity, needs }), now))
  assert.is(shed.length, 3)
  assert.not.ok(shed.includes(`shed ${first}`) || shed.includes(`shed ${last}`))
})

test('policy: we are apart from a successor that cannot be reached, and where no more than one carrier can', () => {
  const carriers = named(4)
  const [first, ...others] = ringAfter('self' as PeerId, topic, carriers) as [PeerId, ...PeerId[]]
  const apart = (friends: PeerId[], given: Need, hasFailed = (_: PeerId) => true) =>
    decide(view({ friends: friends.map((peer) => friend(peer)), needs: [given], hasFailed }), now).flatMap((effect) =>
      effect.type === 'needs-bridge' ? [effect.peer] : [],
    )
  const carried = need(carriers, { isCarried: true })
  assert.equal(apart(others, carried), [first])
  assert.equal(apart([first, ...others], carried), [])
  assert.equal(apart([first], carried), [undefined])
  assert.equal(apart([], need([], { isCarried: true })), [])
  assert.equal(
    apart([], carried, () => false),
    [],
  )
  const published = need(carriers)
  assert.equal(apart([], published), ['p0'])
  assert.equal(apart([first], published), [undefined])
  assert.equal(apart(others, published), [])
  assert.equal(apart([first], need([first])), [])
  assert.equal(apart([], need([], { hasNoCarrier: true })), [undefined])
})

test('policy: if every carrier does what the policy says, all of them are connected', () => {
  const carriers = named(40, 'c')
  const edges = new Map<PeerId, PeerId>(
    carriers.map((peer) => {
      const others = carriers.filter((other) => other !== peer)
      return [peer, ringAfter(peer, topic, others)[0] as PeerId]
    }),
  )
  const seen = new Set<PeerId>()
  for (let at = carriers[0] as PeerId; !seen.has(at); at = edges.get(at) as PeerId) seen.add(at)
  assert.is(seen.size, carriers.length)
})

test('policy: whatever it sees, it dials nobody twice, nor friends, nor itself, and never more than it may', () => {
  const peer = fc.nat(20).map((i) => `p${i}` as PeerId)
  const distinct = (max: number) => fc.uniqueArray(peer, { maxLength: max })
  fc.assert(
    fc.property(distinct(12), distinct(15), distinct(8), fc.array(distinct(10), { maxLength: 4 }), (f, c, d, t) => {
      const friends = f.map((name) => friend(name))
      const candidates = c.filter((name) => !f.includes(name))
      const dialling = new Set<PeerId | string>(d)
      const needs = t.map((carriers) => need(carriers, { isCarried: true }))
      const flags = { trialDue: true, lostTrialDue: true }
      const effects = decide(view({ friends, candidates, dialling, needs, connections: f.length, ...flags }), now)
      const dials = effects.flatMap((effect) => (effect.type === 'dial' ? [effect.peer] : []))
      const shed = effects.flatMap((effect) => (effect.type === 'disconnect' ? [effect.peer] : []))
      assert.is(new Set(dials).size, dials.length)
      assert.ok(dials.every((name) => !f.includes(name) && !dialling.has(name) && name !== 'self'))
      assert.ok(dials.length + d.length <= Math.max(limits.dialsMax, d.length))
      assert.ok(f.length - shed.length >= Math.min(f.length, limits.friendsMax))
    }),
    { numRuns: 300 },
  )
})

test('backoff doubles with chance up to its bound, for ever, and ends with success', () => {
  const backoff = new Backoff<string>(() => 1)
  const waits: number[] = []
  let time = 0
  for (let i = 0; i < 9; i++) {
    backoff.failed('x', time)
    const began = time
    while (!backoff.ready('x', time)) time += 100
    waits.push(time - began)
  }
  assert.equal(waits, [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000, 30_000])
  backoff.succeeded('x')
  assert.ok(backoff.ready('x', time))
  const early = new Backoff<string>(() => 0)
  early.failed('x', 0)
  assert.not.ok(early.ready('x', 249))
  assert.ok(early.ready('x', 250))
})

test('what waits to be tried again does not wait for a clock that was set back', () => {
  const backoff = new Backoff<string>(() => 0.5)
  backoff.failed('a', 7_200_000)
  backoff.hold('b', 7_200_000, 60_000)
  assert.equal([backoff.ready('a', 7_200_000), backoff.ready('b', 7_200_000)], [false, false])
  assert.equal([backoff.ready('a', 0), backoff.ready('b', 0)], [true, true])
})

test('five violations within a minute are too many, and forgiven later', () => {
  const offences = new Offences()
  const peer = 'p' as PeerId
  const banned = [0, 20_000, 40_000, 61_000, 62_000].map((time) => offences.add(peer, time))
  assert.equal(banned, [false, false, false, false, false])
  assert.is(offences.add(peer, 63_000), true)
  assert.is(offences.isBanned(peer, 63_000 + limits.banMs - 1), true)
  assert.is(offences.isBanned(peer, 63_000 + limits.banMs), false)
})

test.run()
