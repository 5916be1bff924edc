/** Publishes numbered messages, and repeats the unfinished packets on each new connection, as MQTT requires. */
import type { Packet } from 'mqtt-packet'
import { calmFrom } from '../kafka/client.ts'
import { Client, type Site } from './client.ts'
import type { MqttPlan } from './draw.ts'
import type { MqttMessage } from './history.ts'

/** Packet ids are reused at once, so that a peer that remembers an id for too long loses a message. */
const packetIds = [1, 2, 3, 4, 5, 6]
/** A peer with a full disk refuses a message with this reason. */
const quotaExceeded = 0x97

export class Publisher extends Client {
  readonly #plan: MqttPlan['publishers'][number]
  readonly #unfinished = new Map<number, MqttMessage>()
  #nextAt = 0

  constructor(site: Site, name: string, plan: MqttPlan['publishers'][number]) {
    super(site, name, plan.qos)
    this.#plan = plan
  }

  protected onConnected(isPresent: boolean): void {
    if (!isPresent) this.#unfinished.clear()
    for (const [messageId, message] of this.#unfinished) {
      if (message.confirmedAt === undefined) this.#publish(messageId, message, true)
      else this.send({ cmd: 'pubrel', messageId })
    }
  }

  protected onPacket(packet: Packet): void {
    const { cmd, messageId = 0 } = packet
    if ('reasonCode' in packet && packet.reasonCode === quotaExceeded) this.#unfinished.delete(messageId)
    const message = this.#unfinished.get(messageId)
    if (message === undefined) return
    if (cmd !== 'pubcomp') message.confirmedAt ??= this.now
    if (cmd === 'pubrec') this.send({ cmd: 'pubrel', messageId })
    else {
      this.#unfinished.delete(messageId)
      this.notes.workedAt = Math.max(this.notes.workedAt, message.at)
    }
  }

  protected onTick(idleMs: number): void {
    const { messages } = this.site.history.mqtt
    const isDone = this.isCalm && (this.#unfinished.size > 0 || this.notes.workedAt >= calmFrom(this.site))
    if (idleMs > 2_000 && this.#unfinished.size === 0) this.send({ cmd: 'pingreq' })
    if (isDone || this.now < this.#nextAt) return
    this.#nextAt = this.now + this.#plan.everyMs
    for (const messageId of packetIds.filter((id) => !this.#unfinished.has(id)).slice(0, this.#plan.burst)) {
      const message = { id: messages.length, publisher: this.notes, at: this.now, confirmedAt: undefined }
      messages.push(message)
      this.#unfinished.set(messageId, message)
      this.#publish(messageId, message, false)
    }
  }

  #publish(messageId: number, { id }: MqttMessage, dup: boolean): void {
    const { name, qos } = this.notes
    this.send({ cmd: 'publish', topic: `data/${name}/${id % 5}`, payload: `${id}`, qos, messageId, dup, retain: false })
  }
}
