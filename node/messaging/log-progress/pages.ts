/**
 * A register is too small for all gaps of a shared group, so its finished ranges are stored in pages. The register
 * `done/PAGE/GROUP` has the ranges that begin within one page of offsets, however far they reach:
 *
 *   page = generation | (distance from the previous range's end | length) …    (all varints)
 */
import { varintSize, writeVarint } from '../../base/wire/varint.ts'
import type { OffsetRange, OffsetSet } from './offset-set.ts'

/** A page takes at most one byte for each offset, so it fits `limits.logRegisterBytesMax`. */
const pageSpan = 60_000

export function pageOf(offset: number): number {
  return Math.floor(offset / pageSpan)
}

export function pageNameOf(group: string, page: number): string {
  return `done/${page}/${group}`
}

export function pagesIn(registers: Iterable<string>, group: string): number[] {
  const pages = [...registers].map((name) => [name, Number(name.split('/', 2)[1])] as const)
  return pages.filter(([name, page]) => name === pageNameOf(group, page)).map(([, page]) => page)
}

/** Returns no bytes if the page has no ranges. Writing that value deletes the register. */
export function encodePage(done: OffsetSet, page: number, generation: number): Uint8Array {
  const numbers = [generation]
  let end = page * pageSpan
  for (const [start] of done.ranges(end, end + pageSpan)) {
    const [from, to] = done.rangeAround(start) as OffsetRange
    if (from < start) continue
    numbers.push(from - end, to - from)
    end = to
  }
  if (numbers.length === 1) return new Uint8Array(0)
  const bytes = new Uint8Array(numbers.reduce((sum, number) => sum + varintSize(number), 0))
  let at = 0
  for (const number of numbers) at = writeVarint(bytes, at, number)
  return bytes
}

/** Returns no ranges if the page is from another generation of the group. */
export function decodePage(bytes: Uint8Array, page: number, generation: number): OffsetRange[] {
  const numbers: number[] = []
  let [value, scale] = [0, 1]
  for (const byte of bytes) {
    value += (byte & 127) * scale
    scale *= 128
    if (byte >= 128) continue
    numbers.push(value)
    ;[value, scale] = [0, 1]
  }
  const ranges: OffsetRange[] = []
  for (let at = 1, end = page * pageSpan; numbers[0] === generation && at + 1 < numbers.length; at += 2) {
    const from = end + (numbers[at] as number)
    end = from + (numbers[at + 1] as number)
    ranges.push([from, end])
  }
  return ranges
}
