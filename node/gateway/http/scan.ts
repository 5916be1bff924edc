/**
 * Scans a topic, or one partition of a log, for records that match a filter. A scan stops at a time limit or a record
 * limit. The result says where the next scan should continue.
 */
import { isUtf8 } from 'node:buffer'
import { limits } from '../../base/limits.ts'
import type { Message, Peer, StartPosition } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { framedIdOf, schemaVersionHeader } from '../../base/wire/schema.ts'
import type { ScanQuery } from './api/topic.ts'
import { base64Of } from './value.ts'

type Scanned = Pick<Message<Uint8Array>, 'value' | 'key' | 'headers' | 'offset' | 'time'>

/**
 * A record's value for display. `value` has at most the first `limits.apiShownBytes` bytes, and `bytes` is the size of
 * the whole value.
 */
export interface ShownValue {
  value: string
  encoding: 'text' | 'base64'
  bytes: number
}

export interface Range {
  startOffset: number
  endOffset: number
}

export interface Found<Shown> {
  records: Shown[]
  /**
   * Where the next page starts. Pass this as `offset` in the next query, or as `before` if the order is `newest`.
   * Undefined if no record is left.
   */
  next?: number
  /**
   * `looked` is the number of records that were scanned, and `lookedTo` is the timestamp of the last scanned record.
   */
  looked: number
  lookedTo?: number
}

/** `decoded` is the JSON that the record's schema makes of its value. */
export type Visit<R> = (record: R, decoded?: string | null) => boolean

/** Resolves with the JSON of each record that names a schema. Returns undefined if there is nothing to decode. */
export type Decode = (records: readonly Scanned[]) => Promise<(string | null)[]> | undefined

/** A search for text also looks at decoded values, because those are what the user sees. */
export function decoderOf(peer: Peer, storedName: string, { text }: ScanQuery): Decode {
  const namesSchema = ({ value, headers }: Scanned): boolean =>
    Boolean(framedIdOf(value)) || schemaVersionHeader in headers
  return (records) => {
    if (text === undefined || !records.some(namesSchema)) return undefined
    const values = records.map(({ value, headers }) => ({ value, headers }))
    return peer.schemas({ namespace: namespaceOf(storedName) }).decode(nameOf(storedName), values)
  }
}

export interface Source<R extends Scanned, Shown> extends Range {
  /** The time at which the scan stops, in ms since 1970. */
  deadline: number
  /** The average size of a record, if it is known. */
  recordBytes?: number
  /** Reads until `visit` returns false or no more records arrive. */
  read(from: StartPosition, visit: Visit<R>): Promise<void>
  show(record: R, value: ShownValue): Shown
}

/**
 * Records can only be read forwards, so a backward scan steps back one window at a time, and reads each window
 * forwards. These two constants limit the size of a window.
 */
const windowRecords = 10_000
const windowBytes = 16 * 1024 * 1024

export function scan<R extends Scanned, Shown extends Pick<Scanned, 'offset' | 'time'>>(
  source: Source<R, Shown>,
  query: ScanQuery,
): Promise<Found<Shown>> {
  const limited = query.whole ? { ...query, max: 1 } : query
  return query.order === 'newest' ? scanBackwards(source, limited) : scanForwards(source, limited)
}

/** Adds the range of stored offsets to a result, and removes `next` if it lies outside that range. */
export function withRange<Shown>(found: Found<Shown>, { startOffset, endOffset }: Range): Found<Shown> & Range {
  const { next, ...rest } = found
  const isOver = next === undefined || next <= startOffset || next >= endOffset
  return { ...(isOver ? rest : found), startOffset, endOffset }
}

async function scanForwards<R extends Scanned, Shown>(source: Source<R, Shown>, query: ScanQuery) {
  const { endOffset, deadline } = source
  const { offset, time, max } = query
  const isWanted = filterOf(query)
  const found: Found<Shown> = { records: [], looked: 0 }
  if ((offset ?? 0) >= endOffset) return found
  await source.read(offset ?? (time === undefined ? 'earliest' : new Date(time)), (record, decoded) => {
    found.next = record.offset + 1
    found.looked++
    found.lookedTo = record.time
    if (isWanted(record, decoded)) found.records.push(source.show(record, shownValueOf(record.value, query)))
    const isOver = found.records.length >= max || found.looked >= limits.apiLookedMax || found.next >= endOffset
    return !isOver && Date.now() < deadline
  })
  return found
}

async function scanBackwards<R extends Scanned, Shown extends Pick<Scanned, 'offset' | 'time'>>(
  source: Source<R, Shown>,
  query: ScanQuery,
): Promise<Found<Shown>> {
  const { startOffset, endOffset, deadline, recordBytes = 1 } = source
  const { before = Number.POSITIVE_INFINITY, max } = query
  const isWanted = filterOf(query)
  const found: Found<Shown> = { records: [], looked: 0 }
  const isFiltered = [query.key, query.header, query.text].some((each) => each !== undefined)
  let window = Math.min(isFiltered ? windowRecords : max, Math.max(1, Math.floor(windowBytes / recordBytes)))
  let end = Math.min(before, endOffset)
  while (end > startOffset && found.records.length < max && found.looked < limits.apiLookedMax) {
    if (found.looked > 0 && Date.now() >= deadline) break
    const start = Math.max(startOffset, end - window)
    const room = max - found.records.length
    const matches: Shown[] = []
    /** For each match, the records of this window that come before it. */
    const passed: number[] = []
    let looked = 0
    let isCut = false
    let oldest: number | undefined
    await source.read(start, (record, decoded) => {
      if (record.offset >= end) return false
      oldest ??= record.time
      if (isWanted(record, decoded)) {
        matches.push(source.show(record, shownValueOf(record.value, query)))
        passed.push(looked)
      }
      looked++
      if (matches.length > room) {
        matches.shift()
        passed.shift()
        isCut = true
      }
      return record.offset + 1 < end
    })
    // The next page looks at the records before the oldest match again.
    found.looked += looked - (isCut ? (passed[0] ?? 0) : 0)
    found.records.push(...matches.reverse())
    end = isCut ? (found.records.at(-1)?.offset ?? start) : start
    const lookedTo = isCut ? found.records.at(-1)?.time : oldest
    if (lookedTo !== undefined) found.lookedTo = lookedTo
    // The scanned range had no records. Double the size of the next range, because compaction can leave long gaps
    // between offsets.
    else window = Math.min(2 * window, limits.apiLookedMax)
  }
  return { ...found, next: end }
}

function filterOf({ key, header, text }: ScanQuery): Visit<Scanned> {
  const [, name = '', value] = /^([^=]*)(?:=(.*))?$/s.exec(header ?? '') ?? []
  const part = text === undefined ? undefined : Buffer.from(text)
  return (record, decoded) => {
    if (key !== undefined && record.key !== key) return false
    if (header !== undefined && !Object.hasOwn(record.headers, name)) return false
    if (value !== undefined && record.headers[name] !== value) return false
    if (text !== undefined && decoded?.includes(text)) return true
    const { buffer, byteOffset, byteLength } = record.value
    return part === undefined || Buffer.from(buffer, byteOffset, byteLength).includes(part)
  }
}

function shownValueOf(value: Uint8Array, { whole }: ScanQuery): ShownValue {
  const part = whole ? value : value.subarray(0, limits.apiShownBytes)
  const encoding = isUtf8(value) ? 'text' : 'base64'
  const text =
    encoding === 'text' ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(part, { stream: true }) : base64Of(part)
  return { value: text, encoding, bytes: value.length }
}
