/** Sends the jobs and flows of the `jobs` workload, sends some of them again, and cancels some. */
import type { AddressedMessage } from '../../../node/index.ts'
import { succeeds } from '../refusal.ts'
import type { Application } from '../work/application.ts'
import { jobQueueNames, jobQueues, type SentJob } from './history.ts'

/** One tenant has most of the jobs, so that it reaches its own limits before the queue does. */
const tenants = ['large', 'large', 'large', 'small', 'tiny', undefined]
const levelsMax = 3

export async function sendJob(app: Application): Promise<void> {
  const { random } = app
  const isFlow = random.chance(0.15)
  const job = drawJob(app, isFlow ? levelsMax : 1, undefined)
  const members = membersOf(job)
  const sendAll = async (): Promise<void> => {
    if (await send(app, job)) for (const member of members) member.confirmedAt ??= app.now
  }
  await sendAll()
  await app.sleep(random.pick([1, 300, 5_000]))
  if (random.chance(0.3)) await sendAll()
  if (random.chance(0.15)) await cancel(app, random.pick(members))
}

function drawJob(app: Application, levels: number, root: number | undefined): SentJob {
  const { random } = app
  const { sent } = app.history.jobs
  const isAlone = levels === 1 && root === undefined
  const job: SentJob = {
    id: sent.length,
    queue: random.pick(jobQueueNames),
    // A commit cannot name a tenant.
    tenant: isAlone ? random.pick(tenants) : undefined,
    at: app.now,
    root: root ?? sent.length,
    isDoomed: random.chance(0.12),
    onChildFailure: random.pick(['fail', 'ignore'] as const),
    children: [],
    runs: [],
    readings: [],
  }
  sent.push(job)
  const count = levels === 1 ? 0 : random.int(1, 3)
  while (job.children.length < count) job.children.push(drawJob(app, random.chance(0.3) ? levels - 1 : 1, job.root))
  return job
}

function membersOf(job: SentJob): SentJob[] {
  return [job, ...job.children.flatMap(membersOf)]
}

function send({ peer }: Application, job: SentJob): Promise<boolean> {
  const { id, queue, tenant, children } = job
  if (children.length > 0) return succeeds(peer.commit({ send: [messageOf(job)] }))
  return succeeds(peer.queue(queue, jobQueues[queue]).send(id, { jobId: String(id), ...(tenant && { tenant }) }))
}

function messageOf({ id, queue, children, onChildFailure }: SentJob): AddressedMessage {
  const family = children.length > 0 && { children: children.map(messageOf), onChildFailure }
  return { queue, value: id, jobId: String(id), ...family }
}

async function cancel(app: Application, job: SentJob): Promise<void> {
  const handle = app.peer.queue(job.queue, jobQueues[job.queue]).job(String(job.id))
  job.cancelAt = app.now
  job.isCancelled = (await app.attempt(() => handle.cancel())) === true
}
