/**
 * The frames of `/grapevine/link/1`. Each side ignores the types and fields that it does not know.
 *
 *   frame = length u32 | jsonLength u32 | JSON | parcels, only in a batch
 */
import { inflateRawSync } from 'node:zlib'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { WireError } from '../../base/wire/error.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { meshId, termsShape, ticket } from './entries.ts'
import { flowsShape, linkName } from './flows.ts'
import { layoutShape } from './layout.ts'

const reasonCharsMax = 300
const count = z.int().min(0)
const reason = z.string().transform((text) => text.slice(0, reasonCharsMax).replace(/\p{C}/gu, ' '))
const channel = z.string().max(300)
/** A `run` is one attempt of a channel's forwarder. Its batches are numbered from 0. */
const batch = { channel, run: count, number: count }

export const channelReport = z.object({
  channel,
  backlog: count.optional(),
  oldestAgeMs: z.number().min(0).optional(),
  missed: count.optional(),
  problem: reason.optional(),
})
export type ChannelReport = z.infer<typeof channelReport>

const shapes = [
  /** The site's first frame. */
  z.object({ type: z.literal('hello'), link: linkName, ticket, mesh: meshId }),
  z.object({ type: z.literal('refused'), reason, isTemporary: z.boolean().optional() }),
  /** The hub's answer to `hello`. It is repeated after each change. */
  termsShape.extend({ type: z.literal('terms') }),
  /** The site's answer to `terms`, with the flows that it consents to. */
  flowsShape.extend({ type: z.literal('accepted') }),
  z.object({ type: z.literal('report'), channels: z.array(channelReport).max(limits.meshLinkFlowsMax) }),
  /** The first batch of a run has the layout of its source. The receiver answers each batch with `stored`. */
  z.object({
    type: z.literal('batch'),
    ...batch,
    isDeflated: z.boolean(),
    layout: layoutShape.optional().catch(undefined),
  }),
  z.object({
    type: z.literal('stored'),
    ...batch,
    count,
    refused: z.array(z.tuple([count, reason])).optional(),
    problem: reason.optional(),
  }),
  z.object({ type: z.literal('ping') }),
  z.object({ type: z.literal('pong') }),
] as const
const known = z.discriminatedUnion('type', shapes)
const types = new Set<unknown>(shapes.map(({ shape }) => shape.type.value))

export type Frame = z.infer<typeof known> | { type: 'unknown' }
export type FrameOf<T extends Frame['type']> = Extract<Frame, { type: T }>

export function encodeFrame(frame: Frame, payload: Uint8Array = new Uint8Array()): Buffer {
  const [lengths, json] = [Buffer.alloc(8), Buffer.from(JSON.stringify(frame))]
  lengths.writeUInt32BE(4 + json.length + payload.length, 0)
  lengths.writeUInt32BE(json.length, 4)
  return Buffer.concat([lengths, json, payload])
}

/** Takes a frame without its length. Throws `WireError`. */
export function decodeFrame(bytes: Buffer): [Frame, payload: Buffer] {
  const end = 4 + (bytes.length < 4 ? 0 : bytes.readUInt32BE(0))
  const json =
    end <= Math.min(bytes.length, limits.meshLinkControlBytesMax) ? jsonOf(bytes.subarray(4, end)) : undefined
  const { type } = Object(json)
  const frame = typeof type === 'string' && !types.has(type) ? { type: 'unknown' as const } : known.safeParse(json).data
  if (frame === undefined || (frame.type !== 'batch' && bytes.length > limits.meshLinkControlBytesMax))
    throw new WireError('a frame is malformed')
  return [frame, bytes.subarray(end)]
}

/** Throws `WireError`. */
export function expanded({ isDeflated }: FrameOf<'batch'>, payload: Buffer): Buffer {
  try {
    return isDeflated ? inflateRawSync(payload, { maxOutputLength: limits.meshLinkFrameBytesMax }) : payload
  } catch (cause) {
    throw new WireError('a batch does not decompress, or is too large', { cause })
  }
}

/** Splits a stream into frames. It allocates at most twice what has arrived, whatever length a frame announces. */
export class FrameReader {
  bytesMax: number
  #bytes = Buffer.alloc(4)
  #filled = 0
  /** Undefined while the four bytes of the length are being read. */
  #length: number | undefined

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  /** The bytes of the incomplete frame. */
  get partialBytes(): number {
    return this.#filled + (this.#length === undefined ? 0 : 4)
  }

  /** Throws `WireError`. */
  *push(chunk: Uint8Array): Generator<Buffer> {
    for (let at = 0; at < chunk.length; ) {
      const wanted = this.#length ?? 4
      const part = chunk.subarray(at, at + wanted - this.#filled)
      const filled = this.#filled + part.length
      if (filled > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], Math.min(wanted, 2 * filled))
      this.#bytes.set(part, this.#filled)
      at += part.length
      this.#filled = filled
      if (filled < wanted) return
      const [whole, isFrame] = [this.#bytes, this.#length !== undefined]
      this.#length = isFrame ? undefined : whole.readUInt32BE(0)
      if (this.#length !== undefined && (this.#length < 4 || this.#length > this.bytesMax))
        throw new WireError('a frame has an invalid length')
      this.#bytes = Buffer.alloc(4)
      this.#filled = 0
      if (isFrame) yield whole
    }
  }
}
