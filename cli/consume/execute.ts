/** Runs the command of `--exec` as the handler of a worker. */
import type { Handler, Job, Worker, WorkOptions } from '../../node/index.ts'
import { brokenPipe, paint, tell, writeJson } from '../output.ts'
import { type ExecResult, exec } from '../process/exec.ts'
import { lost, type Outcome } from './handle.ts'
import type { IdleTimer } from './idle-timer.ts'

export interface Workable {
  work(handler: Handler<Uint8Array>, options: WorkOptions): Worker
}

export interface ExecuteOptions {
  command: string
  /** Undefined for a queue. */
  group: string | undefined
  concurrency: number
  json: boolean | undefined
  signal: AbortSignal
  idleTimer: IdleTimer
  onOutcome(outcome: Outcome): void
}

/** Resolves with true when `count` commands have ended. Rejects if the command would fail for every record. */
export async function execute(source: Workable, count: number, options: ExecuteOptions): Promise<boolean> {
  const { concurrency, json, signal, idleTimer, onOutcome } = options
  const results = new WeakMap<Job<unknown>, ExecResult>()
  const failures: unknown[] = []
  const writes = new Set<Promise<unknown>>()
  let started = 0
  const stop = (): void => void worker.drain().catch(fail)
  const fail = (error: unknown): void => {
    failures.push(error)
    stop()
  }
  const handler = async (job: Job<Uint8Array>): Promise<void> => {
    if (++started === count) stop()
    const result = await run(job, options).catch((error) => {
      fail(error)
      throw error
    })
    results.set(job, result)
    if (result.exitCode !== 0) throw new Error(`exit ${result.exitCode}`)
  }
  const report = async (job: Job<unknown>, error: unknown): Promise<void> => {
    const { id, key = null, attempt, fencingToken } = job
    const { exitCode, ms } = results.get(job) as ExecResult
    const outcome = error !== undefined ? lost(id, error) : exitCode === 0 ? 'acknowledged' : 'refused'
    onOutcome(outcome)
    if (outcome === 'refused') tell(`${paint('red', `record ${id}`)} failed (exit ${exitCode}), attempt ${attempt}`)
    if (json) await writeJson({ id, key, attempt, fencingToken, outcome, exitCode, ms })
  }
  const onSettled: WorkOptions['onSettled'] = (job, error) => {
    if (!results.has(job)) return
    const writing: Promise<unknown> = report(job, error).then(() => writes.delete(writing), fail)
    writes.add(writing)
  }
  const worker = source.work((job) => idleTimer.while(() => handler(job)), {
    concurrency: Math.min(concurrency, count),
    onSettled,
  })
  signal.addEventListener('abort', stop)
  if (signal.aborted) stop()
  await worker.ended.finally(() => signal.removeEventListener('abort', stop))
  await Promise.all(writes)
  if (failures.length > 0) throw failures[0]
  return started === count
}

async function run(job: Job<Uint8Array>, { command, group, json }: ExecuteOptions): Promise<ExecResult> {
  const env = {
    GRAPEVINE_TOPIC: job.topic,
    GRAPEVINE_GROUP: group,
    GRAPEVINE_ID: job.id,
    GRAPEVINE_KEY: job.key,
    GRAPEVINE_TIME: String(job.time),
    GRAPEVINE_ATTEMPT: String(job.attempt),
    GRAPEVINE_FENCING_TOKEN: String(job.fencingToken),
  }
  const result = await exec(command, { value: job.value, env, stdout: json ? 'stderr' : 'stdout' })
  if (!result.isUnread) return result
  // The reader of stdout has exited. Every further record would fail too and end up as a dead letter.
  // The broken pipe may also be one inside the command, so the exit code reports a failure.
  process.exitCode = result.exitCode
  tell(`stopping, because the output of the command is no longer read (exit ${result.exitCode})`)
  throw brokenPipe()
}
