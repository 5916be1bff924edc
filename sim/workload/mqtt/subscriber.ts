/** Receives all messages. Like a real client, it passes a QoS 2 message on only if its packet id is not pending. */
import type { IPublishPacket, Packet } from 'mqtt-packet'
import type { Plan } from '../../plan.ts'
import { isServer } from '../../shape.ts'
import { Client } from './client.ts'

/** A subscription counts as known to all peers if no fault was active for this long after it. */
const spreadMs = 1_000

/** Whether a session is current on every peer, because any two disks of the cluster include one of its copies. */
export function keepsSessions({ peers }: Plan): boolean {
  return [1, 2, 3].includes(peers.filter(isServer).length)
}

export class Subscriber extends Client {
  readonly #pending = new Set<number>()
  #pingedAt = -1

  protected onConnected(isPresent: boolean): void {
    if (!isPresent) this.#pending.clear()
    if (isPresent && this.#isSubscriptionSafe()) return
    this.notes.subscribedAt = undefined
    this.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'data/#', qos: this.notes.qos }] })
  }

  protected onPacket(packet: Packet): void {
    if (packet.cmd === 'suback' && packet.granted[0] === this.notes.qos) this.notes.subscribedAt = this.now
    else if (packet.cmd === 'pingresp' && this.notes.subscribedAt !== undefined) this.notes.workedAt = this.#pingedAt
    else if (packet.cmd === 'publish') this.#onPublish(packet)
    else if (packet.cmd === 'pubrel') {
      this.#pending.delete(packet.messageId as number)
      this.send({ cmd: 'pubcomp', messageId: packet.messageId })
    }
  }

  protected onTick(idleMs: number): void {
    if (idleMs < 1_000) return
    this.#pingedAt = this.now
    this.send({ cmd: 'pingreq' })
  }

  #onPublish({ qos, messageId = 0, payload }: IPublishPacket): void {
    const { received } = this.notes
    const id = Number(payload.toString())
    if (qos === 1 || !this.#pending.has(messageId)) received.set(id, [...(received.get(id) ?? []), this.now])
    if (qos === 2) this.#pending.add(messageId)
    this.send({ cmd: qos === 1 ? 'puback' : 'pubrec', messageId })
  }

  /** A peer that was cut off when the client subscribed may have the session without its subscription. */
  #isSubscriptionSafe(): boolean {
    const { subscribedAt } = this.notes
    if (subscribedAt === undefined) return false
    if (keepsSessions(this.site.plan)) return true
    if (this.now < subscribedAt + spreadMs) return false
    const { faults } = this.site.history
    return (
      this.isCalm ||
      !faults.some(({ at, endedAt = this.now }) => at <= subscribedAt + spreadMs && endedAt >= subscribedAt - spreadMs)
    )
  }
}
