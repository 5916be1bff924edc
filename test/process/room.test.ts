/**
 * What is gone takes no room, with three peers in processes of their own. `npm run soak` passes 2 GiB through a queue
 * and deletes 20,000 queues; the ordinary run does a small share of that.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import type { Commands } from './room-peer.ts'

const test = suite('process')
const isSoak = process.env.GRAPEVINE_SOAK !== undefined
const MiB = 2 ** 20
const waitMs = isSoak ? 600_000 : 120_000
const deadline = { deadlineMs: isSoak ? 2_000_000 : 280_000 }

class Machine {
  readonly data: string
  /** How far the machine's clock is ahead from its next start on. */
  aheadMs = 0
  readonly #bounds: object
  #child: ChildProcess | undefined

  constructor(data: string, bounds: object) {
    this.data = data
    this.#bounds = bounds
  }

  async start(join: string[]): Promise<void> {
    const settings = JSON.stringify({ options: { data: this.data, join }, bounds: this.#bounds, aheadMs: this.aheadMs })
    this.#child = fork(new URL('room-peer.ts', import.meta.url), [settings], { execArgv: ['--expose-gc'] })
    await this.#answer()
  }

  /** One command at a time. */
  ask<N extends keyof Commands>(name: N, ...args: Parameters<Commands[N]>): Promise<Awaited<ReturnType<Commands[N]>>> {
    this.#child?.send({ name, args })
    return this.#answer()
  }

  async stop(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit')
  }

  get files(): string[] {
    // A folder may be removed while it is listed.
    try {
      return readdirSync(this.data, { recursive: true, encoding: 'utf8' })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      return this.files
    }
  }

  bytesIn(): number {
    const sizeOf = (file: string) => statSync(join(this.data, file), { throwIfNoEntry: false })?.size ?? 0
    return this.files.reduce((sum, file) => sum + sizeOf(file), 0)
  }

  #answer<T>(): Promise<T> {
    return new Promise((resolve, reject) => {
      const onExit = () => reject(new Error(`the peer in ${this.data} ended`))
      this.#child?.once('exit', onExit).once('message', ({ value }: { value: T }) => {
        this.#child?.off('exit', onExit)
        resolve(value)
      })
    })
  }
}

async function startAll(machines: readonly Machine[]): Promise<void> {
  const addresses: string[] = []
  for (const machine of machines) {
    await machine.start(addresses)
    addresses.push(...(await machine.ask('addresses')))
  }
  for (const machine of machines) await until(async () => (await machine.ask('friends')) === 2, waitMs, 'two friends')
}

async function threeMachines({ use, dir }: TestTools, bounds = {}): Promise<[Machine, Machine, Machine]> {
  const machine = () => use(new Machine(dir(), bounds))
  const machines: [Machine, Machine, Machine] = [machine(), machine(), machine()]
  await startAll(machines)
  return machines
}

const inMiB = (sizes: number[]) => `${sizes.map((bytes) => (bytes / MiB).toFixed(1)).join(', ')} MiB`

test(
  'jobs pass a delayed job and leave the disks, and the delayed job comes after a restart',
  async (tools) => {
    const [bytes, folderBytesMax] = isSoak ? [2_048 * MiB, 200 * MiB] : [48 * MiB, 20 * MiB]
    // By default, both limits are 64 MiB, which is more than the ordinary run sends.
    const scaled = { segmentBytesMax: 2 * MiB, queueCompactBytesMin: 2 * MiB }
    const machines = await threeMachines(tools, isSoak ? {} : scaled)
    const [worker, sender, keeper] = machines
    const dayMs = 86_400_000
    await sender.ask('sendText', 'tomorrow', dayMs)
    await worker.ask('work')
    let sent = 0
    for (let round = 0; round < 16; round++) {
      sent += await sender.ask('send', bytes / 16)
      await until(async () => (await worker.ask('done')).jobs >= sent, waitMs, 'all jobs done')
    }
    const sizes = () => machines.map((machine) => machine.bytesIn())
    await until(() => Math.max(...sizes()) < folderBytesMax, waitMs, 'small folders')
    console.log(`${sent} jobs, ${inMiB([bytes])}: folders of ${inMiB(sizes())}`)
    assert.equal((await worker.ask('done')).texts, [])

    await Promise.all(machines.map((machine) => machine.stop()))
    for (const machine of machines) machine.aheadMs = dayMs
    await startAll(machines)
    assert.is(await keeper.ask('waiting'), 1)
    await keeper.ask('work')
    await until(async () => (await keeper.ask('done')).texts.length > 0, waitMs, 'the delayed job')
    assert.equal(await keeper.ask('done'), { jobs: 0, texts: ['tomorrow'] })
  },
  deadline,
)

test(
  'deleted queues leave neither memory nor files',
  async (tools) => {
    const [first, all] = isSoak ? [2_000, 20_000] : [60, 240]
    const machines = await threeMachines(tools)
    const useAndMeasure = async (prefix: string, count: number) => {
      await Promise.all(machines.map((machine, i) => machine.ask('useQueues', `${prefix}-${i}`, Math.ceil(count / 3))))
      const hasQueues = ({ files }: Machine) => files.some((file) => file.includes(prefix))
      await until(() => !machines.some(hasQueues), waitMs, 'the folders of all queues gone')
      // Gossip remembers messages for two minutes, and gateways and publishers forget every five seconds.
      await sleep(isSoak ? 150_000 : 6_000)
      const heaps = await Promise.all(machines.map((machine) => machine.ask('heapBytes')))
      const files = machines.map((machine) => machine.files.length)
      console.log(`${count} more queues: heaps of ${inMiB(heaps)}, ${files.join(', ')} files`)
      return [...heaps, ...files]
    }
    const before = await useAndMeasure('early', first)
    const after = await useAndMeasure('late', all - first)
    const growth = `${before} became ${after}, with the files ${machines.map(({ files }) => files).join(' and ')}`
    for (const [i, value] of after.entries()) assert.ok(value <= 1.2 * (before[i] ?? 0), growth)
  },
  deadline,
)

test.run()
