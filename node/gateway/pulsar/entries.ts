/** Turns a loan into the entries that a Pulsar consumer receives. */

import { isUtf8 } from 'node:buffer'
import { limits } from '../../base/limits.ts'
import { ownPrefix } from '../../base/message/headers.ts'
import { entryIn } from '../../base/wire/block.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { type EntryMetadata, encodeEntry, isOpaque } from '../../base/wire/pulsar-entry.ts'
import { keptIn } from '../../base/wire/pulsar-kept.ts'
import { schemaVersionHeader } from '../../base/wire/schema.ts'
import type { Loan } from '../../broker/log-groups.ts'
import { type Entry, withChecksum } from './frames.ts'
import { forPulsarConsumer } from './schemas.ts'
import { versionBytesOf } from './session.ts'
import type { Topic } from './topics.ts'

/** With `hasSchema`, a value that a Kafka client wrote with Confluent's framing is converted for the consumer. */
export function entriesOf(
  topic: Topic,
  { content }: Loan,
  hasSchema: boolean,
  bytesMax: number,
): Entry[] | Promise<Entry[]> {
  if (content instanceof Uint8Array) return [entryIn(content) as Entry]
  const converting = hasSchema && content.value !== null ? forPulsarConsumer(topic, content.value) : undefined
  if (converting === undefined) return entriesOfRecord(content, bytesMax)
  return converting.then((found) =>
    entriesOfRecord(found ? { ...content, value: found.payload } : content, bytesMax, found?.version),
  )
}

/** A record of another protocol becomes a message without a batch. If the record is too large, it is sent in chunks. */
function entriesOfRecord(record: BlockRecord, bytesMax: number, version?: number): Entry[] {
  const { offset, time, key, value, headers } = record
  const [kept, payload] = [keptIn(record), value ?? new Uint8Array(0)]
  if (kept !== undefined && isOpaque(kept.metadata)) {
    const original = Buffer.concat([kept.head, payload])
    if (original.length <= bytesMax + limits.pulsarFramePaddingBytes) return [withChecksum(original)]
  }
  const { eventTime, orderingKey, deliverAt } = kept?.metadata ?? {}
  const all = new Map(
    headers.map(([name, its]) => [buffer(name).toString(), its === null ? '' : buffer(its).toString()]),
  )
  const stored = all.get(schemaVersionHeader) ?? ''
  const schemaVersion = version ?? (/^\d{1,9}$/.test(stored) ? Number(stored) : undefined)
  const isKeyBase64 = key !== null && !isUtf8(key)
  const metadata: EntryMetadata = {
    producerName: 'grapevine',
    sequenceId: offset,
    publishTime: Math.max(0, Math.floor(time)),
    properties: [...all].flatMap(([name, text]) => (name.startsWith(ownPrefix) ? [] : { key: name, value: text })),
    key: key === null ? undefined : buffer(key).toString(isKeyBase64 ? 'base64' : 'utf8'),
    uncompressedSize: value?.length ?? 0,
    schemaVersion: schemaVersion === undefined ? undefined : versionBytesOf(schemaVersion),
    isKeyBase64: isKeyBase64 || undefined,
    isNull: value === null || undefined,
    ...{ eventTime, orderingKey, deliverAt },
  }
  const whole = encodeEntry(metadata, payload)
  if (whole.length <= bytesMax) return [withChecksum(whole)]
  const chunkBytes = Math.floor(bytesMax / 2)
  const shared = {
    ...metadata,
    uuid: `grapevine-${offset}`,
    chunks: Math.ceil(payload.length / chunkBytes),
    chunkedSize: payload.length,
  }
  return Array.from({ length: Math.max(1, shared.chunks) }, (_, chunk) =>
    withChecksum(encodeEntry({ ...shared, chunk }, payload.subarray(chunk * chunkBytes, (chunk + 1) * chunkBytes))),
  )
}
