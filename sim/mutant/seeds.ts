/** Runs the simulator for one seed after another, and prints a line of JSON for each. Stops at the first violation. */
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { isLinkedKind, runLinked } from '../linked/run.ts'
import { runPlan } from '../run.ts'
import type { SeedVerdict } from './hunt.ts'
import type { RunKind } from './mutant.ts'
import { shortPlanOf } from './plans.ts'

async function verdictOf(seed: number, runKind: RunKind): Promise<SeedVerdict> {
  if (isLinkedKind(runKind)) {
    const { violations, counts } = await runLinked(seed, runKind)
    return { seed, ok: violations.length === 0, text: violations[0] ?? '', ...counts }
  }
  const { ok, violations } = await runPlan(shortPlanOf(seed, runKind))
  const [first] = violations
  return { seed, ok, text: first === undefined ? '' : `${first.promise}: ${first.text}` }
}

const [from, to] = process.argv.slice(2, 4).map(Number)
for (let seed = Number(from); seed <= Number(to); seed++) {
  const verdict = await verdictOf(seed, process.argv[4] as RunKind)
  writeSync(1, `${JSON.stringify(verdict)}\n`)
  if (!verdict.ok) break
  // A simulation never returns to the event loop, and V8 keeps the targets of weak references until then.
  await sleep(10)
}
process.exit()
