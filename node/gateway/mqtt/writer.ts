/**
 * Encodes the server's packets. `PUBLISH` and its acknowledgements are written here, because they are frequent, and
 * because `mqtt-packet` cannot keep the order of user properties.
 */
import { generate, type Packet } from 'mqtt-packet'
import { sendHeaders } from '../../base/message/headers.ts'
import { type Content, unpackContent } from '../../base/message/overflow.ts'
import type { Qos } from '../../broker/subjects.ts'
import type { Outbox } from '../kit/outbox.ts'
import { encodedPropertiesOf, noBytes, propertyIds } from './properties.ts'
import { safeTextOf, safeTopicOf } from './text.ts'

export interface PublishFields {
  readonly qos: Qos
  readonly retain: boolean
  readonly subscriptionIds: readonly number[]
}

/** An encoded packet. The parts are separate, so that the clients of one message share its body. */
export type Parts = readonly Uint8Array[]

const ackBytes = { puback: 0x40, pubrec: 0x50, pubrel: 0x62, pubcomp: 0x70 } as const

export class PacketWriter {
  version = 4
  /** The size of the largest packet that may explain a refusal. It is 0 if the client wants no explanations. */
  problemBytesMax = 0
  readonly #outbox: Outbox

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  packet(packet: Packet): void {
    this.send([generate(packet, { protocolVersion: this.version })])
  }

  send(parts: Parts): void {
    this.#outbox.addMessage(parts)
    this.#outbox.schedule()
  }

  ackOf(kind: keyof typeof ackBytes, id: number, reason = 0): Parts {
    const hasReason = reason !== 0 && this.version === 5
    const bytes = Buffer.allocUnsafe(hasReason ? 5 : 4)
    bytes[0] = ackBytes[kind]
    bytes[1] = bytes.length - 2
    bytes.writeUInt16BE(id, 2)
    if (hasReason) bytes[4] = reason
    return [bytes]
  }

  /** Like `ackOf`, with a sentence for the client if the client accepts one of that size. */
  refusalOf(cmd: 'puback' | 'pubrec', messageId: number, reasonCode: number, sentence: string): Parts {
    const properties = { reasonString: safeTextOf(sentence) }
    const bytes = generate({ cmd, messageId, reasonCode, properties }, { protocolVersion: 5 })
    return bytes.length <= this.problemBytesMax ? [bytes] : this.ackOf(cmd, messageId, reasonCode)
  }

  publishOf(
    subject: string,
    content: Content,
    fields: PublishFields,
    send: { id: number; isDuplicate: boolean; now: number },
  ): Parts {
    const { value, headers } = unpackContent(content)
    const { qos, retain, subscriptionIds } = fields
    const properties = this.version === 5 ? propertiesOf(headers, subscriptionIds, send.now) : noBytes
    const topic = safeTopicOf(subject)
    const topicBytes = Buffer.byteLength(topic)
    const variable = 2 + topicBytes + (qos > 0 ? 2 : 0) + properties.length
    const length = numberBytes(variable + value.length)
    const head = Buffer.allocUnsafe(1 + length.length + variable)
    head[0] = 0x30 | (send.isDuplicate ? 8 : 0) | (qos << 1) | Number(retain)
    head.set(length, 1)
    let at = head.writeUInt16BE(topicBytes, 1 + length.length)
    at += head.write(topic, at)
    if (qos > 0) at = head.writeUInt16BE(send.id, at)
    head.set(properties, at)
    return [head, value]
  }
}

export function sizeOf(parts: Parts): number {
  return parts.reduce((sum, { length }) => sum + length, 0)
}

/** Returns the properties of a `PUBLISH`, preceded by their length. */
function propertiesOf(headers: Content['headers'], subscriptionIds: readonly number[], now: number): Buffer {
  const own = subscriptionIds.flatMap((id) => [propertyIds.subscription, ...numberBytes(id)])
  const expires = Number(headers[sendHeaders.expires])
  if (Number.isFinite(expires)) {
    const seconds = Math.min(Math.max(1, Math.round((expires - now) / 1_000)), 0xffff_ffff)
    own.push(propertyIds.expiry, seconds >>> 24, (seconds >>> 16) & 255, (seconds >>> 8) & 255, seconds & 255)
  }
  const forwarded = encodedPropertiesOf(headers)
  const head = Buffer.from([...numberBytes(own.length + forwarded.length), ...own])
  return forwarded.length === 0 ? head : Buffer.concat([head, forwarded])
}

/** Encodes a variable byte integer. */
function numberBytes(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...numberBytes(value >>> 7)]
}
