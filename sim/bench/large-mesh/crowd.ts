/** A simulated mesh with 100 topics. Each peer has a disk, and subscribes to three random topics. */
import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import type { Subscription } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { SimPeer } from '../../world/peer.ts'
import type { World } from '../../world/world.ts'

const topicCount = 100
const topicsPerPeer = 3
const startGapMs = 2
const patienceMs = 300_000

export interface User {
  readonly machine: SimPeer
  readonly topics: readonly string[]
}

export class Crowd {
  readonly world: World
  readonly users: User[] = []
  onRecord: ((value: Uint8Array, reader: SimPeer) => void) | undefined

  constructor(world: World) {
    this.world = world
  }

  /** Starts the peers. Each peer joins a random earlier peer. Resolves when every peer knows all other peers. */
  async form(size: number): Promise<{ formedSeconds: number; formingProcessorSeconds: number }> {
    const { world } = this
    const processorBefore = processorMs()
    const starts: Promise<unknown>[] = []
    for (let i = 0; i < size; i++) {
      const machine = world.addPeer({ join: i === 0 ? [] : [world.random.pick(world.peers)] })
      const topics = new Set<string>()
      while (topics.size < topicsPerPeer) topics.add(`topic-${world.random.int(1, topicCount)}`)
      this.users.push({ machine, topics: [...topics] })
      const start = machine.start()
      start.catch(awaitedElsewhere)
      starts.push(start)
      await world.sleep(startGapMs)
    }
    await Promise.all(starts)
    await this.#untilAllKnow(size - 1)
    const ready = this.users.flatMap(({ machine, topics }) => topics.map((topic) => this.#subscribe(machine, topic)))
    await Promise.all(ready)
    const formingProcessorSeconds = (processorMs() - processorBefore) / 1_000
    return { formedSeconds: world.time.elapsed() / 1_000, formingProcessorSeconds }
  }

  /** Cuts the power of a random peer. Returns the seconds until the last other peer has dropped its card. */
  async cutPowerOfOne(): Promise<number> {
    const begun = this.world.time.now()
    this.world.random.pick(this.users).machine.crash('power')
    await this.#untilAllKnow(this.users.length - 2)
    return (this.world.time.now() - begun) / 1_000
  }

  async #untilAllKnow(count: number): Promise<void> {
    const allKnow = async () => {
      for (const { machine } of this.users)
        if (machine.running && (await machine.within(() => machine.peer.status())).peersKnown !== count) return false
      return true
    }
    if (!(await this.world.until(allKnow, patienceMs, 1_000))) throw new Error(`not all peers know ${count} peers`)
  }

  #subscribe(machine: SimPeer, topic: string): Promise<unknown> {
    return machine.within(() => {
      const subscription = machine.peer.topic<Uint8Array>(topic, { codec: 'bytes' }).subscribe()
      background(this.#read(machine, subscription))
      return subscription.ready
    })
  }

  async #read(machine: SimPeer, subscription: Subscription<Uint8Array>): Promise<void> {
    for await (const { value } of subscription) this.onRecord?.(value, machine)
  }
}

/** The processor time that this process has used. */
export function processorMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}
