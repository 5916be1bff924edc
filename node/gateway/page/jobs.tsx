/** Lists the jobs of a queue by their state, finds a job by its id, and cancels or retries it. */
import type { JobState, JobStatus } from '../../base/types.ts'
import type { JobsPage } from '../http/broker.ts'
import { place, setQuery } from './address.ts'
import { post } from './api.ts'
import { Ask, Choice, textIn } from './forms.tsx'
import { Empty, Failure, IfReadable, Loading } from './parts.tsx'
import { changes, useLoaded } from './state.ts'
import { Table } from './table.tsx'
import { when } from './text.ts'

const states: readonly JobState[] = [
  'waiting',
  'active',
  'delayed',
  'waiting-children',
  'completed',
  'failed',
  'cancelled',
]
const pageJobs = 50

export function Jobs({ name }: { name: string }) {
  return (
    <IfReadable needs={['/v1/queue/jobs', { queue: name }]}>
      <Found queue={name} />
    </IfReadable>
  )
}

function Found({ queue }: { queue: string }) {
  const { query } = place.value
  const id = query.get('job') ?? ''
  const state = query.get('state') ?? 'waiting'
  const pageAfter = async (earlier?: JobsPage): Promise<JobsPage> => {
    if (id !== '') {
      const { status } = await post<{ status?: JobStatus }>('/v1/queue/job', { queue, id })
      return { jobs: status === undefined ? [] : [status] }
    }
    const { jobs, next } = await post<JobsPage>('/v1/queue/jobs', { queue, state, from: earlier?.next, max: pageJobs })
    return { jobs: [...(earlier?.jobs ?? []), ...jobs], next }
  }
  const { value: found, failure, isBusy, reload } = useLoaded(`${state} ${id}`, pageAfter)
  const search = (event: SubmitEvent) => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    setQuery({ state: textIn(form, 'state'), job: textIn(form, 'job') })
    changes.value++
  }
  return (
    <>
      <form class="filter" onSubmit={search}>
        <Choice label="State" name="state" options={states} value={state} />
        <label>
          Or a job's id <input name="job" defaultValue={id} />
        </label>
        <button type="submit">Search</button>
      </form>
      <Failure text={failure} />
      {found === undefined && failure === '' && <Loading />}
      {found?.jobs.length === 0 && found.next === undefined && (
        <Empty>No such job is known. A message is a job only if it has an id, and the queue may keep no results.</Empty>
      )}
      {found !== undefined && found.jobs.length > 0 && <JobTable queue={queue} jobs={found.jobs} />}
      {found?.next !== undefined && (
        <button type="button" disabled={isBusy} onClick={() => reload(() => pageAfter(found))}>
          More jobs
        </button>
      )}
    </>
  )
}

const jsonCell = (value: unknown) => (value === undefined ? '–' : <code>{JSON.stringify(value)}</code>)

function JobTable({ queue, jobs }: { queue: string; jobs: readonly JobStatus[] }) {
  return (
    <Table
      label="Jobs"
      rows={jobs}
      showsAll
      keyOf={({ id }) => id}
      columns={[
        { head: 'Job', by: ({ id }) => id },
        { head: 'State', by: ({ state }) => state },
        { head: 'Attempts', by: ({ attempts }) => attempts },
        { head: 'Progress', cell: ({ progress }) => jsonCell(progress) },
        { head: 'Result', cell: ({ result }) => jsonCell(result) },
        { head: 'Last errors', cell: ({ errors }) => errors.join('; ') || '–' },
        { head: 'Ended', cell: ({ endedAt }) => (endedAt === undefined ? '–' : when(endedAt)) },
        { head: '', cell: (job) => <Action queue={queue} job={job} /> },
      ]}
    />
  )
}

function Action({ queue, job: { id, state } }: { queue: string; job: JobStatus }) {
  const retrying = ['/v1/queue/job/retry', { queue, id }] as const
  const cancelling = ['/v1/queue/job/cancel', { queue, id }] as const
  const retry = async () => {
    const { isRetried } = await post<{ isRetried: boolean }>(...retrying)
    return isRetried ? `The job ${id} is waiting again.` : `The job ${id} has no dead letter, and was not retried.`
  }
  const cancel = async () => {
    const { isCancelled } = await post<{ isCancelled: boolean }>(...cancelling)
    return isCancelled ? `The job ${id} was cancelled.` : `The job ${id} had ended already.`
  }
  if (state === 'completed' || state === 'cancelled') return null
  return state === 'failed' ? (
    <Ask label="Retry…" title={`Retry ${id}`} verb="Retry the job" needs={retrying} act={retry}>
      <p>The job's dead letter returns to the queue.</p>
    </Ask>
  ) : (
    <Ask label="Cancel…" title={`Cancel ${id}`} verb="Cancel the job" needs={cancelling} isDanger act={cancel}>
      <p>This removes the job from the queue. A worker that runs it is told to stop.</p>
    </Ask>
  )
}
