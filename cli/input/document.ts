/** Splits JSON that spans lines into records: the elements of an array, or values one after another. */
import { isUtf8 } from 'node:buffer'
import { GrapevineError } from '../../node/index.ts'
import { withoutMark } from './line.ts'
import { notUtf8 } from './text.ts'

const code = (character: string) => character.charCodeAt(0)
const [quote, backslash, comma, space] = [code('"'), code('\\'), code(','), code(' ')]
const [lineFeed, carriageReturn] = [code('\n'), code('\r')]
const behind = 'it comes after the end of the array'

export async function* valuesOf(source: AsyncIterable<Buffer>, bytesMax: number): AsyncGenerator<Buffer> {
  const scanner = new JsonScanner()
  let pieces: Buffer[] = []
  let bytes = 0
  let number = 1
  let isOver = false
  const refusal = (why: string) => notJson(number, scanner.line, why)
  const take = (rest: Buffer) => {
    const json = Buffer.concat([...pieces, rest])
    pieces = []
    bytes = 0
    return withoutMark(json)
  }
  for await (const chunk of source) {
    let start = 0
    for (let at = 0; at < chunk.length; at++) {
      const found = scanner.next(chunk[at] as number)
      if (found === undefined) continue
      if (isOver) throw refusal(behind)
      isOver = found === 'end'
      const json = take(chunk.subarray(start, found === 'value' ? at + 1 : at))
      start = at + 1
      // Blank text is expected before the first element, after a trailing comma, and between values.
      if (isBlank(json) && found !== 'comma') continue
      yield compact(json, refusal)
      number++
    }
    pieces.push(chunk.subarray(start))
    bytes += chunk.length - start
    if (bytes > bytesMax) {
      const sentence = `value ${number} is longer than the ${bytesMax} bytes that a record may have`
      throw new GrapevineError('RecordTooLarge', sentence, { bytes, limitBytes: bytesMax })
    }
  }
  const rest = take(Buffer.alloc(0))
  if (scanner.isOpen) throw refusal('the input ends in the middle')
  if (isBlank(rest)) return
  if (isOver) throw refusal(behind)
  yield compact(rest, refusal)
}

/** Tracks brackets and strings, and reports the byte at which a record ends. */
class JsonScanner {
  isArray: boolean | undefined
  /** The line of the last byte that was not a line end. */
  line = 1
  #lineEnds = 0
  #last = 0
  #depth = 0
  #isText = false
  #isEscaped = false

  get isOpen(): boolean {
    return this.#depth > 0
  }

  /**
   * Returns `comma` or `end` if an array element ended before this byte, and `value` if a top-level value ends here.
   */
  next(byte: number): 'begin' | 'comma' | 'end' | 'value' | undefined {
    if (byte === carriageReturn || (byte === lineFeed && this.#last !== carriageReturn)) this.#lineEnds++
    else if (byte !== lineFeed) this.line = this.#lineEnds + 1
    this.#last = byte
    if (this.#isText) {
      if (this.#isEscaped) this.#isEscaped = false
      else if (byte === backslash) this.#isEscaped = true
      else if (byte === quote) this.#isText = false
      return undefined
    }
    if (byte === quote) this.#isText = true
    else if (byte === comma) return this.isArray && this.#depth === 1 ? 'comma' : undefined
    // `[` and `{` differ only in bit 5, and so do `]` and `}`.
    else if ((byte | 32) === 0x7b) {
      this.#depth++
      if (this.isArray !== undefined) return undefined
      this.isArray = byte === 0x5b
      return this.isArray ? 'begin' : undefined
    } else if ((byte | 32) === 0x7d) {
      if (--this.#depth === 0) return this.isArray ? 'end' : 'value'
    } else if (this.#depth === 0 && !this.isArray && (byte === lineFeed || byte === carriageReturn)) return 'value'
    return undefined
  }
}

/** Removes whitespace between tokens, so that the same data gives the same record. Numbers keep all their digits. */
function compact(json: Buffer, refusal: (why: string) => Error): Buffer {
  if (!isUtf8(json)) throw refusal(notUtf8)
  if (isBlank(json)) throw refusal('there is nothing before its comma')
  try {
    JSON.parse(json.toString())
  } catch (error) {
    throw refusal(
      trailingCommaIn(json.toString()) < 0 ? (error as Error).message : 'it has a comma before a closing bracket',
    )
  }
  const short = Buffer.allocUnsafe(json.length)
  let length = 0
  let isText = false
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] as number
    if (byte === quote) isText = !isText
    else if (!isText && byte <= space) continue
    short[length++] = byte
    if (byte === backslash) short[length++] = json[++at] as number
  }
  return short.subarray(0, length)
}

/**
 * Whether `line` is the start of a JSON value that continues on later lines. Such a line parses once its open brackets
 * are closed.
 */
export function startsJson(line: string): boolean {
  const ends: string[] = []
  for (const [part] of line.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]/g)) {
    if (part === '[') ends.unshift(']')
    else if (part === '{') ends.unshift('}')
    else if (part === ']' || part === '}') ends.shift()
  }
  const whole = line.trimEnd().replace(/,$/, '').replace(/:$/, ':0') + ends.join('')
  return ends.length > 0 && isJson(whole)
}

/** The position of the first comma before a closing bracket, or -1. */
export function trailingCommaIn(json: string): number {
  for (const { 0: part, index } of json.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|,(?=\s*[\]}])/g))
    if (part === ',') return index
  return -1
}

/** Like `JSON.parse`, but a number that would lose digits, such as a 64-bit id, is returned as a string. */
export function parseExactly(json: string, isExact: (field: string) => boolean = () => true): unknown {
  const long = /[\d.]{16}/
  if (!long.test(json)) return JSON.parse(json)
  return JSON.parse(json, (field, value, context?: { source?: string }) => {
    const source = context?.source ?? ''
    const isRounded =
      typeof value === 'number' && long.test(source) && !(Number.isSafeInteger(value) && String(value) === source)
    return isRounded && isExact(field) ? source : value
  })
}

/** Blanks the comments of JSON, as editors allow them, and keeps its lines. Returns other text as it is. */
export function withoutJsonComments(text: string): string {
  if (!/^\s*[{/]/.test(text)) return text
  const parts = /"[^"\\]*(?:\\.[^"\\]*)*"|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|,(?=\s*[\]}])/g
  const blank = (part: string) => (part[0] === '"' ? part : part.replace(/./g, ' '))
  // The second pass finds the trailing commas that a comment has followed.
  const json = text.replace(parts, blank).replace(parts, blank)
  return isJson(json) || /^\s*\/[/*]/.test(text) ? json : text
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    // `JSON.parse` throws only for invalid JSON.
    return false
  }
}

export function isBlank(text: Uint8Array): boolean {
  return text.every((byte) => byte <= space)
}

function notJson(number: number, line: number, why: string): GrapevineError<'CodecFailed'> {
  const sentence = `value ${number} of the JSON, which ends in line ${line}, cannot be read: ${why}. If the input is not JSON, --codec text sends its lines`
  return new GrapevineError('CodecFailed', sentence, { codec: 'json' })
}
