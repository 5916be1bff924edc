/** One short run of every workload under the fault atlas. A run must pass, and must have judged enough cases. */
import * as assert from 'uvu/assert'
import { drawPlan, type WorkloadKind, workloadKinds } from '../../sim/index.ts'
import { suite } from '../helper/suite.ts'
import { passing, patient } from './seeds.ts'

const test = suite('sim')

const records = 'confirmed records survive'
const messages = 'confirmed messages survive'
const appends = 'appends have a majority when confirmed'
const fenced = 'deliveries are counted, fenced and in order'

/** The workloads of each run, and the fewest cases that each check must judge. */
const runs: [WorkloadKind[], Record<string, number>][] = [
  [['pubsub', 'bulk', 'durable', 'latecomer', 'large'], { [records]: 100, 'deliveries are in feed order': 300 }],
  [['pubsub', 'hostile', 'amnesia'], { 'deliveries are authentic': 10 }],
  [['group'], { [records]: 10, [fenced]: 10 }],
  [['queue'], { [records]: 10, [fenced]: 10 }],
  [['fifo'], { [records]: 10, [fenced]: 10 }],
  [['request'], { 'requests end in time': 10 }],
  [['deletion'], { 'deletions survive': 2 }],
  [['log'], { [appends]: 10 }],
  [['names'], { [appends]: 5 }],
  [['gateways'], { [messages]: 20 }],
  [['selectors'], { [messages]: 40 }],
  [['commits'], { [messages]: 40, 'whole commits survive': 40 }],
  [['jobs'], { 'confirmed jobs and their results survive': 40, 'parents follow their children': 3 }],
  [['kafka'], { [appends]: 50 }],
  [['shares'], { [appends]: 50, 'share groups deliver each record': 50 }],
  [['mqtt'], { 'confirmed MQTT messages survive': 20 }],
  [['pulsar'], { [appends]: 40 }],
  [['sharing'], { [appends]: 40 }],
  [['rebalance', 'log'], { [appends]: 10 }],
  [['metadata'], { 'confirmed messages follow a confirmed binding': 20 }],
]

test('every workload has a run', () => {
  assert.equal(new Set(runs.flatMap(([kinds]) => kinds)), new Set(workloadKinds))
})

for (const [workload, least] of runs)
  test(
    `${workload.join(', ')}: no violation, and no loss is excused`,
    async () => {
      const plan = drawPlan(1, { peers: 3, seconds: 10, workload })
      plan.timeline.push({ kind: 'bitflip', at: 8_000, forMs: 500, peer: 'p1', bits: 3 })
      const { coverage } = await passing({ ...plan, blackout: false })
      for (const [name, count] of Object.entries(least)) {
        const { judged = 0, excused = {} } = coverage.find(({ check }) => check === name) ?? {}
        const all = Object.values(excused).reduce((sum, each) => sum + each, judged)
        assert.ok(judged >= count && judged >= 0.8 * all, `${name}: ${judged} of ${all} are judged`)
      }
      for (const { check, excused } of coverage) if (check.endsWith('survive')) assert.equal(excused, {}, check)
    },
    patient,
  )

for (const [seed, name] of [
  [8, 'a record that is returned just before its consumer joins again is lent again'],
  [147, 'a share record whose last delivery was in a lost response is not reported as lost'],
  [192, 'a partition keeps its leader after a voter has returned as a new replica'],
] as const)
  test(
    name,
    async () =>
      void (await passing(drawPlan(seed, { shape: 'equal', seconds: 20, workload: ['shares'], damage: 'any' }))),
    patient,
  )

test.run()
