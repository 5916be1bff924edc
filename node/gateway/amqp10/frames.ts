/** Reads and writes the protocol headers and the frames of AMQP 1.0. */
import { limits } from '../../base/limits.ts'
import type { Budget } from '../kit/budget.ts'
import type { Outbox } from '../kit/outbox.ts'
import { PartialBytes } from '../kit/partial.ts'
import { type Composite, composite, compositeIn, type Fields, type Name } from './composites.ts'
import { Decoder } from './decode.ts'
import { writeValue } from './encode.ts'
import { AmqpError, decodeError } from './errors.ts'

export const protocolHeaders = {
  amqp: Buffer.from('AMQP\0\x01\0\0', 'latin1'),
  sasl: Buffer.from('AMQP\x03\x01\0\0', 'latin1'),
} as const

const headerBytes = 8
/** No frame can be this large, so these four bytes always begin a protocol header. */
const headerMark = protocolHeaders.amqp.readUInt32BE()
const heartbeat = Buffer.of(0, 0, 0, headerBytes, 2, 0, 0, 0)

export interface Frame {
  readonly channel: number
  readonly performative: Composite
  readonly payload: Buffer
}

export interface FrameEvents {
  onHeader(header: Buffer): void
  /** Pass `bytes` to `frameIn`. */
  onFrame(bytes: Buffer): void
}

export function overBudget(): AmqpError {
  return new AmqpError('amqp:resource-limit-exceeded', 'open transactions and unfinished messages take too much memory')
}

export class FrameReader {
  readonly #partial: PartialBytes
  readonly #events: FrameEvents
  frameBytesMax: number = limits.amqp10GreetingBytesMax

  constructor(budget: Pick<Budget, 'keep' | 'release' | 'onProgress'>, events: FrameEvents) {
    this.#partial = new PartialBytes(budget, overBudget)
    this.#events = events
  }

  /** Throws `AmqpError`. The reader cannot be used after that. */
  read(chunk: Buffer): void {
    const bytes = this.#partial.join(chunk)
    let at = 0
    while (bytes.length - at >= headerBytes) {
      const first = bytes.readUInt32BE(at)
      const size = first === headerMark ? headerBytes : first
      if (size < headerBytes || size > this.frameBytesMax)
        throw new AmqpError('amqp:connection:framing-error', `a frame must have 8 to ${this.frameBytesMax} bytes`)
      if (bytes.length - at < size) break
      const frame = bytes.subarray(at, at + size)
      at += size
      if (first === headerMark) this.#events.onHeader(frame)
      else this.#events.onFrame(frame)
    }
    this.#partial.keepRest(bytes, at)
  }
}

/** Returns undefined for an empty frame, which is a heartbeat. Throws `AmqpError`. */
export function frameIn(bytes: Buffer): Frame | undefined {
  const start = 4 * (bytes[4] as number)
  if (start < headerBytes || start > bytes.length || (bytes[5] as number) > 1)
    throw new AmqpError('amqp:connection:framing-error', 'a frame has an invalid data offset or type')
  if (start === bytes.length) return undefined
  const from = new Decoder(bytes, start)
  const performative = compositeIn(from.value())
  if (performative === undefined) throw decodeError('a frame does not begin with a performative')
  return { channel: bytes.readUInt16BE(6), performative, payload: bytes.subarray(from.at) }
}

export class FrameWriter {
  readonly #outbox: Outbox
  /** The largest frame that the client accepts. */
  frameBytesMax = 512

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  header(kind: keyof typeof protocolHeaders): void {
    this.#raw(protocolHeaders[kind])
  }

  heartbeat(): void {
    this.#raw(heartbeat)
  }

  frame<N extends Name>(channel: number, name: N, fields: Fields<N>, payload: readonly Uint8Array[] = []): void {
    const { writer } = this.#outbox
    const start = writer.size
    writer.long(0)
    writer.octet(headerBytes / 4)
    writer.octet(name.startsWith('sasl-') ? 1 : 0)
    writer.short(channel)
    writeValue(writer, composite(name, fields))
    writer.longAt(start, writer.size - start + payload.reduce((sum, part) => sum + part.length, 0))
    for (const part of payload) this.#outbox.add(part)
    this.#outbox.schedule()
  }

  #raw(bytes: Buffer): void {
    this.#outbox.add(bytes)
    this.#outbox.schedule()
  }
}
