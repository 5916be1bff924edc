import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { CardBroadcast } from '../../../node/network/friends/card-broadcast.ts'
import { type CardItem, decodeFriendFrame } from '../../../node/network/friends/frame.ts'
import type { Link } from '../../../node/network/host/link.ts'
import { renewalOf, signCard } from '../../../node/network/presence/card.ts'
import { Presence } from '../../../node/network/presence/presence.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { ports } from './member.ts'

const test = suite('friends')

/** One that passes cards on, what it sends to its friends, and cards of others. */
function spreader() {
  const clock = handClock()
  const sent: string[] = []
  const link = (peer: string) =>
    ({
      peer: peer as PeerId,
      send(bytes: Uint8Array) {
        const frame = decodeFriendFrame(bytes)
        if (frame?.type === 'cards' || frame?.type === 'renewals')
          sent.push(`${peer} ${frame.items.length} ${frame.type}`)
        if (frame?.type === 'want') sent.push(`${peer} is asked for ${frame.peers.length}`)
        return true
      },
    }) as unknown as Link
  const [ann, ben] = [link('ann'), link('ben')]
  const keyOf = (number: number) => signingKeyOf(new Uint8Array(32).fill(number))
  const { random } = ports
  const cards = new Presence({ key: keyOf(1), role: 'peer', version: '1', clock, random, addresses: () => [] })
  const spread = new CardBroadcast({ cards, links: () => [ann, ben], clock, random, onNew: () => undefined })
  let issued = clock.now()
  const cardOf = (number: number, topic = 'orders') => {
    const topics = [topic as TopicName]
    const card = { addresses: [], topics, role: 'peer', version: '1', issued: ++issued, ttlMs: 60_000 } as const
    return { bytes: signCard({ ...card, addresses: [] }, keyOf(number)).bytes, ageMs: 0 }
  }
  const takeSent = () => sent.splice(0)
  return { clock, ann, ben, spread, cardOf, takeSent }
}

test('what cards say is passed on at once, and what only renews them later, together and without their topics', () => {
  const { clock, ann, ben, spread, cardOf, takeSent } = spreader()
  const cards = (...items: CardItem[]) => ({ type: 'cards' as const, items })
  const [two, three] = [cardOf(2), cardOf(3)]
  spread.onCards(ann, cards(two, three))
  clock.pass(limits.cardSpreadMs)
  assert.equal(takeSent(), ['ben 2 cards'])
  spread.onCards(ann, cards(cardOf(2)))
  clock.pass(limits.renewalSpreadMs / 2)
  const { bytes, ageMs } = cardOf(3)
  spread.onCards(ben, { type: 'renewals', items: [{ bytes: renewalOf(bytes), ageMs }] })
  assert.equal(takeSent(), [])
  clock.pass(limits.renewalSpreadMs / 2)
  assert.equal(takeSent(), ['ann 1 renewals', 'ben 1 renewals'])
  spread.onCards(ann, cards(cardOf(3, 'payments')))
  spread.onCards(ann, cards(cardOf(2), cardOf(3, 'payments')))
  clock.pass(limits.cardSpreadMs)
  assert.equal(takeSent(), ['ben 1 cards', 'ben 1 renewals'])
  clock.pass(limits.renewalSpreadMs)
  assert.equal(takeSent(), [])
  spread.close()
})

test('the card is asked for whose renewal says something else, or comes before it', () => {
  const { ann, ben, spread, cardOf, takeSent } = spreader()
  const renewals = (...items: CardItem[]) => ({
    type: 'renewals' as const,
    items: items.map(({ bytes, ageMs }) => ({ bytes: renewalOf(bytes), ageMs })),
  })
  spread.onCards(ann, { type: 'cards', items: [cardOf(2)] })
  spread.onCards(ben, renewals(cardOf(3), cardOf(2)))
  assert.equal(takeSent(), ['ben is asked for 1'])
  spread.onCards(ben, renewals(cardOf(2, 'payments'), cardOf(2)))
  assert.equal(takeSent(), ['ben is asked for 2'])
  spread.close()
})

test.run()
