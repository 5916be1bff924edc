/** The `jobs` workload: every peer sends jobs, runs workers, reads how the jobs end, and adds the same schedules. */
import { FinalError, type Job, type Schedule } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import { ifRefused, succeeds } from '../refusal.ts'
import type { Application } from '../work/application.ts'
import {
  changingSchedule,
  isSettled,
  type JobQueue,
  type JobRun,
  jobQueueNames,
  jobQueues,
  type SentJob,
  tickQueue,
  visibilityMs,
} from './history.ts'
import { sendJob } from './sender.ts'

const schedules: Schedule[] = [
  { name: 'periodic', periodMs: 4_000, repeat: -1, missed: 'all' },
  { name: 'cron', cron: '*/5 * * * * *' },
  { name: changingSchedule, periodMs: 4_000, repeat: -1 },
]

export function runJobs(app: Application, plan: Plan, history: History): void {
  // A new worker bounds the time of its loans, but would hide a stall. So in some runs, the workers stay.
  const hasShifts = new Rng(`${plan.seed}/shifts`).chance(0.75)
  background(app.repeat(() => sendJob(app)))
  background(readRecent(app, plan))
  background(readAll(app, plan, history))
  background(addSchedules(app, plan))
  if (!app.isWorker) return
  for (const queue of jobQueueNames) background(work(app, queue, hasShifts && queue !== 'plain'))
  background(receiveTicks(app))
}

/** Returns the time from which a reading is final: the faults are over, and no peer has stopped or started since. */
export function finalFrom({ safetyMs }: Plan, { peerNotes }: History): number {
  return Math.max(safetyMs, peerNotes.at(-1)?.at ?? 0)
}

async function work(app: Application, name: JobQueue, hasShifts: boolean): Promise<void> {
  const queue = app.peer.queue<number>(name, jobQueues[name])
  for (;;) {
    const askedAt = app.now
    const options = { concurrency: app.random.pick([2, 5, 10]), backoffMs: 300 }
    const worker = queue.work((job) => handle(app, job, askedAt), options)
    const ended = worker.ended.catch(ifRefused)
    await (hasShifts ? Promise.race([ended, app.sleep(app.random.int(1_000, 3_000))]) : ended)
    background(worker.drain())
    await app.sleep(100)
  }
}

async function handle(app: Application, job: Job<number>, askedAt: number): Promise<string> {
  const { random } = app
  const sent = app.history.jobs.sent[job.value] as SentJob
  const outcome = `run ${sent.runs.length} of job ${sent.id}`
  const run: JobRun = { peer: app.name, askedAt: Math.max(askedAt, sent.at), at: app.now, outcome }
  sent.runs.push(run)
  app.trace(outcome)
  try {
    if (sent.children.length > 0) run.children = await job.children()
    await app.sleep(random.chance(0.02) ? 1.2 * visibilityMs : random.pick([1, 100, 600]))
    if (random.chance(0.1)) throw new Error('try again')
    if (sent.isDoomed) throw new FinalError(outcome)
    return outcome
  } finally {
    run.endedAt = app.now
  }
}

/** Reads during the faults, when a leader may answer with an ending that its successor lacks. */
async function readRecent(app: Application, { safetyMs }: Plan): Promise<void> {
  while (app.now < safetyMs) {
    await app.sleep(300)
    const recent = app.history.jobs.sent.filter(({ runs }) => runs.length > 0).slice(-20)
    if (recent.length > 0) background(read(app, app.random.pick(recent)))
  }
}

/** Reads this peer's share of the jobs after the faults, and again after the final power cut. */
async function readAll(app: Application, plan: Plan, history: History): Promise<void> {
  const place = plan.peers.findIndex(({ name }) => name === app.name)
  await app.sleep(Math.max(0, plan.safetyMs - app.now))
  for (;;) {
    const share = app.history.jobs.sent.filter(({ id }) => id % plan.peers.length === place)
    const open = share.filter((job) => !isSettled(job, finalFrom(plan, history)))
    await Promise.all(open.map((job) => read(app, job)))
    await app.sleep(2_000)
  }
}

async function read(app: Application, job: SentJob): Promise<void> {
  const askedAt = app.now
  await app.attempt(async () => {
    const status = await app.peer.queue(job.queue, jobQueues[job.queue]).job(String(job.id)).status()
    job.readings.push({ askedAt, at: app.now, status })
  })
}

/** Each start of a peer adds the schedules, as a service would. */
async function addSchedules(app: Application, { safetyMs }: Plan): Promise<void> {
  const add = async (schedule: Schedule): Promise<void> => {
    const name = schedule.name as string
    const version = name === changingSchedule && app.random.chance(0.2) ? 'second' : 'first'
    const adding = app.peer.schedules.add({ queue: tickQueue, value: 0, headers: { name, version } }, schedule)
    if (await succeeds(adding)) app.history.jobs.schedules.add(name)
  }
  do {
    await Promise.all(schedules.map(add))
    await app.sleep(app.random.pick([2_000, 8_000]))
  } while (app.now < safetyMs)
}

function receiveTicks(app: Application): Promise<void> {
  return app.consume(tickQueue, { concurrency: 10 }, (record) => {
    const { name = '', 'grapevine-schedule': schedule = '', 'grapevine-occurrence': number } = record.headers
    app.history.jobs.ticks.push({ name, schedule, occurrence: Number(number), record: record.id, at: app.now })
    return app.attempt(() => record.ack())
  })
}
