/**
 * An entry is what a Pulsar producer sends at once: one message, a batch of messages, or one chunk of a large message.
 * A log stores the entry unchanged inside a block (see `block.ts`).
 *
 *   entry = metadataSize u32 | metadata | payload
 *   payload of a batch = (size u32 | single metadata | value) …
 */
import { isUtf8 } from 'node:buffer'
import { limits } from '../limits.ts'
import { decompressEntry } from './block-compression.ts'
import type { BlockRecord } from './block-record.ts'
import { WireError } from './error.ts'
import { decodeMessage, encodeMessage, type Message } from './pulsar-fields.ts'
import { schemaVersionHeader } from './schema.ts'

export const propertyFields = { key: [1, 'text', 'required'], value: [2, 'text', 'required'] } as const

const metadataFields = {
  producerName: [1, 'text', 'required'],
  sequenceId: [2, 'long', 'required'],
  publishTime: [3, 'int', 'required'],
  properties: [4, propertyFields, 'repeated'],
  key: [6, 'text'],
  compression: [8, 'int'],
  uncompressedSize: [9, 'int'],
  /** Set only for a batch. */
  count: [11, 'int'],
  eventTime: [12, 'int'],
  encryptionKeys: [13, 'bytes', 'repeated'],
  schemaVersion: [16, 'bytes'],
  isKeyBase64: [17, 'bool'],
  orderingKey: [18, 'bytes'],
  deliverAt: [19, 'int'],
  highestSequenceId: [24, 'long'],
  isNull: [25, 'bool'],
  /** Identifies the message that a chunk belongs to. */
  uuid: [26, 'text'],
  chunks: [27, 'int'],
  chunkedSize: [28, 'int'],
  chunk: [29, 'int'],
} as const

const singleFields = {
  properties: [1, propertyFields, 'repeated'],
  key: [2, 'text'],
  size: [3, 'int', 'required'],
  eventTime: [5, 'int'],
  isKeyBase64: [6, 'bool'],
  orderingKey: [7, 'bytes'],
  sequenceId: [8, 'long'],
  isNull: [9, 'bool'],
} as const

export type EntryMetadata = Message<typeof metadataFields>
export type EntryMessage = Omit<Message<typeof singleFields>, 'size'> & { readonly value: Buffer }

/** Throws `WireError`. */
export function metadataOf(entry: Buffer): EntryMetadata {
  if (entry.length < 4) throw new WireError('a message has no metadata')
  return decodeMessage(metadataFields, entry, 4, 4 + entry.readUInt32BE())
}

/** Returns the number of messages in an entry. Throws `WireError` if the entry cannot have that many. */
export function countOf({ count = 1, compression, uncompressedSize = 0 }: EntryMetadata, entry: Buffer): number {
  const payloadBytes = compression ? uncompressedSize : entry.length
  if (count < 1 || count > Math.min(limits.blockItemsMax, Math.max(1, payloadBytes / 6)))
    throw new WireError(`a batch of ${payloadBytes} bytes cannot have ${count} messages`)
  return count
}

export function encodeEntry(metadata: EntryMetadata, payload: Uint8Array): Buffer {
  const entry = encodeMessage(metadataFields, metadata, 4, payload.length)
  entry.writeUInt32BE(entry.length - 4 - payload.length)
  entry.set(payload, entry.length - payload.length)
  return entry
}

/** Encodes the payload of a batch. */
export function encodeBatch(
  messages: readonly (Pick<BlockRecord, 'key' | 'value'> & Pick<EntryMessage, 'properties'>)[],
): Buffer {
  const parts = messages.flatMap(({ key: bytes, value, properties }) => {
    const isKeyBase64 = bytes !== null && !isUtf8(bytes)
    const key = bytes === null ? undefined : Buffer.from(bytes).toString(isKeyBase64 ? 'base64' : 'utf8')
    const single = { properties, key, isKeyBase64, size: value?.length ?? 0, isNull: value === null }
    const head = encodeMessage(singleFields, single, 4)
    head.writeUInt32BE(head.length - 4)
    return value === null ? [head] : [head, value]
  })
  return Buffer.concat(parts)
}

export function keyOf({ key, isKeyBase64 }: Pick<EntryMessage, 'key' | 'isKeyBase64'>): Buffer | undefined {
  return key === undefined ? undefined : Buffer.from(key, isKeyBase64 ? 'base64' : 'utf8')
}

/** Whether only the consumer's client library can decode the payload. */
export function isOpaque({ encryptionKeys, chunks = 1 }: EntryMetadata): boolean {
  return encryptionKeys !== undefined || chunks > 1
}

/**
 * Decodes the messages of an entry. If the payload is encrypted, a chunk or malformed, returns the payload as a single
 * message, because a stored entry must never stop a reader.
 */
export function messagesOf(entry: Buffer, metadata: EntryMetadata = metadataOf(entry)): EntryMessage[] {
  const payload = entry.subarray(4 + entry.readUInt32BE())
  try {
    if (!isOpaque(metadata)) {
      const value = decompressEntry(metadata.compression ?? 0, payload, metadata.uncompressedSize ?? 0)
      return metadata.count === undefined ? [{ ...metadata, value }] : splitBatch(value, metadata.count)
    }
  } catch (error) {
    if (!(error instanceof WireError)) throw error
  }
  return [{ ...metadata, value: payload }]
}

function splitBatch(payload: Buffer, count: number): EntryMessage[] {
  const messages: EntryMessage[] = []
  for (let at = 0, items = count; messages.length < count; ) {
    if (at + 4 > payload.length) throw new WireError('a batch has too few messages')
    const valueAt = at + 4 + payload.readUInt32BE(at)
    const single = decodeMessage(singleFields, payload, at + 4, valueAt)
    at = valueAt + single.size
    items += single.properties?.length ?? 0
    if (single.size < 0 || at > payload.length) throw new WireError('a message is longer than its batch')
    if (items > limits.blockItemsMax) throw new WireError('a batch has too many messages and properties')
    messages.push(Object.assign(single, { value: payload.subarray(valueAt, at) }))
  }
  return messages
}

/** Presents the messages of an entry as the records of a block whose first offset is `first`. */
export function recordsOfEntry(entry: Buffer, first: number): BlockRecord[] {
  const metadata = metadataOf(entry)
  const { publishTime: time, schemaVersion } = metadata
  const version = schemaVersion?.length === 8 ? String(schemaVersion.readBigInt64BE()) : undefined
  const shared = version === undefined ? [] : [{ key: schemaVersionHeader, value: version }]
  return messagesOf(entry, metadata).map((message, at) => ({
    offset: first + at,
    time,
    key: keyOf(message) ?? null,
    value: message.isNull ? null : message.value,
    headers: [...(message.properties ?? []), ...shared].map(({ key, value }) => [Buffer.from(key), Buffer.from(value)]),
  }))
}
