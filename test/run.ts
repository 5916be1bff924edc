/**
 * Runs the checks and test files that `tiers.ts` selects, in as many processes at a time as keep the CPUs busy.
 * `--save` records the durations. If GRAPEVINE_SKIPS is set, a skipped test fails unless its reason matches that pattern.
 * A file passes when it exits with 0 and each test it declared has passed, one at the least: exit codes alone are not
 * believed (see helper/suite.ts).
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { stretched } from '../sim/real/chaos/until.ts'
import type { TestReport } from './helper/suite.ts'
import { isSplit, type Part, saveDurations, select } from './tiers.ts'

interface Outcome {
  name: string
  ms: number
  passed: number
  skipped: number
  /** A line for each failure. */
  failures: string[]
  output: string
}

interface Exit {
  /** A number, or in words why there is none. */
  code: number | string
  output: string
  ms: number
}

type Job = () => Promise<void>

/** npm runs scripts in the package's folder; helper/suite.test.ts runs this in folders of its own. */
const root = process.cwd()
const atOnce = 2
/** Many tests mostly wait. So more files start while processors idle, but no others: deadlines assume some processor. */
const atOnceMax = 6
const idleShareMin = 0.2
/** Without this cache, every test process and every peer would compile the same modules once more. */
process.env.NODE_COMPILE_CACHE ??= join(tmpdir(), 'node-compile-cache')
/** As `cli/main.ts` sets: processes of other flags take turns in throwing away what the others have compiled. */
const flags = ['--heap-growing-percent=60', '--external-memory-accounted-in-global-limit']
/** Otherwise V8 spends more time on optimising the code of short files than it saves. */
const sharingFlags = ['--invocation-count-for-turbofan=30000']
/** A process is ended if it starts or ends no test for this long beyond the deadline of its current test. */
const stuckMs = 300_000
const watchMs = 5_000
const expectedSkips = new RegExp(process.env.GRAPEVINE_SKIPS ?? '')
// Some tests start a runner of their own.
delete process.env.GRAPEVINE_SKIPS

/** Processes of tests run the package as users have it: bundled, which halves their start. */
async function bundlePackage(files: readonly string[]): Promise<void> {
  if (!files.some((path) => /(process|protocol|cluster|hosts)\.ts'$/m.test(readFileSync(join(root, path), 'utf8'))))
    return
  const { writePackage } = await import('../cli/build/bundle.ts')
  process.env.GRAPEVINE_TEST_PACKAGE = await writePackage(join(root, 'node_modules/.cache'))
}

const ended: Outcome[] = []
const children = new Set<ChildProcess>()

const checks: Job[] = [
  check('types', 'node_modules/typescript/bin/tsc', ['--noEmit']),
  check('types of the page', 'node_modules/typescript/bin/tsc', ['--noEmit', '-p', 'node/gateway/page']),
  check('lint', 'node_modules/@biomejs/biome/bin/biome', ['check', '.']),
  check('promises', 'node_modules/oxlint/bin/oxlint', ['node', 'cli', 'sim']),
  check('unused code', 'node_modules/knip/bin/knip.js', []),
]

function check(name: string, script: string, args: string[]): Job {
  return async () => {
    const { code, output, ms } = await node([script, ...args])
    const failures = code === 0 ? [] : [`${name} (exit ${code})`]
    record({ name, ms, passed: 1 - failures.length, skipped: 0, failures, output })
  }
}

/** Runs the files in one process. If that ends early, the remaining files get another. */
async function testFiles(paths: string[]): Promise<void> {
  const report = join(reports, paths[0].replaceAll('/', '-'))
  const sharing = paths.length > 1 ? [...sharingFlags, join(import.meta.dirname, 'helper/share.ts')] : []
  const exit = await node([...flags, ...sharing, ...paths], report, selection.parts.get(paths[0]))
  const parts = [{ atMs: 0, lines: [] as TestReport[] }]
  for (const line of linesOf(report))
    if (line.type === 'file' && line.name !== paths[0]) parts.push({ atMs: line.atMs, lines: [] })
    else parts.at(-1).lines.push(line)
  for (const [at, { atMs, lines }] of parts.entries()) {
    const next = parts[at + 1]
    const end = next === undefined ? exit : { code: 0, output: '', ms: next.atMs }
    record(judge(paths[at], { ...end, ms: end.ms - atMs }, lines))
  }
  if (parts.length < paths.length) await testFiles(paths.slice(parts.length))
}

function judge(path: string, { code, output, ms }: Exit, lines: TestReport[]): Outcome {
  const named = (type: TestReport['type']) => lines.filter((line) => line.type === type).map((line) => line.name)
  const declared = named('declared')
  const passed = named('passed')
  const failed = named('failed')
  const ended = new Set([...passed, ...failed])
  const started = named('started')
  const failures = failed.map((name) => `${path} ${name}`)

  for (const name of started.filter((name) => !ended.has(name))) failures.push(`${path} ${name} (never ended)`)
  const idle = declared.filter((name) => !started.includes(name))
  if (idle.length > 0) failures.push(`${path}: ${idle.length} of its tests never started (is .run() called?)`)
  if (new Set(declared).size < declared.length) failures.push(`${path}: two tests have one name`)
  if (declared.length + named('skipped').length === 0) failures.push(`${path}: declares no test`)
  if (named('elsewhere').length > 0 && !isSplit(path))
    failures.push(`${path}: has tests for a release, so list it twice in test/tiers.json`)
  if (named('lingers').length > 0) failures.push(`${path}: left something running after its last test`)
  for (const line of lines)
    if (line.type === 'skipped' && !expectedSkips.test(line.reason))
      failures.push(`${path} ${line.name} (skipped: ${line.reason})`)
  if (code !== 0 && failures.length === 0) failures.push(`${path}: exit ${code}`)
  return { name: path, ms, passed: passed.length, skipped: named('skipped').length, failures, output }
}

function linesOf(report: string): TestReport[] {
  try {
    return readFileSync(report, 'utf8')
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line))
  } catch {
    return []
  }
}

/** Runs this very Node. */
function node(args: string[], report?: string, part?: Part): Promise<Exit> {
  const start = performance.now()
  return new Promise((resolve) => {
    const child = spawn(process.execPath, args, {
      cwd: root,
      env: { ...process.env, ...(report && { GRAPEVINE_TEST_REPORT: report, GRAPEVINE_TEST_PART: part }) },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    })
    children.add(child)
    const pieces: Buffer[] = []
    let why = ''
    const timer = watchProgress(report, (ms) => {
      why = `it was ended after ${Math.round(ms / 1000)} s without progress`
      killGroup(child.pid)
    })
    child.stdout.on('data', (piece) => pieces.push(piece))
    child.stderr.on('data', (piece) => pieces.push(piece))
    child.on('error', (error) => resolve({ code: error.message, output: '', ms: 0 }))
    child.on('exit', () => killGroup(child.pid))
    child.on('close', (code, signal) => {
      children.delete(child)
      clearInterval(timer)
      const output = Buffer.concat(pieces).toString()
      resolve({ code: why || (code ?? String(signal)), output, ms: performance.now() - start })
    })
  })
}

/** Tests have their own deadlines. This finds a process whose thread is blocked, however long its file takes. */
function watchProgress(report: string | undefined, onStuck: (ms: number) => void): NodeJS.Timeout {
  let [count, since] = [0, performance.now()]
  return setInterval(() => {
    const lines = report === undefined ? [] : linesOf(report)
    if (lines.length !== count) [count, since] = [lines.length, performance.now()]
    const last = lines.at(-1)
    const waitedMs = performance.now() - since
    if (waitedMs > stuckMs + stretched(last?.type === 'started' ? last.deadlineMs : stuckMs)) onStuck(waitedMs)
  }, watchMs)
}

/** A child leads a process group of its own, so that whatever a test started ends with it. */
function killGroup(pid: number | undefined): void {
  try {
    if (pid) process.kill(-pid, 'SIGKILL')
  } catch {
    // The group has ended by itself, as it should.
  }
}

async function fillProcessors(jobs: Job[]): Promise<void> {
  const running = new Set<Promise<unknown>>()
  for (const job of jobs) {
    while (running.size >= atOnce) {
      const idle = await Promise.race([idleShare(500), Promise.race(running).then(() => 0)])
      if (idle >= idleShareMin && running.size < atOnceMax) break
    }
    const end = job().then(() => running.delete(end))
    running.add(end)
  }
  await Promise.all(running)
}

/** Of all processors, during the next `ms`. */
async function idleShare(ms: number): Promise<number> {
  const times = () => cpus().map(({ times }) => [times.idle, Object.values(times).reduce((sum, each) => sum + each)])
  const sum = (all: number[][], at: number) => all.reduce((total, each) => total + (each[at] ?? 0), 0)
  const before = times()
  await sleep(ms)
  const after = times()
  return (sum(after, 0) - sum(before, 0)) / (sum(after, 1) - sum(before, 1))
}

function record(outcome: Outcome): void {
  const { name, ms, passed, failures, output } = outcome
  ended.push(outcome)
  const counts = `${passed} passed${failures.length > 0 ? `, ${failures.length} FAILED` : ''}`
  console.log(`${name.padEnd(44)} ${counts} in ${(ms / 1000).toFixed(1)} s`)
  if (failures.length > 0) console.log(output.trimEnd())
  else for (const line of output.split('\n')) if (line.startsWith('skipped  ')) console.log(line)
}

const reports = mkdtempSync(join(tmpdir(), 'grapevine-run-'))
process.on('exit', () => rmSync(reports, { recursive: true, force: true }))

// Children have process groups of their own, which a signal to the runner does not reach.
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.on(signal, () => {
    for (const { pid } of children) killGroup(pid)
    process.exit(1)
  })

// Test files share what is costly to set up, such as checkouts of releases.
process.env.GRAPEVINE_TEST_SHARED = reports

const args = process.argv.slice(2)
const selection = select(
  root,
  args.filter((arg) => arg !== '--save'),
)
const { files, alone, batches, hasChecks } = selection
await bundlePackage(files)
for (const path of alone) await testFiles([path])
await fillProcessors([...(hasChecks ? checks : []), ...batches.map((paths) => () => testFiles(paths))])
if (args.includes('--save'))
  saveDurations(
    ended.filter(({ name, passed }) => files.includes(name) && passed > 0),
    selection.parts,
  )

const failures = ended.flatMap((outcome) => outcome.failures)
const passed = ended.reduce((sum, outcome) => sum + outcome.passed, 0)
const skipped = ended.reduce((sum, outcome) => sum + outcome.skipped, 0)
if (failures.length > 0) console.log(`\nFailed:\n${failures.map((line) => `  ${line}`).join('\n')}`)
if (passed === 0) console.log('\nNo test ran.')
console.log(`\n${passed} passed, ${failures.length} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`)
process.exitCode = failures.length > 0 || passed === 0 ? 1 : 0
