/** Splits a file or stdin into values: one for each line, or the values of a JSON document that spans several lines. */
import type { CodecName } from '../../node/index.ts'
import { isBlank, isJson, startsJson, valuesOf } from './document.ts'
import { linesOf } from './line.ts'
import { asUtf8 } from './text.ts'

export interface Values {
  values: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  noun: 'line' | 'value'
  isJson?: boolean
}

export interface ValuesRule {
  codec: CodecName | undefined
  bytesMax: number
  file?: string | undefined
  /** False for a pipe or a terminal, where each line is sent as soon as it is complete. */
  isFile?: boolean
}

type Layout = 'text' | 'json' | 'document'

export async function valuesIn(source: AsyncIterable<Buffer>, rule: ValuesRule): Promise<Values> {
  const { codec, bytesMax } = rule
  if (codec === 'bytes') return { values: linesOf(source, { bytesMax, isExact: true }), noun: 'line' }
  const { layout, all } = await detectLayout(asUtf8(source), rule)
  if (layout === 'document') return { values: valuesOf(all, bytesMax), noun: 'value' }
  const lines = linesOf(all, { bytesMax })
  if (layout === 'json') return { values: lines, noun: 'line', isJson: true }
  return { values: rule.isFile ? withoutBlankEnd(lines) : lines, noun: 'line' }
}

/** Editors and spreadsheets leave blank lines at the end of a file. */
async function* withoutBlankEnd(lines: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const blanks: Buffer[] = []
  for await (const line of lines) {
    if (isBlank(line)) blanks.push(Buffer.from(line))
    else {
      if (blanks.length > 0) yield* blanks.splice(0)
      yield line
    }
  }
}

async function detectLayout(
  source: AsyncIterable<Buffer>,
  rule: ValuesRule,
): Promise<{ layout: Layout; all: AsyncIterable<Buffer> }> {
  const iterator = source[Symbol.asyncIterator]()
  let head = Buffer.alloc(0)
  let layout: Layout | undefined
  while (layout === undefined) {
    const { done = false, value } = await iterator.next()
    if (value !== undefined) head = head.length === 0 ? value : Buffer.concat([head, value])
    layout = layoutOf(head, done, rule)
  }
  async function* all() {
    try {
      yield head
      head = Buffer.alloc(0)
      for (let next = await iterator.next(); !next.done; next = await iterator.next()) yield next.value
    } finally {
      await iterator.return?.()
    }
  }
  return { layout, all: all() }
}

/** Returns undefined if more input is needed to decide. */
function layoutOf(head: Buffer, isAll: boolean, { codec, bytesMax, file, isFile }: ValuesRule): Layout | undefined {
  const lines = codec === 'json' ? 'json' : 'text'
  if (codec === 'text') return lines
  const start = head.findIndex((byte) => byte > 32)
  // An empty line that the user types on a terminal is meant to be sent.
  if (start < 0) return isAll || (file === undefined && !isFile && head.length > 0) ? lines : undefined
  const text = head.subarray(start)
  const isArray = text[0] === 0x5b
  if (!isArray && text[0] !== 0x7b) return lines
  const end = endOf(text)
  const isExport = isArray && file !== undefined && /\.json$/i.test(file)
  if (end < 0 && !isAll) return text.length <= bytesMax ? undefined : isExport ? 'document' : lines
  const line = text.toString('utf8', 0, end < 0 ? text.length : end)
  if (!isJson(line)) return isExport || startsJson(line) ? 'document' : lines
  if (!isExport) return 'json'
  // The line is either a whole exported array, or the first of several lines that each hold an array.
  const isMore = end >= 0 && !isBlank(text.subarray(end))
  return isMore ? 'json' : isAll ? 'document' : undefined
}

function endOf(text: Buffer): number {
  const [feed, back] = [text.indexOf('\n'), text.indexOf('\r')]
  return feed < 0 || back < 0 ? Math.max(feed, back) : Math.min(feed, back)
}
