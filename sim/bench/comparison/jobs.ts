/** Workers beside BullMQ's. One program has the senders and the workers, and each sender awaits each confirmation. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connectPeer, createPeer, type Peer } from '../../../node/index.ts'
import { until } from '../../real/chaos/until.ts'
import type { Comparison, Turn } from '../compare.ts'
import type { Servers } from '../everyday/load.ts'
import { installed } from '../systems/package.ts'
import { redisSynced } from '../systems/redis.ts'
import { withServers } from './everyday.ts'
import { rateFigure, servedPeers } from './served.ts'

interface Shape {
  name: string
  queues: number
  /** The senders of each queue, and the handlers that it runs at the same time. */
  senders: number
  concurrency: number
  keepsResults: boolean
}

interface Jobs {
  /** Resolves when the worker has started. */
  open(name: string, shape: Shape, handler: () => unknown): Promise<(id: string) => Promise<unknown>>
  close(): Promise<unknown>
}

const plain = [
  { name: '30 queues', queues: 30, senders: 1, concurrency: 10, keepsResults: false },
  { name: 'one queue', queues: 1, senders: 100, concurrency: 100, keepsResults: false },
]
const shapes: readonly Shape[] = plain.flatMap((shape) => [
  shape,
  { ...shape, name: `${shape.name} with results`, keepsResults: true },
])
const value = { text: 'x'.repeat(256) }
const result = { isDone: true }
const keepMs = 3_600_000
/** The first shape also warms up the servers, whose rate still rises after ten seconds. */
const warmUpMs = { first: 20_000, later: 3_000 }
const [measuredMs, patienceMs] = [5_000, 120_000]

export function jobsComparison(): Comparison<string> {
  const served = servedPeers('api', 1)
  const embedded = { ...served, start: async () => [] }
  const version = (): string | undefined =>
    redisSynced.version() && `${installed('bullmq').split(' ')[1]} on Redis ${redisSynced.version()}`
  const systems = {
    grapevine: { server: served, client: 'connectPeer()', open: connected },
    'grapevine-embedded': { server: embedded, client: 'createPeer()', open: inProcess },
    bullmq: { server: { ...redisSynced, version }, client: installed('bullmq'), open: bullMq },
  }
  const systemOf = (name: string) => systems[name as keyof typeof systems]
  const ours = ['grapevine', 'grapevine-embedded']
  return {
    name: 'jobs',
    title: 'Workers on one server: 30 queues with one sender each, and one queue with 100 senders',
    figures: shapes.map(({ name }) => rateFigure(name)),
    systems: Object.keys(systems),
    aims: ours.flatMap((of) => shapes.map(({ name }) => ({ of, figure: name, to: 'bullmq', ratio: 1 }))),
    isCold: true,
    about: (name) => ({ ...systemOf(name).server, client: systemOf(name).client }),
    turn: (name) => withServers(systemOf(name).server, (servers) => turnOf(() => systemOf(name).open(servers))),
  }
}

async function turnOf(open: () => Promise<Jobs>): Promise<Turn> {
  const figures: Turn['figures'] = {}
  for (const [at, shape] of shapes.entries()) {
    const jobs = await open()
    figures[shape.name] = await rateOf(jobs, shape, at).finally(() => jobs.close())
  }
  return { figures, beside: `after ${warmUpMs.first / 1_000} s of warm-up` }
}

/** The time runs until the handlers have had every job that was sent. */
async function rateOf(jobs: Jobs, shape: Shape, place: number): Promise<number> {
  let sent = 0
  let handled = 0
  const handler = (): unknown => {
    handled++
    return result
  }
  const names = Array.from({ length: shape.queues }, (_, at) => `jobs-${place}-${at}`)
  const queues = await Promise.all(names.map((name) => jobs.open(name, shape, handler)))
  const senders = queues.flatMap((send) => Array.from({ length: shape.senders }, () => send))
  const run = async (ms: number): Promise<number> => {
    const [before, began] = [sent, performance.now()]
    const keepSending = async (send: (typeof senders)[number]): Promise<void> => {
      while (performance.now() < began + ms) await send(`job-${sent++}`)
    }
    await Promise.all(senders.map(keepSending))
    await until(() => handled >= sent, patienceMs, 'all jobs are handled')
    return (1_000 * (sent - before)) / (performance.now() - began)
  }
  await run(place === 0 ? warmUpMs.first : warmUpMs.later)
  return run(measuredMs)
}

async function connected({ ports, folder }: Servers): Promise<Jobs> {
  const path = join(folder, 'peer-0', 'token')
  await until(() => existsSync(path), patienceMs, 'the peer writes its token')
  const token = readFileSync(path, 'utf8')
  return jobsOf(await connectPeer({ api: `127.0.0.1:${ports[0]}`, token }))
}

async function inProcess({ folder }: Servers): Promise<Jobs> {
  return jobsOf(await createPeer({ data: join(folder, 'peer-0'), listen: [], discover: false }))
}

function jobsOf(peer: Peer): Jobs {
  return {
    async open(name, { concurrency, keepsResults }, handler) {
      const queue = peer.queue(name, keepsResults ? { keepResultsMs: keepMs } : {})
      await queue.configure()
      queue.work(handler, { concurrency })
      return (jobId) => queue.send(value, keepsResults ? { jobId } : {})
    },
    close: () => peer.drain().then(() => peer.close()),
  }
}

async function bullMq({ ports }: Servers): Promise<Jobs> {
  const { Queue, Worker } = await import('bullmq')
  const connection = { host: '127.0.0.1', port: ports[0] as number }
  const opened: { close(): Promise<void> }[] = []
  return {
    async open(name, { concurrency, keepsResults }, handler) {
      const queue = new Queue(name, { connection })
      const worker = new Worker(name, async () => handler(), { connection, concurrency })
      opened.push(queue, worker)
      await worker.waitUntilReady()
      const kept = { removeOnComplete: { age: keepMs / 1_000 } }
      return (jobId) => queue.add('job', value, keepsResults ? { jobId, ...kept } : { removeOnComplete: true })
    },
    close: () => Promise.all(opened.map((each) => each.close())),
  }
}
