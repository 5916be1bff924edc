/** Runs handlers in parallel for the records of any consumer. An embedded peer and a client share this code. */

import { z } from 'zod'
import { Wakeup, waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { ConsumeOptions } from '../../base/types/group.ts'
import type { Handler, Worker, WorkOptions } from '../../base/types/job.ts'
import { checkFunction, checkObject, checkOptions } from '../../base/validate.ts'
import { Attempt, type AttemptParts, type WorkClock, type WorkRecord } from './attempt.ts'

export interface WorkSource<T> extends Pick<AttemptParts<T>, 'jobs'> {
  consume(options: ConsumeOptions): AsyncIterable<WorkRecord<T>>
}

/** The longest delay that Node's timers support. */
const timerMsMax = 2 ** 31 - 1
/** How long a drain that has timed out waits for the answers to its reports. A peer that is cut off gives none. */
const reportsMs = 2_000
const timeout = z.number().min(0).max(timerMsMax).optional().describe('takes milliseconds from 0 to 24 days')
const drainShape = z.strictObject({ timeoutMs: timeout })
const callback = <F>() =>
  z
    .custom<F>((given) => typeof given === 'function')
    .optional()
    .describe('takes a function')
const workShape = z.strictObject({
  concurrency: z
    .int()
    .min(1)
    .max(limits.groupConcurrencyMax)
    .default(1)
    .describe('takes a whole number from 1 to 1,000'),
  timeoutMs: z.number().positive().max(timerMsMax).optional().describe('takes milliseconds above 0, up to 24 days'),
  backoffMs: z
    .number()
    .min(0)
    .max(limits.groupExtendMsMax)
    .optional()
    .describe('takes milliseconds from 0 to 12 hours'),
  where: z.string().optional().describe('takes a selector'),
  onError: callback<WorkOptions['onError']>(),
  onSettled: callback<WorkOptions['onSettled']>(),
})

export class RunningWorker<T> implements Worker {
  readonly ended: Promise<void>
  readonly #parts: AttemptParts<T>
  readonly #stop = new AbortController()
  /** The attempts whose outcomes are not reported yet. */
  readonly #attempts = new Set<Attempt<T>>()
  readonly #changes = new Wakeup()
  readonly #failures: unknown[] = []
  #running = 0

  /** Throws `InvalidOption`. */
  constructor(source: WorkSource<T>, clock: WorkClock, handler: Handler<T>, options: WorkOptions = {}) {
    checkFunction('handler', handler)
    checkObject('options', options)
    const { concurrency, where, ...others } = checkOptions(workShape, options)
    const records = source.consume({ concurrency, signal: this.#stop.signal, ...(where !== undefined && { where }) })
    this.#parts = { ...others, handler, clock, jobs: source.jobs }
    this.ended = this.#runAll(records, concurrency)
  }

  async drain(options: { timeoutMs?: number | undefined } = {}): Promise<void> {
    checkObject('options', options)
    const { timeoutMs } = checkOptions(drainShape, options)
    const { clock } = this.#parts
    const ended = this.ended.catch(awaitedElsewhere)
    this.#stop.abort()
    if (timeoutMs === undefined) return ended
    await waitAtMost(clock, timeoutMs, ended)
    for (const attempt of this.#attempts) attempt.abandon(new Error('the worker has stopped'))
    await waitAtMost(clock, reportsMs, ended)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.drain()
  }

  async #runAll(records: AsyncIterable<WorkRecord<T>>, concurrency: number): Promise<void> {
    try {
      for await (const record of records) {
        this.#start(record)
        // A handler that has lost its lease may still run, although the consumer has room again.
        while (this.#running >= concurrency) await this.#changes.next()
      }
    } finally {
      while (this.#attempts.size > 0) await this.#changes.next()
    }
    if (this.#failures.length > 0) throw this.#failures[0]
  }

  #start(record: WorkRecord<T>): void {
    const attempt = new Attempt(record, this.#parts)
    const onReported = (): void => {
      this.#attempts.delete(attempt)
      if (this.#attempts.size === 0) this.#changes.wake()
    }
    this.#attempts.add(attempt)
    this.#running++
    // Only the application's callbacks can fail the attempt.
    attempt.run(this.#onFreed).then(onReported, (error) => {
      this.#failures.push(error)
      this.#stop.abort()
      onReported()
    })
  }

  readonly #onFreed = (): void => {
    this.#running--
    this.#changes.wake()
  }
}
