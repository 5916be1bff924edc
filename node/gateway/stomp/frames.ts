/** Reads and writes STOMP frames: a command, header lines, an empty line, the body, and a zero byte. */
import { limits } from '../../base/limits.ts'
import type { Budget } from '../kit/budget.ts'
import { PartialBytes } from '../kit/partial.ts'

const versions = ['1.2', '1.1', '1.0'] as const
export type Version = (typeof versions)[number]

const commands = [
  'SEND',
  'ACK',
  'NACK',
  'SUBSCRIBE',
  'UNSUBSCRIBE',
  'BEGIN',
  'COMMIT',
  'ABORT',
  'CONNECT',
  'STOMP',
  'DISCONNECT',
] as const

export interface Frame {
  readonly command: (typeof commands)[number]
  readonly headers: ReadonlyMap<string, string>
  readonly body: Buffer
  readonly size: number
}

/** The client has broken the protocol, so the connection must close. */
export class ProtocolError extends Error {}

const [nul, lineFeed, carriageReturn] = [0, 10, 13]
const commandBytesMax = 16
const terminator = Buffer.of(nul)
const unescaped: Readonly<Record<string, string>> = { '\\n': '\n', '\\r': '\r', '\\c': ':', '\\\\': '\\' }
const escaped: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', ':': '\\c', '\\': '\\\\' }

/** Returns the newest version that a CONNECT frame accepts, or undefined if there is none. */
export function versionFor({ headers }: Pick<Frame, 'headers'>): Version | undefined {
  const accepted = (headers.get('accept-version') ?? '1.0').split(',').map((each) => each.trim())
  return versions.find((version) => accepted.includes(version))
}

interface Head extends Pick<Frame, 'command' | 'headers'> {
  readonly bytes: number
  readonly bodyBytes: number | undefined
}

export class FrameReader {
  readonly #partial: PartialBytes
  readonly #onFrame: (frame: Frame) => void
  /** Undefined until the first frame has been read. That frame has no escapes in any version. */
  #version: Version | undefined
  #head: Head | undefined
  /** How many bytes of the current frame have been searched, and where its current header line begins. */
  #searched = 0
  #lineStart = 0

  constructor(budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>, onFrame: (frame: Frame) => void) {
    this.#partial = new PartialBytes(budget, () => new ProtocolError('open transactions take too much memory'))
    this.#onFrame = onFrame
  }

  /** Throws `ProtocolError`. The reader cannot be used after that. */
  read(chunk: Buffer): void {
    const bytes = this.#partial.join(chunk)
    let at = 0
    for (;;) {
      // Line breaks between frames are heartbeats.
      while (bytes[at] === lineFeed || bytes[at] === carriageReturn || bytes[at] === nul) at++
      const frame = at < bytes.length ? this.#frameIn(bytes.subarray(at)) : undefined
      if (frame === undefined) break
      at += frame.size
      this.#head = undefined
      this.#searched = this.#lineStart = 0
      this.#version ??= versionFor(frame) ?? '1.0'
      this.#onFrame(frame)
    }
    this.#partial.keepRest(bytes, at)
  }

  #frameIn(bytes: Buffer): Frame | undefined {
    this.#head ??= this.#headIn(bytes)
    const head = this.#head
    if (head === undefined) return undefined
    const end = head.bodyBytes === undefined ? bytes.indexOf(nul, this.#searched) : head.bytes + head.bodyBytes
    this.#searched = bytes.length
    const most = this.#version === undefined ? limits.stompGreetingBytesMax : limits.stompBodyBytesMax
    if ((end < 0 ? bytes.length : end) - head.bytes > most)
      throw new ProtocolError(`the body is larger than ${most} bytes`)
    if (end < 0 || end >= bytes.length) return undefined
    if (bytes[end] !== nul) throw new ProtocolError('the body is longer than its content-length')
    return { command: head.command, headers: head.headers, body: bytes.subarray(head.bytes, end), size: end + 1 }
  }

  #headIn(bytes: Buffer): Head | undefined {
    const most = this.#version === undefined ? limits.stompGreetingBytesMax : limits.stompHeadBytesMax
    for (;;) {
      const found = bytes.indexOf(lineFeed, this.#searched)
      const end = found < 0 ? bytes.length : found
      if (this.#lineStart === 0 && (found >= 0 || end > commandBytesMax)) commandIn(bytes, end)
      if (end > most) throw new ProtocolError(`the headers are larger than ${most} bytes`)
      this.#searched = found < 0 ? end : end + 1
      if (found < 0) return undefined
      const start = this.#lineStart
      this.#lineStart = end + 1
      if (end === start || (end === start + 1 && bytes[start] === carriageReturn)) return this.#parse(bytes, start)
    }
  }

  #parse(bytes: Buffer, emptyLineAt: number): Head {
    const [first = '', ...lines] = bytes.toString('utf8', 0, emptyLineAt - 1).split('\n', limits.stompHeadersMax + 2)
    if (lines.length > limits.stompHeadersMax)
      throw new ProtocolError(`a frame can have at most ${limits.stompHeadersMax} headers`)
    const headers = new Map<string, string>()
    for (const line of lines) {
      const colon = line.indexOf(':')
      if (colon < 0) throw new ProtocolError('a header line has no colon')
      const name = this.#decode(line.slice(0, colon))
      if (!headers.has(name))
        headers.set(name, this.#decode(line.slice(colon + 1, line.endsWith('\r') ? -1 : undefined)))
    }
    const length = headers.get('content-length')
    if (length !== undefined && !/^\d{1,15}$/.test(length.trim()))
      throw new ProtocolError('content-length is not a number of bytes')
    const bodyBytes = length === undefined ? undefined : Number(length)
    return { command: first.trim() as Frame['command'], headers, bytes: this.#lineStart, bodyBytes }
  }

  #decode(text: string): string {
    if (this.#version === undefined || this.#version === '1.0') return text.trim()
    // The specification makes an unknown escape an error. ActiveMQ keeps it, and some clients rely on that.
    return text.includes('\\') ? text.replace(/\\./g, (pair) => unescaped[pair] ?? pair) : text
  }
}

function commandIn(bytes: Buffer, end: number): void {
  const command = bytes.toString('latin1', 0, Math.min(end, commandBytesMax + 1))
  if (end > commandBytesMax || !(commands as readonly string[]).includes(command.trim()))
    throw new ProtocolError(`${JSON.stringify(command)} is not a STOMP command`)
}

export type HeaderList = Iterable<readonly [name: string, value: string | undefined]>

/** Returns the parts of a frame. A header without a value is left out. */
export function encodeFrame(version: Version, command: string, headers: HeaderList, body?: Uint8Array): Uint8Array[] {
  let head = `${command}\n`
  for (const [name, value] of headers) {
    if (value === undefined) continue
    // STOMP 1.0 has no escapes, so a character that would end the name or the line must be replaced.
    if (version === '1.0') head += `${name.replace(/[:\n\r\0]/g, '_')}:${value.replace(/[\n\r\0]/g, ' ')}\n`
    else head += `${escapedText(name, version)}:${escapedText(value, version)}\n`
  }
  return body === undefined ? [Buffer.from(`${head}\n\0`)] : [Buffer.from(`${head}\n`), body, terminator]
}

/** No version can escape a zero byte, which clients would take for the end of the frame. */
function escapedText(text: string, version: Version): string {
  return text.replace(version === '1.2' ? /[\\:\n\r\0]/g : /[\\:\n\0]/g, (char) => escaped[char] ?? ' ')
}
