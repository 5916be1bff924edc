/**
 * Four workers with peers of their own begin at the same time: all jobs are done, and none twice.
 * GRAPEVINE_SOAK=1 does that twenty times. `test/sim/deadlines.test.ts` checks how soon the first job is done.
 */
import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { createPeer } from '../../node/index.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { type Step, Worker } from './worker-process.ts'

const test = suite('process')
const soak = process.env.GRAPEVINE_SOAK !== undefined
const rounds = soak ? 20 : 1
const workerCount = 4
const jobCount = 40

interface Round {
  firstMs: number
  done: number[]
}

async function begin(): Promise<Round> {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-begin-'))
  const workers: Worker[] = []
  const steps: Step[] = []
  await using peer = await createPeer({ data: join(folder, 'sender'), discover: false })
  try {
    const queue = peer.queue<number>('jobs')
    for (let value = 0; value < jobCount; value++) await queue.send(value, { confirm: 0 })
    const [address = ''] = (await peer.status()).addresses
    const args = [address, JSON.stringify({ queues: { jobs: {} }, concurrency: 1, workMs: 5 })]
    for (let number = 0; number < workerCount; number++)
      workers.push(new Worker(number, folder, args, (step) => steps.push(step)))
    while ((await peer.friends()).length < workerCount) await sleep(5)
    const connectedAt = Number(process.hrtime.bigint() / 1_000n) / 1_000
    const done = () => steps.filter(({ type }) => type === 'done').map(({ value }) => value)
    const isDone = () => {
      for (const worker of workers) worker.read()
      return new Set(done()).size === jobCount
    }
    await until(isDone, 30_000, 'all jobs are done')
    // Whoever has the same job has it by then.
    await sleep(1_000)
    for (const worker of workers) worker.read()
    const firstAt = Math.min(...steps.filter(({ type }) => type === 'done').map(({ at }) => at))
    return { firstMs: firstAt - connectedAt, done: done() }
  } finally {
    await Promise.all(workers.map((worker) => worker.kill()))
    await peer.close()
    await rm(folder, { recursive: true, force: true })
  }
}

test(
  'workers that begin at the same time do all jobs, and none twice',
  async ({ signal }) => {
    const took: number[] = []
    for (let round = 0; round < rounds; round++) {
      signal.throwIfAborted()
      const { firstMs, done } = await begin()
      took.push(firstMs)
      assert.equal(
        done.sort((a, b) => a - b),
        Array.from({ length: jobCount }, (_, value) => value),
        `round ${round}`,
      )
    }
    took.sort((a, b) => a - b)
    process.stdout.write(`    the first job after ${took.map((ms) => ms.toFixed(0)).join(', ')} ms\n`)
  },
  { deadlineMs: rounds * 60_000 },
)

test.run()
