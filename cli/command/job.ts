import type { Command } from 'commander'
import type { JobHandle, JobStatus } from '../../node/index.ts'
import type { PlaceOptions } from '../connect/open.ts'
import { argumentOf } from '../input/text.ts'
import type { Noun } from '../noun/noun.ts'
import { note, table, tell, write, writeJson } from '../output.ts'
import { withExistingQueue } from '../queue/open.ts'

type Act = (job: JobHandle, options: PlaceOptions, stop: AbortSignal) => Promise<void>

export const job: Noun = {
  name: 'job',
  description: 'Follow and control the messages that were sent with a job id.',
  verbs: {
    show: { description: 'Show the state, attempts, progress, errors and result of a job.', define: defining(show) },
    wait: {
      description: 'Wait until a job has ended, and print its result as JSON. The queue must keep results.',
      define: defining(wait),
    },
    cancel: { description: 'Cancel a job that has not ended.', define: defining(cancel) },
    retry: { description: 'Move the dead letter of a failed job back to its queue.', define: defining(retry) },
  },
}

function defining(act: Act): (command: Command) => Command {
  return (command) =>
    command
      .argument('<queue>')
      .argument('<id>', 'the id that the job was sent with', argumentOf)
      .action((name: string, id: string, options: PlaceOptions) =>
        withExistingQueue(name, options, (queue, _, stop) => act(queue.job(id), options, stop)),
      )
}

async function show(job: JobHandle, { json }: PlaceOptions): Promise<void> {
  const status = await job.status()
  if (status === undefined)
    return fail(`the queue does not know the job ${job.id}. It keeps ended jobs only with --keep-results`)
  await (json ? writeJson(status) : write(table(['JOB', job.id], rowsOf(status))))
}

function rowsOf({ state, reason, attempts, progress, errors, result, endedAt }: JobStatus): string[][] {
  const rows = [
    ['state', reason === undefined ? state : `${state} (${reason})`],
    ['attempts', String(attempts)],
    ['progress', JSON.stringify(progress)],
    ...errors.map((error) => ['error', error]),
    ['result', JSON.stringify(result)],
    ['ended', endedAt === undefined ? undefined : new Date(endedAt).toISOString()],
  ]
  return rows.filter((row): row is string[] => row[1] !== undefined)
}

async function wait(job: JobHandle, _: PlaceOptions, signal: AbortSignal): Promise<void> {
  await write(`${JSON.stringify((await job.result({ signal })) ?? null)}\n`)
}

async function cancel(job: JobHandle, { json }: PlaceOptions): Promise<void> {
  if (!(await job.cancel())) return fail(`job ${job.id} has ended, or the queue does not know it`)
  if (json) await writeJson({ cancelled: job.id })
  else note(`cancelled job ${job.id}`)
}

async function retry(job: JobHandle, { json }: PlaceOptions): Promise<void> {
  if (!(await job.retry())) return fail(`the dead-letter queue has no job ${job.id}`)
  if (json) await writeJson({ retried: job.id })
  else note(`resent job ${job.id}`)
}

function fail(sentence: string): void {
  tell(sentence)
  process.exitCode = 1
}
