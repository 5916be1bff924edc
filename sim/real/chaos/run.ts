/**
 * Runs a plan with real processes (a "chaos run"). Each peer is a `grapevine up` process with real files, and the peers
 * connect through a TCP proxy that can cut links. The applications, the history and the judges are the same as in
 * simulated runs. Time is real, so runs are not reproducible.
 */

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { background } from '../../background.ts'
import { type Evidence, emptyEvidence, type Violation } from '../../check/judge.ts'
import { Judges } from '../../check/judges.ts'
import { Copies } from '../../copies.ts'
import { Faults } from '../../fault/faults.ts'
import { beginFault, isReal, type RealEvent } from '../../fault/kinds.ts'
import { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import { ConnectionLog } from '../../report/connections.ts'
import { activityOf, histogramsOf, withFaults } from '../../report/gather.ts'
import type { Recording } from '../../report/recording.ts'
import type { RunResult } from '../../run.ts'
import { statsOf } from '../../stats.ts'
import { Workload } from '../../workload/workload.ts'
import { Rng } from '../../world/random.ts'
import { logsIn } from './disk.ts'
import { RealFleet } from './fleet.ts'
import { sleep } from './life.ts'
import { Neighbourhood } from './neighbourhood.ts'
import { longEnough, RealPeers } from './target.ts'
import { Wires } from './wires.ts'

/** The options of `runReal()`. */
export interface RealRunOptions {
  onProgress?(share: number): void
  signal?: AbortSignal
}

const sampleMs = 1_000
/** A peer that takes longer than this to report its state is treated as down. */
const lookMsMax = 5_000
const startedAtOnce = 2

/** Runs the plan with real processes, skipping the faults that only a simulated world supports. It has no atlas. */
export async function runReal(plan: Plan, options: RealRunOptions = {}): Promise<RunResult> {
  const undo: (() => unknown)[] = []
  try {
    const here = new Neighbourhood({
      dir: () => {
        const folder = mkdtempSync(resolve(tmpdir(), 'grapevine-chaos-'))
        undo.push(() => rmSync(folder, { recursive: true, force: true }))
        return folder
      },
      use: (act) => undo.push(act),
    })
    const wires = await Wires.open()
    undo.push(() => wires.close())
    const run = new RealRun({ ...plan, damage: 'any', timeline: plan.timeline.filter(isReal) }, here, wires, options)
    undo.push(() => run.close())
    return await Promise.race([run.play(), aborted(options.signal)])
  } finally {
    for (const act of undo.reverse()) await act()
  }
}

class RealRun {
  readonly #plan: Plan
  readonly #options: RealRunOptions
  #begun: number | undefined
  readonly #history: History
  readonly #fleet: RealFleet
  readonly #wires: Wires
  readonly #workload: Workload
  readonly #faults: Faults<RealEvent>
  readonly #evidence: Evidence
  readonly #judges: Judges
  readonly #connections = new ConnectionLog()
  #ended = false

  constructor(plan: Plan, here: Neighbourhood, wires: Wires, options: RealRunOptions) {
    this.#plan = plan
    this.#options = options
    this.#wires = wires
    this.#history = new History(() => this.#elapsed())
    this.#evidence = emptyEvidence(plan, this.#history)
    this.#judges = new Judges(this.#evidence)
    const fillable = plan.timeline.flatMap((event) => ('spareBytes' in event ? [event.peer] : []))
    this.#fleet = new RealFleet({
      here,
      wires,
      history: this.#history,
      plans: plan.peers,
      fillable: new Set(fillable),
      elapsed: () => this.#elapsed(),
      onCrash: (text) => this.#violate('crash', text),
    })
    this.#workload = new Workload(this.#fleet, plan)
    const real = new RealPeers(this.#fleet, wires, new Rng(`${plan.seed}/faults`))
    this.#faults = new Faults(this.#fleet, (event) => beginFault(real, event))
  }

  async play(): Promise<RunResult> {
    const { peers, safetyMs, livenessMs } = this.#plan
    for (let at = 0; at < peers.length; at += startedAtOnce)
      await Promise.all(peers.slice(at, at + startedAtOnce).map(({ name }) => this.#fleet.up(name)))
    this.#begun = performance.now()
    background(this.#sample())
    this.#faults.play(this.#plan.timeline.filter(isReal).map(longEnough))
    await sleep(safetyMs - this.#elapsed())
    this.#faults.heal()
    const mesh = {
      elapsed: () => this.#elapsed(),
      sleep,
      look: () => this.#look(),
      readAll: (peer: string, topic: string) => this.#workload.readAll(peer, topic),
      readFrom: (peer: string, topic: string, offset: number) => this.#workload.readFrom(peer, topic, offset),
      readDead: (peer: string, topic: string) => this.#workload.readDead(peer, topic),
    }
    await this.#judges.awaitLiveness(mesh, livenessMs)
    const folders = this.#plan.peers.map(({ name }) => [name, this.#fleet.folderOf(name)] as const)
    for (const [name, folder] of folders) this.#evidence.files.set(name, new Set(logsIn(folder)))
    this.#judges.conclude()
    this.#ended = true
    return this.#result()
  }

  async close(): Promise<void> {
    this.#ended = true
    await this.#fleet.close()
  }

  async #look(): Promise<void> {
    const { views } = this.#evidence
    views.clear()
    this.#fleet.collect()
    await Promise.all(
      this.#fleet.processes().map(async ({ name, client }) => {
        // The judges report a peer that does not answer as down.
        const asked = Promise.all([client.topics(), client.friends()]).catch(() => undefined)
        const answer = await Promise.race([asked, sleep(lookMsMax).then(() => undefined)])
        if (answer === undefined) return
        const [topics, friends] = answer
        views.set(name, { peer: name, id: client.id, friends: friends.length, topics, timers: 0, registry: new Map() })
      }),
    )
  }

  async #sample(): Promise<void> {
    const longest = this.#plan.safetyMs + this.#plan.livenessMs
    while (!this.#ended) {
      this.#connections.sample(this.#wires.connections(), this.#elapsed())
      this.#fleet.collect()
      this.#options.onProgress?.(Math.min(1, this.#elapsed() / longest))
      await sleep(sampleMs)
    }
  }

  #result(): RunResult {
    const { violations } = this.#judges
    const realMs = this.#elapsed()
    const copies = new Copies()
    const names = this.#plan.peers.map(({ name }) => name)
    const memory = this.#fleet.processes().reduce((sum, { pid }) => sum + residentBytes(pid), 0)
    return {
      seed: this.#plan.seed,
      ok: violations.length === 0,
      violations,
      coverage: this.#judges.coverage(),
      trace: '',
      virtualMs: realMs,
      realMs,
      stats: statsOf(this.#evidence, this.#judges.lost, copies, memory),
      timeline: {
        plan: this.#plan,
        recording: withFaults(this.#recording(names, realMs), this.#history),
        activity: activityOf(this.#history, names, realMs),
        histograms: histogramsOf(this.#history, copies),
      },
    }
  }

  /** Real processes have no tracer, so the recording has no batches. */
  #recording(peers: string[], endMs: number): Recording {
    const lives = this.#history.peerNotes.flatMap(({ peer, at, what }) =>
      what === 'lost' || what === 'start-failed' ? [] : [{ peer, at, what }],
    )
    const connections = this.#connections.spans(peers)
    const leftOut = { records: 0, connections: this.#connections.leftOut, notes: 0 }
    return { endMs, peers, lives, faults: [], marks: [], connections, batches: [], leftOut }
  }

  #violate(promise: Violation['promise'], text: string): void {
    this.#judges.violations.push({ promise, at: this.#elapsed(), text, ids: [] })
  }

  #elapsed(): number {
    return this.#begun === undefined ? 0 : performance.now() - this.#begun
  }
}

function aborted(signal: AbortSignal | undefined): Promise<never> {
  return new Promise((_, reject) =>
    signal?.addEventListener('abort', () => reject(new Error('stopped')), { once: true }),
  )
}

/** Returns the resident memory of a process, or 0 on systems without `/proc`. */
function residentBytes(pid: number): number {
  try {
    const [, kilobytes] = /^VmRSS:\s*(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
    return Number(kilobytes ?? 0) * 1024
  } catch {
    // The figure is only for the report.
    return 0
  }
}
