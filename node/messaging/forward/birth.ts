/**
 * A record's birth says where a link first read it. Every copy in a log keeps the birth in a header, so a log that gets
 * the record by two paths can store it once. `born-positions.ts` does that. See docs/internals/links.md, "Births".
 */
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { limits } from '../../base/limits.ts'
import { getOrAdd } from '../../base/wire/maps.ts'

export interface Birth {
  /** Stands for the record's first origin. Only the clusters that get the origin's records know it. */
  readonly secret: string
  /** How often the record has passed from a hub to a site. Each time, the secret was hashed. */
  readonly descents: number
  /** The descents that the record had when it last passed from a site to a hub. The hub sets this. */
  readonly rank: number
  readonly partition: number
  /** The origin's number of partitions, if the producer chose `partition` against the hash of the key. Otherwise 0. */
  readonly placedAmong: number
  /** The origin has no other record from `from` up to `position`. */
  readonly from: number
  readonly position: number
  /** Whether the sender's group was moved by a seek. A copy does not keep this. */
  readonly isSought?: boolean | undefined
}

/** The parts of a copy that its birth is valid for. */
export interface Copy {
  readonly logId: string
  readonly time: number
  readonly value: Uint8Array | null
}

const headerShape = /^(\S+) (\d+) (\d+) (\d+) (\d+) (\d+) (\d+) (\w+)$/

export function secretAfter(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, 16)
}

/** Names the record's first origin, and is the same after any number of descents. */
export function familyOf({ secret, descents }: Birth): string {
  let last = secret
  for (let count = descents; count < limits.meshLinkDescentsMax; count++) last = secretAfter(last)
  return last
}

/** An application may append a new record with the headers of an old one, and the new record is no duplicate. */
function sealOf({ logId, time, value }: Copy): string {
  return crc32(`${logId} ${time}`, value?.length ? crc32(value) : 0).toString(36)
}

export function headerOf(birth: Birth, copy: Copy): string {
  const { secret, descents, rank, partition, placedAmong, from, position } = birth
  return `${secret} ${descents} ${rank} ${partition} ${placedAmong} ${from} ${position} ${sealOf(copy)}`
}

/** Returns undefined unless the header was written for this copy. */
export function birthIn(header: string | undefined, copy: Copy): Birth | undefined {
  const [, secret, descents, rank, partition, among, from, position, seal] = headerShape.exec(header ?? '') ?? []
  if (secret === undefined || seal !== sealOf(copy)) return undefined
  const numbers = { descents: Number(descents), rank: Number(rank), partition: Number(partition) }
  const birth = { secret, ...numbers, placedAmong: Number(among), from: Number(from), position: Number(position) }
  return isBirth(birth) ? birth : undefined
}

const isCount = (given: unknown): boolean => Number.isSafeInteger(given) && (given as number) >= 0

export function isBirth(given: unknown): given is Birth {
  const { secret, descents, rank, partition, placedAmong, from, position } = Object(given)
  const areCounts = [descents, rank, partition, placedAmong, from, position].every(isCount)
  const isSecret = typeof secret === 'string' && /^[\w-]{16}$/.test(secret)
  return isSecret && areCounts && descents <= limits.meshLinkDescentsMax && rank <= descents && from <= position
}

/** Gives births to the records of a log that have none, in one run of a source. */
export class Births {
  readonly #origins = new Map<string, { readonly secret: string; next: number }>()

  /** Call this in the order of the origin's records. */
  next(
    origin: string,
    { partition, placedAmong, position }: Pick<Birth, 'partition' | 'placedAmong' | 'position'>,
  ): Birth {
    if (this.#origins.size > limits.forwardRangesMax) this.#origins.clear()
    const known = getOrAdd(this.#origins, origin, () => ({ secret: secretAfter(origin), next: position }))
    const from = Math.min(known.next, position)
    known.next = position + 1
    return { secret: known.secret, descents: 0, rank: 0, partition, placedAmong, from, position }
  }
}
