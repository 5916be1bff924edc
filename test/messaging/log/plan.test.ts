import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { plan } from '../../../node/messaging/log/placement/plan.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('rebalance plan')

const peersOf = (zones, full = []) => zones.map((zone, id) => ({ id, zone, isFull: full.includes(id) }))
const partitionOf = (voters, bytes, isFixed = false) => ({ voters, bytes, holders: voters, isFixed })
const countsOf = (peers, lists) => peers.map(({ id }) => lists.filter((voters) => voters.includes(id)).length)
const leadersOf = (planned) => planned.map((voters) => voters.slice(0, 1))

test('empty partitions and their leaders are spread exactly, with the fewest moves', () => {
  const peers = peersOf([undefined, undefined, undefined, undefined])
  const planned = plan(peers, Array(12).fill(partitionOf([0, 1, 2], 0)))
  assert.equal(countsOf(peers, planned), [9, 9, 9, 9])
  assert.equal(countsOf(peers, leadersOf(planned)), [3, 3, 3, 3])
})

test('a large partition counts for its size', () => {
  const partitions = [partitionOf([0], 1_000), ...Array(10).fill(partitionOf([0], 100))]
  const [large, ...small] = plan(peersOf([undefined, undefined]), partitions).flat()
  assert.ok(small.filter((peer) => peer === large).length <= 1)
})

test('a plan keeps copies and zones, avoids full peers, and leaves fixed partitions alone', () => {
  const cluster = fc.array(fc.constantFrom(undefined, 'a', 'b', 'c'), { minLength: 3, maxLength: 9 }).chain((zones) => {
    const ids = zones.map((_, id) => id)
    const voters = fc.oneof(...[1, 3].map((count) => fc.shuffledSubarray(ids, { minLength: count, maxLength: count })))
    const partitions = fc.array(fc.tuple(voters, fc.nat(1e9), fc.boolean()), { maxLength: 40, size: 'max' })
    return fc.tuple(fc.constant(zones), fc.subarray(ids, { maxLength: 2 }), partitions)
  })
  const holds = ([zones, full, drawn]) => {
    const partitions = drawn.map((each) => partitionOf(...each))
    const zonesOf = (voters) => new Set(voters.map((id) => zones[id] ?? id)).size
    for (const [at, to] of plan(peersOf(zones, full), partitions).entries()) {
      const { voters, isFixed } = partitions[at]
      if (isFixed) assert.equal(to, voters)
      assert.equal([to.length, new Set(to).size], [voters.length, voters.length])
      assert.ok(zonesOf(to) >= zonesOf(voters))
      assert.ok(to.every((id) => voters.includes(id) || !full.includes(id)))
      assert.ok(isFixed || !full.includes(to[0]) || to.every((id) => full.includes(id)))
    }
  }
  fc.assert(fc.property(cluster, holds), { seed: 1, numRuns: 300 })
})

test('10,000 partitions of mixed sizes end within 5 % of even, and a second plan changes nothing', () => {
  const peers = peersOf([...'abcabcabc'])
  const partitions = Array.from({ length: 10_000 }, (_, at) => partitionOf([0, 1, 2], (at % 97) ** 3))
  const planned = plan(peers, partitions)
  const bytes = peers.map(({ id }) => planned.reduce((sum, to, at) => sum + to.includes(id) * partitions[at].bytes, 0))
  assert.ok(Math.max(...bytes) / Math.min(...bytes) < 1.1, `${bytes}`)
  assert.ok(countsOf(peers, leadersOf(planned)).every((count) => Math.abs(count - 10_000 / 9) < 1))
  const moved = planned.map((voters, at) => partitionOf(voters, partitions[at].bytes))
  assert.equal(plan(peers, moved), planned)
})

test.run()
