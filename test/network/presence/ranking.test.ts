/** The order in which peers become replicas of a topic. */
import * as assert from 'uvu/assert'
import { rankByHash, rankReplicas } from '../../../node/network/presence/ranking.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('presence')
const topics = Array.from({ length: 300 }, (_, at) => `topic-${at}`)
const cardsIn = (zones) =>
  [...zones].map((zone, at) => ({ peer: `${zone}${at}`, storage: 'disk', ...(zone !== '-' && { zone }) }))
const byHash = (topic, cards) =>
  rankByHash(
    topic,
    cards.map(({ peer }) => peer),
  )

test('without zones and in one zone, only the hash decides', () => {
  for (const cards of [cardsIn('------'), cardsIn('aaaaaa')])
    for (const topic of topics) assert.equal(rankReplicas(topic, cards), byHash(topic, cards))
})

test('the first three replicas are in three zones, and the first replica is the same as without zones', () => {
  const cards = cardsIn('aaaaaabbc')
  for (const topic of topics) {
    const ranked = rankReplicas(topic, cards)
    assert.equal(
      ranked
        .slice(0, 3)
        .map(([zone]) => zone)
        .sort(),
      ['a', 'b', 'c'],
    )
    assert.is(ranked[0], byHash(topic, cards)[0])
    assert.is(new Set(ranked).size, cards.length)
    assert.equal(rankReplicas(topic, cards.toReversed()), ranked)
  }
})

test('the first peer that is given a zone does not attract more topics', () => {
  const cards = cardsIn('a--------')
  for (const topic of topics) assert.equal(rankReplicas(topic, cards), byHash(topic, cards))
})

test.run()
