import fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { type Placed, rankReplicas } from '../../../node/network/presence/ranking.ts'
import { RankingCache } from '../../../node/network/presence/ranking-cache.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('presence')

const topic = 'orders' as TopicName
const change = fc.record({
  peer: fc.nat(30).map((number) => `peer-${number}` as PeerId),
  place: fc.constantFrom('gone', 'no zone', 'a', 'a', 'a', 'b'),
})
const round = fc.record({ changes: fc.array(change, { maxLength: 4 }), count: fc.integer({ min: 1, max: 5 }) })

test('an updated ranking equals a ranking of all peers', () => {
  const property = fc.property(fc.array(round, { minLength: 40, maxLength: 40 }), (rounds) => {
    const peers = new Map<PeerId, Placed>()
    const cache = new RankingCache({ all: () => [...peers.values()], get: (peer) => peers.get(peer) })
    for (const { changes, count } of rounds) {
      for (const { peer, place } of changes) {
        if (place === 'gone') peers.delete(peer)
        else peers.set(peer, { peer, storage: 'disk', ...(place !== 'no zone' && { zone: place }) })
        cache.onChange(peer)
      }
      assert.equal(cache.top(topic, count), rankReplicas(topic, [...peers.values()]).slice(0, count))
    }
  })
  fc.assert(property, { seed: 1, numRuns: 100 })
})

test.run()
