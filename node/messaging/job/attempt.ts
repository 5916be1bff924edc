/** Runs a handler for one delivery: keeps the lease meanwhile, and then reports the outcome. */

import { GrapevineError, isError } from '../../base/errors.ts'
import { FinalError, RetryAfter } from '../../base/job-errors.ts'
import { limits } from '../../base/limits.ts'
import { asParent } from '../../base/message/flow.ts'
import { flowHeaders, sendHeaders } from '../../base/message/headers.ts'
import type { Timer, Timers } from '../../base/ports.ts'
import type { Headers } from '../../base/types/common.ts'
import type { ChildJob, Handler, Job, WorkOptions } from '../../base/types/job.ts'
import type { QueueRecord } from '../../base/types/queue.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import { boundedJsonOf } from '../lending/remarks.ts'
import { childrenOf, type JobCalls } from './handle.ts'

type Shown = 'id' | 'topic' | 'value' | 'key' | 'headers' | 'time' | 'attempt' | 'fencingToken'

export interface WorkRecord<T> extends Pick<QueueRecord<T>, Shown | 'ack' | 'nack' | 'reject' | 'extend'> {
  readonly visibilityMs?: number | undefined
  readonly keepsResults?: boolean | undefined
  /**
   * Like `ack`, but the write may wait for the queue's next one, which saves a third of a busy queue's writes. Rejects
   * with `LeaseLost` only if this peer already knows of the loss.
   */
  complete?: QueueRecord<T>['ack'] | undefined
}

/** Its time must be monotonic. */
export type WorkClock = Pick<Timers, 'now' | 'after'>

export interface AttemptParts<T> extends Pick<WorkOptions, 'timeoutMs' | 'backoffMs' | 'onError' | 'onSettled'> {
  readonly handler: Handler<T>
  readonly clock: WorkClock
  /** Only a queue has these. */
  readonly jobs?: Pick<JobCalls, 'children'> | undefined
}

export class Attempt<T> {
  readonly #record: WorkRecord<T>
  readonly #parts: AttemptParts<T>
  readonly #job: Job<T>
  readonly #done = Promise.withResolvers<unknown>()
  #stop: AbortController | undefined
  #renewal: Timer | undefined
  #lapse: Timer | undefined
  #progress: { value: unknown } | undefined
  #isOver = false

  constructor(record: WorkRecord<T>, parts: AttemptParts<T>) {
    this.#record = record
    this.#parts = parts
    this.#job = new RunningJob(record, this)
  }

  /** Most handlers never ask for a signal, and making one costs as much as a delivery. */
  get stop(): AbortController {
    this.#stop ??= new AbortController()
    return this.#stop
  }

  onProgress(value: unknown): void {
    const text = boundedJsonOf('progress', value)
    if (text !== undefined) this.#progress = { value: JSON.parse(text) }
  }

  async children(): Promise<ChildJob[]> {
    const { jobs } = this.#parts
    const parent = asParent(this.#record.headers)
    if (parent === undefined || jobs === undefined) return []
    const children = await childrenOf(jobs, parent.family)
    if (children === undefined) throw new Error("the queue no longer has the results of the job's children")
    return children
  }

  /** Calls `onFreed` when the next handler may start. Rejects only with an error of `onError` or `onSettled`. */
  async run(onFreed: () => void): Promise<void> {
    const { handler, clock, timeoutMs, onError, onSettled } = this.#parts
    const timeout =
      timeoutMs === undefined ? undefined : clock.after(timeoutMs, () => this.abandon(timedOut(timeoutMs)))
    const handle = async (): Promise<unknown> => handler(this.#job)
    this.#renewSoon()
    handle().then(this.#done.resolve, this.#done.reject)
    let report: () => Promise<void>
    let failure: { error: unknown } | undefined
    try {
      const result = await this.#done.promise
      report = this.#completion(result)
    } catch (error) {
      failure = { error }
      report = () => this.#fail(error)
    }
    this.#isOver = true
    timeout?.cancel()
    this.#renewal?.cancel()
    this.#lapse?.cancel()
    const reporting = Promise.all([this.#progress && this.#extend(), report()])
    onFreed()
    const outcome = Promise.allSettled([reporting])
    try {
      if (failure !== undefined) onError?.(failure.error, this.#job)
    } finally {
      const [settled] = await outcome
      const error = settled.status === 'rejected' ? settled.reason : undefined
      if (error !== undefined) onError?.(error, this.#job)
      onSettled?.(this.#job, error)
    }
  }

  /** Fails the attempt without waiting for its handler. */
  abandon(reason: Error): void {
    if (this.#isOver) return
    this.#done.reject(reason)
    this.stop.abort(reason)
  }

  get #isNamed(): boolean {
    return this.#record.headers[sendHeaders.job] !== undefined
  }

  get #leaseMs(): number {
    return this.#record.visibilityMs ?? limits.groupLeaseMs
  }

  /** Another attempt would return the same value, so a result that cannot be kept is a final error. */
  #completion(result: unknown): () => Promise<void> {
    const record = this.#record
    const complete = (options?: { result: unknown }) => record.complete?.(options) ?? record.ack(options)
    if (result === undefined) return complete
    const isChild = record.headers[flowHeaders.parent] !== undefined
    // The leader decides what it keeps, because our copy of the queue's settings may be older.
    if (!isChild && !this.#isNamed) return complete
    try {
      boundedJsonOf('result', result)
    } catch (error) {
      if (!isChild && !record.keepsResults) return complete
      throw new FinalError(reasonOf(error), { cause: error })
    }
    return () => complete({ result })
  }

  async #fail(error: unknown): Promise<void> {
    const reason = reasonOf(error)
    const { backoffMs = limits.workerBackoffMs } = this.#parts
    if (error instanceof FinalError) return this.#record.reject({ reason })
    // The time often comes from a third party's header, so it can be anything.
    if (!(error instanceof RetryAfter && error.ms >= 0)) return this.#record.nack({ reason, backoffMs })
    const askedMs = error.ms > 0 ? error.ms : limits.workerBackoffMs
    return this.#record.nack({ pauseMs: Math.min(askedMs, limits.queueThrottleMsMax) })
  }

  #renewSoon(): void {
    // Reading the headers of every record would slow down the queues that have no named jobs.
    const ms = Math.min(this.#leaseMs / 3, limits.jobReportMs)
    const renewAt = this.#parts.clock.now() + this.#leaseMs / 3
    const look = (): void => {
      if (this.#isNamed || this.#parts.clock.now() >= renewAt) this.#renew()
      else this.#renewal = this.#parts.clock.after(ms, look)
    }
    this.#renewal = this.#parts.clock.after(ms, look)
  }

  #renew(): void {
    const onLost = (error: unknown): void => {
      if (!this.#isOver) this.stop.abort(isError(error, 'LeaseLost') ? taken(error) : error)
    }
    const onRenewed = (): void => {
      this.#lapse?.cancel()
      this.#lapse = undefined
      if (!this.#isOver) this.#renewSoon()
    }
    const onFailed = (error: unknown): void => {
      // The lease may outlast an election.
      if (!isError(error, 'NoMajority')) onLost(error)
      else if (!this.#isOver) this.#renewSoon()
    }
    this.#lapse ??= this.#parts.clock.after((2 * this.#leaseMs) / 3, () => onLost(lapsed()))
    this.#extend().then(onRenewed, onFailed)
  }

  #extend(): Promise<void> {
    const progress = this.#progress?.value
    this.#progress = undefined
    return this.#record.extend(this.#leaseMs, { progress })
  }
}

class RunningJob<T> implements Job<T> {
  readonly value: T
  readonly attempt: number
  readonly #record: WorkRecord<T>
  readonly #attempt: Attempt<T>

  constructor(record: WorkRecord<T>, attempt: Attempt<T>) {
    this.value = record.value
    this.attempt = record.attempt
    this.#record = record
    this.#attempt = attempt
  }

  get id(): string {
    return this.headers[sendHeaders.job] ?? this.#record.id
  }

  get topic(): string {
    return this.#record.topic
  }

  get key(): string | undefined {
    return this.#record.key
  }

  get headers(): Headers {
    return this.#record.headers
  }

  get time(): number {
    return this.#record.time
  }

  get fencingToken(): number {
    return this.#record.fencingToken
  }

  get signal(): AbortSignal {
    return this.#attempt.stop.signal
  }

  /** Arrow functions, so that a handler can destructure them. */
  readonly children = (): Promise<ChildJob[]> => this.#attempt.children()
  readonly progress = (value: unknown): void => this.#attempt.onProgress(value)
}

function timedOut(ms: number): Error {
  return new DOMException(`the handler did not finish within ${ms} ms`, 'TimeoutError')
}

function lapsed(): Error {
  return new Error('the lease could not be renewed in time, so another worker may get the job')
}

function taken(lost: GrapevineError<'LeaseLost'>): Error {
  return new GrapevineError('LeaseLost', 'the job was cancelled, or its lease has ended', lost.data, lost)
}
