/** Quorum queues on three servers: the throughput of one queue, and the pause of many when a server stops. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ConfirmChannel, connect } from 'amqplib'
import { until } from '../../real/chaos/until.ts'
import type { Comparison, Figure, Turn } from '../compare.ts'
import { clusterOf, Daemon } from '../systems/daemon.ts'
import { rabbitMqCluster } from '../systems/rabbitmq.ts'
import type { Server } from '../systems/system.ts'
import { bothVersions, rateFigure, type Served, servedPeers } from './served.ts'

type Channels = readonly [ConfirmChannel, ConfirmChannel, ConfirmChannel]

interface QuorumWorkload {
  name: string
  queues: number
  signal: NodeJS.Signals
  /** The peers run with `--production`, and the turn also times the setup of a reply queue. */
  isProduction?: boolean
}

const [messages, window, prefetch, patienceMs] = [50_000, 1_000, 256, 120_000]
const durationFigure = (name: string): Figure => ({ name, unit: ' ms', better: 'less' })
const quorum = { 'x-queue-type': 'quorum' }

export const quorumWorkloads: QuorumWorkload[] = [
  { name: 'quorum', queues: 9, signal: 'SIGKILL' },
  { name: 'quorum-300', queues: 300, signal: 'SIGKILL' },
  { name: 'quorum-production', queues: 9, signal: 'SIGKILL', isProduction: true },
  { name: 'quorum-stop', queues: 9, signal: 'SIGTERM' },
]

export function quorumComparison(workload: QuorumWorkload): Comparison<string> {
  const peers: Record<string, Served> = workload.isProduction
    ? { grapevine: servedPeers('amqp', 3) }
    : bothVersions('amqp', 3)
  const durations = ['pause', ...(workload.isProduction ? ['reply queue', 'reply queue after the stop'] : [])]
  return {
    name: workload.name,
    title: `Quorum queues on three servers: one busy queue, and ${workload.queues} queues after ${workload.signal}`,
    figures: [rateFigure('published'), rateFigure('consumed'), ...durations.map(durationFigure)],
    systems: [...Object.keys(peers), 'rabbitmq-cluster'],
    aims: [],
    isCold: true,
    about: (system) => ({ ...rabbitMqCluster, ...peers[system] }),
    async turn(system) {
      const [folder, served] = [mkdtempSync(join(tmpdir(), 'grapevine-bench-')), peers[system]]
      try {
        const cluster = await (served ? startPeers(served, folder, workload) : rabbitMqCluster.start(folder))
        return await measure(cluster, workload).finally(() => cluster.stop())
      } finally {
        rmSync(folder, { recursive: true, force: true })
      }
    },
  }
}

async function measure({ place, group }: Server, { queues, signal, isProduction }: QuorumWorkload): Promise<Turn> {
  const channels = (await Promise.all(place.split(' ').map(channelTo))) as unknown as Channels
  await throughput(channels, 'warm-up')
  const [published, consumed] = await throughput(channels, 'rate')
  const replies: Record<string, number> = {}
  const replier = await channelTo(place.split(' ')[2] as string)
  if (isProduction) {
    const times: number[] = []
    while (times.length < 21) times.push(await replyQueueMs(replier))
    replies['reply queue'] = times.sort((a, b) => a - b)[10] as number
  }
  const pause = await longestPauseMs(channels, queues, async () => {
    process.kill(-(group as number), signal)
    if (isProduction) replies['reply queue after the stop'] = await replyQueueMs(replier)
  })
  return {
    figures: { published, consumed, pause, ...replies },
    beside: `${messages.toLocaleString('en')} messages of 256 B`,
  }
}

async function startPeers(peers: Served, folder: string, { isProduction }: QuorumWorkload): Promise<Server> {
  const env = { ...process.env, GRAPEVINE_SECRET: randomBytes(32).toString('hex') }
  const starting = (await peers.start(folder)).map(async ({ program, args, port }) => {
    const daemon = isProduction
      ? new Daemon(program, [...args, '--production'], { env })
      : new Daemon(program, args, {})
    const place = `amqp://127.0.0.1:${port}`
    await daemon.ready(async () => (await connect(place)).close())
    return { place, group: daemon.pid, stop: () => daemon.stop() }
  })
  return clusterOf(starting)
}

async function channelTo(place: string): Promise<ConfirmChannel> {
  const connection = await connect(place, { noDelay: true })
  // The servers are stopped while their clients are connected.
  const channel = await connection.on('error', () => undefined).createConfirmChannel()
  await channel.prefetch(prefetch)
  return channel
}

/** Returns the messages per second that are published through one server, and then consumed through another. */
async function throughput([sender, receiver]: Channels, queue: string): Promise<[number, number]> {
  await sender.assertQueue(queue, { arguments: quorum })
  const began = performance.now()
  for (let sent = 1; sent <= messages; sent++) {
    const body = Buffer.from(Float64Array.from({ length: 32 }, Math.random).buffer)
    sender.sendToQueue(queue, body, { persistent: true })
    if (sent % window === 0) await sender.waitForConfirms()
  }
  const published = performance.now()
  let [received, lastAt] = [0, 0]
  await receiver.consume(queue, (message) => {
    if (message !== null) receiver.ack(message)
    if (++received === messages) lastAt = performance.now()
  })
  await until(() => lastAt > 0, patienceMs, 'all messages arrive')
  return [(1_000 * messages) / (published - began), (1_000 * messages) / (lastAt - published)]
}

/** Returns the time that a caller needs to declare, bind and consume a queue for its replies. */
async function replyQueueMs(channel: ConfirmChannel): Promise<number> {
  const began = performance.now()
  const { queue } = await channel.assertQueue('', { exclusive: true })
  await channel.bindQueue(queue, 'amq.direct', queue)
  await channel.consume(queue, () => undefined, { noAck: true })
  return performance.now() - began
}

/** Stops the server of the single active consumers. Returns the time until each standby has a new message. */
async function longestPauseMs(channels: Channels, queues: number, stop: () => Promise<void>): Promise<number> {
  const [active, standby, sender] = channels
  const waiting = new Set(Array.from({ length: queues }, (_, i) => `pause-${i}`))
  for (const [i, queue] of [...waiting].entries()) {
    await channels[i % 3]?.assertQueue(queue, { arguments: { ...quorum, 'x-single-active-consumer': true } })
    await active.consume(queue, () => undefined)
    await standby.consume(queue, () => waiting.delete(queue))
  }
  await sleep(5_000)
  const began = performance.now()
  const stopping = stop()
  for (const queue of waiting) sender.sendToQueue(queue, Buffer.from('job'), { persistent: true })
  const resuming = until(() => waiting.size === 0, patienceMs, 'each standby takes over')
  const [endedAt] = await Promise.all([resuming.then(() => performance.now()), stopping])
  return endedAt - began
}
