/**
 * Kafka clients can write records whose key or headers do not fit into a batch body, because they are too large or not
 * text. In a WebSocket message, the header carries such keys and headers instead.
 */
import { z } from 'zod'
import { isError } from '../../base/errors.ts'
import type { Headers } from '../../base/types.ts'
import { encodeRecords, type RecordInput, recordSize } from '../../base/wire/body.ts'

/** Each item has the index of a record in the message, its key and its headers. */
export const unusualRecords = z
  .array(z.tuple([z.int().min(0), z.string().nullable(), z.array(z.tuple([z.string(), z.string()]))]))
  .optional()
type Unusual = z.infer<typeof unusualRecords>

export function encodeAnyRecords(
  records: readonly RecordInput[],
  time: number,
): { body: Uint8Array; unusual?: Unusual } {
  try {
    if (records.every(hasTextKey)) return { body: encodeRecords(records, time) }
  } catch (error) {
    if (!isError(error, 'RecordTooLarge')) throw error
  }
  const unusual: Unusual = []
  const usual = records.map((record, at) => {
    if (hasTextKey(record) && isSmallEnough(record)) return record
    unusual.push([at, record.key ?? null, Object.entries(record.headers ?? {})])
    return { value: record.value, time: record.time }
  })
  return { body: encodeRecords(usual, time), unusual }
}

/** Gives the decoded records their unusual keys and headers back. */
export function restoreUnusual(
  records: readonly { key?: string | undefined; headers: Headers }[],
  unusual: Unusual = [],
): void {
  for (const [at, key, headers] of unusual)
    Object.assign(records[at] ?? {}, { key: key ?? undefined, headers: Object.fromEntries(headers) })
}

function hasTextKey({ key }: RecordInput): boolean {
  return key === undefined || key.isWellFormed()
}

function isSmallEnough(record: RecordInput): boolean {
  try {
    recordSize(record)
    return true
  } catch (error) {
    if (!isError(error)) throw error
    return false
  }
}
