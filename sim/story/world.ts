/** The simulated world of a test. All times are virtual milliseconds. */
import { checkFunction, checkObject, invalidArgument, invalidOption } from '../../node/base/validate.ts'
import { Faults } from '../fault/faults.ts'
import { beginFault, type FaultEvent } from '../fault/kinds.ts'
import { SimulatedMachines } from '../fault/machines.ts'
import type { End, SimulatedTarget } from '../fault/target.ts'
import type { Recorder } from '../report/recorder.ts'
import type { LinkQuality } from '../world/network.ts'
import type { World } from '../world/world.ts'
import { type StoryFaults, usualFaultsMs } from './faults.ts'
import type { TimeLimit } from './limit.ts'
import { StoryNetwork } from './network.ts'
import type { SimulatedPeerOptions } from './options.ts'
import { SimulatedPeer } from './peer.ts'
import { StoryProcess } from './process.ts'
import { StorySupervisor } from './supervisor.ts'

type Tuple<N extends number, T extends unknown[] = []> = T['length'] extends N ? T : Tuple<N, [...T, SimulatedPeer]>
/** The list of peers. Its type is a tuple if the number of peers is known at compile time. */
export type Peers<N extends number> = number extends N ? SimulatedPeer[] : Tuple<N>

interface Parts {
  world: World
  faults: StoryFaults
  recorder: Recorder | undefined
  limit: TimeLimit
  /** Ends the simulation because a program failed. */
  fail(error: unknown): void
}

const friendsWanted = 3
const fixedOptions = ['data', 'listen', 'join', 'discover']
const usualWaitMs = 60_000
/** Only during a wait of this length do idle peers poll less often. */
const longWaitMs = 600_000

/** The peers, the network and the virtual time of a simulation. */
export class SimulatedWorld<N extends number = number> {
  /** The peers, in the order in which they were added. The initial peers are already running and connected. */
  readonly peers: Peers<N>
  readonly #world: World
  readonly #parts: Parts
  readonly #supervisor: StorySupervisor
  readonly #machines: SimulatedMachines
  readonly #all: SimulatedPeer[] = []
  readonly #clusters = new Map<string, string | undefined>()
  readonly #network: StoryNetwork
  #isPlaying = false

  /** @internal */
  constructor(parts: Parts) {
    this.#parts = parts
    this.#world = parts.world
    this.#supervisor = new StorySupervisor(parts.world)
    this.#machines = new SimulatedMachines(this.#supervisor)
    this.#network = new StoryNetwork(this.#machines, parts.recorder)
    this.peers = this.#all as Peers<N>
  }

  get seed(): number | string {
    return this.#world.seed
  }

  /** The virtual time since the simulation started, in ms. */
  get now(): number {
    return this.#world.time.elapsed()
  }

  /** Returns a seeded random number in [0, 1). `Math.random` and `crypto.getRandomValues` are seeded here too. */
  random(): number {
    return this.#world.random.float()
  }

  peer(name: string): SimulatedPeer {
    const peer = this.#all.find((one) => one.name === name)
    if (peer === undefined)
      throw new Error(`there is no peer ${name}, but ${this.#all.map((one) => one.name).join(', ')}`)
    return peer
  }

  /** Starts another peer, which joins its cluster through up to three running peers. */
  async addPeer({ cluster, ...options }: SimulatedPeerOptions = {}): Promise<SimulatedPeer> {
    const fixed = fixedOptions.find((name) => name in options)
    if (fixed !== undefined) throw invalidOption(fixed, 'has no effect, because the simulator sets it: remove it')
    if (this.#clusters.has(options.name ?? `p${this.#all.length}`))
      throw invalidOption('name', 'is the name of another peer: give each peer its own')
    const join = this.#world.peers
      .filter(({ name, running }) => running && this.#clusters.get(name) === cluster)
      .slice(-3)
    // With the usual watermark, the bytes that `fillDisk` leaves could not be used.
    const secret = options.production && { mesh: `the secret of the simulated cluster ${cluster}` }
    const host = this.#world.addPeer({ minFreeBytes: 1, ...secret, ...options, isNamed: true, join })
    const process = new StoryProcess(host, this.#parts.fail)
    const peer = new SimulatedPeer(process)
    this.#supervisor.add(process)
    this.#all.push(peer)
    this.#clusters.set(peer.name, cluster)
    await peer.restart()
    return peer
  }

  async sleep(ms: number): Promise<void> {
    checkMs('ms', ms)
    this.#parts.limit.allow(ms)
    return this.#hurried(this.#world.sleep(ms), ms)
  }

  #hurried<T>(wait: Promise<T>, ms: number): Promise<T> {
    return ms >= longWaitMs ? this.#world.hurry(wait) : wait
  }

  /**
   * Waits until `condition` is truthy. Checks every 50 ms, and every second after the first minute. After `withinMs`
   * (default 60,000), rejects with an error that includes `what`.
   */
  async until(condition: () => unknown, options: { withinMs?: number; what?: string } = {}): Promise<void> {
    const withinMs = withinMsOf(options)
    const { what = String(condition) } = options
    checkFunction('condition', condition)
    if (withinMs > usualWaitMs) this.#parts.limit.allow(withinMs)
    const isTrue = async () => Boolean(await condition())
    if (await this.#world.until(isTrue, Math.min(withinMs, usualWaitMs))) return
    const restMs = withinMs - usualWaitMs
    if (restMs > 0 && (await this.#hurried(this.#world.until(isTrue, restMs, 1_000), restMs))) return
    throw new Error(`not so after ${withinMs} virtual ms: ${what}`)
  }

  /** Puts a text on the timeline of the report. A mark from a program names its peer. */
  mark(text: string): void {
    this.#parts.recorder?.mark(String(text), this.#world.time.current()?.name)
  }

  /**
   * Plays the faults of the option `faults` for `forMs` (default 20,000), and then ends them. Resolves when the peers
   * that they stopped run again and are connected. Programs restart with their peers. Meanwhile, a call from the story
   * to a peer can fail with `ProcessDied`, or wait for the end of a pause.
   */
  async playFaults(options: { forMs?: number } = {}): Promise<void> {
    checkObject('options', options)
    const { forMs = usualFaultsMs } = options
    if (!Number.isSafeInteger(forMs) || forMs < 1) throw invalidArgument('forMs', forMs, 'a whole number of ms from 1')
    if (this.#isPlaying || this.#world.time.current() !== undefined)
      throw new Error('playFaults() was called from a program, or twice at once: await each call in the story')
    const events = this.#parts.faults.next(this.#world.peers, forMs)
    const faults = new Faults({ world: this.#world }, (event) => this.#begin(event))
    this.#isPlaying = true
    faults.play(events.map((event) => ({ ...event, at: this.now + event.at })))
    await this.sleep(forMs)
    faults.heal()
    this.#isPlaying = false
    await this.until(() => this.#supervisor.isSettled, { what: 'the peers that faults stopped have started again' })
    // Behind the story's own partition, the peers may never have enough friends.
    if (this.#network.isWhole) await this.connected()
  }

  #begin(event: FaultEvent): End {
    const noteEnd = this.#parts.recorder?.fault(event)
    // The options have refused the kinds that need the rest of a target.
    const end = beginFault(this.#machines as unknown as SimulatedTarget, event)
    return () => {
      noteEnd?.()
      end?.()
    }
  }

  /**
   * Creates a network partition between the given groups of peers, replacing any previous network partition. Peers that
   * are not listed form one additional group.
   */
  async partition(...groups: readonly (readonly SimulatedPeer[])[]): Promise<void> {
    const sides = groups.map((group) => group.map(({ name }) => name))
    this.#network.partition(
      sides,
      this.#all.map(({ name }) => name),
    )
  }

  /** Cuts the link between two peers in both directions. With `oneWay`, cuts only the traffic from `from` to `to`. */
  async cut(from: SimulatedPeer, to: SimulatedPeer, { oneWay = false } = {}): Promise<void> {
    this.#network.cut(from.name, to.name, oneWay)
  }

  async link(a: SimulatedPeer, b: SimulatedPeer, quality: Partial<LinkQuality>): Promise<void> {
    this.#network.link(a.name, b.name, quality)
  }

  /** Ends the network partition, restores all cut links, and resets every link to the default quality. */
  async heal(): Promise<void> {
    this.#network.heal()
  }

  /**
   * Resolves when every running peer is connected to three peers, or to all other running peers of its cluster.
   * Rejects after `withinMs` (default 60,000).
   */
  async connected(options: { withinMs?: number } = {}): Promise<void> {
    const withinMs = withinMsOf(options)
    const enoughIn = ({ length }: readonly SimulatedPeer[]) => Math.min(friendsWanted, length - 1)
    const clusters = [...Map.groupBy(this.#running(), ({ name }) => this.#clusters.get(name)).values()]
    const enough = enoughIn(clusters[0] ?? [])
    const condition = async () => {
      for (const peers of clusters)
        for (const peer of peers) if (peer.running && (await peer.friends()).length < enoughIn(peers)) return false
      return true
    }
    await this.until(condition, { withinMs, what: `every peer has ${enough} friends` })
  }

  /** Resolves when, for each topic, all peers that store it have held the same number of records for two seconds. */
  async converged(options: { withinMs?: number } = {}): Promise<void> {
    const withinMs = withinMsOf(options)
    const end = this.now + withinMs
    let told = ''
    for (let since = this.now, before = ''; ; await this.sleep(100)) {
      const { equal, text } = await this.#held()
      if (!equal || text !== before) since = this.now
      before = text
      told = text
      if (equal && this.now - since >= 2_000) return
      if (this.now >= end) break
    }
    throw new Error(`not converged after ${withinMs} virtual ms: ${told || 'nobody carries anything'}`)
  }

  async #held(): Promise<{ equal: boolean; text: string }> {
    const topics = new Map<string, { who: string[]; counts: Set<number> }>()
    for (const peer of this.#running()) {
      for (const { name, held, records } of await peer.topics()) {
        if (held !== 'carry') continue
        const cluster = this.#clusters.get(peer.name)
        const id = cluster === undefined ? name : `${name} in ${cluster}`
        const topic = topics.get(id) ?? { who: [], counts: new Set() }
        topics.set(id, topic)
        topic.who.push(`${peer.name} has ${records}`)
        topic.counts.add(records)
      }
    }
    const text = [...topics].map(([name, { who }]) => `${name}: ${who.join(', ')}`).join('; ')
    return { equal: [...topics.values()].every(({ counts }) => counts.size === 1), text }
  }

  #running(): SimulatedPeer[] {
    return this.#all.filter((peer) => peer.running)
  }
}

function withinMsOf(options: { withinMs?: number }): number {
  checkObject('options', options)
  const { withinMs = usualWaitMs } = options
  checkMs('withinMs', withinMs)
  return withinMs
}

function checkMs(name: string, ms: number): void {
  if (typeof ms !== 'number' || !(ms >= 0)) throw invalidArgument(name, ms, 'a number of ms from 0')
}
