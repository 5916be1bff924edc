/**
 * Compares quorum queues on three peers and on three RabbitMQ nodes: the throughput of one queue, and the longest pause
 * of many queues when a server gets a signal. Usage: `node sim/bench/quorum.ts [--queues 9] [--signal SIGKILL]
 * [--rounds 3] [--only grapevine]`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { type ConfirmChannel, connect } from 'amqplib'
import { until } from '../real/chaos/until.ts'
import { medianOf } from './rounds.ts'
import { clusterOf, Daemon } from './systems/daemon.ts'
import { rabbitMqCluster } from './systems/rabbitmq.ts'
import { servingPeers } from './systems/serving-peers.ts'
import type { Server } from './systems/system.ts'

type Channels = readonly [ConfirmChannel, ConfirmChannel, ConfirmChannel]

const [messages, window, prefetch, patienceMs] = [50_000, 1_000, 256, 120_000]
const quorum = { 'x-queue-type': 'quorum' }
const { values: flags } = parseArgs({
  options: {
    queues: { type: 'string', default: '9' },
    signal: { type: 'string', default: 'SIGKILL' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string' },
  },
})

async function startPeers(folder: string): Promise<Server> {
  const starting = (await servingPeers('amqp', folder, 3)).map(async ({ program, args, port }) => {
    const [daemon, place] = [new Daemon(program, args, {}), `amqp://127.0.0.1:${port}`]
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

/** Stops the server of the single active consumers. Returns the time until each standby has a new message. */
async function longestPauseMs(channels: Channels, stop: () => void): Promise<number> {
  const [active, standby, sender] = channels
  const waiting = new Set(Array.from({ length: Number(flags.queues) }, (_, i) => `pause-${i}`))
  for (const [i, queue] of [...waiting].entries()) {
    await channels[i % 3]?.assertQueue(queue, { arguments: { ...quorum, 'x-single-active-consumer': true } })
    await active.consume(queue, () => undefined)
    await standby.consume(queue, () => waiting.delete(queue))
  }
  await sleep(5_000)
  const began = performance.now()
  stop()
  for (const queue of waiting) sender.sendToQueue(queue, Buffer.from('job'), { persistent: true })
  await until(() => waiting.size === 0, patienceMs, 'each standby takes over')
  return performance.now() - began
}

const folder = mkdtempSync(join(tmpdir(), 'grapevine-quorum-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
for (const [name, start] of Object.entries({ grapevine: startPeers, rabbitmq: rabbitMqCluster.start })) {
  if ((flags.only ?? name) !== name) continue
  const cluster = await start(folder)
  const channels = (await Promise.all(cluster.place.split(' ').map(channelTo))) as unknown as Channels
  const rates: [number, number][] = []
  for (let round = 0; round < Number(flags.rounds); round++) rates.push(await throughput(channels, `rate-${round}`))
  const [published, consumed] = ([0, 1] as const).map((at) => Math.round(medianOf(rates.map((rate) => rate[at]))))
  if (rates.length > 0) console.log(`${name}: ${published} published/s, ${consumed} consumed/s`)
  const pauseMs = await longestPauseMs(channels, () => process.kill(-(cluster.group as number), flags.signal))
  console.log(`${name}: the longest pause of ${flags.queues} queues after ${flags.signal} is ${Math.round(pauseMs)} ms`)
  await cluster.stop()
}
