/**
 * uvu with what it lacks: a deadline for every test, teardown that runs whatever happened, and a count that
 * `test/run.ts` can check. uvu 0.5.6 exits 0 when a hook throws, when a file forgets `.run()` and when it ends early,
 * and waits for ever on a test that hangs; so there are no hooks here, and every file leaves a record of what it
 * declared, started and finished in the file named by GRAPEVINE_TEST_REPORT.
 */
import { appendFileSync, mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { suite as uvuSuite } from 'uvu'
import { stretched } from '../../sim/real/chaos/until.ts'
import { takeFailedAssertions } from './assertions.ts'

export type Resource =
  | AsyncDisposable
  | Disposable
  | { close(): unknown }
  | { stop(): unknown }
  | (() => unknown | Promise<unknown>)

export interface TestTools {
  /** Registers something to be ended after the test, in reverse order of registration, and returns it. */
  use<T extends Resource>(resource: T): T
  /** A new temp folder, removed after everything that was registered later has ended. */
  dir(): string
  /** Aborted when the deadline passes and when the test ends. */
  signal: AbortSignal
}

export interface TestLimits {
  /** Default 20,000. A busy machine gets a multiple of it. */
  deadlineMs?: number
}

export interface Suite {
  (name: string, act: (tools: TestTools) => unknown | Promise<unknown>, limits?: TestLimits): void
  /** Leaves a test out, and says why. */
  skip(name: string, reason: string): void
  /** Declares tests that `npm run test:release` runs, and CI does not: long runs, further seeds and older releases. */
  readonly release: Suite
  run(): void
}

/** What a test file leaves for the runner, a JSON line each. */
export type TestReport =
  | { type: 'declared' | 'elsewhere' | 'passed' | 'failed'; name: string }
  | { type: 'started'; name: string; deadlineMs: number }
  | { type: 'skipped'; name: string; reason: string }
  | { type: 'lingers'; name: string }
  | { type: 'file'; name: string; atMs: number }

const deadlineMsDefault = 20_000
const teardownMs = 15_000
/** How long a file may live after its last test: what was left open is a leak that would hang a program too. */
const lingerMs = 5_000

/** Tests, and the commands that they run, are not for the peer or the configuration file of who runs them. */
process.env.XDG_CONFIG_HOME = join(tmpdir(), 'grapevine-test-without-config')
process.env.XDG_DATA_HOME = join(tmpdir(), `grapevine-test-account-${process.getuid?.()}`)
for (const name of ['GRAPEVINE_API', 'GRAPEVINE_DATA', 'GRAPEVINE_MESH']) delete process.env[name]

/** A simulation replaces the global timers while a deadline runs. */
const { setTimeout, clearTimeout } = globalThis

/** `short` or `release`, if the runner wants only that part of each file. Without it, all tests run. */
const wantedPart = process.env.GRAPEVINE_TEST_PART

let unfinished = 0
let stopWatching: (() => void) | undefined

/** Separates the records of files that share a process. */
export function beginFile(path: string): void {
  stopWatching?.()
  unfinished = 0
  report({ type: 'file', name: path, atMs: performance.now() })
}

export function suite(room: string): Suite {
  const inner = uvuSuite(room)
  const release = partOf(inner, room, wantedPart !== 'short')
  return Object.assign(partOf(inner, room, wantedPart !== 'release'), { release: Object.assign(release, { release }) })
}

/** Pairs a short size for CI, and the full size for a release, with the suite that declares its test. */
export function sizes<T>(test: Suite, short: T, full: T): [Suite, T][] {
  return [
    [test, short],
    [test.release, full],
  ]
}

/** Like `sizes`, for a list of cases. CI gets the first `count` cases, and a release gets the others. */
export function shares<T>(test: Suite, cases: readonly T[], count: number): [Suite, T[]][] {
  return sizes(test, cases.slice(0, count), cases.slice(count))
}

/** Whether the tests of this suite are part of this run. Ask before a costly preparation. */
export function isRun(test: Suite): boolean {
  return wantedPart !== (test === test.release ? 'short' : 'release')
}

function partOf(inner: ReturnType<typeof uvuSuite>, room: string, isWanted: boolean): Suite {
  const test: Suite = (name, act, { deadlineMs = deadlineMsDefault } = {}) => {
    const full = `${room}: ${name}`
    if (!isWanted) return report({ type: 'elsewhere', name: full })
    report({ type: 'declared', name: full })
    unfinished++
    inner(name, async () => {
      report({ type: 'started', name: full, deadlineMs })
      try {
        await runTest(act, deadlineMs)
        report({ type: 'passed', name: full })
      } catch (error) {
        report({ type: 'failed', name: full })
        throw error instanceof Error ? error : new Error(`the test threw ${String(error)}`)
      } finally {
        unfinished--
        watchForLeaks(full)
      }
    })
  }
  test.skip = (name, reason) => {
    if (!isWanted) return
    report({ type: 'skipped', name: `${room}: ${name}`, reason })
    process.stdout.write(`skipped  ${room}: ${name} (${reason})\n`)
  }
  test.run = () => inner.run()
  return test
}

async function runTest(act: (tools: TestTools) => unknown, deadlineMs: number): Promise<void> {
  const ends: (() => unknown)[] = []
  const abort = new AbortController()
  const tools: TestTools = {
    use(resource) {
      ends.push(() => end(resource))
      return resource
    },
    dir() {
      const path = mkdtempSync(join(tmpdir(), 'grapevine-test-'))
      ends.push(() => rm(path, { recursive: true, force: true, maxRetries: 3 }))
      return path
    },
    signal: abort.signal,
  }

  const errors: unknown[] = []
  await within(deadlineMs, `not finished after its deadline of ${deadlineMs} ms`, () => act(tools)).catch((error) =>
    errors.push(error),
  )
  abort.abort(new Error('the test is over'))
  // A resource registered while others are torn down (by a test past its deadline) is torn down too.
  for (let act = ends.pop(); act; act = ends.pop()) {
    await within(teardownMs, `a resource did not end within ${teardownMs} ms`, act).catch((error) => errors.push(error))
  }
  errors.unshift(...takeFailedAssertions())
  if (errors.length === 1) throw errors[0]
  if (errors.length > 1) throw new AggregateError(errors, errors.map((error) => String(error)).join('\nand then: '))
}

async function within(ms: number, message: string, act: () => unknown): Promise<void> {
  const deadline = Promise.withResolvers<never>()
  const cancel = afterStretched(ms, () => deadline.reject(new Error(message)))
  try {
    await Promise.race([Promise.resolve().then(act), deadline.promise])
  } finally {
    cancel()
  }
}

/** Calls `act` after `ms`, or later while the machine is busy. Returns a function that cancels it. */
function afterStretched(ms: number, act: () => void, { keepsAlive = true } = {}): () => void {
  let timer: NodeJS.Timeout | undefined
  const wait = (waitedMs: number) => {
    const leftMs = Math.floor(Math.min(ms, stretched(ms) - waitedMs))
    if (leftMs < 1) return act()
    timer = setTimeout(() => wait(waitedMs + leftMs), leftMs)
    if (!keepsAlive) timer.unref()
  }
  wait(0)
  return () => clearTimeout(timer)
}

function end(resource: Resource): unknown {
  if (typeof resource === 'function') return resource()
  if (Symbol.asyncDispose in resource) return resource[Symbol.asyncDispose]()
  if (Symbol.dispose in resource) return resource[Symbol.dispose]()
  if ('close' in resource) return resource.close()
  return resource.stop()
}

/** After the last test nothing should keep the process alive; what does is named, and the file fails. */
function watchForLeaks(lastTest: string): void {
  if (unfinished > 0) return
  const fail = () => {
    if (unfinished > 0) return
    const held = [...new Set(process.getActiveResourcesInfo())].join(', ')
    process.stdout.write(`\nstill running ${lingerMs} ms after the last test: ${held}\n`)
    report({ type: 'lingers', name: lastTest })
    process.exit(1)
  }
  stopWatching = afterStretched(lingerMs, fail, { keepsAlive: false })
}

function report(line: TestReport): void {
  const path = process.env.GRAPEVINE_TEST_REPORT
  if (path) appendFileSync(path, `${JSON.stringify(line)}\n`)
}
