/** A message on its way from a source to a destination, and the encoding of such messages between peers. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Headers } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import { jsonOf } from '../../base/wire/json.ts'

export interface Content {
  readonly value: Uint8Array
  readonly key?: string | undefined
  readonly headers: Headers
  /** These three matter only to a log. */
  readonly time?: number | undefined
  readonly partition?: number | undefined
  readonly exact?: Exact | undefined
}

export interface Parcel extends Content {
  /** Names a sequence of messages, such as a feed. No position in it is ever given to another message. */
  readonly origin: string
  readonly position: number
}

/** The parts of a Kafka record that text cannot hold. Each character stands for one byte. */
export type Exact = z.infer<typeof exact>

const exact = z.object({
  key: z.string().nullable(),
  isNull: z.boolean(),
  headers: z.array(z.tuple([z.string(), z.string().nullable()])),
})
const count = z.int().min(0)
/** An origin or headers of 0 are those of the previous parcel. */
const descriptions = z
  .array(
    z.object({
      o: z.string().max(200).or(z.literal(0)),
      p: count,
      n: count,
      h: z.record(z.string(), z.string()).or(z.literal(0)),
      k: z.string().optional(),
      t: z.int().min(-1).optional(),
      r: count.optional(),
      x: exact.optional(),
    }),
  )
  .min(1)
  .max(limits.forwardWindowMax)

/** Returns the length of a JSON array with four bytes, that array, and then the values. */
export function encodeParcels(parcels: readonly Parcel[]): Buffer {
  const described = parcels.map(({ origin, position, value, headers, key, time, partition, exact }, at) => {
    const previous = parcels[at - 1]
    const [o, h] = [origin === previous?.origin ? 0 : origin, headers === previous?.headers ? 0 : headers]
    return { o, p: position, n: value.length, h, k: key, t: time, r: partition, x: exact }
  })
  const [length, json] = [Buffer.alloc(4), Buffer.from(JSON.stringify(described))]
  length.writeUInt32BE(json.length)
  return Buffer.concat([length, json, ...parcels.map(({ value }) => value)])
}

/** The values are views of `bytes`. Throws `WireError`. */
export function decodeParcels(bytes: Uint8Array): Parcel[] {
  let end = 4 + (bytes.length < 4 ? 0 : buffer(bytes).readUInt32BE(0))
  const described = jsonOf(bytes.subarray(4, end), descriptions)
  if (described === undefined) throw new WireError('the messages of a batch are malformed')
  let [origin, headers] = ['', {} as Headers]
  const parcels = described.map(({ o, p, n, h, k, t, r, x }) => {
    origin = o || origin
    headers = h || headers
    end += n
    const value = bytes.subarray(end - n, end)
    return { origin, position: p, value, headers, key: k, time: t, partition: r, exact: x }
  })
  if (end !== bytes.length) throw new WireError('the values of a batch have another size than it says')
  return parcels
}

/** Returns roughly the encoded size. */
export function sizeOf({ value, key = '', headers, exact }: Content): number {
  let bytes = 64 + value.length + key.length + (exact?.key?.length ?? 0)
  for (const name in headers) bytes += 6 + name.length + (headers[name] as string).length
  for (const [name, text] of exact?.headers ?? []) bytes += 6 + name.length + (text?.length ?? 0)
  return bytes
}

/** Splits parcels into batches of at most `limits.forwardBatchBytes`. */
export function* batchesOf(parcels: readonly Parcel[]): Generator<{ parcels: readonly Parcel[]; bytes: number }> {
  let [from, bytes] = [0, 0]
  for (const [at, parcel] of parcels.entries()) {
    const size = sizeOf(parcel)
    if (at > from && bytes + size > limits.forwardBatchBytes) {
      yield { parcels: parcels.slice(from, at), bytes }
      ;[from, bytes] = [at, 0]
    }
    bytes += size
  }
  if (from < parcels.length) yield { parcels: parcels.slice(from), bytes }
}
