/**
 * Sends messages to a client, within its receive maximum, and tracks them until the client completes them. In a durable
 * session, each step of a QoS 2 delivery is saved before its packet is sent, so that any peer can continue it.
 */

import { limits } from '../../base/limits.ts'
import type { Content } from '../../base/message/overflow.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { Settleable } from '../../broker/consumer.ts'
import { brokerErrors } from '../../broker/errors.ts'
import { isExpired, type Qos, qosOf, type SubjectFilter, type SubjectMessage } from '../../broker/subjects.ts'
import { type Link, optionsIn, type StoredState } from './state.ts'
import { type Parts, type PublishFields, sizeOf } from './writer.ts'

interface InFlight extends PublishFields {
  /** The id of the subject's message. Undefined for a shared subscription, and after `PUBREC`. */
  message: string | undefined
  /** Set for a message of a shared subscription, until the client has received it. */
  shared: { readonly settlement: Settleable; renewedAt: number } | undefined
}

export interface ClientLimits {
  readonly inFlightMax: number
  readonly packetBytesMax: number
}

const packetIdMax = 0xffff

export class Deliveries {
  /** While true, no new message is sent. A subscription must be acknowledged before its first message. */
  isPaused = false
  readonly #link: Link
  readonly #limits: ClientLimits
  readonly #onRoom: () => void
  readonly #inFlight = new Map<number, InFlight>()
  /** The packet ids of the previous connection that have yet to be sent again, in order. */
  #toResend: number[] = []
  /** The packet ids of the previous connection whose messages have not reached this peer yet, by message id. */
  #awaited: Map<string, number> | undefined
  /** The packets that wait for the session to be saved. Undefined if none waits. */
  #unsaved: Parts[] | undefined
  #unsavedBytes = 0
  #isResending = false
  #isRoomAwaited = false
  #isClosed = false
  #lastId = 0
  /** Resolves when the acknowledgements of shared subscriptions so far would survive a crash. */
  #acknowledged: Promise<unknown> | undefined

  constructor(link: Link, stored: StoredState['sent'], clientLimits: ClientLimits, onRoom: () => void) {
    this.#link = link
    this.#limits = clientLimits
    this.#onRoom = onRoom
    for (const { id, message, ...fields } of stored) {
      this.#inFlight.set(id, { ...fields, message, shared: undefined })
      this.#toResend.push(id)
    }
    // After a network partition, the client may wait for the release of ids that the stored session lacks. It would
    // drop a new message with such an id, so the ids continue at a random number.
    if (link.session.resumed !== undefined) this.#lastId = Number.parseInt(link.session.claim.slice(-4), 16)
  }

  get count(): number {
    return this.#inFlight.size
  }

  /** The number of messages that a shared subscription may reserve for this client. */
  get shareCredit(): number {
    return Math.min(limits.mqttShareCredit, this.#limits.inFlightMax)
  }

  get acknowledged(): Promise<unknown> | undefined {
    return this.#acknowledged
  }

  stored(): StoredState['sent'] {
    return Array.from(this.#inFlight, ([id, { message, qos, retain, subscriptionIds }]) => {
      return { id, message, qos, retain, subscriptionIds: [...subscriptionIds] }
    })
  }

  hasRoom(): boolean {
    const hasRoom = !this.isPaused && this.#toResend.length === 0 && this.#canSend()
    this.#isRoomAwaited ||= !hasRoom
    return hasRoom
  }

  /** Continues the deliveries. Call this at the start, and whenever the client may have room again. */
  resume(): void {
    if (this.#toResend.length > 0) {
      if (!this.#isResending) this.#resend().catch(this.#link.fail)
    } else if (this.#isRoomAwaited && this.hasRoom()) {
      this.#isRoomAwaited = false
      this.#onRoom()
    }
  }

  onMessage(message: SubjectMessage, matched: readonly SubjectFilter[]): void {
    const awaitedId = this.#awaited?.get(message.id)
    if (awaitedId !== undefined) {
      this.#awaited?.delete(message.id)
      this.#sendAgain(awaitedId, message)
      return
    }
    const fields = fieldsOf(message, matched, message.isRetained)
    // The stored session says that it owes retained values, whatever their QoS is.
    if (message.isRetained) this.#link.session.saveSoon()
    const id = fields.qos > 0 ? message.id : undefined
    if (!this.#send(message.name, message, { ...fields, message: id, shared: undefined }) || id === undefined) return
    this.#link.reading.held.add(id)
    this.#link.session.saveSoon()
  }

  /** Sends a message from the queue of a shared subscription. */
  onShared(name: string, content: Content, settlement: Settleable, filter: SubjectFilter): void {
    const fields = fieldsOf(content, [filter], false)
    const shared = { settlement, renewedAt: this.#link.client.clock.now() }
    if (!this.#send(name, content, { ...fields, message: undefined, shared }) || fields.qos === 0)
      settlement.ackPatiently()?.catch(this.#reporting)
  }

  /** Handles `PUBACK`, `PUBREC` or `PUBCOMP`. An unknown id is ignored, as it is in mosquitto. */
  onAck(kind: 'puback' | 'pubrec' | 'pubcomp', id: number, reason = 0): void {
    const { writer, session } = this.#link
    const sent = this.#inFlight.get(id)
    const isRelease = kind === 'pubrec' && reason < 0x80
    if (sent !== undefined && sent.qos === (kind === 'puback' ? 1 : 2)) {
      this.#settle(id, sent)
      if (!isRelease) this.#inFlight.delete(id)
      session.saveSoon()
    }
    if (isRelease) this.#emit(writer.ackOf('pubrel', id), true)
    else this.resume()
  }

  /** Keeps the messages of shared subscriptions with the client for as long as it is connected. */
  renew(now: number): void {
    for (const { shared } of this.#inFlight.values()) {
      const ms = shared?.settlement.visibilityMs
      if (shared === undefined || ms === undefined || now - shared.renewedAt < ms / 3) continue
      shared.renewedAt = now
      shared.settlement.extend(ms)?.catch(this.#reporting)
    }
  }

  /** Returns the messages of shared subscriptions, so that other clients get them. */
  close(): void {
    this.#isClosed = true
    for (const sent of this.#inFlight.values()) {
      sent.shared?.settlement.nack()?.catch(this.#reporting)
      sent.shared = undefined
    }
  }

  get #reporting(): (error: unknown) => undefined {
    return this.#link.client.clock.tasks.reporting('settle a message', brokerErrors)
  }

  #canSend(): boolean {
    const active = this.#inFlight.size - this.#toResend.length - (this.#awaited?.size ?? 0)
    if (this.#isClosed || active >= this.#limits.inFlightMax || this.#inFlight.size >= packetIdMax) return false
    return this.#unsavedBytes < limits.clientUnsentBytesMax && !this.#link.client.outbox.isFull
  }

  /** Returns false if the packet is too large for the client. MQTT requires that such a message is dropped. */
  #send(name: string, content: Content, sent: InFlight): boolean {
    const { writer, client } = this.#link
    const id = sent.qos === 0 ? 0 : this.#freeId()
    const parts = writer.publishOf(name, content, sent, { id, isDuplicate: false, now: client.clock.now() })
    if (sizeOf(parts) > this.#limits.packetBytesMax) return false
    if (id > 0) this.#inFlight.set(id, sent)
    this.#emit(parts, sent.qos === 2)
    return true
  }

  async #resend(): Promise<void> {
    this.#isResending = true
    for (let [id] = this.#toResend; id !== undefined && this.#canSend(); [id] = this.#toResend) {
      const messageId = this.#inFlight.get(id)?.message
      const message = messageId === undefined ? 'gone' : await this.#link.reading.heldMessage(messageId)
      this.#toResend.shift()
      if (message !== 'later') this.#sendAgain(id, message === 'gone' ? undefined : message)
      else {
        this.#awaited ??= new Map()
        this.#awaited.set(messageId as string, id)
      }
    }
    this.#isResending = false
    if (this.#toResend.length === 0) this.resume()
  }

  /**
   * Repeats a packet of the previous connection. If its message is gone, a QoS 2 id must still be released. Otherwise
   * the client would take the next message with that id for a duplicate.
   */
  #sendAgain(id: number, message: SubjectMessage | undefined): void {
    const { writer, client } = this.#link
    const sent = this.#inFlight.get(id)
    if (sent === undefined) return
    const now = client.clock.now()
    const isWanted = message !== undefined && sent.message !== undefined && !isExpired(message.headers, now)
    const parts = isWanted ? writer.publishOf(message.name, message, sent, { id, isDuplicate: true, now }) : undefined
    if (parts !== undefined && sizeOf(parts) <= this.#limits.packetBytesMax) this.#emit(parts, false)
    else {
      this.#settle(id, sent)
      if (sent.qos === 2) this.#emit(writer.ackOf('pubrel', id), true)
      else this.#inFlight.delete(id)
    }
  }

  #settle(id: number, sent: InFlight): void {
    if (sent.message !== undefined) this.#link.reading.held.delete(sent.message)
    if (sent.message !== undefined && this.#awaited?.get(sent.message) === id) this.#awaited.delete(sent.message)
    const acking = sent.shared?.settlement.ackPatiently()?.catch(this.#reporting)
    if (acking !== undefined) this.#acknowledged = this.#acknowledged?.then(() => acking) ?? acking
    sent.message = sent.shared = undefined
  }

  #freeId(): number {
    do this.#lastId = (this.#lastId % packetIdMax) + 1
    while (this.#inFlight.has(this.#lastId))
    return this.#lastId
  }

  /** Sends a packet. While any packet waits for the session to be saved, the following packets wait too. */
  #emit(parts: Parts, needsSaving: boolean): void {
    const { writer, session, client, fail } = this.#link
    if (this.#unsaved === undefined && !(needsSaving && session.expiresMs > 0)) {
      writer.send(parts)
      return
    }
    const bytes = sizeOf(parts)
    this.#unsavedBytes += bytes
    client.budget.hold(bytes)
    if (this.#unsaved !== undefined) this.#unsaved.push(parts)
    else {
      this.#unsaved = [parts]
      queueMicrotask(() => void this.#sendSaved().catch(fail))
    }
  }

  async #sendSaved(): Promise<void> {
    const { writer, session, client } = this.#link
    try {
      for (let packets = this.#unsaved ?? []; packets.length > 0; packets = this.#unsaved) {
        this.#unsaved = []
        await session.save()
        for (const parts of packets) writer.send(parts)
        const bytes = sizeOf(packets.flat())
        this.#unsavedBytes -= bytes
        client.budget.hold(-bytes)
        this.resume()
      }
    } finally {
      client.budget.hold(-this.#unsavedBytes)
      this.#unsavedBytes = 0
      this.#unsaved = undefined
    }
  }
}

/** A message that matches several subscriptions is sent once, with their highest QoS and all their identifiers. */
function fieldsOf({ headers }: Content, matched: readonly SubjectFilter[], isRetained: boolean): PublishFields {
  const subscriptionIds: number[] = []
  let granted = 0
  let retain = isRetained
  for (const { qos = 1, tag } of matched) {
    const { subscriptionId, keepsRetain } = optionsIn(tag)
    granted = Math.max(granted, qos)
    retain ||= keepsRetain && subjectHeaders.retain in headers
    if (subscriptionId > 0) subscriptionIds.push(subscriptionId)
  }
  return { qos: Math.min(granted, qosOf(headers)) as Qos, retain, subscriptionIds }
}
