/** A group in a cluster without disks finishes every confirmed record while its peers keep dying. */
import { readFileSync } from 'node:fs'
import * as assert from 'uvu/assert'
import { limits } from '../../node/index.ts'
import { type Plan, runPlan } from '../../sim/index.ts'
import { parseScenario } from '../../sim/scenario/scenario.ts'
import { suite } from '../helper/suite.ts'
import { passing } from './seeds.ts'

const test = suite('sim')
const hundred = readFileSync(new URL('../../sim/scenario/churning-group.yaml', import.meta.url), 'utf8')
const long = { deadlineMs: 1_200_000 }

/** The scenario with eight peers, and without its faults. */
function smallPlan(safetyMs: number): Plan {
  const text = hundred
    .replace('count: 85', 'count: 5')
    .replace('author: { count: 5', 'author: { count: 1')
    .replace('count: 10', 'count: 2')
    .replace('lasts: 220s', `lasts: ${safetyMs}ms`)
  return { ...parseScenario(text).plan, timeline: [] }
}

/** Returns the group's longest pause. */
async function finishing(plan: Plan): Promise<number> {
  const { coverage, stats } = await passing(plan)
  const { judged = 0, excused } = coverage.find(({ check }) => check === 'records of groups are finished') ?? {}
  assert.equal(excused, {})
  assert.ok(stats.confirmed > 0 && judged >= stats.confirmed, `${judged} of ${stats.confirmed} records are judged`)
  return stats.groups?.longestPauseMs ?? Number.NaN
}

/** A plan runs the same way until its first fault, so a run without faults shows the voters. */
async function votersIn(plan: Plan): Promise<string[]> {
  let voters: string[] = []
  await runPlan(plan, {
    onEvidence({ history }) {
      const [partition] = history.partitions.values()
      voters = partition?.terms.at(-1)?.voters.map((id) => history.names.get(id as never) as string) ?? []
    },
  })
  return voters
}

test(
  'a group replaces its dead voters in memory before the next voter dies',
  async () => {
    const plan = smallPlan(70_000)
    const peers = plan.peers.map(({ name }) => name)
    plan.timeline.push({ kind: 'churn', at: 20_000, forMs: 50_000, peers, everyMs: 5_000, downMs: 1_000 })
    const pauseMs = await finishing(plan)
    assert.ok(pauseMs < limits.logLeaseMs, `${pauseMs} ms`)
  },
  long,
)

for (const [count, minutes] of [
  [2, 1],
  [3, 2],
] as const)
  test(
    `a group goes on ${minutes} min after ${count} of its voters have died together, while other peers come and go`,
    async () => {
      const voters = await votersIn(smallPlan(19_000))
      const plan = smallPlan(130_000)
      const peers = plan.peers.map(({ name }) => name).filter((name) => !voters.includes(name))
      for (const peer of voters.slice(0, count)) plan.timeline.push({ kind: 'kill', at: 20_000, forMs: 3_000, peer })
      plan.timeline.push({ kind: 'churn', at: 30_000, forMs: 100_000, peers, everyMs: 15_000, downMs: 1_000 })
      const pauseMs = await finishing(plan)
      assert.ok(pauseMs < minutes * limits.memberAbsentMs + 20_000, `${pauseMs} ms`)
    },
    long,
  )

test.release(
  'a group of a hundred peers in memory, of which one dies every two seconds, finishes every confirmed record',
  async () => void (await finishing(parseScenario(hundred).plan)),
  long,
)

test.run()
