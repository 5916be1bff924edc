/**
 * Leaders that are killed, or stopped for about a lease, while programs append through all replicas: `node
 * test/messaging/log/takeovers.ts [SEED=1] [RUNS=1]`. The judge allows a lease and two seconds without a leader. Unlike `run.ts`,
 * this keeps the real limits.
 */
import { limits } from '../../../node/base/limits.ts'
import { Cluster, type Machine } from './cluster.ts'

const takeoverMsMax = limits.logLeaseMs + 2_000
const lookMs = 50

export class Takeovers {
  readonly cluster: Cluster
  /** The longest time without a record while most voters were there. */
  longestMs = 0
  #appendedAt = 0
  #struckAt = 0
  /** Since when the program of each machine waits for an answer. */
  readonly #askedAt = new Map<Machine, number>()
  #isOver = false

  constructor(seed: number | string) {
    const { random } = new Cluster({ seed: `${seed}/draw` })
    this.cluster = new Cluster({
      seed: `${seed}/takeovers`,
      openMsMax: random.pick([100, 4_000]),
      latencyMsMax: random.pick([5, 20, 100]),
    })
  }

  async run(strikes: number): Promise<void> {
    const { cluster } = this
    const { machines, random } = cluster
    cluster.begin()
    const isReady = () =>
      machines.some(({ partition }) => partition?.isOpeningCommitted && partition.voters.length === 3)
    while (!isReady()) await cluster.play(lookMs)
    const programs = machines.map((machine) => this.#appendThrough(machine))
    for (let left = strikes; left > 0; left--) {
      await this.#watch(random.pick([500, 3_000, 5_000, 12_000]))
      await this.#strike()
    }
    await this.#watch(takeoverMsMax + 1_000)
    this.#isOver = true
    await cluster.play(limits.confirmTimeoutMs)
    await Promise.all(programs)
    for (let left = 100; left > 0 && !cluster.isCaughtUp; left--) await cluster.play(200)
    await cluster.readAgain()
    cluster.conclude()
  }

  async #strike(): Promise<void> {
    const { cluster } = this
    const { machines, random, time } = cluster
    const leader = machines.find(({ partition }) => partition?.isLeading)
    const machine = leader !== undefined && random.chance(0.8) ? leader : random.pick(machines)
    this.#struckAt = time.now()
    if (random.chance(0.4)) {
      machine.crash(random.chance(0.8) ? 'killed' : 'power')
      await this.#watch(random.int(500, 3_000))
      machine.start()
    } else if (machine.run !== undefined) {
      machine.run.paused = true
      await this.#watch(limits.logLeaseMs + random.pick([0, random.int(-1_500, 1_500)]))
      cluster.resume(machine)
    }
  }

  /** One record after the other. */
  async #appendThrough(machine: Machine): Promise<void> {
    const { cluster } = this
    const { random, time } = cluster
    while (!this.#isOver) {
      await cluster.sleep(random.int(50, 300))
      const { run, client } = machine
      if (run === undefined || run.paused || client === undefined) continue
      this.#askedAt.set(machine, time.now())
      if (await client.append()) this.#appendedAt = time.now()
      this.#askedAt.delete(machine)
    }
  }

  async #watch(ms: number): Promise<void> {
    const { wrong, machines, time } = this.cluster
    const isThere = ({ run }: Machine) => run !== undefined && !run.paused
    for (const end = time.now() + ms; time.now() < end; ) {
      await this.cluster.play(lookMs)
      const [, majoritySince = Number.POSITIVE_INFINITY] = machines
        .map((machine) => (isThere(machine) ? machine.upSince : Number.POSITIVE_INFINITY))
        .sort((a, b) => a - b)
      const since = Math.max(this.#struckAt, majoritySince)
      const at = Math.round(time.elapsed())
      const silentMs = time.now() - Math.max(since, this.#appendedAt)
      if (silentMs > takeoverMsMax && this.longestMs <= takeoverMsMax)
        wrong.push(`${at}: nothing was appended for ${takeoverMsMax} ms`)
      this.longestMs = Math.max(this.longestMs, silentMs)
      for (const [machine, askedAt] of this.#askedAt) {
        if (!isThere(machine) || time.now() - Math.max(since, askedAt, machine.upSince) <= takeoverMsMax) continue
        wrong.push(`${at}: a program on ${machine.name} has no answer after ${takeoverMsMax} ms`)
        this.#askedAt.delete(machine)
      }
    }
  }
}

if (import.meta.main) {
  const [seed = '1', runs = '1'] = process.argv.slice(2)
  const began = performance.now()
  let bad = 0
  const longest = { ms: 0, seed: 0 }
  for (let at = Number(seed); at < Number(seed) + Number(runs); at++) {
    const takeovers = new Takeovers(at)
    await takeovers.run(8)
    if (takeovers.longestMs > longest.ms) Object.assign(longest, { ms: takeovers.longestMs, seed: at })
    const { wrong } = takeovers.cluster
    if (wrong.length === 0) continue
    bad++
    console.log(`${at} ${wrong.slice(0, 3).join('; ')}`)
  }
  const seconds = ((performance.now() - began) / 1000).toFixed(1)
  const most = `at most ${Math.round(longest.ms)} ms without a record (seed ${longest.seed})`
  console.log(`${runs} runs, ${bad} bad, ${most}, ${seconds} s`)
  process.exitCode = Math.sign(bad)
}
