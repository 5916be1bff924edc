/** A Pulsar producer. Like the real clients, it sends all messages without a receipt again on each new connection. */
import { background } from '../../background.ts'
import { Rng } from '../../world/random.ts'
import type { PulsarConnection, PulsarEvents } from './connection.ts'
import type { PulsarPlan } from './draw.ts'
import { type PulsarMessage, pulsarTopic } from './history.ts'
import { connect, type Site } from './site.ts'

const openMsMin = 3_000
/** The time in which the peers usually start. */
const startMs = 2_000

export class PulsarProducer {
  readonly #site: Site
  readonly #name: string
  readonly #plan: PulsarPlan['producers'][number]
  readonly #random: Rng
  readonly #pending: PulsarMessage[] = []
  #connection: PulsarConnection | undefined
  #connections = 0
  /** When the oldest pending message began to wait on this connection. */
  #waitingSince = 0

  constructor(site: Site, name: string, plan: PulsarPlan['producers'][number]) {
    this.#site = site
    this.#name = name
    this.#plan = plan
    this.#random = new Rng(`${site.plan.seed}/pulsar/${name}`)
  }

  async run(): Promise<void> {
    const { world, history, plan } = this.#site
    history.pulsar.unfinished.add(this.#name)
    await world.sleep(startMs)
    background(this.#stayConnected())
    while (history.now < plan.safetyMs || this.#pending.length > 0) {
      if (history.now < plan.safetyMs) this.#add()
      await world.sleep(this.#plan.everyMs * (0.5 + this.#random.float()))
      if (this.#pending.length > 0 && history.now - this.#waitingSince > this.#patienceMs) this.#connection?.close()
    }
    history.pulsar.unfinished.delete(this.#name)
  }

  /** After the faults, the producer waits as long as a slow link needs. */
  get #patienceMs(): number {
    return this.#site.history.now < this.#site.plan.safetyMs ? this.#plan.patienceMs : 30_000
  }

  #add(): void {
    const { pulsar, now } = this.#site.history
    const message = { id: pulsar.messages.length, producer: this.#name }
    pulsar.messages.push(message)
    if (this.#pending.push(message) === 1) this.#waitingSince = now
    this.#send(message)
  }

  #send({ id }: PulsarMessage): void {
    this.#connection?.send(this.#name, id, `${id} ${this.#connections}`)
  }

  async #stayConnected(): Promise<void> {
    const request = { topic: pulsarTopic, producerId: 0, requestId: 0, name: this.#name, isNameChosen: false }
    while (this.#site.history.pulsar.unfinished.has(this.#name)) {
      const events: PulsarEvents = { onReceipt: (...receipt) => this.#onReceipt(...receipt) }
      const home = this.#connections === 0 ? this.#plan.home : undefined
      const connection = await connect(this.#site, this.#random, events, home)
      if (!(await connection.open('producer', request, Math.max(openMsMin, this.#patienceMs)))) continue
      this.#connection = connection
      this.#connections++
      this.#waitingSince = this.#site.history.now
      for (const message of this.#pending) this.#send(message)
      await connection.closed
    }
  }

  #onReceipt(id: number, offset: number): void {
    const { world, history } = this.#site
    const message = this.#pending.shift()
    world.trace.text(`${this.#name} ${id} ${offset}`)
    this.#waitingSince = history.now
    if (message?.id === id) Object.assign(message, { offset, confirmedAt: history.now })
    else history.pulsar.wrong.push({ text: `${this.#name} got a receipt for ${id} out of turn`, at: history.now })
  }
}
