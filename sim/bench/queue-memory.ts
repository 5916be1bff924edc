/**
 * Measures the memory of a peer with one very long queue, with many used, idle queues, with many kept results, or with
 * many tenants that are at their limits. A fifth of the long queue's messages are delayed.
 * Usage: `node sim/bench/queue-memory.ts long|many|results|tenants [COUNT]`.
 */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Neighbourhood } from '../real/chaos/neighbourhood.ts'
import { processUse } from './process-use.ts'

const [shape, count] = process.argv.slice(2) as [string, string?]
const folder = mkdtempSync(join(tmpdir(), 'grapevine-queue-memory-'))
const here = new Neighbourhood({ dir: () => folder, use: () => undefined })
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
const { client, pid } = await here.up('peer', ['--no-discovery'])
const [step, counts] = [10_000, 50]
/** Idle leaders unload after half a minute, and V8 returns their memory a minute or two later. */
const [restMs, measureMs] = [180_000, 60_000]
const settleMs = 30_000

function report(what: string): void {
  const { memoryBytes, peakBytes } = processUse(pid)
  console.log(`${what}: ${Math.round(memoryBytes / 1e6)} MB, at most ${Math.round(peakBytes / 1e6)} MB`)
}

async function measureLong(messages: number): Promise<void> {
  const queue = client.queue<string>('jobs', { strictPriority: true })
  const later = { 'grapevine-not-before': String(Date.now() + 86_400_000) }
  await queue.stats()
  for (let sent = step; sent <= messages; sent += step) {
    const jobs = Array.from({ length: step }, (_, i) => ({ value: `job ${sent + i}`, headers: i % 5 ? {} : later }))
    await client.topic<string>('jobs').publishMany(jobs)
    if (sent !== 5 * step && sent !== messages) continue
    const { ready, delayed } = await queue.stats()
    const before = processUse(pid).processorMs
    for (let i = 0; i < counts; i++) await queue.stats()
    report(`${ready} ready, ${delayed} delayed, ${(processUse(pid).processorMs - before) / counts} ms of CPU a count`)
  }
  await queue.send('urgent', { priority: 9 })
  report(`the first message is ${(await queue.receive({ waitMs: 120_000 }))[0]?.value}`)
}

async function measureMany(queues: number): Promise<void> {
  let next = 0
  const work = async () => {
    while (next < queues) {
      const queue = client.queue(`jobs-${next++}`)
      await queue.send('job')
      for (const job of await queue.receive({ waitMs: 60_000 })) await job.ack()
    }
  }
  await Promise.all(Array.from({ length: 20 }, work))
  await sleep(restMs)
  const before = processUse(pid).processorMs
  await sleep(measureMs)
  const percent = (100 * (processUse(pid).processorMs - before)) / measureMs
  report(`${queues} idle queues, ${percent.toFixed(1)} % of a core, ${readdirSync(`/proc/${pid}/fd`).length} files`)
}

/** Sends `count` messages with up to `step` in flight. */
async function sendAll(count: number, send: (number: number) => Promise<unknown>): Promise<void> {
  for (let sent = 0; sent < count; sent += step)
    await Promise.all(Array.from({ length: Math.min(step, count - sent) }, (_, i) => send(sent + i)))
}

async function measureResults(jobs: number): Promise<void> {
  const queue = client.queue<number>('jobs', { keepResultsMs: 86_400_000 })
  queue.work(({ value }) => ({ invoice: value }), { concurrency: 1_000 })
  await sendAll(jobs, (number) => queue.send(number, { jobId: `order-${number}` }))
  while ((await queue.stats()).records > 0) await sleep(1_000)
  await sleep(settleMs)
  report(`${jobs} results, of which the first is ${JSON.stringify(await queue.job('order-0').status())}`)
}

async function measureTenants(tenants: number): Promise<void> {
  const queue = client.queue<number>('jobs', { maxRatePerTenant: 1, ratePeriodMs: 3_600_000 })
  queue.work(() => undefined, { concurrency: 1_000 })
  await sendAll(2 * tenants, (number) => queue.send(number, { tenant: `customer-${number % tenants}` }))
  while ((await queue.stats()).records > tenants) await sleep(1_000)
  await sleep(settleMs)
  report(`${tenants} tenants at their limit, with ${(await queue.stats()).ready} waiting messages`)
}

const shapes = {
  long: () => measureLong(Number(count ?? 5_000_000)),
  many: () => measureMany(Number(count ?? 3_000)),
  results: () => measureResults(Number(count ?? 1_000_000)),
  tenants: () => measureTenants(Number(count ?? 100_000)),
}

report('empty')
await shapes[shape as keyof typeof shapes]()
process.exit()
