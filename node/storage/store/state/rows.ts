/**
 * The format of the state database's rows. See docs/internals/store.md, "The state database".
 *
 *     value      = data | crc32 of the key and the data, u32 little endian
 *     `!head`    = a `Head` as JSON, written with each synced batch
 *     `!since/N` = the keys of one unsynced batch, each with its weight at the head, as JSON
 */
import { crc32 } from 'node:zlib'
import type { StateChange } from '../../../base/ports.ts'
import type { StatePart } from '../../../base/types.ts'

export const headKey = '!head'
export const sincePrefix = '!since/'
/** The rows of the other modules follow the database's own rows, which begin with `!`. */
export const firstKey = '"'
const sumBytes = 4

/** The first prefix that matches gives the part of a row. Changing this list changes the format. */
const prefixes: readonly (readonly [prefix: string, part: StatePart])[] = [
  ['registry/', 'settings'],
  ['log/base/', 'snapshots'],
  ['log/', 'votes'],
  ['claim/', 'votes'],
  ['secret/', 'secrets'],
]
export const stateParts: readonly StatePart[] = ['settings', 'votes', 'snapshots', 'secrets', 'positions']

/** For each part, the sum of its rows' weights. A missing, outdated or revived row changes the sum. */
export type Digests = Record<StatePart, number>

export interface Head {
  /** The number of synced batches. */
  readonly seq: number
  readonly digests: Digests
  /** Set during the migration from an earlier format. The rows after this key have no checksums yet. */
  readonly checkedTo?: string | undefined
}

export function noDigests(): Digests {
  return { settings: 0, votes: 0, snapshots: 0, secrets: 0, positions: 0 }
}

export function partOf(key: string): StatePart {
  return prefixes.find(([prefix]) => key.startsWith(prefix))?.[1] ?? 'positions'
}

/** A negative `weight` takes a row out of the digests. */
export function addWeight(digests: Digests, key: string, weight: number): void {
  const part = partOf(key)
  digests[part] = (digests[part] + weight) >>> 0
}

/** A missing row weighs 0. The checksum is mixed, because equal changes of two rows would cancel out in a CRC. */
export function weightOf(value: Uint8Array | undefined): number {
  if (value === undefined || value.length < sumBytes) return 0
  const sum = sumIn(value)
  const mixed = Math.imul(sum ^ (sum >>> 16), 0x85ebca6b)
  return (mixed ^ (mixed >>> 13)) >>> 0
}

export function sealed(key: string, data: Uint8Array): Uint8Array {
  const value = Buffer.allocUnsafe(data.length + sumBytes)
  value.set(data)
  value.writeUInt32LE(sumOf(key, data), data.length)
  return value
}

/** Returns the data of a row, or undefined if the row is damaged. */
export function unsealed(key: string, value: Uint8Array): Uint8Array | undefined {
  if (value.length < sumBytes) return undefined
  const data = value.subarray(0, -sumBytes)
  return sumOf(key, data) === sumIn(value) ? data : undefined
}

export function jsonRow(key: string, content: object): StateChange & { type: 'put' } {
  return { type: 'put', key, value: sealed(key, Buffer.from(JSON.stringify(content))) }
}

/** Returns undefined if the row is missing or damaged. */
export function jsonIn<T>(key: string, value: Uint8Array | undefined): T | undefined {
  const data = value && unsealed(key, value)
  return data && (JSON.parse(Buffer.from(data).toString()) as T)
}

/** Node's `crc32` returns 0 for some empty arrays, instead of the initial value. */
function sumOf(key: string, data: Uint8Array): number {
  return data.length === 0 ? crc32(key) : crc32(data, crc32(key))
}

function sumIn(value: Uint8Array): number {
  return new DataView(value.buffer, value.byteOffset + value.length - sumBytes).getUint32(0, true)
}
