/**
 * Whole runs of the simulator. They share this process: a new process spends more time on loading and compiling than
 * on several runs. Each run is a test of its own, so no deadline depends on the number of runs.
 */
import * as assert from 'uvu/assert'
import { drawPlan, runMany, runPlan } from '../../sim/index.ts'
import { suite } from '../helper/suite.ts'
import { passing, patient, testPlan, testRegressions, testSeeds } from './seeds.ts'

const test = suite('sim')

// `workloads.test.ts` gives CI a short run of each workload.
testSeeds(test, { allFaults: [0, 2], deletions: [0, 1] })
testSeeds(test.release, {
  allFaults: [2, 4],
  deletions: [1, 2],
  focus: [1, 2],
  gateways: [1, 2],
  kafka: [1, 2],
  mqtt: [1, 2],
  selectors: [1, 2],
  commits: [1, 2],
  sharing: [1, 2],
  jobs: [1, 2],
})
testPlan(
  test.release,
  'all faults, and so many peers that not all are friends',
  drawPlan(50, { peers: 12, seconds: 20 }),
)
testPlan(
  test.release,
  'a bit that flips in a reported range just before its repair needs no report',
  drawPlan(905, { peers: 3, seconds: 30, faults: ['power', 'kill', 'bitflip', 'truncate', 'fulldisk'] }),
)
testPlan(
  test.release,
  'a bit that flips during its sync does not make the confirmation early',
  drawPlan(397, { peers: 3, seconds: 30, faults: ['power', 'kill', 'bitflip', 'truncate', 'fulldisk'] }),
)

testRegressions(test, { isSoak: false })

for (const [at, kind] of (['queue', 'fifo', 'request'] as const).entries())
  test.release(
    `no violation, and work is done: ${kind}`,
    async () => {
      let done = 0
      for (const seed of [2 * at, 2 * at + 1]) {
        const { queues, requests } = (await passing(drawPlan(seed, { peers: 3, seconds: 20, workload: [kind] }))).stats
        const count = (queues?.acked ?? 0) + (requests?.answered ?? 0)
        assert.ok(count > 0, `nothing is done in seed ${seed}`)
        done += count
      }
      assert.ok(done > 10, `${done} are done`)
    },
    patient,
  )

test(
  'the same seed gives the same trace, in this process, again in it, and in another',
  async () => {
    const wish = { peers: 4, seconds: 10 }
    const plan = drawPlan(8, wish)
    const first = await runPlan(plan)
    await runPlan(drawPlan(9, { peers: 3, seconds: 5 }))
    const again = await runPlan(plan)
    const [elsewhere] = await runMany([{ seed: 8, wish }])
    assert.is(again.trace, first.trace)
    assert.is(elsewhere !== undefined && 'trace' in elsewhere && elsewhere.trace, first.trace)
    const { realMs, stats, ...rest } = first
    const { realMs: _, stats: statsAgain, ...restAgain } = again
    assert.equal(restAgain, rest)
    assert.equal({ ...statsAgain, memoryBytes: 0 }, { ...stats, memoryBytes: 0 })
  },
  patient,
)

test.run()
