/** Implements `queue.job(id)`. An embedded peer and a client supply the calls. */

import { raceSignal } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { ChildJob, JobHandle, JobStatus } from '../../base/types/job.ts'
import { checkObject, checkSignal, invalidArgument, invalidOption } from '../../base/validate.ts'
import type { ChildrenPage, JobAnswer } from '../lending/calls.ts'

export interface JobCalls {
  /** Answers when the job has ended, or after `waitMs`. */
  status(id: string, waitMs: number): Promise<JobAnswer>
  /** Like `status`, but outlasts a time without an answer. Resolves with undefined if the caller should ask again. */
  poll(id: string, waitMs: number, signal: AbortSignal | undefined): Promise<JobAnswer | undefined>
  children(id: string, from: number): Promise<ChildrenPage>
  cancel(id: string): Promise<boolean>
  retry(id: string): Promise<boolean>
}

export class PublicJob implements JobHandle {
  readonly id: string
  readonly #queue: string
  readonly #calls: JobCalls

  /** Throws `InvalidOption`. */
  constructor(queue: string, id: string, calls: JobCalls) {
    if (typeof id !== 'string' || id === '' || id.length > 1_024 || !id.isWellFormed())
      throw invalidArgument('id', id, 'a text of 1 to 1,024 characters')
    this.id = id
    this.#queue = queue
    this.#calls = calls
  }

  async status(): Promise<JobStatus | undefined> {
    return (await this.#calls.status(this.id, 0)).status
  }

  async result(options: { signal?: AbortSignal | undefined } = {}): Promise<unknown> {
    checkObject('options', options)
    const { signal, ...others } = options
    const [unknown] = Object.keys(others)
    if (unknown !== undefined) throw invalidOption(unknown, 'is not known: the only option is signal')
    checkSignal(signal)
    for (;;) {
      signal?.throwIfAborted()
      const answer = await raceSignal(this.#calls.poll(this.id, limits.queuePollMs, signal), signal)
      if (answer === undefined) continue
      const { status, keepsResults } = answer
      if (!keepsResults) throw invalidOption('keepResultsMs', `is not set, so queue ${this.#queue} keeps no results`)
      if (status === undefined) throw this.#unknown()
      if (status.state === 'completed') return status.result
      if (status.endedAt !== undefined) throw this.#failure(status)
    }
  }

  async children(): Promise<ChildJob[]> {
    return (await childrenOf(this.#calls, this.id)) ?? []
  }

  cancel(): Promise<boolean> {
    return this.#calls.cancel(this.id)
  }

  retry(): Promise<boolean> {
    return this.#calls.retry(this.id)
  }

  #unknown(): GrapevineError<'NoJob'> {
    const sentence = `queue ${this.#queue} does not know the job ${this.id}: it was not sent yet, was purged, or its result is no longer kept`
    return new GrapevineError('NoJob', sentence, { queue: this.#queue, id: this.id })
  }

  #failure({ state, errors, reason }: JobStatus): GrapevineError<'JobFailed'> {
    const isCancelled = state === 'cancelled'
    const what = isCancelled ? 'was cancelled' : `has failed (${[reason, ...errors.slice(-1)].join(': ')})`
    const data = { queue: this.#queue, id: this.id, state: isCancelled ? 'cancelled' : 'failed', errors } as const
    return new GrapevineError('JobFailed', `job ${this.id} of queue ${this.#queue} ${what}`, data)
  }
}

/** Resolves with undefined if the queue has no such parent, or no longer has. */
export async function childrenOf(calls: Pick<JobCalls, 'children'>, id: string): Promise<ChildJob[] | undefined> {
  const all: ChildJob[] = []
  for (let from: number | undefined = 0; from !== undefined; ) {
    const { children, next }: ChildrenPage = await calls.children(id, from)
    if (children === undefined) return undefined
    all.push(...children)
    from = next
  }
  return all
}
