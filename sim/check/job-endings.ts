/** Finds what is wrong with the way in which one job has ended, and with what it has read of its children. */
import type { ChildJob } from '../../node/index.ts'
import { hasEnded, isInFlow, type JobRun, type SentJob } from '../workload/job/history.ts'

type Ending = Omit<ChildJob, 'index'>

export function endingOf({ readings }: SentJob): Ending | undefined {
  return readings.find(({ status }) => hasEnded(status))?.status
}

/** A job stays known once it was confirmed or seen, and the first ending that anyone has read is final. */
export function wrongReadingsOf(job: SentJob): string[] {
  const { id, readings, runs, confirmedAt = Number.POSITIVE_INFINITY } = job
  const sightings = [...runs, ...readings.filter(({ status }) => status)].map(({ at }) => at)
  // A commit is not isolated, so the jobs of a confirmed flow can appear later.
  const knownAt = isInFlow(job) ? Math.min(...sightings) : Math.min(confirmedAt, ...sightings)
  const lost = readings.find(({ askedAt, status }) => status === undefined && askedAt > knownAt)
  if (lost !== undefined) return [`job ${id} was stored, but unknown at ${Math.round(lost.at)} ms`]
  const first = readings.find(({ status }) => hasEnded(status))
  if (first === undefined) return []
  const text = textOf(first.status)
  const was = `job ${id} was ${text} at ${Math.round(first.at)} ms`
  const final = readings.filter(({ askedAt, status }) => askedAt > first.at || hasEnded(status))
  const other = final.find(({ status }) => textOf(status) !== text)
  if (other !== undefined) return [`${was}, but ${textOf(other.status)} at ${Math.round(other.at)} ms`]
  return runs.some(({ askedAt }) => askedAt > first.at) ? [`${was}, but was delivered again`] : []
}

export function wrongEndingsOf(job: SentJob): string[] {
  const ending = endingOf(job)
  if (ending === undefined) return []
  const what = `job ${job.id} is ${textOf(ending)}`
  if (job.isCancelled && ending.state !== 'cancelled') return [`${what}, although cancel() has succeeded`]
  return causedAt(job) === Number.POSITIVE_INFINITY ? [`${what}, which nothing has caused`] : []
}

export function wrongParentRunsOf(parent: SentJob): string[] {
  return parent.runs.flatMap((run) =>
    parent.children.flatMap((child, index) => {
      const wrong = wrongWith(parent, run, index)
      return wrong === undefined
        ? []
        : `job ${parent.id} ran at ${Math.round(run.at)} ms, ${wrong} its child ${child.id}`
    }),
  )
}

function wrongWith(parent: SentJob, run: JobRun, index: number): string | undefined {
  const child = parent.children[index] as SentJob
  const ending = endingOf(child)
  const read = run.children?.find((each) => each.index === index)
  if (run.children !== undefined && read === undefined) return 'without the ending of'
  // A child that never ends is reported as pending.
  if (ending === undefined) return undefined
  if (causedAt(child) > run.at) return 'before the end of'
  if (parent.onChildFailure === 'fail' && ending.state !== 'completed') return 'despite the failure of'
  if (read === undefined || textOf(read) === textOf(ending)) return undefined
  return `and read ${textOf(read)} instead of ${textOf(ending)} for`
}

/** Returns the earliest time at which the job can have got its ending, or infinity if nothing explains the ending. */
function causedAt(job: SentJob): number {
  const never = Number.POSITIVE_INFINITY
  const ending = endingOf(job)
  if (ending === undefined) return 0
  if (ending.state === 'cancelled') return job.cancelAt ?? never
  const run = job.runs.find(({ outcome }) => outcome === outcomeOf(ending))
  if (run !== undefined) return job.isDoomed === (ending.state === 'failed') ? (run.endedAt ?? never) : never
  if (ending.state === 'completed' || job.onChildFailure === 'ignore') return never
  return Math.min(...job.children.filter((child) => endingOf(child)?.state !== 'completed').map(causedAt))
}

function outcomeOf({ state, result, errors }: Ending): unknown {
  return state === 'failed' ? errors.at(-1) : result
}

function textOf(status: Ending | undefined): string {
  if (status === undefined) return 'unknown'
  const outcome = outcomeOf(status)
  return outcome === undefined ? status.state : `${status.state} (${outcome})`
}
