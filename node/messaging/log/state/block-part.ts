/**
 * Presents the records of a block to readers that expect text keys and headers, and converts in the other direction.
 */
import { isUtf8 } from 'node:buffer'
import type { CodecName, Headers } from '../../../base/types.ts'
import type { BlockRecord } from '../../../base/wire/block-record.ts'
import { buffer } from '../../../base/wire/bytes.ts'
import { isRemoval } from '../../topic/compaction-scan.ts'
import type { KeptPart } from './log-part.ts'

const empty = new Uint8Array(0)

/** Returns a part with these records. `next` is the offset at which a reader continues afterwards. */
export function partOfRecords(exact: readonly BlockRecord[], next: number): KeptPart {
  const recordAt = (at: number) => exact[at] as BlockRecord
  return {
    records: {
      value: (at) => recordAt(at).value ?? empty,
      key: (at) => keyTextOf(recordAt(at).key),
      headers: (at) => headersOf(recordAt(at)),
      timeDelta: () => 0,
    },
    exact,
    count: exact.length,
    next,
    seq: 0,
    offsetOf: (at) => recordAt(at).offset,
    timeOf: (at) => recordAt(at).time,
    indexFrom: (from) => {
      const at = exact.findIndex(({ offset }) => offset >= from)
      return at < 0 ? exact.length : at
    },
  }
}

/**
 * Returns a record of any part in the form of a block's record. `tombstones` is the codec of a compacted log. A value
 * that is a tombstone in that codec becomes null.
 */
export function exactRecordOf(part: KeptPart, at: number, tombstones: CodecName | undefined): BlockRecord {
  const exact = part.exact?.[at]
  if (exact !== undefined) return exact
  const [key, value] = [part.records.key(at), part.records.value(at)]
  return {
    offset: part.offsetOf(at),
    time: part.timeOf(at),
    key: key === undefined ? null : Buffer.from(key),
    value: key !== undefined && tombstones !== undefined && isRemoval(value, tombstones) ? null : value,
    headers: Object.entries(part.records.headers(at)).map(([name, text]) => [Buffer.from(name), Buffer.from(text)]),
  }
}

/**
 * Converts a key to text, so that different keys have different texts. In a key that is not UTF-8, each byte from 128
 * on becomes a lone surrogate from U+DC80 on, as in Python's `surrogateescape`.
 */
export function keyTextOf(key: Uint8Array | null): string | undefined {
  if (key === null) return undefined
  const bytes = buffer(key)
  if (isUtf8(bytes)) return bytes.toString()
  return bytes.toString('latin1').replace(/[\x80-\xff]/g, (char) => String.fromCharCode(0xdc00 + char.charCodeAt(0)))
}

/** The inverse of `keyTextOf`. */
export function keyBytesOf(text: string): Buffer {
  // Latin-1 keeps the low byte of each character, which restores the bytes that became surrogates.
  return Buffer.from(text, text.isWellFormed() ? 'utf8' : 'latin1')
}

/** Of several headers with the same name, the last one wins. A null value becomes an empty text. */
function headersOf({ headers }: BlockRecord): Headers {
  return Object.fromEntries(headers.map((header) => header.map((bytes) => buffer(bytes ?? empty).toString())))
}
