/** A message on its way from a source to a destination, and the encoding of such messages between peers. */
import { limits } from '../../base/limits.ts'
import type { Headers } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import { countedJsonOf } from '../../base/wire/json.ts'
import { type Birth, isBirth } from './birth.ts'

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
  /** Set only on a link. `broker/link/schemas.ts` writes and checks it. */
  readonly schemas?: unknown
  /** Set only for a record of a log. The receiver adds `since`. See `born-positions.ts`. */
  readonly birth?: Birth | undefined
  readonly since?: number | undefined
}

/** The parts of a Kafka record that text cannot hold. Each character stands for one byte. */
export interface Exact {
  readonly key: string | null
  readonly isNull: boolean
  readonly headers: readonly (readonly [name: string, text: string | null])[]
}

/** An origin or headers of 0 are those of the previous parcel. */
interface Description {
  o: string | 0
  p: number
  n: number
  h: Headers | 0
  k?: string
  t?: number
  r?: number
  x?: Exact
  s?: unknown
  b?: Birth
  f?: number
}

const originCharsMax = 200
const isFrom = (least: number, value: unknown) => Number.isSafeInteger(value) && (value as number) >= least

/** A schema would take a fifth of the receiver's time. */
function isDescription(given: unknown): given is Description {
  const { o, p, n, h, k, t, r, x, b, f } = Object(given)
  return (
    (o === 0 || (typeof o === 'string' && o.length <= originCharsMax)) &&
    isFrom(0, p) &&
    isFrom(0, n) &&
    (h === 0 || isHeaders(h)) &&
    (k === undefined || typeof k === 'string') &&
    (t === undefined || isFrom(-1, t)) &&
    (r === undefined || isFrom(0, r)) &&
    (x === undefined || isExact(x)) &&
    (b === undefined || isBirth(b)) &&
    (f === undefined || isFrom(0, f))
  )
}

function isHeaders(given: unknown): boolean {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) return false
  for (const name in given) if (typeof (given as Headers)[name] !== 'string') return false
  return true
}

const isText = (given: unknown) => given === null || typeof given === 'string'
const isPair = (given: unknown) => Array.isArray(given) && typeof given[0] === 'string' && isText(given[1])

function isExact(given: unknown): boolean {
  const { key, isNull, headers } = Object(given)
  return isText(key) && typeof isNull === 'boolean' && Array.isArray(headers) && headers.every(isPair)
}

/** Returns the length of a JSON array with four bytes, that array, and then the values. */
export function encodeParcels(parcels: readonly Parcel[]): Buffer {
  const described = parcels.map((parcel, at) => {
    const { origin, position, value, headers, key, time, partition, exact, schemas, birth, since } = parcel
    const previous = parcels[at - 1]
    const o = origin === previous?.origin ? 0 : origin
    const h = headers === previous?.headers ? 0 : headers
    return {
      o,
      p: position,
      n: value.length,
      h,
      k: key,
      t: time,
      r: partition,
      x: exact,
      s: schemas,
      b: birth,
      f: since,
    }
  })
  const [length, json] = [Buffer.alloc(4), Buffer.from(JSON.stringify(described))]
  length.writeUInt32BE(json.length)
  return Buffer.concat([length, json, ...parcels.map(({ value }) => value)])
}

/** The values are views of `bytes`. Throws `WireError`. */
export function decodeParcels(bytes: Uint8Array): Parcel[] {
  let end = 4 + (bytes.length < 4 ? 0 : buffer(bytes).readUInt32BE(0))
  const described = countedJsonOf(buffer(bytes).toString('utf8', 4, end))
  const isList = Array.isArray(described) && described.length > 0 && described.length <= limits.forwardWindowMax
  if (!isList || !described.every(isDescription)) throw new WireError('the messages of a batch are malformed')
  let [origin, headers] = ['', {} as Headers]
  const parcels = described.map(({ o, p, n, h, k, t, r, x, s, b: birth, f: since }) => {
    origin = o || origin
    headers = h || headers
    end += n
    const value = bytes.subarray(end - n, end)
    return { origin, position: p, value, headers, key: k, time: t, partition: r, exact: x, schemas: s, birth, since }
  })
  if (end !== bytes.length) throw new WireError('the values of a batch have another size than it says')
  // Shared headers are sent once, and stored with each message.
  let room = bytes.length + limits.forwardWindowBytesMax
  for (const parcel of parcels) {
    room -= sizeOf(parcel)
    if (room < 0) throw new WireError('the messages of a batch are too large')
  }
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
  for (let at = 0; at < parcels.length; at++) {
    const size = sizeOf(parcels[at] as Parcel)
    if (at > from && bytes + size > limits.forwardBatchBytes) {
      yield { parcels: parcels.slice(from, at), bytes }
      ;[from, bytes] = [at, 0]
    }
    bytes += size
  }
  if (from < parcels.length) yield { parcels: parcels.slice(from), bytes }
}
