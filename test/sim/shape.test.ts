/** Servers with guests and peers in memory. */
import * as assert from 'uvu/assert'
import { drawPlan } from '../../sim/index.ts'
import { isServer } from '../../sim/shape.ts'
import { suite } from '../helper/suite.ts'
import { passing, patient } from './seeds.ts'

const test = suite('sim')

test('seeds draw 1, 2, 3 or 5 servers, and up to ten other peers', () => {
  const drawn = Array.from({ length: 100 }, (_, seed) => drawPlan(seed, { shape: 'mixed' }).peers)
  assert.equal(new Set(drawn.map((peers) => peers.filter(isServer).length)), new Set([1, 2, 3, 5]))
  assert.is(Math.max(...drawn.map((peers) => peers.filter((peer) => !isServer(peer)).length)), 10)
})

for (const kind of ['pubsub', 'queue', 'mqtt', 'commits'] as const)
  test(
    `${kind}: each confirmation in a mixed cluster has its disks`,
    async () => {
      const { coverage } = await passing(drawPlan(2, { shape: 'mixed', seconds: 20, workload: [kind] }))
      assert.ok(coverage.some(({ check, judged }) => check.endsWith('replicated when confirmed') && judged >= 10))
    },
    patient,
  )

test.run()
