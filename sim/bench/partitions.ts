/**
 * Measures how long three peers take to create a topic with many partitions, and what the idle partitions cost.
 * Usage: `node sim/bench/partitions.ts [PARTITIONS=1000]`.
 */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Partitioners } from 'kafkajs'
import { processUse } from './process-use.ts'
import { Daemon } from './systems/daemon.ts'
import { kafkaAt } from './systems/kafka.ts'
import { servingPeers } from './systems/serving-peers.ts'

const [text = '1000'] = process.argv.slice(2)
const count = Number(text)
/** The creator leads all partitions at first, and hands two thirds of them to the other peers during this time. */
const settleMs = 90_000
const measureMs = 30_000

async function measure(address: string, daemons: readonly Daemon[]): Promise<void> {
  const kafka = kafkaAt(address)
  const admin = kafka.admin()
  const create = (topic: string, numPartitions: number) =>
    admin.createTopics({ topics: [{ topic, numPartitions }], timeout: 30_000, waitForLeaders: false })
  await daemons[0]?.ready(() => create('first', 1))
  const began = performance.now()
  const elapsed = () => `${((performance.now() - began) / 1_000).toFixed(1)} s`
  await create('many', count)
  console.log(`${count} partitions have a leader and three voters after ${elapsed()}`)
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, retry: { retries: 0 } })
  await producer.connect()
  const messages = Array.from({ length: count }, (_, partition) => ({ partition, value: 'first' }))
  const { length } = await producer.send({ topic: 'many', messages })
  console.log(`${length} first appends are confirmed, without a retry, after ${elapsed()}`)
  await Promise.all([admin.disconnect(), producer.disconnect()])
  await sleep(settleMs)
  const idle = daemons.map(async ({ pid }) => {
    const before = processUse(pid)
    await sleep(measureMs)
    const { processorMs, at, memoryBytes } = processUse(pid)
    const percent = (100 * (processorMs - before.processorMs)) / (at - before.at)
    const handles = readdirSync(`/proc/${pid}/fd`).length
    return `${percent.toFixed(1)} % of a processor, ${handles} handles, ${Math.round(memoryBytes / 2 ** 20)} MiB`
  })
  for (const line of await Promise.all(idle)) console.log(`idle peer: ${line}`)
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
const folder = mkdtempSync(join(tmpdir(), 'grapevine-partitions-'))
const commands = await servingPeers('kafka', folder, 3)
const daemons = commands.map(({ program, args }) => new Daemon(program, args, {}))
try {
  await measure(`127.0.0.1:${commands[0]?.port}`, daemons)
} finally {
  await Promise.all(daemons.map((daemon) => daemon.stop()))
  rmSync(folder, { recursive: true, force: true })
}
