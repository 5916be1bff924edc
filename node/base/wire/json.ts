import type { z } from 'zod'
import { limits } from '../limits.ts'
import { buffer } from './bytes.ts'

/** Returns undefined unless `source` is JSON. With a `shape`, the value must also match that shape. */
export function jsonOf<T = unknown>(source: string | Uint8Array | undefined, shape?: z.ZodType<T>): T | undefined {
  if (source === undefined) return undefined
  try {
    const value = JSON.parse(typeof source === 'string' ? source : buffer(source).toString())
    return shape === undefined ? value : shape.safeParse(value).data
  } catch {
    // The text is not JSON, or is nested too deeply to check.
    return undefined
  }
}

const [quote, backslash, comma, openBrace, openBracket] = Buffer.from('"\\,{[')

/**
 * Parses what a client or a site has sent. Counts the values first, because three bytes of JSON can take sixty bytes of
 * memory. Throws `SyntaxError`.
 */
export function parseCounted(text: string, reviver?: (name: string, value: unknown) => unknown): unknown {
  if (!isWithinCount(text)) throw new SyntaxError(`the JSON has more than ${limits.jsonValuesMax} values`)
  return JSON.parse(text, reviver)
}

export function isWithinCount(text: string): boolean {
  if (text.length <= limits.jsonValuesMax) return true
  let values = 0
  let isInString = false
  for (let at = 0; at < text.length; at++) {
    const char = text.charCodeAt(at)
    if (char === quote) isInString = !isInString
    else if (isInString) at += Number(char === backslash)
    else if (char === comma || char === openBrace || char === openBracket) values++
  }
  return values <= limits.jsonValuesMax
}

/** Like `jsonOf`, and also returns undefined if the text has too many values. */
export function countedJsonOf(text: string): unknown {
  try {
    return parseCounted(text)
  } catch {
    // The caller reports malformed input in its own words.
    return undefined
  }
}
