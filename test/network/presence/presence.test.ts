import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Random } from '../../../node/base/ports.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { WireError } from '../../../node/base/wire/error.ts'
import { type SigningKey, signingKeyOf } from '../../../node/base/wire/key.ts'
import {
  type Card,
  openCard,
  openRenewal,
  renewalOf,
  type SignedCard,
  signCard,
} from '../../../node/network/presence/card.ts'
import { type HeldCard, Presence, type PresenceOptions } from '../../../node/network/presence/presence.ts'
import { type HandClock, handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('presence')

const keys = Array.from({ length: 6 }, (_, i) => signingKeyOf(new Uint8Array(32).fill(i + 1)))
const [ownKey, otherKey] = keys as [SigningKey, SigningKey]
/** Always the same answers. */
const evenRandom: Random = {
  float: () => 0.5,
  bytes: (count) => new Uint8Array(count).fill(7),
}
const orders = 'orders' as TopicName

function table(clock: HandClock, key = ownKey, options: Partial<PresenceOptions> = {}): Presence {
  const addresses = () => ['/ip4/127.0.0.1/tcp/1']
  return new Presence({ key, role: 'peer', version: '1', clock, random: evenRandom, addresses, ...options })
}

function draft(clock: HandClock, change: Partial<Card> = {}): Omit<Card, 'peer' | 'truncated'> {
  const plain = {
    addresses: ['/ip4/10.0.0.1/tcp/4001'],
    topics: [orders],
    role: 'peer',
    version: '1',
    storage: 'disk',
  } as const
  return { ...plain, addresses: [...plain.addresses], topics: [orders], issued: clock.now(), ttlMs: 30_000, ...change }
}

test('a card reads as it was signed, byte for byte', () => {
  const signed = signCard(draft(handClock(), { role: 'guest' }), otherKey)
  assert.equal(openCard(signed.bytes).card, signed.card)
  const golden = [
    '0a560a208139770ea87d175f56a35466c34c7ecccb8d8a91b4ee37a25df60f5b8fc9b39412162f6970342f31302e302e302e',
    '312f7463702f343030311a066f7264657273200028013201313880d095ffbc3140b0ea0170021240d65e4d778e4f43e54f46',
    '366f8710b75723a05ecf95153f84f1bb84ff16da77c02b8ee8d0ea78e477970e4ace039971efb2faf33db36052afe101296b',
    '54b18105',
  ]
  assert.is(Buffer.from(signed.bytes).toString('hex'), golden.join(''))
  const limited = signCard(draft(handClock(), { maxAgeMs: 60_000, maxBytes: 2 ** 40, time: 1, relaxedAt: 2 }), otherKey)
  assert.equal(openCard(limited.bytes).card, limited.card)
})

test('of topics that do not fit, the card says that there are more', () => {
  const topics = Array.from({ length: 5_000 }, (_, i) => `topic.number.${i}` as TopicName)
  const { card, bytes } = signCard(draft(handClock(), { topics }), otherKey)
  assert.ok(card.truncated && card.topics.length > 2_000)
  assert.ok(bytes.length <= limits.cardBytesMax)
  assert.equal(openCard(bytes).card, card)
})

test('where no card has room for all topics, each topic is on one', () => {
  const clock = handClock()
  const tables = keys.slice(0, 3).map((key) => table(clock, key))
  for (const one of tables) for (const other of tables) if (one !== other) one.accept(other.signed().bytes, 0)
  const topics = Array.from({ length: 5_000 }, (_, i) => `topic.number.${i}` as TopicName)
  for (const one of tables) one.setTopics(topics)
  clock.pass(5_000)
  const cards = tables.map((one) => one.self())
  assert.ok(cards.every(({ truncated }) => truncated))
  assert.is(new Set(cards.flatMap((card) => card.topics)).size, topics.length)
  for (const one of tables) assert.equal([...one.self().topics, ...one.unlisted()].sort(), [...topics].sort())
  tables[0]?.setTopics([])
  clock.pass(5_000)
  assert.equal(tables[0]?.unlisted(), [])
})

test('what a terminal would obey is left out of a card, which is taken all the same', () => {
  const honest = '/dns4/bücher.example/tcp/1'
  const { bytes } = signCard(
    draft(handClock(), { addresses: ['/dns4/a\x1b[2J/tcp/1', honest], version: '1\x1b[2J' }),
    otherKey,
  )
  const { card } = openCard(bytes)
  assert.equal([card.addresses, card.version], [[honest], ''])
})

test('a card with any bit changed is refused, and so is every kind of garbage', () => {
  const { bytes } = signCard(draft(handClock()), otherKey)
  const refused = (given: Uint8Array) => {
    try {
      openCard(given)
      return false
    } catch (error) {
      return error instanceof WireError
    }
  }
  fc.assert(
    fc.property(fc.nat(bytes.length * 8 - 1), (bit) => {
      const changed = new Uint8Array(bytes)
      changed[bit >> 3] = (changed[bit >> 3] as number) ^ (1 << (bit & 7))
      return refused(changed)
    }),
    { numRuns: 300 },
  )
  fc.assert(fc.property(fc.uint8Array({ maxLength: 300 }), refused), { numRuns: 300 })
  fc.assert(
    fc.property(fc.nat(bytes.length - 1), (end) => refused(bytes.subarray(0, end))),
    { numRuns: 100 },
  )
  assert.ok(refused(new Uint8Array(limits.cardBytesMax + 1)))
})

test('the newest card of a peer counts, and changes are told once', () => {
  const clock = handClock()
  const own = table(clock)
  const told: PeerId[] = []
  own.onChange((peer) => told.push(peer))
  const first = signCard(draft(clock), otherKey)
  assert.is(own.accept(first.bytes, 0).outcome, 'new')
  assert.is(own.accept(first.bytes, 0).outcome, 'known')
  const renewed = signCard(draft(clock, { issued: clock.now() + 1 }), otherKey)
  assert.is(own.accept(renewed.bytes, 0).outcome, 'renewed')
  assert.is(told.length, 1)
  const moved = signCard(draft(clock, { issued: clock.now() + 2, topics: [] }), otherKey)
  assert.is(own.accept(moved.bytes, 0).outcome, 'new')
  assert.equal(own.accept(renewed.bytes, 0), { outcome: 'old', peer: moved.card.peer, newest: moved.card.issued })
  assert.equal(told, [first.card.peer, first.card.peer])
  assert.equal(own.carriersOf(orders), [])
})

test('a renewal leaves out the topics, and stands for its card where the one before is', () => {
  const clock = handClock()
  const topics = Array.from({ length: 100 }, (_, i) => `topic.number.${i}` as TopicName)
  const cardAt = (issued: number, change: Partial<Card> = {}) =>
    signCard(draft(clock, { topics, issued, ...change }), otherKey)
  const [first, second, third] = [cardAt(1), cardAt(2), cardAt(3, { topics: topics.slice(1) })]
  const renewal = renewalOf(second.bytes)
  assert.ok(renewal.length < 200)
  assert.equal(openRenewal(renewal, first.bytes), second)
  assert.is(openRenewal(renewalOf(third.bytes), second.bytes), undefined)
  assert.is(openRenewal(new Uint8Array(3), second.bytes), undefined)

  const own = table(clock)
  const { peer } = first.card
  assert.equal(own.accept(renewal, 0, true), { outcome: 'partial', peer })
  own.accept(first.bytes, 0)
  assert.equal(own.accept(renewal, 0, true), { outcome: 'renewed', peer })
  assert.equal(own.held(peer)?.bytes, second.bytes)
  assert.equal(own.card(peer), second.card)
  assert.equal(own.carriersOf(topics[1] as TopicName), [peer])
  assert.equal(own.accept(renewalOf(third.bytes), 0, true), { outcome: 'partial', peer })
  assert.equal(own.accept(third.bytes, 0), { outcome: 'new', peer })
})

test('a card goes when its time is over, counted from its issue, and does not come back', () => {
  const clock = handClock()
  const own = table(clock)
  const { bytes, card } = signCard(draft(clock), otherKey)
  own.accept(bytes, 20_000)
  assert.equal(own.carriersOf(orders), [card.peer])
  clock.pass(11_000)
  assert.is(own.card(card.peer), undefined)
  assert.is(own.accept(bytes, 0).outcome, 'known')
  assert.is(own.accept(signCard(draft(clock), otherKey).bytes, 0).outcome, 'new')
})

test('a card shows how far the clock of its peer is behind, also when it has gone', () => {
  const clock = handClock()
  const own = table(clock)
  const late = signCard(draft(clock, { issued: clock.now() - 310_000 }), otherKey)
  const { peer } = late.card
  assert.is(own.behindMs(peer), 0)
  own.accept(late.bytes, 10_000)
  assert.is(own.behindMs(peer), 300_000)
  own.forget(peer)
  assert.is(own.behindMs(peer), 300_000)
  own.accept(signCard(draft(clock, { issued: clock.now() + 5_000 }), otherKey).bytes, 0)
  assert.is(own.behindMs(peer), 0)
})

test('one card that was long on its way does not make the clock of its peer one that is behind', () => {
  const clock = handClock()
  const own = table(clock)
  const seen = [0, 3_000, 0, 3_000, 4_000].map((lateMs) => {
    clock.pass(10_000)
    const { bytes, card } = signCard(draft(clock, { issued: clock.now() - lateMs }), otherKey)
    own.accept(bytes, 0)
    return own.behindMs(card.peer)
  })
  assert.equal(seen, [0, 0, 0, 0, 3_000])
})

test('cards that arrive together or out of order after a partition do not change the estimate of a clock', () => {
  const clock = handClock()
  const own = table(clock)
  const arrive = (lateMs) => {
    const { bytes, card } = signCard(draft(clock, { issued: clock.now() - lateMs, run: 1 }), otherKey)
    own.accept(bytes, 0, false, card.peer)
    return own.behindMs(card.peer)
  }
  arrive(0)
  clock.pass(6_000)
  assert.equal([5_000, 4_000, 3_000, 4_500].map(arrive), [0, 0, 0, 0])
})

test('a peer that began anew with its clock set back shows that from its first card on', () => {
  const clock = handClock()
  const own = table(clock)
  const past = handClock(clock.now() - 300_000)
  const other = table(past, otherKey)
  const { peer } = other.self()
  const { bytes, card } = signCard(draft(clock), otherKey)
  own.accept(bytes, 0)
  assert.is(own.accept(other.signed().bytes, 0, false, peer).outcome, 'old')
  assert.is(own.behindMs(peer), 300_000)
  other.outbid(card.issued)
  for (const each of [clock, past]) each.pass(5_000)
  const next = other.held(peer) as HeldCard
  assert.is(own.accept(next.bytes, next.ageMs).outcome, 'new')
  assert.is(Math.round(own.behindMs(peer)), 300_000)
})

test('a peer whose clock is right is not taken to be behind when ours was ahead and is set right', () => {
  const clock = handClock()
  const own = table(clock)
  const { bytes, card } = signCard(draft(clock, { issued: clock.now() - 300_000 }), otherKey)
  own.accept(bytes, 0)
  clock.stand(-300_000)
  assert.is(own.behindMs(card.peer, clock.now()), 0)
})

test('the card of a peer that died goes in its time, and is handed on with its age, also where our clock was set back', () => {
  const hand = handClock()
  let aheadMs = 3_600_000
  const own = table({ ...hand, now: () => hand.now() + aheadMs })
  hand.pass(5_000)
  const { bytes, card } = signCard(draft(hand), otherKey)
  own.accept(bytes, 0)
  hand.pass(10_000)
  aheadMs = 0
  hand.pass(2_000)
  const { ageMs = 0 } = own.held(card.peer) ?? {}
  assert.ok(Math.abs(ageMs - 12_000) <= 1_000, `${ageMs}`)
  hand.pass(20_000)
  assert.is(own.card(card.peer), undefined)
})

test('what was published before a clock was set back is told from what comes then', () => {
  const clock = handClock()
  const own = table(clock)
  const setAt = clock.now()
  const { bytes, card } = signCard(draft(clock, { time: setAt - 300_000 }), otherKey)
  own.accept(bytes, 0)
  assert.is(own.behindMs(card.peer, setAt), 300_000)
  assert.is(own.behindMs(card.peer, setAt - 10_000), 0)
})

test('a card that tells that the clock of its peer was set back is no mere renewal', () => {
  const clock = handClock()
  const own = table(clock)
  own.accept(signCard(draft(clock), otherKey).bytes, 0)
  const next = signCard(draft(clock, { issued: clock.now() + 1, time: clock.now() - 300_000 }), otherKey)
  assert.is(own.accept(next.bytes, 0).outcome, 'new')
})

test('a forgotten peer comes back only with a newer card', () => {
  const clock = handClock()
  const own = table(clock)
  const { bytes, card } = signCard(draft(clock), otherKey)
  own.accept(bytes, 0)
  own.forget(card.peer)
  assert.is(own.accept(bytes, 0).outcome, 'known')
  assert.is(own.wants(card.peer, card.issued), false)
  assert.is(own.accept(signCard(draft(clock, { issued: card.issued + 1 }), otherKey).bytes, 0).outcome, 'new')
})

test('whoever is told of a later card of its own outbids it, unless that uses up the numbers', () => {
  const clock = handClock()
  const own = table(clock)
  const day = clock.now() + 86_400_000
  own.outbid(day)
  clock.pass(100)
  assert.is(own.signed().card.issued, day + 1)
  for (const told of [day, limits.timeMsMax]) own.outbid(told)
  clock.pass(100)
  assert.is(own.signed().card.issued, day + 1)
})

test('whoever is told of many later cards issues one, and can outbid that after a restart', () => {
  const clock = handClock()
  const own = table(clock)
  const issued: number[] = []
  own.onIssue(({ card }) => issued.push(card.issued))
  const most = Math.floor(clock.now() + limits.timeMsMax / 2)
  for (let told = most - 1_000; told <= most; told++) own.outbid(told)
  clock.pass(100)
  assert.equal(issued, [most + 1])
  const again = table(clock)
  again.outbid(most + 1)
  clock.pass(100)
  assert.is(again.self().issued, most + 2)
})

test('a card counts whatever the clocks say, from when it is heard of', () => {
  for (const aheadMs of [86_400_000, -86_400_000]) {
    const clock = handClock()
    const own = table(clock)
    const { bytes, card } = signCard(draft(clock, { issued: clock.now() + aheadMs }), otherKey)
    assert.is(own.accept(bytes, 0).outcome, 'new')
    assert.ok(own.card(card.peer))
    clock.pass(card.ttlMs)
    assert.is(own.card(card.peer), undefined)
  }
})

test('a farewell removes the peer and is news to pass on', () => {
  const clock = handClock()
  const [own, other] = [table(clock), table(clock, otherKey)]
  own.accept(other.signed().bytes, 0)
  assert.is(own.accept(other.farewell().bytes, 0).outcome, 'new')
  assert.is(own.card(other.self().peer), undefined)
})

test('our card is issued at once for new topics, together for many, and renewed in time', () => {
  const clock = handClock()
  const own = table(clock)
  const issued: Card[] = []
  own.onIssue(({ card }) => issued.push(card))
  own.setTopics([orders])
  own.setTopics([orders, 'a' as TopicName])
  clock.pass(100)
  own.setTopics(['a' as TopicName, orders])
  clock.pass(100)
  assert.equal(
    issued.map(({ topics }) => topics),
    [['a', 'orders']],
  )
  clock.pass(limits.cardRenewMs)
  assert.is(issued.length, 2)
  assert.ok((issued[1] as Card).issued > (issued[0] as Card).issued)
})

test('a card of an earlier run with a clock ahead is outbid', () => {
  const clock = handClock()
  const own = table(clock)
  const earlier = signCard(draft(clock, { issued: clock.now() + 50_000 }), ownKey)
  own.accept(earlier.bytes, 0)
  clock.pass(100)
  assert.ok(own.self().issued > earlier.card.issued)
  assert.equal([...own.cards()], [])
})

test('two that run with one key notice it, and do not outbid each other for ever', () => {
  const clock = handClock()
  const noticed: number[] = []
  const twins = [0, 1].map((i) => table(clock, ownKey, { onTwin: () => noticed.push(i) }))
  let issued = 0
  for (const [i, twin] of twins.entries()) {
    twin.onIssue(({ bytes }) => {
      issued++
      twins[1 - i]?.accept(bytes, 0)
    })
  }
  clock.pass(10 * limits.cardRenewMs)
  assert.equal(noticed.sort(), [0, 1])
  assert.ok(issued < 40, `${issued} cards`)
})

test('of cards with very many topics all peers are kept, and as many topics as there is room for', () => {
  const clock = handClock()
  const own = table(clock)
  own.accept(signCard(draft(clock), otherKey).bytes, 0)
  const topics = Array.from({ length: 10_000 }, (_, i) => (46_656 + i).toString(36).slice(1) as TopicName)
  const signed = Array.from({ length: limits.cardTopicsMax / topics.length }, (_, i) =>
    signCard(draft(clock, { topics }), signingKeyOf(new Uint8Array(32).fill(i + 10))),
  )
  for (const { bytes } of signed) own.accept(bytes, 0)
  assert.is([...own.cards()].length, 1 + signed.length)
  const last = signed.at(-1) as SignedCard
  const held = own.held(last.card.peer)
  assert.equal(held?.card, { ...last.card, topics: topics.slice(0, -1), truncated: true })
  assert.equal(held?.bytes, last.bytes, 'others get it as it was signed')

  own.forget((signed[0] as SignedCard).card.peer)
  const lastKey = signingKeyOf(new Uint8Array(32).fill(signed.length + 9))
  const renewed = signCard(draft(clock, { topics, issued: last.card.issued + 1 }), lastKey)
  own.accept(renewalOf(renewed.bytes), 0, true)
  assert.equal(own.card(last.card.peer), renewed.card, 'its renewal brings back what there is room for now')
})

test('our card is renewed with what has changed since', () => {
  const clock = handClock()
  let addresses = ['/ip4/10.0.0.1/tcp/1']
  const own = table(clock, ownKey, { addresses: () => addresses })
  const topics = [orders, 'other' as TopicName]
  own.setTopics(topics)
  const renew = () => {
    clock.pass(limits.cardRenewMs)
    return openCard(own.signed().bytes).card
  }
  const first = renew()
  assert.equal(first.topics, topics)
  const second = renew()
  assert.ok(second.issued > first.issued)
  assert.equal(second, { ...first, issued: second.issued })
  addresses = ['/ip4/10.0.0.2/tcp/1']
  assert.equal(renew().addresses, addresses)
  own.setTopics([])
  assert.equal(renew().topics, [])
})

test('everybody ranks the keepers of a topic alike, guests are never among them', () => {
  const clock = handClock()
  const tables = keys.map((key, i) => table(clock, key, { role: i === 5 ? 'guest' : 'peer' }))
  for (const one of tables) for (const other of tables) if (one !== other) one.accept(other.signed().bytes, 0)
  const rankings = tables.map((one) => one.keepersOf(orders, 3).join())
  assert.is(new Set(rankings).size, 1)
  const all = (tables[0] as Presence).keepersOf(orders, 10)
  assert.is(all.length, 5)
  assert.not.ok(all.includes((tables[5] as Presence).self().peer))
  // One that goes changes nothing for the others.
  const gone = all[0] as PeerId
  const rest = tables.find((one) => one.self().peer !== gone) as Presence
  rest.forget(gone)
  assert.equal(rest.keepersOf(orders, 10), all.slice(1))
  const newcomer = signingKeyOf(new Uint8Array(32).fill(77))
  const { card, bytes } = signCard(draft(clock), newcomer)
  rest.accept(bytes, 0)
  assert.ok(rest.keepersOf(orders, 10).includes(card.peer))
  rest.accept(signCard(draft(clock, { issued: card.issued + 1, role: 'guest' }), newcomer).bytes, 0)
  assert.equal(rest.keepersOf(orders, 10), all.slice(1))
})

test.run()
