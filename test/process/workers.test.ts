/**
 * Eight processes work off two queues, and one of them is killed every three seconds and replaced: every job is done and acknowledged, and what is
 * done twice is what somebody had in hands as it was killed, or as its lease ran out since the machine stood still: that one is told so by
 * `LeaseLost`. In the second queue, which has `fifo`, each of 100 keys stays in order besides. A short slice runs by default;
 * GRAPEVINE_SOAK=1 works off 20,000 jobs of each, ten times. How long it took until others had what a killed one had in hands is printed:
 * whoever is to take over may be killed as well. Takeovers alone are measured in the long form, with 50 kills one after the other beside the
 * same work.
 */
import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { createPeer, type QueueOptions } from '../../node/index.ts'
import { random } from '../helper/random.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import type { WorkerOptions } from './worker.ts'
import { type Step, Worker } from './worker-process.ts'

const test = suite('process')
const soak = process.env.GRAPEVINE_SOAK !== undefined
const rounds = soak ? 10 : 1
/** In each queue. */
const jobCount = soak ? 20_000 : 1_000
const workerCount = 8
const killEveryMs = 3_000
const killsMax = soak ? Number.POSITIVE_INFINITY : 5
/** So that a round of the slice sees some kills. */
const workMs = soak ? 10 : 250
const keyCount = 100
const options: QueueOptions = { maxReceives: 100, visibilityMs: 30_000 }
const takeovers = 50
/** Long enough for the one that is started instead to hold jobs. */
const takeoverEveryMs = 12_000
/** Jobs that wait for a worker while takeovers are measured. */
const waitingCount = 2_000
/** Against hanging alone: a machine that runs much else takes several times as long as a calm one. */
const deadlineMs = rounds * (soak ? 600_000 : 240_000)
const takeoverMs = 7_000

class Crew {
  readonly steps: Step[] = []
  acked = 0
  /** What each killed one had in hands. */
  readonly kills: { at: number; worker: number; values: Set<number> }[] = []
  /** When each job was had by somebody. */
  readonly #gotAt = new Map<number, number[]>()
  readonly #running: Worker[] = []
  readonly #folder: string
  readonly #args: readonly string[]
  #count = 0
  #starting = 0

  constructor(folder: string, join: string, options: WorkerOptions) {
    this.#folder = folder
    this.#args = [join, JSON.stringify(options)]
  }

  async start(): Promise<void> {
    const worker = new Worker(this.#count++, this.#folder, this.#args, (step) => this.#onStep(step))
    this.#running.push(worker)
    this.#starting++
    await worker.ready()
    this.#starting--
  }

  /** Whether whoever was killed is replaced: a slow machine would have nobody left soon. */
  get isWhole(): boolean {
    return this.#starting === 0
  }

  #onStep(step: Step): void {
    this.steps.push(step)
    if (step.type === 'acked') this.acked++
    if (step.type !== 'got') return
    const times = this.#gotAt.get(step.value)
    if (times === undefined) this.#gotAt.set(step.value, [step.at])
    else times.push(step.at)
  }

  read(): void {
    for (const worker of this.#running) worker.read()
  }

  /** Kills one of those that run and starts another, which joins them when it is ready. */
  async strike(draw: () => number): Promise<void> {
    const [worker] = this.#running.splice(Math.floor(draw() * this.#running.length), 1)
    if (worker === undefined) return
    const at = Number(process.hrtime.bigint() / 1_000n) / 1_000
    await worker.kill()
    this.kills.push({ at, worker: worker.number, values: worker.open })
    void this.start()
  }

  async stop(): Promise<void> {
    await Promise.all(this.#running.map((worker) => worker.kill()))
  }

  /** What was done twice, what somebody had in hands as it was killed, and of what somebody was told that it is not its any more. */
  repeats(): { twice: number[]; inHands: Set<number>; lost: Set<number> } {
    const times = Map.groupBy(
      this.steps.filter(({ type }) => type === 'done'),
      ({ value }) => value,
    )
    const twice = [...times].filter(([, each]) => each.length > 1).map(([value]) => value)
    const lost = new Set(this.steps.flatMap(({ type, value }) => (type === 'lost' ? [value] : [])))
    return { twice, inHands: new Set(this.kills.flatMap(({ values }) => [...values])), lost }
  }

  /** From each kill to the moment when somebody else had the first of what the killed one had in hands. */
  takeovers(): number[] {
    return this.kills.flatMap(({ at, values }) => {
      const again = [...values].flatMap((value) => this.#gotAt.get(value)?.filter((time) => time > at) ?? [])
      return again.length === 0 ? [] : [Math.min(...again) - at]
    })
  }
}

test(
  'a queue loses no job to killed workers, repeats only what they had in hands, and with fifo keeps each key in order',
  async (tools) => {
    for (let round = 0; round < rounds; round++) await workOff(tools, round)
  },
  { deadlineMs },
)

/** Only in the long form: a machine that runs other tests besides would be what is measured. */
if (soak) {
  test(
    'what a killed worker had in hands others have within seven seconds',
    async ({ signal }) => {
      const folder = mkdtempSync(join(tmpdir(), 'grapevine-workers-'))
      await using peer = await createPeer({ data: join(folder, 'sender'), discover: false })
      const [address] = (await peer.status()).addresses as [string]
      const crew = new Crew(folder, address, { queues: { jobs: options }, concurrency: 8, workMs })
      try {
        await Promise.all(Array.from({ length: workerCount }, () => crew.start()))
        const queue = peer.queue<number>('jobs', options)
        let [sent, strikeAt] = [0, performance.now() + takeoverEveryMs]
        for (;;) {
          await sleep(100)
          signal.throwIfAborted()
          crew.read()
          const missing = Math.max(0, waitingCount - (sent - crew.acked))
          await Promise.all(Array.from({ length: missing }, () => queue.send(sent++)))
          if (performance.now() < strikeAt) continue
          strikeAt += takeoverEveryMs
          // Of some that are killed nothing is done again: all of it was acknowledged.
          if (crew.takeovers().length >= takeovers) break
          // The one that has been there for longest, and holds jobs.
          await crew.strike(() => 0)
        }
        judgeTakeovers(crew.takeovers())
        judgeRepeats(crew)
      } finally {
        await crew.stop()
        await peer.close()
        await rm(folder, { recursive: true, force: true })
      }
    },
    { deadlineMs: 60_000 + 2 * takeovers * takeoverEveryMs },
  )
}

async function workOff({ signal }: TestTools, round: number): Promise<void> {
  const seed = Number(process.env.GRAPEVINE_SEED ?? 1) + round
  const draw = random(seed)
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-workers-'))
  const queues = { jobs: options, steps: { ...options, fifo: true } }
  await using peer = await createPeer({ data: join(folder, 'sender'), discover: false })
  const [address] = (await peer.status()).addresses as [string]
  const crew = new Crew(folder, address, { queues, concurrency: 8, workMs })
  try {
    await Promise.all(Array.from({ length: workerCount }, () => crew.start()))
    await until(async () => (await peer.friends()).length > 0, 20_000, 'workers are there')
    const [jobs, steps] = [peer.queue<number>('jobs', queues.jobs), peer.queue<number>('steps', queues.steps)]
    let sending = true
    const sent = Promise.all([
      sendAll((value) => jobs.send(value)),
      sendAll((value, key) => steps.send(jobCount + value, { groupId: `key ${key}` })),
    ]).finally(() => {
      sending = false
    })
    sent.catch(() => undefined)
    const acked = () => new Set(crew.steps.flatMap(({ type, value }) => (type === 'acked' ? [value] : []))).size
    let strikeAt = performance.now() + killEveryMs
    const isOver = async () => !sending && (await jobs.stats()).records === 0 && (await steps.stats()).records === 0
    while (!(await isOver())) {
      signal.throwIfAborted()
      await sleep(250)
      if (performance.now() < strikeAt || !crew.isWhole || crew.kills.length >= killsMax) continue
      strikeAt = performance.now() + killEveryMs
      await crew.strike(draw)
    }
    await sent
    crew.read()
    judge(crew, `round ${round + 1}, seed ${seed}: ${acked()} acknowledged`)
  } finally {
    await crew.stop()
    await peer.close()
    await rm(folder, { recursive: true, force: true })
  }
}

/** A hundred on their way at a time, those of one key one after the other. */
async function sendAll(send: (value: number, key: number) => Promise<unknown>): Promise<void> {
  const lane = async (key: number) => {
    for (let value = key; value < jobCount; value += keyCount) await send(value, key)
  }
  await Promise.all(Array.from({ length: keyCount }, (_, key) => lane(key)))
}

function judge(crew: Crew, what: string): void {
  const done = crew.steps.filter(({ type }) => type === 'done').sort((x, y) => x.at - y.at)
  const values = new Set(done.map(({ value }) => value))
  const missing = Array.from({ length: 2 * jobCount }, (_, value) => value).filter((value) => !values.has(value))
  const { inHands, twice, lost } = crew.repeats()
  const taken = crew.takeovers().sort((x, y) => x - y)
  const [median = 0, most = 0] = [taken[Math.floor(taken.length / 2)], taken.at(-1)]
  process.stdout.write(
    `    ${what}, ${crew.kills.length} kills, ${inHands.size} in hands at them, ${lost.size} lost, ${twice.length} done twice: ${twice.slice(0, 20).join(' ')}; ` +
      `taken over after ${Math.round(median)} ms (median of ${taken.length}), ${Math.round(most)} at most\n`,
  )
  assert.equal(missing, [], 'jobs that nobody did')
  judgeRepeats(crew)
  const steps = done.filter(({ value }) => value >= jobCount)
  for (let key = 0; key < keyCount; key++)
    inOrder(
      jobCount + key,
      steps.filter(({ value }) => value % keyCount === key),
    )
}

function judgeRepeats(crew: Crew): void {
  const { inHands, twice, lost } = crew.repeats()
  const others = twice.filter((value) => !inHands.has(value) && !lost.has(value))
  // What became of each, since it may not come again.
  for (const step of crew.steps) if (others.includes(step.value)) process.stdout.write(`    ${JSON.stringify(step)}\n`)
  for (const { at, worker } of others.length > 0 ? crew.kills : [])
    process.stdout.write(`    worker ${worker} killed at ${at}\n`)
  assert.equal(others, [], 'done twice, though nobody was killed with it or lost it')
}

function judgeTakeovers(taken: number[]): void {
  taken.sort((x, y) => x - y)
  const [median = 0, last = 0] = [taken[Math.floor(taken.length / 2)], taken[Math.floor(taken.length * 0.99)]]
  process.stdout.write(
    `    taken over after ${Math.round(median)} ms (median of ${taken.length}), ${Math.round(last)} ms (99 %)\n`,
  )
  assert.ok(last <= takeoverMs, `taken over after ${last} ms`)
}

/**
 * It may go back only to repeat the one before, which somebody had in hands as it was killed. What comes under a lower token is of somebody who has
 * lost the key, and whom a store that keeps the highest refuses.
 */
function inOrder(first: number, steps: readonly Step[]): void {
  let last: number | undefined
  let highest = 0
  for (const { value, token } of steps) {
    if (token < highest) continue
    highest = token
    const next = last === undefined ? first : last + keyCount
    assert.ok(value === last || value === next, `${value} came after ${last}`)
    last = value
  }
}

test.run()
