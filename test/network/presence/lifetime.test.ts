import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { type Card, openCard, signCard } from '../../../node/network/presence/card.ts'
import { isLongLived, longRenewMsOf, suspicionMsOf } from '../../../node/network/presence/lifetime.ts'
import { Presence } from '../../../node/network/presence/presence.ts'
import { Rng } from '../../../sim/world/random.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('presence')

const keyOf = (number: number) => signingKeyOf(new Uint8Array(32).fill(number))

/** Returns a peer that holds long-lived cards of `size` members, and has renewed its own first card. */
function meshOf(size: number) {
  const clock = handClock()
  const about = { role: 'peer', version: '1', storage: 'disk' } as const
  const addresses = ['/memory/a']
  const presence = new Presence({ ...about, key: keyOf(0), clock, random: new Rng(1), addresses: () => addresses })
  const add = (number: number, more: Partial<Card> = { storage: 'disk', longTtlMs: 7_200_000 }) => {
    const draft = { role: about.role, version: '1', addresses, topics: [], issued: clock.now(), ttlMs: 3_600_000 }
    const { card, bytes } = signCard({ ...draft, ...more }, keyOf(number))
    return { ...card, outcome: presence.accept(bytes, 0).outcome }
  }
  for (let number = 1; number <= size; number++) add(number)
  clock.pass(limits.cardRenewMs)
  return { clock, presence, add }
}

test('only a peer of a large mesh issues long-lived cards', () => {
  assert.not(isLongLived(meshOf(limits.smallMeshPeersMax).presence.self()))
  assert.ok(isLongLived(openCard(meshOf(limits.smallMeshPeersMax + 1).presence.signed().bytes).card))
})

test('a large mesh renews about one card per second at any size', () => {
  for (const size of [100, 1_000, limits.cardsMax]) assert.ok(size / longRenewMsOf(size, size) < 1.2 / 1_000)
})

test('a suspected card is dropped unless its peer replaces it, and an ordinary card cannot be suspected', () => {
  const { clock, presence, add } = meshOf(0)
  const [dead, alive, ordinary] = [add(1), add(2), add(3, {})]
  assert.not(presence.suspect(dead.peer, dead.issued - 1))
  assert.not(presence.suspect(ordinary.peer, ordinary.issued))
  for (const { peer, issued } of [dead, alive]) assert.ok(presence.suspect(peer, issued))
  clock.pass(limits.suspectedCardMsMin)
  assert.is(add(2).outcome, 'new')
  clock.pass(suspicionMsOf(3))
  assert.equal(new Set([...presence.cards()].map(({ peer }) => peer)), new Set([alive.peer, ordinary.peer]))
  assert.ok(presence.hasDropped(dead.peer, dead.issued))
})

test.run()
