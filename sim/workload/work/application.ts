/** The applications of the `selectors`, `commits`, `sharing` and `jobs` workloads. They end with their peer. */

import { type ConsumeOptions, isError, type Peer, type Queue, type QueueRecord } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import { Rng } from '../../world/random.ts'
import { calmAfterMs } from '../gateway/machine.ts'
import type { Stage } from '../stage.ts'
import { type Order, queueOf, type WorkHistory } from './history.ts'

const regions = ['eu', 'us', 'asia', 'none']
const lateOrders = 12
const mixedWorkers = 2

export class Application {
  readonly name: string
  readonly peer: Peer
  readonly random: Rng
  readonly history: WorkHistory
  readonly #stage: Stage
  readonly #plan: Plan

  constructor(stage: Stage, plan: Plan, host: SimPeer) {
    this.name = host.name
    this.peer = host.peer
    this.random = new Rng(`${plan.seed}/work/${host.name}/${stage.history.now}`)
    this.history = stage.history.work
    this.#stage = stage
    this.#plan = plan
  }

  get now(): number {
    return this.#stage.history.now
  }

  /** In a mixed cluster, only some peers consume, so that the run stays short. */
  get isWorker(): boolean {
    const { mixed, seed, peers } = this.#plan
    const workers = mixed === undefined ? peers : new Rng(`${seed}/workers`).sample(peers, mixedWorkers)
    return workers.some(({ name }) => name === this.name)
  }

  /** The peers of a mixed cluster together send as much as its workers would alone. */
  get #slowdown(): number {
    const { mixed, peers } = this.#plan
    return mixed === undefined ? 1 : peers.length / mixedWorkers
  }

  /** Starts the work again and again, until the faults end. */
  async repeat(work: () => Promise<unknown>): Promise<void> {
    while (this.now < this.#plan.safetyMs) {
      background(work())
      await this.sleep(this.random.pick([1, 200, 1_500]) * this.#slowdown)
    }
  }

  sleep(ms: number): Promise<void> {
    return this.#stage.world.sleep(ms)
  }

  trace(text: string): void {
    this.#stage.world.trace.text(text)
  }

  queue(name: string): Queue<number> {
    return this.peer.queue<number>(name, { maxReceives: 0, visibilityMs: 8_000 })
  }

  /** Resolves with undefined if the work fails with one of Grapevine's errors. */
  async attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work()
    } catch (error) {
      if (!isError(error)) throw error
      return undefined
    }
  }

  /** Sends orders during the faults, and a burst after them. `groupOf` chooses the sticky group, if any. */
  async sendOrders(groupOf: (isLate: boolean) => string | undefined): Promise<void> {
    const { safetyMs } = this.#plan
    if (this.history.finished.has(this.name)) return
    await this.repeat(() => this.#send(groupOf(false), false))
    await this.sleep(safetyMs + calmAfterMs - this.now)
    await Promise.all(
      Array.from({ length: Math.ceil(lateOrders / this.#slowdown) }, () => this.#send(groupOf(true), true)),
    )
    this.history.finished.add(this.name)
  }

  /** Consumes for ever. */
  async consume(
    name: string,
    options: ConsumeOptions,
    act: (record: QueueRecord<number>) => Promise<unknown>,
  ): Promise<void> {
    for (;;) {
      await this.attempt(async () => {
        for await (const record of this.queue(name).consume(options)) background(act(record))
      })
      await this.sleep(1_000)
    }
  }

  async #send(group: string | undefined, isLate: boolean): Promise<void> {
    const { orders } = this.history
    const [region, amount] = [this.random.pick(regions), this.random.int(0, 200)]
    const sent = { id: orders.length, peer: this.name, at: this.now, region, amount, group, isLate }
    const order: Order = { ...sent, copies: 0, isDone: false }
    orders.push(order)
    const options = { headers: { region, amount: String(amount) }, stickyGroup: group }
    const receipt = await this.attempt(() => this.queue(queueOf(order)).send(order.id, options))
    if (receipt !== undefined) order.confirmedAt = this.now
    order.copies = receipt?.copies ?? 0
    this.trace(`${order.id} ${receipt !== undefined}`)
  }
}
