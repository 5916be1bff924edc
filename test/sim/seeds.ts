/** Drawn plans that must run without a violation. `run.test.ts` has the first seeds of each kind, `soak.test.ts` the others. */
import { readFileSync } from 'node:fs'
import * as assert from 'uvu/assert'
import { drawPlan, type Plan, type RunResult, runPlan, type Wish } from '../../sim/index.ts'
import { focuses } from '../../sim/plan.ts'
import type { Suite } from '../helper/suite.ts'

export const patient = { deadlineMs: 120_000 }

/** For each kind of plan: the first seed, and the seed after the last. */
type Seeds = Record<
  'allFaults' | 'focus' | 'deletions' | 'gateways' | 'kafka' | 'mqtt' | 'selectors' | 'commits' | 'sharing' | 'jobs',
  [from: number, to: number]
>

export async function passing(plan: Plan): Promise<RunResult> {
  const result = await runPlan(plan)
  assert.equal(result.violations, [])
  return result
}

export function testPlan(test: Suite, name: string, plan: Plan): void {
  test(`no violation: ${name}`, () => passing(plan), patient)
}

/** Runs the plans that once failed. CI has those with up to three peers and 25 seconds of faults. */
export function testRegressions(test: Suite, { isSoak }: { isSoak: boolean }): void {
  const isShort = ({ peers, safetyMs }: Plan) => peers.length <= 3 && safetyMs <= 25_000
  const saved = JSON.parse(readFileSync(new URL('../../sim/regression.json', import.meta.url), 'utf8'))
  for (const [at, { story, plan, isSoak: its = false }] of saved.entries())
    if (its === isSoak)
      testPlan(isShort(plan) ? test : test.release, `regression ${at + 1}, ${story.slice(0, 60)}`, plan)
}

/** Odd seeds run under the fault atlas, and even seeds with any damage. */
function planOf(seed: number, wish: Wish): Plan {
  return drawPlan(seed, { ...wish, damage: seed % 2 === 1 ? 'survivable' : 'any' })
}

export function testSeeds(test: Suite, seeds: Partial<Seeds>): void {
  const each = ([from, to]: [number, number] = [0, 0]) => Array.from({ length: to - from }, (_, at) => from + at)
  for (const seed of each(seeds.allFaults))
    testPlan(test, `all faults, seed ${seed}`, planOf(seed, { peers: 3 + (seed % 3), seconds: 10 }))
  for (const focus of focuses)
    for (const seed of each(seeds.focus)) {
      const workload = [focus === 'loan' ? ('queue' as const) : ('group' as const)]
      testPlan(test, `focus on ${focus}, seed ${seed}`, planOf(seed, { peers: 4, seconds: 30, workload, focus }))
    }
  for (const seed of each(seeds.deletions))
    testPlan(test, `deletions, seed ${seed}`, planOf(seed, { peers: 3, seconds: 20, workload: ['deletion'] }))
  for (const seed of each(seeds.gateways))
    testPlan(test, `gateways, seed ${seed}`, planOf(seed, { seconds: 20, workload: ['gateways'] }))
  for (const seed of each(seeds.mqtt))
    testPlan(test, `MQTT, seed ${seed}`, planOf(seed, { seconds: 20, workload: ['mqtt'] }))
  for (const kind of ['selectors', 'commits', 'sharing'] as const)
    for (const seed of each(seeds[kind]))
      testPlan(test, `${kind}, seed ${seed}`, planOf(seed, { seconds: 20, workload: [kind] }))
  for (const seed of each(seeds.jobs))
    testPlan(test, `jobs, seed ${seed}`, planOf(seed, { peers: 4, seconds: 20, workload: ['jobs'] }))
  for (const seed of each(seeds.kafka))
    testPlan(test, `Kafka, seed ${seed}`, planOf(seed, { seconds: 20, workload: ['kafka'] }))
}
