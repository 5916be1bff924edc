/** UTF-8 for keys and headers. Most are short ASCII, for which a loop is several times faster than a native call. */
import { WireError } from './error.ts'

const shortLength = 64
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Returns the encoded length. A lone surrogate counts as the replacement character that is written in its place. */
export function utf8Length(text: string): number {
  return isShortAscii(text) ? text.length : Buffer.byteLength(text, 'utf8')
}

/** Writes `text`, whose `utf8Length` is `length`. Returns the position after the text. */
export function writeUtf8(into: Buffer, text: string, at: number, length: number): number {
  if (length === text.length && length <= shortLength) {
    for (let i = 0; i < length; i++) into[at + i] = text.charCodeAt(i)
  } else {
    into.write(text, at, length, 'utf8')
  }
  return at + length
}

/**
 * Recently read short texts, by their hashes. Header names and many values repeat. Finding such a text is faster than
 * creating it, and V8 need not hash it again to use it as a key.
 */
const recent = new Array<string>(1_024).fill('')

/** Returns undefined unless the bytes are ASCII. */
export function readAscii(from: Buffer, start: number, end: number): string | undefined {
  let hash = 0
  for (let at = start; at < end; at++) {
    const byte = from[at] as number
    if (byte >= 0x80) return undefined
    hash = (Math.imul(hash, 31) + byte) | 0
  }
  if (end - start > shortLength) return from.toString('latin1', start, end)
  const place = hash & (recent.length - 1)
  const known = recent[place] as string
  let isSame = known.length === end - start
  for (let i = 0; isSame && i < known.length; i++) isSame = known.charCodeAt(i) === from[start + i]
  if (!isSame) recent[place] = from.toString('latin1', start, end)
  return recent[place]
}

/** Throws `WireError` for invalid UTF-8, so that two different keys never decode to the same string. */
export function readUtf8(from: Buffer, start: number, end: number): string {
  const ascii = readAscii(from, start, end)
  if (ascii !== undefined) return ascii
  try {
    return decoder.decode(from.subarray(start, end))
  } catch (cause) {
    throw new WireError('a string is not UTF-8', { cause })
  }
}

/** Throws as `readUtf8` does, but creates no string for ASCII. */
export function checkUtf8(from: Buffer, start: number, end: number): void {
  let bits = 0
  for (let at = start; at < end; at++) bits |= from[at] as number
  if (bits >= 0x80) readUtf8(from, start, end)
}

function isShortAscii(text: string): boolean {
  if (text.length > shortLength) return false
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) >= 0x80) return false
  return true
}
