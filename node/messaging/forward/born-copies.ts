/**
 * Looks for a record's copy in a partition, where the ranges of `born-positions.ts` prove nothing: they were too many
 * to keep, or came by a path of a higher rank. See docs/internals/links.md, "Births".
 */
import { limits } from '../../base/limits.ts'
import { linkHeaders, ownPrefix, stampHeaders } from '../../base/message/headers.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { getOrAdd, setBounded } from '../../base/wire/maps.ts'
import type { Replica } from '../log/contract.ts'
import { type Birth, birthIn, familyOf } from './birth.ts'

interface Born {
  readonly record: BlockRecord
  readonly birth: Birth
  readonly family: string
}

export interface Search {
  /** The records as the partition would store them. */
  readonly wanted: readonly BlockRecord[]
  /** No earlier record is a copy. */
  readonly from: number
  readonly isCompacted: boolean
}

/** The lowest and highest position among some records. Families with the same first character share a span. */
type Spans = Map<string, { low: number; high: number }>

const textOf = (bytes: Uint8Array | null): string | null => bytes && buffer(bytes).toString('latin1')

/** Belongs to one leadership. */
export class BornCopies {
  readonly #replica: Replica
  readonly #logId: string
  /** By the number of a stretch of the partition. With these, a long backlog does not read the log for each batch. */
  readonly #spans = new Map<number, Spans>()
  readonly #families = new Map<string, string>()

  constructor(replica: Replica, logId: string) {
    this.#replica = replica
    this.#logId = logId
  }

  /** Returns the wanted records that have a committed copy, or undefined if the partition cannot be read now. */
  async find({ wanted, from, isCompacted }: Search): Promise<Set<BlockRecord> | undefined> {
    const goesByKey = ({ record }: Born): boolean => isCompacted && record.key !== null
    const idOf = (born: Born): string =>
      goesByKey(born) ? `${born.family} key ${textOf(born.record.key)}` : `${born.family} ${born.birth.position}`
    const standsFor = (copy: Born, born: Born): boolean => (goesByKey(born) ? replaces(copy, born) : isSame(copy, born))
    const births = this.#bornAmong(wanted)
    const byId = Map.groupBy(births, idOf)
    const found = new Set<BlockRecord>()
    const isWantedIn = (spans: Spans): boolean =>
      births.some(({ record, birth: { position }, family }) => {
        const span = spans.get(family.charAt(0))
        return (
          span !== undefined && position <= span.high && (isCompacted || position >= span.low) && !found.has(record)
        )
      })
    const end = this.#replica.committedEnd
    for (let next = from; next < end && found.size < births.length; ) {
      const stretch = Math.floor(next / limits.forwardStretchRecords)
      const spans = this.#spans.get(stretch)
      const copies = spans === undefined || isWantedIn(spans) ? await this.#read(stretch) : []
      if (copies === undefined) return undefined
      for (const copy of copies)
        for (const born of byId.get(idOf(copy)) ?? []) if (standsFor(copy, born)) found.add(born.record)
      next = (stretch + 1) * limits.forwardStretchRecords
    }
    return found
  }

  async #read(stretch: number): Promise<Born[] | undefined> {
    const first = stretch * limits.forwardStretchRecords
    const after = first + limits.forwardStretchRecords
    const end = Math.min(after, this.#replica.committedEnd)
    const copies: Born[] = []
    for (let next = Math.max(first, this.#replica.start); next < end; ) {
      const part = await this.#replica.read(next, end)
      if (part === undefined) return undefined
      // A link stores its copies in blocks.
      copies.push(...this.#bornAmong(part.exact?.filter(({ offset }) => offset >= first && offset < end) ?? []))
      next = part.next
    }
    if (end === after) setBounded(this.#spans, stretch, spansOf(copies), limits.forwardStretchesMax)
    return copies
  }

  #bornAmong(records: readonly BlockRecord[]): Born[] {
    if (this.#families.size > limits.forwardRangesMax) this.#families.clear()
    return records.flatMap((record) => {
      const header = record.headers.findLast(([name]) => textOf(name) === linkHeaders.birth)?.[1]
      const birth = header && birthIn(buffer(header).toString(), { ...record, logId: this.#logId })
      if (!birth) return []
      const family = getOrAdd(this.#families, `${birth.secret} ${birth.descents}`, () => familyOf(birth))
      return { record, birth, family }
    })
  }
}

function spansOf(copies: readonly Born[]): Spans {
  const spans: Spans = new Map()
  for (const { family, birth } of copies) {
    const span = getOrAdd(spans, family.charAt(0), () => ({ low: birth.position, high: birth.position }))
    span.low = Math.min(span.low, birth.position)
    span.high = Math.max(span.high, birth.position)
  }
  return spans
}

/** A false copy with the record's own content hides nothing, so the rank does not matter. */
function isSame(copy: Born, wanted: Born): boolean {
  return contentOf(copy.record) === contentOf(wanted.record)
}

/** The headers that links add differ from path to path. */
function contentOf({ time, key, value, headers }: BlockRecord): string {
  const all = headers.map(([name, text]) => [textOf(name), textOf(text)])
  const own = all.filter(([name]) => name !== stampHeaders.link && !name?.startsWith(ownPrefix))
  return JSON.stringify([time, textOf(key), textOf(value), own])
}

/** In a compacted log, a late record must not replace a newer value of its key. */
function replaces({ birth: copy }: Born, { birth: wanted }: Born): boolean {
  return copy.position >= wanted.position && copy.rank <= wanted.rank
}
