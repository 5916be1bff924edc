/**
 * Compaction keeps records, not blocks. A record from a Pulsar entry therefore takes along the metadata that only
 * Pulsar's consumers need. An entry that only they can decode takes along all of its metadata.
 */
import { entryIn, recordsOfBlock } from './block.ts'
import type { BlockRecord } from './block-record.ts'
import { buffer } from './bytes.ts'
import { WireError } from './error.ts'
import { type EntryMetadata, encodeEntry, isOpaque, messagesOf, metadataOf } from './pulsar-entry.ts'

/** The value is the beginning of an entry, up to its payload, in Base64. */
const headerName = Buffer.from('grapevine-pulsar-metadata')
const nothing = new Uint8Array(0)

/** Like `recordsOfBlock`, for compaction. */
export function recordsToKeep(block: Uint8Array, first: number): BlockRecord[] {
  const [records, entry] = [recordsOfBlock(block, first), entryIn(block)?.entry]
  if (entry === undefined) return records
  const metadata = metadataOf(entry)
  if (isOpaque(metadata)) {
    const head = entry.subarray(0, 4 + entry.readUInt32BE())
    return records.map((record) => withHead({ ...record, key: opaqueKeyOf(record, metadata) }, head))
  }
  const { deliverAt } = metadata
  const messages = messagesOf(entry, metadata)
  return records.map((record, at) => {
    const { eventTime, orderingKey } = messages[at] ?? {}
    if (!deliverAt && !eventTime && !orderingKey) return record
    const kept = { producerName: '', sequenceId: 0, publishTime: 0, deliverAt, eventTime, orderingKey }
    return withHead(record, encodeEntry(kept, nothing))
  })
}

/** Returns what a record has taken along. Any producer can set the header, so a malformed value is ignored. */
export function keptIn({ headers }: BlockRecord): { head: Buffer; metadata: EntryMetadata } | undefined {
  const value = headers.findLast(([name]) => headerName.equals(name))?.[1]
  if (!value) return undefined
  const head = Buffer.from(buffer(value).toString('latin1'), 'base64')
  try {
    return { head, metadata: metadataOf(head) }
  } catch (error) {
    if (!(error instanceof WireError)) throw error
    return undefined
  }
}

/** Nothing may replace an encrypted batch, whose keys are unknown. A chunk must not replace the one before it. */
function opaqueKeyOf(
  { key, offset }: BlockRecord,
  { count = 1, chunk = 0, chunks = 1 }: EntryMetadata,
): BlockRecord['key'] {
  if (count > 1) return Buffer.from(`\0batch ${offset}`)
  return key === null || chunk >= chunks - 1 ? key : Buffer.concat([key, Buffer.from(`\0chunk ${chunk}`)])
}

function withHead(record: BlockRecord, head: Buffer): BlockRecord {
  return { ...record, headers: [...record.headers, [headerName, Buffer.from(head.toString('base64'))]] }
}
