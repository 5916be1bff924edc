import { GrapevineError } from '../../node/index.ts'

export interface LineOptions {
  bytesMax: number
  /**
   * If true, only `\n` ends a line, and a byte order mark is kept. By default `\r\n` and `\r` also end a line, and the
   * mark is removed.
   */
  isExact?: boolean
}

const [lineFeed, carriageReturn] = [10, 13]
const mark = Buffer.from('\ufeff')

/**
 * Yields lines without their line endings. A line is a view of the chunk, so use it before requesting the next line.
 */
export async function* linesOf(
  source: AsyncIterable<Buffer>,
  { bytesMax, isExact = false }: LineOptions,
): AsyncGenerator<Buffer> {
  let pieces: Buffer[] = []
  let bytes = 0
  let number = 1
  let isAfterReturn = false
  const lineOf = (rest: Buffer) => {
    const line = pieces.length === 0 ? rest : Buffer.concat([...pieces, rest])
    pieces = []
    bytes = 0
    number++
    return isExact ? line : withoutMark(line)
  }
  for await (const chunk of source) {
    if (chunk.length === 0) continue
    // Skips the `\n` of a `\r\n` that was split between chunks. The line was already yielded at the `\r`, because the
    // next chunk may take long to arrive.
    let start = isAfterReturn && chunk[0] === lineFeed ? 1 : 0
    let feed = chunk.indexOf(lineFeed, start)
    let back = isExact ? -1 : chunk.indexOf(carriageReturn, start)
    while (feed >= 0 || back >= 0) {
      const end = feed < 0 || (back >= 0 && back < feed) ? back : feed
      yield lineOf(chunk.subarray(start, end))
      start = end === back && feed === back + 1 ? feed + 1 : end + 1
      if (feed >= 0 && feed < start) feed = chunk.indexOf(lineFeed, start)
      if (back >= 0 && back < start) back = chunk.indexOf(carriageReturn, start)
    }
    isAfterReturn = !isExact && chunk.at(-1) === carriageReturn
    if (start === chunk.length) continue
    pieces.push(chunk.subarray(start))
    bytes += chunk.length - start
    if (bytes > bytesMax) {
      const sentence = `line ${number} is longer than the ${bytesMax} bytes that a record may have`
      throw new GrapevineError('RecordTooLarge', sentence, { bytes, limitBytes: bytesMax })
    }
  }
  const last = lineOf(Buffer.alloc(0))
  if (last.length > 0) yield last
}

/** Windows programs start files with a byte order mark. In concatenated files, the mark can precede any line. */
export function withoutMark(text: Buffer): Buffer {
  return text[0] === mark[0] && text.subarray(0, 3).equals(mark) ? text.subarray(3) : text
}

export async function* until<T>(source: AsyncIterable<T>, signal: AbortSignal): AsyncGenerator<T> {
  const iterator = source[Symbol.asyncIterator]()
  let stop = () => {}
  const onAbort = () => stop()
  signal.addEventListener('abort', onAbort, { once: true })
  try {
    while (!signal.aborted) {
      // Racing each item against one long-lived promise would keep every item in memory.
      const next = await new Promise<IteratorResult<T> | undefined>((resolve, reject) => {
        stop = () => resolve(undefined)
        iterator.next().then(resolve, reject)
      })
      if (!next || next.done) return
      yield next.value
    }
  } finally {
    signal.removeEventListener('abort', onAbort)
    // Not awaited, because a pending read ends only when its stream ends.
    // The input is no longer needed, so a failure to close it changes nothing.
    iterator.return?.()?.catch(() => {})
  }
}
