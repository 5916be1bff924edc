/** Converts between the records of a block and the public `RawRecord`, whose header names are text. */
import type { RawLogRecord, RawRecord } from '../types.ts'
import type { BlockRecord } from './block-record.ts'
import { buffer } from './bytes.ts'

export function rawRecordOf({ headers, ...rest }: BlockRecord, partition: number): RawLogRecord {
  return { partition, ...rest, headers: headers.map(([name, value]) => [buffer(name).toString(), value]) }
}

export function blockRecordOf({ time, key, value, headers }: RawRecord, offset: number): BlockRecord {
  return { offset, time, key, value, headers: headers.map(([name, its]) => [Buffer.from(name), its]) }
}

/** Returns an upper bound for the bytes that the record takes in a block. */
export function rawSizeOf({ key, value, headers }: RawRecord): number {
  const ofHeaders = headers.reduce((sum, [name, its]) => sum + 10 + Buffer.byteLength(name) + (its?.length ?? 0), 0)
  return 36 + (key?.length ?? 0) + (value?.length ?? 0) + ofHeaders
}
