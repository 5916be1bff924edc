/** Runs steady traffic while clients, queues, topics and sessions come and go, and watches what the peers keep. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import amqp from 'amqplib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import mqtt from 'mqtt'
import type { PeerProcess, Tools } from '../../real/chaos/neighbourhood.ts'
import { until } from '../../real/chaos/until.ts'
import type { ClientName, Ports } from './clients.ts'
import { Cluster } from './cluster.ts'

const figures = ['heapBytes', 'residentBytes', 'handles', 'openFiles', 'files'] as const
type Sample = Record<(typeof figures)[number], number>

const sampleCount = 120
const growthMax = 0.05
const visitMs = 1_000

/** Each visitor uses a new name once, and leaves nothing behind. */
const visitors: Record<string, (at: Ports, name: string) => Promise<unknown>> = {
  async amqp(at, name) {
    const connection = (await amqp.connect(`amqp://${at.amqp}`, { noDelay: true })).on('error', () => undefined)
    try {
      const channel = await connection.createConfirmChannel()
      const kinds = [{}, { exclusive: true }, { arguments: { 'x-queue-type': 'quorum' } }]
      await channel.assertQueue(name, kinds[Math.floor(Math.random() * kinds.length)])
      await channel.bindQueue(name, 'amq.topic', name)
      channel.publish('amq.topic', name, Buffer.from(name), { persistent: true })
      await channel.waitForConfirms()
      await new Promise((resolve, reject) => {
        channel.consume(name, resolve, { noAck: true }).catch(reject)
      })
      await channel.deleteQueue(name)
    } finally {
      await connection.close()
    }
  },
  async mqtt(at, clientId) {
    const session = { clientId, clean: false, reconnectPeriod: 0, properties: { sessionExpiryInterval: 5 } }
    const client = await mqtt.connectAsync(`mqtt://${at.mqtt}`, { protocolVersion: 5, ...session })
    await client.subscribeAsync(`devices/${clientId}/#`, { qos: 1 })
    await client.publishAsync(`devices/${clientId}/state`, 'on', { qos: 1 }).finally(() => client.endAsync())
  },
  async kafka(at, topic) {
    const kafka = new Kafka({ brokers: [at.kafka], logLevel: logLevel.NOTHING })
    const [admin, producer] = [kafka.admin(), kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })]
    try {
      await admin.createTopics({ topics: [{ topic }] })
      await producer.connect()
      await producer.send({ topic, messages: [{ value: topic }] })
    } finally {
      // A topic whose creation has timed out may exist, and would count as growth.
      await admin
        .deleteTopics({ topics: [topic] })
        .finally(() => Promise.all([admin.disconnect(), producer.disconnect()]))
    }
  },
}

async function sampleOf({ pid, data, events }: PeerProcess): Promise<Sample> {
  events.length = 0
  process.kill(pid, 'SIGUSR2')
  const probed = await until(() => events.find(({ event }) => event === 'probe'), 60_000)
  const folders = readdirSync(join(data, 'topics'))
  const files = readdirSync(data, { recursive: true }).length - folders.length
  return { ...probed, openFiles: readdirSync(`/proc/${pid}/fd`).length, files } as unknown as Sample
}

/** Prints the growth during the second half, and resolves with whether it is small and nothing was lost. */
export async function soak(tools: Tools, clients: readonly ClientName[], ms: number): Promise<boolean> {
  const cluster = new Cluster(tools)
  await cluster.start(clients, [], { node: ['--expose-gc', '--import', join(import.meta.dirname, 'probe.ts')] })
  await cluster.report(() => ({ perSecond: 3, inFlight: 100 }))
  const [began, samples, failures] = [performance.now(), [] as Sample[], new Map<string, number>()]
  let visits = 0
  const keepVisiting = async ([kind, visit]: [string, (typeof visitors)[string]]) => {
    for (; performance.now() < began + ms; await sleep(visitMs)) {
      const count = ({ message }: Error) =>
        failures.set(`${kind}: ${message}`, 1 + (failures.get(`${kind}: ${message}`) ?? 0))
      await visit(
        cluster.ports[Math.floor(Math.random() * cluster.ports.length)] as Ports,
        `${kind}-${visits++}`,
      ).catch(count)
    }
  }
  const keepSampling = async () => {
    while (samples.length < sampleCount) {
      await sleep(began + (ms * (samples.length + 1)) / sampleCount - performance.now())
      const all = await Promise.all(cluster.peers.map(sampleOf))
      const total = Object.fromEntries(
        figures.map((figure) => [figure, all.reduce((sum, each) => sum + each[figure], 0)]),
      )
      if (samples.push(total as Sample) % 6 === 0) console.log(JSON.stringify({ visits, ...total }))
    }
  }
  await Promise.all([keepSampling(), ...Object.entries(visitors).map(keepVisiting)])
  await cluster.report(() => ({ perSecond: 0 }))
  const lost = [...(await cluster.drained()).values()].reduce((sum, { missing }) => sum + missing, 0)
  // Each end of the second half is the mean of a tenth of the run.
  const meanOf = (figure: keyof Sample, end: number) =>
    samples.slice(end - sampleCount / 10, end).reduce((sum, each) => sum + each[figure], 0) / (sampleCount / 10)
  const growths = figures.map(
    (figure) => [figure, meanOf(figure, sampleCount) / meanOf(figure, sampleCount / 2) - 1] as const,
  )
  for (const [figure, growth] of growths) console.log(`${figure.padEnd(16)}${(100 * growth).toFixed(1).padStart(6)} %`)
  console.log(`${visits} visits, ${lost} messages lost`, failures)
  return lost === 0 && growths.every(([, growth]) => growth < growthMax)
}
