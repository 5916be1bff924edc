/** Runs trials in a child process, so that a client that crashes or hangs cannot end the benchmark. */
import { type ChildProcess, fork } from 'node:child_process'
import { join } from 'node:path'
import { expecting } from '../../../node/base/tasks.ts'
import { nodeFlags } from '../client-pool.ts'
import type { Rates } from './trial.ts'
import type { Answer, Order } from './worker.ts'

export type Outcome = { rates: Rates } | { error: string }

export class WorkerProcess implements Disposable {
  // A process group of its own lets the commands and the Java client be killed with the worker.
  readonly #child: ChildProcess = fork(join(import.meta.dirname, 'worker.ts'), {
    execArgv: nodeFlags,
    env: { ...process.env, UV_THREADPOOL_SIZE: '32' },
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  })
  readonly #kill = () => this[Symbol.dispose]()
  #log = ''

  constructor() {
    const keep = (text: unknown) => {
      this.#log = `${this.#log}${text}`.slice(-500)
    }
    this.#child.on('error', keep).stderr?.on('data', keep)
    process.prependOnceListener('exit', this.#kill)
  }

  /** Never rejects. After an error, the worker must not be used again. */
  async run(order: Order, patienceMs: number): Promise<Outcome> {
    const { promise, resolve } = Promise.withResolvers<Outcome>()
    let step = 'connect'
    const onAnswer = (answer: Answer) => {
      if ('step' in answer) step = answer.step
      else resolve('error' in answer ? { error: `failed at ${step}: ${answer.error}` } : answer)
    }
    const onExit = () => resolve({ error: `crashed at ${step}: ${this.#log}` })
    const timer = setTimeout(() => resolve({ error: `hung at ${step}` }), patienceMs)
    this.#child.on('message', onAnswer).on('exit', onExit).send(order)
    const outcome = await promise
    clearTimeout(timer)
    this.#child.off('message', onAnswer).off('exit', onExit)
    return outcome
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#kill)
    if (this.#child.pid === undefined) return
    try {
      process.kill(-this.#child.pid, 'SIGKILL')
    } catch (error) {
      expecting('ESRCH', 'EPERM')(error)
    }
  }
}
