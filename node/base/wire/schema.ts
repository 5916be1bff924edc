/** How a record names its schema, and how Pulsar's schemas are stored. See docs/internals/logs.md. */
import { buffer } from './bytes.ts'

/** The header of a record that a Pulsar client wrote. It has Pulsar's version number, which starts at 0. */
export const schemaVersionHeader = 'grapevine-schema-version'

/** Confluent's serializers begin each value with a zero byte and the id of its schema. */
export const framingBytes = 5

/** Returns the id in Confluent's framing, or undefined if the value does not begin like that. */
export function framedIdOf(value: Uint8Array): number | undefined {
  return value[0] === 0 && value.length >= framingBytes ? buffer(value).readUInt32BE(1) : undefined
}

/** Returns a copy of a value, with another id if the value has Confluent's framing. */
export function withFramedId(value: Uint8Array, id: number): Buffer {
  const copy = Buffer.from(value)
  if (framedIdOf(copy) !== undefined) copy.writeUInt32BE(id, 1)
  return copy
}

/** Returns the subject that describes the values of a topic, queue or log. */
export function subjectOf(name: string): string {
  return `${name}-value`
}

/** Returns the subject for the schemas that come over links, and fit neither `NAME-value` nor `NAME-key`. */
export function linkedSubjectOf(name: string): string {
  return `${name}~linked`
}

/** Returns the name of the topic, queue or log that a subject belongs to, or else the subject itself. */
export function ownerOf(subject: string): string {
  return subject.replace(/(-value|-key|~linked)$/, '')
}

/** Pulsar's schema types, in the order of their numbers in its protocol. */
export const pulsarTypes =
  `NONE STRING JSON PROTOBUF AVRO BOOLEAN INT8 INT16 INT32 INT64 FLOAT DOUBLE DATE TIME TIMESTAMP
  KEY_VALUE INSTANT LOCAL_DATE LOCAL_TIME LOCAL_DATE_TIME PROTOBUF_NATIVE AUTO_CONSUME`.split(/\s+/)

/** The text of a schema of the format `pulsar` is this object as JSON. */
export interface PulsarDefinition {
  /** One of `pulsarTypes`, or `BYTES` inside a `KEY_VALUE`. */
  readonly type: string
  readonly schema?: string
  readonly key?: PulsarDefinition
  readonly value?: PulsarDefinition
  /** Whether the key of a `KEY_VALUE` is the message's key, instead of a part of its payload. */
  readonly isSeparated?: boolean
}

/** Splits Pulsar's encoding of a key and a value. Each has its length in front, or -1 for null. */
export function splitKeyValue(bytes: Buffer): [key: Buffer | null, value: Buffer | null] | undefined {
  const parts: (Buffer | null)[] = []
  let at = 0
  while (parts.length < 2 && at + 4 <= bytes.length) {
    const length = bytes.readInt32BE(at)
    parts.push(length < 0 ? null : bytes.subarray(at + 4, at + 4 + length))
    at += 4 + Math.max(0, length)
  }
  return parts.length === 2 && at === bytes.length ? (parts as [Buffer | null, Buffer | null]) : undefined
}

/** The reverse of `splitKeyValue`, for the schemas of a key and a value. */
export function joinKeyValue(key = '', value = ''): Buffer {
  const sized = (text: string) => {
    const bytes = Buffer.from(`\0\0\0\0${text}`)
    bytes.writeInt32BE(bytes.length - 4)
    return bytes
  }
  return Buffer.concat([sized(key), sized(value)])
}
