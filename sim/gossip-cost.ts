/**
 * Counts the work for one delivery of a topic in a large mesh, and measures its latency, also after a fifth of the
 * peers have died at once. `node sim/gossip-cost.ts [PEERS] [killed|power]` prints the figures, which are the same
 * on every machine.
 */
import { awaitedElsewhere } from '../node/base/tasks.ts'
import { background } from './background.ts'
import { Copies } from './copies.ts'
import { type Costs, counted } from './cost.ts'
import { distributionOf } from './distribution.ts'
import { payloadId, payloadOf } from './payload.ts'
import type { CrashKind, SimPeer } from './world/peer.ts'
import { World } from './world/world.ts'

export interface GossipLoad {
  readonly peers: number
  /** The length of each of the two phases. */
  readonly seconds: number
  readonly deaths: CrashKind
}

/** The counts are for one delivery to a peer other than the publisher. */
export interface GossipCosts extends Costs {
  bodies: number
  bytes: number
  p50Ms: number
  p99Ms: number
  maxMs: number
  /** The deliveries that never happened. */
  missing: number
}

const [publishers, recordBytes, everyMs] = [5, 256, 500]
const settleMs = 15_000
const patienceMs = 60_000
const topic = 'news'

export function gossipCostsOf(load: GossipLoad, seed = 1): Promise<Record<'calm' | 'deaths', GossipCosts>> {
  const world = new World({ seed })
  return world.run(async () => {
    const audience = new Audience(world)
    await audience.start(load.peers)
    await world.sleep(settleMs)
    const calm = await audience.measure(load.seconds)
    const doomed = world.random.sample(world.peers.slice(publishers), load.peers / 5)
    for (const peer of doomed) peer.crash(load.deaths)
    return { calm, deaths: await audience.measure(load.seconds) }
  })
}

/** Peers that all subscribe to one topic. The first few also publish. */
class Audience {
  readonly #world: World
  readonly #sent: { at: number; by: SimPeer }[] = []
  #delaysMs: number[] = []

  constructor(world: World) {
    this.#world = world
  }

  async start(count: number): Promise<void> {
    const world = this.#world
    for (let at = 0; at < count; at++) {
      const host = world.addPeer({ join: at === 0 ? [] : [world.random.pick(world.peers)] })
      await host.start()
      host.within(() => background(this.#read(host)))
    }
  }

  async measure(seconds: number): Promise<GossipCosts> {
    const world = this.#world
    const copies = new Copies()
    const bytesBefore = world.network.bytes
    const count = (seconds * 1_000) / everyMs
    const expected = publishers * count * (world.peers.filter(({ running }) => running).length - 1)
    this.#delaysMs = []
    world.network.onArrive = (from, to, bytes) => copies.onArrive(from, to, bytes)
    const costs = await counted(world, async () => {
      await Promise.all(world.peers.slice(0, publishers).map((host) => this.#publish(host, count)))
      await world.until(() => this.#delaysMs.length >= expected, patienceMs)
      return expected
    })
    const { p50, p99, max } = distributionOf(this.#delaysMs)
    const [bodies, bytes] = [copies.carried / expected, (world.network.bytes - bytesBefore) / expected]
    return { ...costs, bodies, bytes, p50Ms: p50, p99Ms: p99, maxMs: max, missing: expected - this.#delaysMs.length }
  }

  async #publish(host: SimPeer, count: number): Promise<void> {
    const world = this.#world
    const confirmations: Promise<unknown>[] = []
    await world.sleep(everyMs * world.random.float())
    for (let left = count; left > 0; left--) {
      const id = this.#sent.push({ at: world.time.now(), by: host }) - 1
      const value = payloadOf(1, id, recordBytes)
      const confirmed = host.within(() => host.peer.topic(topic, { codec: 'bytes' }).publish(value))
      confirmed.catch(awaitedElsewhere)
      confirmations.push(confirmed)
      await world.sleep(everyMs)
    }
    await Promise.all(confirmations)
  }

  async #read(host: SimPeer): Promise<void> {
    for await (const { value } of host.peer.topic<Uint8Array>(topic, { codec: 'bytes' }).subscribe()) {
      const sent = this.#sent[payloadId(value) ?? -1]
      if (sent !== undefined && sent.by !== host) this.#delaysMs.push(this.#world.time.now() - sent.at)
    }
  }
}

if (import.meta.main) {
  const [peers = '100', deaths = 'killed'] = process.argv.slice(2)
  const phases = await gossipCostsOf({ peers: Number(peers), seconds: 60, deaths: deaths as CrashKind })
  const table: Record<string, Record<string, number>> = {}
  for (const [phase, costs] of Object.entries(phases))
    for (const [kind, count] of Object.entries(costs))
      table[kind] = { ...table[kind], [phase]: Number(count.toFixed(2)) }
  console.table(table)
}
