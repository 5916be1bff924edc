/** Decodes the files that people save: UTF-8, or UTF-16 with a byte order mark, which Windows programs write. */

/** The message names the encoding, and says what to do. */
export class EncodingError extends Error {}

/** Returns the text of a whole file, without its byte order mark. Throws `EncodingError`. */
export function textOf(bytes: Buffer): string {
  const encoding = encodingOf(bytes)
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch (cause) {
    throw new EncodingError(`it is not ${encoding.toUpperCase()}, so save it as UTF-8`, { cause })
  }
}

/** Reads the byte order mark. Throws `EncodingError` for the encodings whose zero bytes would pass for UTF-8. */
export function encodingOf(head: Buffer): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const mark = head.toString('hex', 0, 4)
  if (mark === 'fffe0000' || mark === '0000feff') throw new EncodingError('it is UTF-32, so save it as UTF-8')
  if (mark.startsWith('fffe')) return 'utf-16le'
  if (mark.startsWith('feff')) return 'utf-16be'
  if (!/^((..00)+|(00..)+)$/.test(mark)) return 'utf-8'
  throw new EncodingError('it is UTF-16 or UTF-32 without a byte order mark, so save it as UTF-8')
}
