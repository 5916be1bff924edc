/**
 * Measures what idle MQTT clients cost, and how the cost of a message grows with the number of subjects.
 * Usage: `node sim/bench/subjects.ts [idle] [growth]`.
 * See docs/reference/performance.md, "Large backlogs and many objects".
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { connectAsync, type MqttClient } from 'mqtt'
import { type Brokers, rateOf, withBrokers } from './brokers.ts'
import { servingPeers } from './systems/serving-peers.ts'

const only = process.argv.slice(2)
const idleClients = 10_000
const subjectCounts = [100_000, 1_000_000]
const measuredMessages = 300_000
/** Long enough for the peer to collect its garbage and to finish a compaction. */
const restMs = 20_000

const connect = ({ ports }: Brokers) => connectAsync(`mqtt://127.0.0.1:${ports[0]}`, { reconnectPeriod: 0 })
const subjectOf = (number: number) => `sites/${Math.floor(number / 1_000)}/devices/${number}`

/** Calls `act` with the numbers below `count`, for `atOnce` numbers at a time. */
async function forEach(count: number, atOnce: number, act: (number: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const work = async () => {
    while (next < count) await act(next++)
  }
  await Promise.all(Array.from({ length: atOnce }, work))
}

async function idle(brokers: Brokers): Promise<void> {
  await sleep(restMs)
  const before = brokers.total('memoryBytes')
  const clients: MqttClient[] = []
  await forEach(idleClients, 200, async (number) => {
    const client = await connect(brokers)
    clients.push(client)
    await client.subscribeAsync(subjectOf(number), { qos: 1 })
  })
  await sleep(restMs)
  console.log(`${idleClients} idle clients: ${Math.round((brokers.total('memoryBytes') - before) / 1e6)} MB`)
  for (const client of clients) client.end(true)
}

/** Every subject has a retained value. The measured messages replace values all over the tree. */
async function growth(brokers: Brokers): Promise<void> {
  const [publisher, subscriber] = [await connect(brokers), await connect(brokers)]
  await subscriber.subscribeAsync(['sites/7/#', 'sites/+/devices/77'], { qos: 1 })
  const body = Buffer.alloc(100, 'x')
  const publish = (number: number) => publisher.publishAsync(subjectOf(number), body, { qos: 1, retain: true })
  let filled = 0
  for (const count of subjectCounts) {
    await forEach(count - filled, 1_000, (number) => publish(filled + number))
    filled = count
    await sleep(restMs)
    const rate = await rateOf(brokers, measuredMessages, async () => {
      const begun = performance.now()
      await forEach(measuredMessages, 1_000, (number) => publish((number * 7_919) % count))
      return performance.now() - begun
    })
    console.log(`${String(count).padStart(7)} subjects: ${rate}, ${Math.round(brokers.total('memoryBytes') / 1e6)} MB`)
  }
  for (const client of [publisher, subscriber]) client.end(true)
}

for (const [name, measure] of Object.entries({ idle, growth }))
  if (only.length === 0 || only.includes(name)) await withBrokers((folder) => servingPeers('mqtt', folder, 1), measure)
