/**
 * The part that simulated MQTT publishers and subscribers share. A client has a persistent session and runs on its own
 * machine, so it outlives any peer, and continues through another peer when its connection ends.
 */
import { generate, type Packet, parser } from 'mqtt-packet'
import type { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import type { World } from '../../world/world.ts'
import { Pipe } from '../gateway/pipe.ts'
import type { Broker } from '../kafka/connection.ts'
import type { MqttPlan } from './draw.ts'
import type { MqttClientNotes } from './history.ts'

export interface Site {
  readonly world: World
  readonly history: History
  readonly plan: Plan
  readonly mqtt: MqttPlan
  /** The latest gateway of each peer. */
  readonly brokers: ReadonlyMap<string, Broker>
}

const version = { protocolVersion: 5 } as const
const lookMs = 300
/** A peer may need this long to find out that other peers are gone, before it accepts a client. */
const calmPatienceMs = 30_000

export abstract class Client {
  protected readonly site: Site
  protected readonly notes: MqttClientNotes
  protected readonly random: Rng
  readonly #receiveMaximum: number
  #link: { broker: Broker; pipe: Pipe; askedAt: number; heardAt: number; isAccepted: boolean } | undefined

  constructor(site: Site, name: string, qos: 1 | 2, receiveMaximum = 100) {
    this.site = site
    this.notes = site.history.mqtt.addClient(name, qos)
    this.random = new Rng(`${site.plan.seed}/mqtt/${name}`)
    this.#receiveMaximum = receiveMaximum
  }

  protected abstract onConnected(isPresent: boolean): void
  protected abstract onPacket(packet: Packet): void
  /** Called a few times a second while the client is connected. `idleMs` is the time since the last packet. */
  protected abstract onTick(idleMs: number): void

  protected get now(): number {
    return this.site.history.now
  }

  protected get isCalm(): boolean {
    return this.now >= this.site.plan.safetyMs
  }

  async run(): Promise<never> {
    const patienceMs = this.random.pick([3_000, 8_000])
    for (;;) {
      await this.site.world.sleep(lookMs * (0.5 + this.random.float()))
      const link = this.#link
      if (link === undefined) this.#connect()
      else if (!link.broker.isUp() || this.now - link.heardAt > (this.isCalm ? calmPatienceMs : patienceMs))
        this.#drop()
      else if (link.isAccepted) this.onTick(this.now - link.heardAt)
    }
  }

  protected send(packet: Packet): void {
    const link = this.#link
    if (link?.broker.isUp()) link.broker.host.within(() => link.pipe.send(generate(packet, version)))
    if (!this.isCalm && this.random.chance(this.site.mqtt.impatience)) this.#drop()
  }

  #connect(): void {
    const brokers = [...this.site.brokers.values()].filter((broker) => broker.isUp())
    if (brokers.length === 0) return
    const [broker, packets] = [this.random.pick(brokers), parser(version)]
    const onClosed = () => {
      if (this.#link?.pipe === pipe) this.#link = undefined
    }
    const pipe = new Pipe({ onData: (chunk) => packets.parse(chunk), onClosed }, this.random)
    const link = { broker, pipe, askedAt: this.now, heardAt: this.now, isAccepted: false }
    packets.on('error', (error) => this.site.history.mqtt.wrong.push(`${this.notes.name} got ${error}`))
    packets.on('packet', (packet) => {
      if (this.#link !== link) return
      link.heardAt = this.now
      this.site.world.trace.text(`${this.notes.name} ${broker.host.name} ${packet.cmd} ${packet.messageId ?? ''}`)
      if (packet.cmd !== 'connack') return this.onPacket(packet)
      if (packet.reasonCode !== 0) return
      link.isAccepted = true
      this.notes.connections.push({ askedAt: link.askedAt, at: this.now, isPresent: packet.sessionPresent })
      this.onConnected(packet.sessionPresent)
    })
    this.#link = link
    broker.host.within(() => broker.accept(pipe))
    const properties = { sessionExpiryInterval: 86_400, receiveMaximum: this.#receiveMaximum }
    this.send({ cmd: 'connect', ...version, clientId: this.notes.name, clean: false, keepalive: 0, properties })
  }

  /** As with TCP, the packets that were sent still arrive. A paused peer therefore handles them very late. */
  #drop(): void {
    const link = this.#link
    this.#link = undefined
    if (link?.broker.isUp()) link.broker.host.within(() => link.pipe.end())
  }
}
