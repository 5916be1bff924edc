/** The public types of workers and jobs. See docs/concepts/jobs.md. */
import type { Headers } from './common.ts'
import type { DeadReason } from './group.ts'

/** The options of `work()`. */
export interface WorkOptions {
  /** How many handlers run at the same time, from 1 to 1,000. Default: 1. */
  concurrency?: number | undefined
  /** An attempt fails after this time, in ms, and the worker no longer waits for its handler. Default: no limit. */
  timeoutMs?: number | undefined
  /** See `NackOptions.backoffMs`. Default: 1,000. */
  backoffMs?: number | undefined
  /** A selector. See `ConsumeOptions.where`. */
  where?: string | undefined
  /** Called when a handler has failed, and when the outcome of a job could not be reported. */
  onError?: ((error: unknown, job: Job<unknown>) => void) | undefined
  /** Called after each attempt, once its outcome is stored. With an `error`, it was not, and the job may come again. */
  onSettled?: ((job: Job<unknown>, error?: unknown) => void) | undefined
}

/** One attempt at a message, as a handler sees it. */
export interface Job<T> {
  /** The `jobId` of the send, or else the id of the record. */
  readonly id: string
  /** The queue, topic or log that the message is from. */
  readonly topic: string
  readonly value: T
  readonly key: string | undefined
  readonly headers: Headers
  /** When the message was sent, in ms since 1970. */
  readonly time: number
  /** 1 for the first delivery. */
  readonly attempt: number
  /** See `GroupRecord.fencingToken`. */
  readonly fencingToken: number
  /** Aborts when the attempt times out, the job is cancelled, the lease is lost, or a drain stops waiting. */
  readonly signal: AbortSignal
  /**
   * Reports progress, as up to 200 bytes of JSON. `JobHandle.status` shows the latest report within about a second.
   * Throws `InvalidOption`.
   */
  progress(value: unknown): void
  /** Reads the outcomes of the job's children. See `JobHandle.children`. */
  children(): Promise<ChildJob[]>
}

/** Returning acknowledges the message, and throwing makes it come again. A queue can keep the returned value. */
export type Handler<T, R = unknown> = (job: Job<T>) => R | Promise<R>

/** Runs a handler for each message. */
export interface Worker extends AsyncDisposable {
  /**
   * Resolves when the worker has stopped and its jobs have ended. Rejects if it cannot consume, for example with
   * `TopicDeleted`, and if `onError` or `onSettled` throws. Like any unhandled rejection, that ends the process.
   */
  readonly ended: Promise<void>
  /**
   * Takes no further messages, and waits for the running handlers. After `timeoutMs` (default: no limit), it aborts
   * their signals and returns their messages.
   */
  drain(options?: { timeoutMs?: number | undefined }): Promise<void>
}

/** A job is `failed` once it has used up its attempts, was rejected, has expired, or was dropped by a full queue. */
export type JobState = 'waiting' | 'waiting-children' | 'delayed' | 'active' | 'completed' | 'failed' | 'cancelled'

/** What a queue knows about a job. */
export interface JobStatus<R = unknown> {
  id: string
  state: JobState
  /** The number of deliveries so far. */
  attempts: number
  /** The reasons of the last three failed attempts, oldest first. */
  errors: string[]
  progress?: unknown
  result?: R
  /** Why the job has `failed`. */
  reason?: DeadReason
  /** When the job ended, in ms since 1970. */
  endedAt?: number
}

/** A child that has ended. */
export interface ChildJob extends Omit<JobStatus, 'id'> {
  /** The child's place among the `children` of its parent, from 0. */
  index: number
}

/** The job with one id. Its methods work on any peer. All but `result` can reject with `NoMajority`. */
export interface JobHandle<R = unknown> {
  readonly id: string
  /** Resolves with undefined if the queue does not know the job, or no longer does. */
  status(): Promise<JobStatus<R> | undefined>
  /**
   * Waits until the job has ended, and resolves with its result. Rejects with `JobFailed` or `NoJob`, with
   * `InvalidOption` if the queue keeps no results, and with the reason of `signal`.
   */
  result(options?: { signal?: AbortSignal | undefined }): Promise<R>
  /** Lists the children that have ended, in the order in which they were given. Empty once the job has ended. */
  children(): Promise<ChildJob[]>
  /** Ends the job, and aborts the signal of its handler. Resolves with false if the job has ended or is unknown. */
  cancel(): Promise<boolean>
  /** Moves the job's dead letter back to the queue, with new attempts. Resolves with false if there is none. */
  retry(): Promise<boolean>
}
