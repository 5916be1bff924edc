/**
 * Runs many simulations in child processes. A simulation replaces the global timers and clocks of its process, so each
 * child runs only one simulation at a time.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { getCompileCacheDir } from 'node:module'
import { availableParallelism } from 'node:os'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Answer, Task } from './child.ts'
import type { RunResult } from './run.ts'

/** The options of `runMany()`. */
export interface BatchOptions {
  /** The number of child processes. Default: one per CPU core. */
  jobs?: number
  /** A run is abandoned after this much real time for every 100 peers, in ms. Default: 15 minutes. */
  realMsMax?: number
  /** Reports progress. `done` is the number of completed runs, plus the completed fraction of each active run. */
  onProgress?(done: number): void
  onResult?(result: RunResult | RunFailure): void
  signal?: AbortSignal
}

/** A run that produced no result, because the simulator itself failed or hung. */
export interface RunFailure {
  seed: number
  ok: false
  failure: string
}

const realMsUsual = 15 * 60_000
/** A child process is replaced after this many runs, because runs get slower as its heap ages. */
const runsPerChild = 50
/**
 * A run spreads its time over much code, so V8's quick compiler should start early, and its slow compiler late. Objects
 * wait for many other peers' steps, so they die young only in a large young generation.
 */
const childFlags = [
  '--invocation-count-for-maglev=50',
  '--minimum-invocations-after-ic-update=50',
  '--invocation-count-for-turbofan=30000',
  '--min-semi-space-size=32',
  '--external-memory-accounted-in-global-limit',
]

/** Runs many simulations in parallel. */
export async function runMany(tasks: readonly Task[], options: BatchOptions = {}): Promise<(RunResult | RunFailure)[]> {
  const results: (RunResult | RunFailure)[] = []
  const shares = new Map<number, number>()
  const queue = [...tasks]
  const tellProgress = () =>
    options.onProgress?.(results.length + [...shares.values()].reduce((sum, share) => sum + share, 0))
  const work = async (worker: number) => {
    let child: Child | undefined
    try {
      for (let task = queue.shift(); task !== undefined && !options.signal?.aborted; task = queue.shift()) {
        if (child === undefined || child.runs >= runsPerChild) {
          child?.end()
          child = new Child(options)
        }
        const result = await child.run(task, (share) => {
          shares.set(worker, share)
          tellProgress()
        })
        shares.delete(worker)
        results.push(result)
        options.onResult?.(result)
        tellProgress()
        if ('failure' in result) {
          child.end()
          child = undefined
        }
      }
    } finally {
      child?.end()
    }
  }
  const jobs = Math.min(options.jobs ?? availableParallelism(), tasks.length)
  await Promise.all(Array.from({ length: jobs }, (_, worker) => work(worker)))
  return results
}

class Child {
  runs = 0
  readonly #process: ChildProcess
  readonly #realMsMax: number
  readonly #signal: AbortSignal | undefined

  constructor({ realMsMax = realMsUsual, signal }: BatchOptions) {
    this.#realMsMax = realMsMax
    this.#signal = signal
    const script = fileURLToPath(new URL(`./child${extname(import.meta.url)}`, import.meta.url))
    const execArgv = [...childFlags, ...process.execArgv]
    const env = { NODE_COMPILE_CACHE: getCompileCacheDir(), ...process.env }
    this.#process = fork(script, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'], execArgv, env })
  }

  run(task: Task, onShare: (share: number) => void): Promise<RunResult | RunFailure> {
    this.runs++
    const seed = 'plan' in task ? task.plan.seed : task.seed
    const most = this.#realMsMax * ('plan' in task ? Math.ceil(task.plan.peers.length / 100) : 1)
    return new Promise((resolve) => {
      const done = (result: RunResult | RunFailure) => {
        clearTimeout(timer)
        this.#signal?.removeEventListener('abort', onAbort)
        this.#process.off('message', onMessage).off('exit', onExit)
        resolve(result)
      }
      const failed = (failure: string) => done({ seed, ok: false, failure })
      const onMessage = (answer: Answer) => {
        if (answer.type === 'progress') onShare(answer.share)
        else if (answer.type === 'result') done(answer.result)
        else failed(answer.text)
      }
      const onExit = (code: number | null, signal: string | null) => failed(`the process ended with ${code ?? signal}`)
      const onAbort = () => failed('stopped')
      const timer = setTimeout(() => failed(`no end after ${most} ms`), most)
      this.#signal?.addEventListener('abort', onAbort, { once: true })
      this.#process.on('message', onMessage).on('exit', onExit)
      this.#process.send(task)
    })
  }

  end(): void {
    this.#process.kill('SIGKILL')
  }
}
