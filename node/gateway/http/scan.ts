/**
 * Scans a topic, or one partition of a log, for records that match a filter. A scan stops at a time limit or a record
 * limit. The result says where the next scan should continue.
 */
import { isUtf8 } from 'node:buffer'
import { limits } from '../../base/limits.ts'
import type { Message, StartPosition } from '../../base/types.ts'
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

export interface Source<R extends Scanned, Shown> extends Range {
  /** The time at which the scan stops, in ms since 1970. */
  deadline: number
  /** The average size of a record, if it is known. */
  recordBytes?: number
  /** Reads until `visit` returns false or no more records arrive. */
  read(from: StartPosition, visit: (record: R) => boolean): Promise<void>
  show(record: R): Shown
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
  return query.order === 'newest' ? scanBackwards(source, query) : scanForwards(source, query)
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
  await source.read(offset ?? (time === undefined ? 'earliest' : new Date(time)), (record) => {
    found.next = record.offset + 1
    found.looked++
    found.lookedTo = record.time
    if (isWanted(record)) found.records.push(source.show(record))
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
    let isCut = false
    let oldest: number | undefined
    await source.read(start, (record) => {
      if (record.offset >= end) return false
      oldest ??= record.time
      found.looked++
      if (isWanted(record)) matches.push(source.show(record))
      if (matches.length > room) {
        matches.shift()
        isCut = true
      }
      return record.offset + 1 < end
    })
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

function filterOf({ key, header, text }: ScanQuery): (record: Scanned) => boolean {
  const [, name = '', value] = /^([^=]*)(?:=(.*))?$/s.exec(header ?? '') ?? []
  const part = text === undefined ? undefined : Buffer.from(text)
  return (record) => {
    if (key !== undefined && record.key !== key) return false
    if (header !== undefined && !Object.hasOwn(record.headers, name)) return false
    if (value !== undefined && record.headers[name] !== value) return false
    const { buffer, byteOffset, byteLength } = record.value
    return part === undefined || Buffer.from(buffer, byteOffset, byteLength).includes(part)
  }
}

export function shownValueOf(value: Uint8Array): ShownValue {
  const part = value.subarray(0, limits.apiShownBytes)
  const encoding = isUtf8(value) ? 'text' : 'base64'
  const text =
    encoding === 'text' ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(part, { stream: true }) : base64Of(part)
  return { value: text, encoding, bytes: value.length }
}
