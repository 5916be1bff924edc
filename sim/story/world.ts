/** The simulated world of a test. All times are virtual milliseconds. */
import type { LinkQuality } from '../world/network.ts'
import type { World } from '../world/world.ts'
import { SimulatedPeer, type StoryHooks } from './peer.ts'
import type { SimulatedPeerOptions } from './simulate.ts'

type Tuple<N extends number, T extends unknown[] = []> = T['length'] extends N ? T : Tuple<N, [...T, SimulatedPeer]>
/** The list of peers. Its type is a tuple if the number of peers is known at compile time. */
export type Peers<N extends number> = number extends N ? SimulatedPeer[] : Tuple<N>

const friendsWanted = 3

/** The peers, the network and the virtual time of a simulation. */
export class SimulatedWorld<N extends number = number> {
  /** The peers, in the order in which they were added. The initial peers are already running and connected. */
  readonly peers: Peers<N>
  readonly #world: World
  readonly #hooks: StoryHooks
  readonly #all: SimulatedPeer[] = []
  /** The side of the network partition that each peer is on, by peer name. */
  #sides = new Map<string, number>()
  readonly #cuts = new Set<string>()
  readonly #clusters = new Map<string, string | undefined>()
  readonly #links = new Map<string, Partial<LinkQuality>>()

  constructor(world: World, hooks: StoryHooks) {
    this.#world = world
    this.#hooks = hooks
    this.peers = this.#all as Peers<N>
    world.network.setQuality((from, to) => this.#links.get(linkOf(from, to)) ?? {})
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
    const join = this.#world.peers
      .filter(({ name, running }) => running && this.#clusters.get(name) === cluster)
      .slice(-3)
    // With the usual watermark, the bytes that `fillDisk` leaves could not be used.
    const secret = options.production && { mesh: `the secret of the simulated cluster ${cluster}` }
    const host = this.#world.addPeer({ minFreeBytes: 1, ...secret, ...options, isNamed: true, join })
    const peer = new SimulatedPeer(host, this.#hooks)
    this.#all.push(peer)
    this.#clusters.set(peer.name, cluster)
    await peer.restart()
    return peer
  }

  sleep(ms: number): Promise<void> {
    return this.#world.sleep(ms)
  }

  /**
   * Waits until `condition` is truthy, checking every 50 ms. After `withinMs` (default 60,000), rejects with an error
   * that includes `what`.
   */
  async until(
    condition: () => unknown,
    { withinMs = 60_000, what = String(condition) }: { withinMs?: number; what?: string } = {},
  ): Promise<void> {
    if (await this.#world.until(async () => Boolean(await condition()), withinMs)) return
    throw new Error(`not so after ${withinMs} virtual ms: ${what}`)
  }

  /**
   * Creates a network partition between the given groups of peers, replacing any previous network partition. Peers that
   * are not listed form one additional group.
   */
  async partition(...groups: readonly (readonly SimulatedPeer[])[]): Promise<void> {
    this.#sides = new Map(groups.flatMap((group, side) => group.map((peer) => [peer.name, side])))
    this.#recut()
  }

  /** Cuts the link between two peers in both directions. With `oneWay`, cuts only the traffic from `from` to `to`. */
  async cut(from: SimulatedPeer, to: SimulatedPeer, { oneWay = false } = {}): Promise<void> {
    this.#cuts.add(linkOf(from.name, to.name))
    if (!oneWay) this.#cuts.add(linkOf(to.name, from.name))
    this.#recut()
  }

  async link(a: SimulatedPeer, b: SimulatedPeer, quality: Partial<LinkQuality>): Promise<void> {
    this.#links.set(linkOf(a.name, b.name), quality)
    this.#links.set(linkOf(b.name, a.name), quality)
  }

  /** Ends the network partition, restores all cut links, and resets every link to the default quality. */
  async heal(): Promise<void> {
    this.#sides = new Map()
    this.#cuts.clear()
    this.#links.clear()
    this.#recut()
  }

  /**
   * Resolves when every running peer is connected to three peers, or to all other running peers of its cluster.
   * Rejects after `withinMs` (default 60,000).
   */
  async connected({ withinMs = 60_000 } = {}): Promise<void> {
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
  async converged({ withinMs = 60_000 } = {}): Promise<void> {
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

  #recut(): void {
    const side = (name: string) => this.#sides.get(name) ?? -1
    this.#world.network.setCut((from, to) => side(from) !== side(to) || this.#cuts.has(linkOf(from, to)))
  }
}

function linkOf(from: string, to: string): string {
  return `${from} ${to}`
}
