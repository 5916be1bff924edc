/**
 * Runs a plan in a simulated world and checks the guarantees. As in TigerBeetle's VOPR, a run has two phases:
 *
 * 1. Safety: faults are injected while applications publish and read.
 * 2. Liveness: the faults have ended, and new readers read all records. The phase lasts until no judge (`sim/check`) is
 *    waiting for a condition to come true.
 *
 * The same plan produces the same trace on every machine. A process can execute only one run at a time.
 */

import { background } from './background.ts'
import type { Coverage } from './check/coverage.ts'
import { type Evidence, emptyEvidence, type PeerView, type Violation } from './check/judge.ts'
import { Judges } from './check/judges.ts'
import { Copies } from './copies.ts'
import { Atlas } from './fault/atlas.ts'
import { Faults } from './fault/faults.ts'
import { beginFault, type FaultEvent } from './fault/kinds.ts'
import { SimulatedPeers } from './fault/simulated.ts'
import { Fleet } from './fleet.ts'
import { History } from './history.ts'
import { removeWipedPeers } from './operator.ts'
import type { Plan } from './plan.ts'
import { type Activity, activityOf, type Histograms, histogramsOf, withFaults } from './report/gather.ts'
import { Recorder } from './report/recorder.ts'
import type { Recording } from './report/recording.ts'
import { type Stats, statsOf } from './stats.ts'
import { corrupt } from './workload/pubsub/hostile.ts'
import { Workload } from './workload/workload.ts'
import { Rng } from './world/random.ts'
import { realNow } from './world/time.ts'
import { World } from './world/world.ts'

/** The verdict and the statistics of a run. */
export interface RunResult {
  seed: number
  ok: boolean
  violations: Violation[]
  /** How many cases each check has judged, and how many it has excused. */
  coverage: Coverage[]
  /** A hash of all events. Two runs have the same trace if they were identical, event for event. */
  trace: string
  virtualMs: number
  realMs: number
  stats: Stats
  timeline: Timeline
}

export interface Timeline {
  plan: Plan
  recording: Recording
  activity: Activity
  histograms: Histograms
}

/** The options of `runPlan()`. */
export interface RunOptions {
  /** Called every virtual second with the elapsed time, as a fraction of the run's maximum length. */
  onProgress?(share: number): void
  onEvidence?(evidence: Evidence, world: World): void
}

const sampleMs = 1_000
const downMs = 1_000
const uncaughtMax = 10

/** Simulates a plan in this process, and judges the run. */
export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<RunResult> {
  const started = realNow()
  const run = new Run(plan, options)
  const onUncaught = (error: unknown) => run.onUncaught(error)
  process.on('unhandledRejection', onUncaught)
  run.world.onError = onUncaught
  try {
    await run.world.run(() => run.play())
  } finally {
    process.off('unhandledRejection', onUncaught)
  }
  return run.result(realNow() - started)
}

class Run {
  readonly world: World
  readonly #plan: Plan
  readonly #options: RunOptions
  readonly #fleet: Fleet
  readonly #history: History
  readonly #workload: Workload
  readonly #faults: Faults<FaultEvent>
  readonly #evidence: Evidence
  readonly #judges: Judges
  readonly #copies = new Copies()
  readonly #recorder: Recorder
  #memoryPeak = 0
  #ended = false

  constructor(plan: Plan, options: RunOptions) {
    this.#plan = plan
    this.#options = options
    const { seed, quality, strain } = plan
    this.world = new World({ seed, quality, ...(strain && { strain }) })
    this.#recorder = new Recorder(this.world)
    this.#history = new History(() => this.world.time.elapsed())
    this.#fleet = new Fleet(this.world, this.#history, plan)
    this.#workload = new Workload(this.#fleet, plan)
    const simulated = new SimulatedPeers(this.#fleet, new Rng(`${seed}/faults`), new Atlas(this.#fleet, plan))
    this.#faults = new Faults(this.#fleet, (event) => beginFault(simulated, event))
    this.#evidence = emptyEvidence(plan, this.#history)
    this.#judges = new Judges(this.#evidence)
    this.world.network.onArrive = (from, to, bytes) => this.#copies.onArrive(from, to, bytes)
    this.#history.onPublish = ({ id, peer }) => this.#copies.onPublish(id, peer)
  }

  async play(): Promise<void> {
    const { world } = this
    const { peers, safetyMs, livenessMs } = this.#plan
    for (const { name, startMs } of peers) {
      if (startMs === undefined) this.#fleet.up(name)
      else background(world.sleep(startMs).then(() => this.#fleet.up(name)))
      await world.sleep(1)
    }
    background(this.#sample())
    this.#faults.play(this.#plan.timeline)
    const behave = corrupt(world.network, this.#plan)
    await world.sleep(safetyMs - world.time.elapsed())
    behave()
    this.#faults.heal()
    for (const { name } of peers) this.#fleet.up(name)
    background(removeWipedPeers(this.#fleet, () => this.#ended))
    await this.#settle(livenessMs, this.#plan.blackout !== true)
    if (this.#plan.blackout && this.#judges.violations.length === 0) await this.#blackout(livenessMs)
    for (const { name, disk } of this.#fleet.peers) this.#evidence.files.set(name, new Set(disk.paths()))
    this.#evidence.peakInFlight = world.network.peakInFlight
    this.#options.onEvidence?.(this.#evidence, world)
    this.#judges.conclude()
    this.#ended = true
  }

  onUncaught(error: unknown): void {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
    if (this.#judges.violations.length < uncaughtMax)
      this.#judges.violations.push({ promise: 'crash', at: this.world.time.elapsed(), text, ids: [] })
  }

  result(realMs: number): RunResult {
    const lost = this.#judges.lost
    const names = this.#plan.peers.map(({ name }) => name)
    return {
      seed: this.#plan.seed,
      ok: this.#judges.violations.length === 0,
      violations: this.#judges.violations,
      coverage: this.#judges.coverage(),
      trace: this.world.trace.digest(),
      virtualMs: this.world.time.elapsed(),
      realMs,
      stats: statsOf(this.#evidence, lost, this.#copies, this.#memoryPeak),
      timeline: {
        plan: this.#plan,
        recording: withFaults(this.#recorder.recording(), this.#history),
        activity: activityOf(this.#history, names, this.world.time.elapsed()),
        histograms: histogramsOf(this.#history, this.#copies),
      },
    }
  }

  async #blackout(livenessMs: number): Promise<void> {
    for (const { name } of this.#plan.peers) this.#fleet.down(name, 'power')
    await this.world.sleep(downMs)
    for (const { name } of this.#plan.peers) this.#fleet.up(name)
    await this.#settle(livenessMs)
  }

  async #settle(livenessMs: number, isLast = true): Promise<void> {
    const { world } = this
    const mesh = {
      elapsed: () => world.time.elapsed(),
      sleep: (ms: number) => world.sleep(ms),
      look: () => this.#look(),
      readAll: (peer: string, topic: string) => this.#workload.readAll(peer, topic),
      readFrom: (peer: string, topic: string, offset: number) => this.#workload.readFrom(peer, topic, offset),
      readDead: (peer: string, topic: string) => this.#workload.readDead(peer, topic),
    }
    await this.#judges.awaitLiveness(mesh, livenessMs, isLast)
  }

  async #look(): Promise<void> {
    const { views, files } = this.#evidence
    views.clear()
    const timers = this.world.time.pending()
    for (const simPeer of this.#fleet.peers) {
      if (!simPeer.running || simPeer.paused) continue
      const { peer } = simPeer
      const [topics, friends] = await simPeer.within(() => Promise.all([peer.topics(), peer.friends()]))
      const view: PeerView = {
        peer: simPeer.name,
        id: peer.id,
        friends: friends.length,
        topics,
        timers: simPeer.timersIn(timers),
        registry: new Map(simPeer.registry),
      }
      files.set(simPeer.name, new Set(simPeer.disk.paths()))
      views.set(simPeer.name, view)
    }
  }

  async #sample(): Promise<void> {
    const { world } = this
    const longest = this.#plan.safetyMs + this.#plan.livenessMs
    while (!this.#ended) {
      this.#memoryPeak = Math.max(this.#memoryPeak, process.memoryUsage.rss())
      this.#options.onProgress?.(Math.min(1, world.time.elapsed() / longest))
      await world.sleep(sampleMs)
    }
  }
}
