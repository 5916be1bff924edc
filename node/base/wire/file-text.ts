/** Decodes the files that people save. Windows programs often write a byte order mark, and some save UTF-16. */

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/** The text of a whole file, without its byte order mark. Throws if it is neither UTF-8 nor UTF-16. */
export function textOf(bytes: Buffer): string {
  return new TextDecoder(encodingOf(bytes) ?? 'utf-8', { fatal: true }).decode(bytes)
}

/**
 * Detects the encoding, or returns undefined if it needs more bytes. Without a byte order mark, two ASCII characters of
 * two bytes each indicate UTF-16.
 */
export function encodingOf(head: Buffer): Encoding | undefined {
  const mark = head.toString('latin1', 0, 2)
  if (mark === '\xff\xfe') return 'utf-16le'
  if (mark === '\xfe\xff') return 'utf-16be'
  const kinds = [...head.subarray(0, 4)].map((byte) => (byte === 0 ? '0' : isAscii(byte) ? 'a' : '-')).join('')
  if (kinds === 'a0a0') return 'utf-16le'
  if (kinds === '0a0a') return 'utf-16be'
  if (mark === '\n' || mark === '\r') return 'utf-8'
  const isCut = mark === '\xff' || mark === '\xfe' || mark === '\xef' || (mark === '\xef\xbb' && head.length === 2)
  return isCut || 'a0a0'.startsWith(kinds) || '0a0a'.startsWith(kinds) ? undefined : 'utf-8'
}

function isAscii(byte: number): boolean {
  return (byte >= 0x20 && byte < 0x7f) || byte === 9 || byte === 10 || byte === 13
}
