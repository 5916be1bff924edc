/** The queues and the history of the `jobs` workload. */
import type { ChildJob, JobStatus, QueueRules } from '../../../node/index.ts'

export const visibilityMs = 8_000
/** Longer than a change of leader, so that a new leader inherits deliveries. */
export const ratePeriodMs = 10_000

/** Without a limit on attempts, no fault can make a job fail. */
const common: QueueRules = { maxReceives: 0, visibilityMs, keepResultsMs: 3_600_000 }

export const jobQueues = {
  plain: common,
  // With `keepInFlight`, a lease outlasts the silence of its worker, so the judge knows that it holds.
  narrow: { ...common, keepInFlight: true, maxInFlight: 3, maxInFlightPerTenant: 2 },
  rated: { ...common, maxRate: 14, maxRatePerTenant: 6, ratePeriodMs },
} satisfies Record<string, QueueRules>
export type JobQueue = keyof typeof jobQueues
export const jobQueueNames = Object.keys(jobQueues) as JobQueue[]

/** The queue that all schedules send to. */
export const tickQueue = 'ticks'

export interface SentJob {
  readonly id: number
  readonly queue: JobQueue
  readonly tenant: string | undefined
  readonly at: number
  /** The id of the first job of its flow, or else its own. */
  readonly root: number
  /** Its handler throws `FinalError`. */
  readonly isDoomed: boolean
  readonly onChildFailure: 'fail' | 'ignore'
  readonly children: SentJob[]
  readonly runs: JobRun[]
  readonly readings: JobReading[]
  confirmedAt?: number
  /** When `cancel()` was first called. */
  cancelAt?: number
  /** Set if `cancel()` has resolved with true. */
  isCancelled?: boolean
}

/** One call of a handler. The leader has lent the job at some time from `askedAt` to `at`. */
export interface JobRun {
  readonly peer: string
  readonly askedAt: number
  readonly at: number
  /** The result, or the message of the `FinalError`. No other run has the same. */
  readonly outcome: string
  children?: ChildJob[]
  endedAt?: number
}

export interface JobReading {
  readonly askedAt: number
  readonly at: number
  readonly status: JobStatus | undefined
}

export interface Tick {
  readonly name: string
  readonly schedule: string
  readonly occurrence: number
  /** The id of the record. A redelivery has the same. */
  readonly record: string
  readonly at: number
}

export class JobHistory {
  readonly sent: SentJob[] = []
  readonly ticks: Tick[] = []
  /** The names of the schedules whose `add()` was confirmed. */
  readonly schedules = new Set<string>()
}

/** The definition of this schedule changes. All peers give the other schedules the same definition. */
export const changingSchedule = 'changing'

export function isInFlow({ id, root, children }: SentJob): boolean {
  return root !== id || children.length > 0
}

export function hasEnded(status: JobStatus | undefined): status is JobStatus {
  return status?.state === 'completed' || status?.state === 'failed' || status?.state === 'cancelled'
}

/** Whether a reading from `since` on has found the job ended, or has confirmed that it was never stored. */
export function isSettled({ readings, runs, confirmedAt }: SentJob, since: number): boolean {
  const mayBeAbsent = confirmedAt === undefined && runs.length === 0
  return readings.some(({ askedAt, status }) => askedAt >= since && (status ? hasEnded(status) : mayBeAbsent))
}
