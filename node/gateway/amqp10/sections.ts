/** Splits a message into its sections, and names the parts of a message that only AMQP 1.0 has. */
import { limits } from '../../base/limits.ts'
import type { DestinationKind } from '../jms/destination.ts'
import type { BodyKind } from '../jms/types.ts'
import { Decoder } from './decode.ts'
import { decodeError } from './errors.ts'
import type { Descriptor, Value } from './values.ts'

export const sectionCodes = {
  'header:list': 0x70,
  'delivery-annotations:map': 0x71,
  'message-annotations:map': 0x72,
  'properties:list': 0x73,
  'application-properties:map': 0x74,
  'data:binary': 0x75,
  'amqp-sequence:list': 0x76,
  'amqp-value:*': 0x77,
  'footer:map': 0x78,
} as const

type SectionName = keyof typeof sectionCodes

export interface Section {
  readonly name: SectionName
  /** The whole section, and the offset in it at which the value follows the descriptor. */
  readonly bytes: Buffer
  readonly valueAt: number
}

/** These headers let an AMQP 1.0 consumer receive what an AMQP 1.0 producer has sent. Their bytes are in base64. */
export const nativeHeaders = {
  /** The message annotations, the properties and the application properties, as they were sent. */
  sections: 'grapevine-amqp10',
  /** The `BodyForm`. */
  form: 'grapevine-amqp10-form',
  /** The body as it was sent, if the value of the record is only an approximation of it. */
  body: 'grapevine-amqp10-body',
  footer: 'grapevine-amqp10-footer',
  /** Set if `sections` has an expiry time. */
  expires: 'grapevine-amqp10-expires',
} as const

/** How the value of a record becomes the body of a message. With `encoded`, the value holds the sections themselves. */
export type BodyForm = 'none' | 'null' | 'data' | 'string' | 'binary' | 'map' | 'list' | 'sequence' | 'encoded'

/** The annotations of the JMS mapping. Each holds an index into one of the following lists. */
export const jmsAnnotations = {
  kind: 'x-opt-jms-msg-type',
  to: 'x-opt-jms-dest',
  replyTo: 'x-opt-jms-reply-to',
} as const
export const bodyKinds: readonly BodyKind[] = ['none', 'object', 'map', 'bytes', 'stream', 'text']
export const destinationKinds: readonly DestinationKind[] = ['queue', 'topic', 'temp-queue', 'temp-topic']
export const javaObjectType = 'application/x-java-serialized-object'

const names = new Map<Descriptor, SectionName>()
for (const name of Object.keys(sectionCodes) as SectionName[])
  names.set(sectionCodes[name], name).set(`amqp:${name}`, name)

/** Throws `AmqpError`. */
export function sectionsIn(message: Buffer): Section[] {
  const from = new Decoder(message)
  const sections: Section[] = []
  while (from.at < from.end) {
    const start = from.at
    const name = names.get(from.descriptor())
    if (name === undefined) throw decodeError('a message has a section of an unknown type')
    if (sections.length >= limits.amqp10ValuesMax) throw decodeError('a message has too many sections')
    const valueAt = from.at - start
    from.skip()
    sections.push({ name, bytes: message.subarray(start, from.at), valueAt })
  }
  return sections
}

/** Throws `AmqpError`. */
export function valueIn(section: Section | undefined): Value | undefined {
  return section && new Decoder(section.bytes, section.valueAt).value()
}

export function isBody({ name }: Section): boolean {
  return name === 'data:binary' || name === 'amqp-sequence:list' || name === 'amqp-value:*'
}
