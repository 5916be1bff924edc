import { randomInt } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { SingleBar } from 'cli-progress'
import { type Command, Option } from 'commander'
import { GrapevineError } from '../../node/index.ts'
import type { FaultKind, Plan, RunResult, Scenario, Violation, Wish, WorkloadKind } from '../../sim/index.ts'
import { atLeastOne, count } from '../options/argument.ts'
import { note, paint, shellWord, showsProgress, tell, write, writeJson } from '../output.ts'
import { coverageTableOf, jsonOf, type Outcome, tableOf } from '../print/sim-table.ts'
import { stopSignal } from '../process/stop.ts'

interface SimOptions {
  peers?: number
  seconds?: number
  seed?: number
  runs: number
  jobs?: number
  faults?: string
  workload?: string
  damage?: Plan['damage']
  shape?: Wish['shape']
  scenario?: string
  real?: boolean
  report?: string
  shrink?: boolean
  json?: boolean
}

const seedMax = 2 ** 31
/**
 * The default with `--real` is lower than in simulated runs, because the processes share the cores and run in real
 * time.
 */
const realPeers = 8
const realWorkload: WorkloadKind[] = ['pubsub', 'durable']

export function addSim(program: Command): void {
  program
    .command('sim')
    .description('Simulate a cluster under faults, and check its guarantees.')
    .option(
      '--peers <n>',
      `the number of peers (default: ${realPeers} with --real, otherwise as --shape says)`,
      atLeastOne,
    )
    .option(
      '--seconds <s>',
      'for how many seconds to inject faults. The time is virtual unless --real is given (default: 60)',
      atLeastOne,
    )
    .option('--seed <n>', 'the seed of the first run (default: random)', count)
    .option('--runs <k>', 'the number of runs, which use consecutive seeds', atLeastOne, 1)
    .option('--jobs <n>', 'how many runs execute in parallel (default: one for each core)', atLeastOne)
    .option('--faults <list>', 'the kinds of faults, separated by commas, or `none` (default: chosen by the seed)')
    .option('--workload <list>', 'the kinds of workload, separated by commas (default: chosen by the seed)')
    .addOption(
      new Option(
        '--damage <extent>',
        '`survivable` damages a disk only where the data must survive, and `any` can destroy all copies (default: survivable)',
      )
        .choices(['survivable', 'any'])
        .conflicts('real'),
    )
    .addOption(
      new Option(
        '--shape <shape>',
        '`any` draws 1, 2, 3 or 5 members, with or without disks, that start together or apart. `mixed` draws as many servers, and up to ten guests or peers in memory that come and go. `equal` draws 3 to 20 peers (default: any)',
      )
        .choices(['any', 'equal', 'mixed'])
        .conflicts(['real', 'peers']),
    )
    .addOption(
      new Option(
        '--scenario <file>',
        'run the scenario in this YAML file. The directory sim/scenario in the repository has examples',
      ).conflicts(['peers', 'seconds', 'faults', 'workload', 'damage', 'shape']),
    )
    .option(
      '--real',
      'use real processes over TCP, with SIGKILL, SIGSTOP, cut links, damaged files and full disks as faults',
    )
    .option('--report <file>', 'write an HTML report. With several runs, the report covers the first run that failed')
    .addOption(new Option('--shrink', 'after a failure, search for a smaller run that also fails').conflicts('real'))
    .option('--json', 'print the results as one JSON object')
    .action(sim)
}

async function sim(options: SimOptions): Promise<void> {
  const scenario = options.scenario === undefined ? undefined : await scenarioIn(options.scenario)
  const plans = await plansOf(options, scenario)
  const progress = showsProgress() && !options.json ? progressBar(plans.length) : progressLines(plans.length)
  const results = options.real ? await runProcesses(plans, progress) : await runWorlds(plans, options, progress)
  progress.stop()
  results.sort((a, b) => a.seed - b.seed)
  for (const outcome of results) if (!('failure' in outcome)) expect(outcome, scenario)
  const failed = results.filter(({ ok }) => !ok)
  const { revision, sumCoverage } = await import('../../sim/index.ts')
  const commit = failed.length > 0 || options.report !== undefined ? await revision() : ''
  const coverage = sumCoverage(results.flatMap((outcome) => ('failure' in outcome ? [] : outcome.coverage)))
  if (options.json) await writeJson(jsonOf(results, coverage))
  else await write(`${tableOf(results)}\n${coverageTableOf(coverage)}`)
  if (options.report !== undefined) await report(options.report, results, { commit, options, scenario })
  for (const outcome of failed) tellFailure(outcome, commit, options)
  if (failed.length === 0) return
  process.exitCode = 1
  const [first] = failed
  if (options.shrink && first) await shrinkFirst(plans.find(({ seed }) => seed === first.seed) as Plan)
}

async function scenarioIn(file: string): Promise<Scenario> {
  const { loadScenario, ScenarioError } = await import('../../sim/index.ts')
  try {
    return loadScenario(file)
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException
    if (!(error instanceof ScenarioError) && syscall === undefined) throw error
    const sentence = syscall === undefined ? message : `--scenario ${file} cannot be read: ${message}`
    throw new GrapevineError('InvalidOption', sentence, { option: 'scenario' })
  }
}

async function plansOf(options: SimOptions, scenario: Scenario | undefined): Promise<Plan[]> {
  const { drawPlan } = await import('../../sim/index.ts')
  const first = options.seed ?? scenario?.plan.seed ?? randomInt(seedMax)
  const wish = scenario === undefined ? await wishOf(options) : {}
  return Array.from({ length: options.runs }, (_, at) =>
    scenario === undefined ? drawPlan(first + at, wish) : { ...scenario.plan, seed: first + at },
  )
}

async function runWorlds(plans: Plan[], { jobs }: SimOptions, progress: Progress): Promise<Outcome[]> {
  const { runMany } = await import('../../sim/index.ts')
  const tasks = plans.map((plan) => ({ plan }))
  return runMany(tasks, { jobs, signal: stopSignal(), ...progress })
}

/** Runs plans one at a time, because each starts many processes. */
async function runProcesses(plans: Plan[], { onProgress, onResult }: Progress): Promise<Outcome[]> {
  const { runReal } = await import('../../sim/index.ts')
  const stop = stopSignal()
  const results: Outcome[] = []
  for (const plan of plans) {
    if (stop.aborted) break
    const running = runReal(plan, { onProgress: (share) => onProgress(results.length + share), signal: stop })
    const result = await running.catch((error) => ({ seed: plan.seed, ok: false as const, failure: String(error) }))
    results.push(result)
    onResult(result)
    onProgress(results.length)
  }
  return results
}

function expect(result: RunResult, scenario: Scenario | undefined): void {
  const unmet = scenario?.judge(result.stats, result.virtualMs) ?? []
  result.violations.push(...unmet)
  result.ok &&= unmet.length === 0
}

interface Reported {
  commit: string
  options: SimOptions
  scenario: Scenario | undefined
}

async function report(file: string, results: Outcome[], { commit, options, scenario }: Reported): Promise<void> {
  const done = results.filter((outcome): outcome is RunResult => 'stats' in outcome)
  const shown = done.find(({ ok }) => !ok) ?? done[0]
  if (shown === undefined) return tell('no run finished, so there is nothing to report')
  const { reportHtml } = await import('../../sim/index.ts')
  const others = results.map(({ seed, ok }) => ({ seed, ok }))
  const about = scenario?.about
  await writeFile(file, reportHtml(shown, { commit, again: againOf(shown.seed, options), others, about }))
  note(`report on seed ${shown.seed}: ${file}`)
}

async function wishOf({ peers, seconds, faults, workload, real, damage, shape }: SimOptions): Promise<Wish> {
  const { faultKinds, realKinds, workloadKinds } = await import('../../sim/index.ts')
  const kinds: readonly FaultKind[] = real ? realKinds : faultKinds
  // The command line calls this fault `cut` in runs with real processes.
  const named = faults?.replace(/\bcut\b/g, 'partition')
  const wanted =
    named === undefined ? (real ? kinds : undefined) : named === 'none' ? 'none' : listOf('faults', named, kinds)
  // These workloads need a simulated run, because only there can the checker see what each peer knows of deletions.
  const possible = real ? workloadKinds.slice(0, workloadKinds.indexOf('deletion')) : workloadKinds
  const usual = real ? { peers: realPeers, workload: realWorkload } : {}
  return {
    peers: peers ?? usual.peers,
    seconds,
    faults: wanted,
    damage: real ? 'any' : damage,
    shape,
    workload: workload === undefined ? usual.workload : listOf('workload', workload, possible),
  }
}

function listOf<T extends string>(option: string, text: string, known: readonly T[]): T[] {
  return text.split(',').map((word) => {
    const found = known.find((each) => each === word.trim())
    if (found === undefined)
      throw new GrapevineError(
        'InvalidOption',
        `--${option}: there is no ${word.trim()}: choose from ${known.join(', ')}`,
        { option },
      )
    return found
  })
}

/** `done` is the number of finished runs, plus a fraction for each run in progress. */
interface Progress {
  onProgress(done: number): void
  onResult(outcome: Outcome): void
  stop(): void
}

function progressBar(total: number): Progress {
  const bar = new SingleBar({
    format: '{bar} {value}/{total} runs, {bad} failed, {eta_formatted} left',
    stream: process.stderr,
    clearOnComplete: true,
  })
  let bad = 0
  bar.start(total, 0, { bad })
  return {
    onProgress: (done) => bar.update(Math.round(done * 100) / 100),
    onResult: ({ ok }) => bar.update({ bad: ok ? bad : ++bad }),
    stop: () => bar.stop(),
  }
}

function progressLines(total: number): Progress {
  const step = Math.ceil(total / 10)
  let [done, bad] = [0, 0]
  return {
    onProgress: () => {},
    onResult: (outcome) => {
      done++
      if (!outcome.ok) bad++
      if (total > 1 && (!outcome.ok || done % step === 0))
        note(
          `${done}/${total} runs, ${bad} failed${outcome.ok ? '' : `: seed ${outcome.seed}, ${firstWrongIn(outcome)}`}`,
        )
    },
    stop: () => {},
  }
}

function firstWrongIn(outcome: Outcome): string {
  if ('failure' in outcome) return outcome.failure
  const [first] = outcome.violations
  return first === undefined ? '' : sentenceOf(first)
}

function tellFailure(outcome: Outcome, commit: string, options: SimOptions): void {
  tell(`${paint('red', `seed ${outcome.seed} at ${commit}:`)}`)
  if ('failure' in outcome) tell(`  ${outcome.failure}`)
  else for (const violation of outcome.violations) tell(`  ${sentenceOf(violation)}`)
  tell(`  again: ${paint('cyan', againOf(outcome.seed, options))}`)
}

function againOf(seed: number, options: SimOptions): string {
  const { peers, seconds, faults, workload, scenario, real, damage, shape } = options
  const given = Object.entries({ scenario, peers, seconds, faults, workload, damage, shape }).flatMap(
    ([name, value]) => (value === undefined ? [] : [` --${name} ${shellWord(String(value))}`]),
  )
  return `grapevine sim --seed ${seed}${real ? ' --real' : ''}${given.join('')}`
}

function sentenceOf({ promise, at, text }: Violation): string {
  return `${paint('bold', promise)} at ${(at / 1000).toFixed(3)} s: ${text}`
}

async function shrinkFirst(failed: Plan): Promise<void> {
  const { runMany, shrink } = await import('../../sim/index.ts')
  note('searching for a smaller run that also fails …')
  const { plan, tried } = await shrink(failed, {
    run: async (candidate) => {
      const outcome = (await runMany([{ plan: candidate }]))[0] as Outcome
      return outcome
    },
    onSmaller: ({ peers, timeline, safetyMs }, runs) =>
      note(`  after ${runs} runs: ${peers.length} peers, ${timeline.length} faults, ${safetyMs / 1000} s`),
  })
  note(`tried ${tried} runs; the plan of the smallest failing run follows on stdout`)
  await writeJson(plan)
}
