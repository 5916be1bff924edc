/**
 * Stores a replica's base snapshot on disk. A new snapshot is written beside the current one and takes effect only when
 * it is complete, so a power failure always leaves one intact snapshot. The previous snapshot is kept for replicas that
 * are still downloading it.
 */
import { crc32 } from 'node:zlib'
import { DamageError } from '../../../base/errors.ts'
import type { Position } from '../consensus/position.ts'
import { isTombstoneIn, type KeptPart, keptPartOf } from '../state/log-part.ts'

/** A small durable key-value store for the pieces of snapshots. */
export interface BaseFiles {
  get(name: string): Promise<Uint8Array | undefined>
  /** Resolves when the value is synced to disk. */
  put(name: string, bytes: Uint8Array): Promise<void>
  /** Deletes all values whose names start with `prefix`. */
  clear(prefix: string): Promise<void>
}

interface Index {
  readonly generation: number
  readonly position: Position
  /** The checksum of each piece. */
  readonly sums: readonly number[]
  /** For each piece that contains records, the offset of its first record. These pieces follow the metadata pieces. */
  readonly firsts: readonly number[]
  /** The offset after the last record that the snapshot covers. */
  readonly end: number
  /** The total size of all pieces. */
  readonly bytes: number
  /** One for each of `firsts`. Missing if an earlier release wrote the snapshot. */
  readonly summaries?: readonly Summary[]
}

interface Summary {
  readonly bytes: number
  /** The number of records. Missing if an earlier release wrote the snapshot. */
  readonly count?: number
  readonly timeMax: number
  /** The offset of the piece's last tombstone, or -1. */
  readonly lastTombstone: number
}

/** Describes the piece that has the records from the offset `from` up to `to`. */
export interface KeptRange extends Summary {
  readonly from: number
  readonly to: number
}

export interface Piece {
  readonly bytes: Uint8Array
  /** The total number of pieces in the snapshot. */
  readonly count: number
}

export class StoredBase {
  readonly #files: BaseFiles
  #present: Index | undefined
  #former: Index | undefined
  #ranges: { of: Index; all: readonly KeptRange[] } | undefined

  constructor(files: BaseFiles) {
    this.#files = files
  }

  get position(): Position | undefined {
    return this.#present?.position
  }

  get bytes(): number {
    return this.#present?.bytes ?? 0
  }

  /** Without summaries, a piece may have any time and any tombstone. */
  get ranges(): readonly KeptRange[] {
    const index = this.#present
    if (index === undefined) return []
    if (this.#ranges?.of === index) return this.#ranges.all
    const { firsts, end, summaries, bytes } = index
    const all = firsts.map((from, at) => {
      const to = firsts[at + 1] ?? end
      const unknown = {
        bytes: Math.ceil(bytes / firsts.length),
        timeMax: Number.POSITIVE_INFINITY,
        lastTombstone: to - 1,
      }
      return { from, to, ...(summaries?.[at] ?? unknown) }
    })
    this.#ranges = { of: index, all }
    return all
  }

  /** Deletes the previous snapshot. */
  async dropFormer(): Promise<void> {
    this.#former = undefined
    if (this.#present !== undefined) await this.#files.clear(`${this.#present.generation - 1}/`)
  }

  /** Loads the snapshot's index. Returns whether a snapshot exists. */
  async open(): Promise<boolean> {
    const index = await this.#files.get('index')
    if (index !== undefined) this.#present = JSON.parse(Buffer.from(index).toString()) as Index
    return index !== undefined
  }

  /** Reads the metadata pieces. Returns undefined if a piece is damaged; the snapshot must then be fetched again. */
  async state(): Promise<Uint8Array[] | undefined> {
    const index = this.#present as Index
    const count = index.sums.length - index.firsts.length
    const pieces = await Promise.all(Array.from({ length: count }, (_, at) => this.#read(index, at)))
    return pieces.every((piece) => piece !== undefined) ? pieces : undefined
  }

  /** Yields the pieces that contain records. Throws if a piece is damaged. */
  async *parts(): AsyncGenerator<KeptPart> {
    const index = this.#present
    for (const first of index?.firsts ?? []) yield await this.#partAt(index as Index, first)
  }

  /** Returns the piece that contains the first record at or after `offset`, if any. Throws if the piece is damaged. */
  async partFrom(offset: number): Promise<KeptPart | undefined> {
    const index = this.#present
    const firsts = index?.firsts ?? []
    const next = firsts.findIndex((first) => first > offset)
    const at = next < 0 ? firsts.length - 1 : Math.max(0, next - 1)
    for (const first of firsts.slice(at, at + 2)) {
      const part = await this.#partAt(index as Index, first)
      if (part.indexFrom(offset) < part.count) return part
    }
    return undefined
  }

  async #partAt(index: Index, first: number): Promise<KeptPart> {
    const { firsts, sums } = index
    const at = firsts.indexOf(first)
    const piece = await this.#read(index, sums.length - firsts.length + at)
    const part = piece && keptPartOf(piece, firsts[at + 1] ?? index.end)
    if (part === undefined) throw new DamageError('a piece of a base snapshot is damaged')
    return part
  }

  /** Reads piece number `at` of the snapshot that ends at the given position, if that snapshot still exists. */
  async piece({ term, seq }: Position, at: number): Promise<Piece | undefined> {
    const index = [this.#present, this.#former].find(
      (each) => each?.position.term === term && each.position.seq === seq,
    )
    const bytes = index && (await this.#read(index, at))
    return bytes && { bytes, count: (index as Index).sums.length }
  }

  async clear(): Promise<void> {
    this.#present = this.#former = undefined
    await this.#files.clear('')
  }

  /** Starts writing a new snapshot. */
  async write(): Promise<BaseWriter> {
    const generation = (this.#present?.generation ?? 0) + 1
    // Delete the remains of an earlier attempt that was never finished.
    await this.#files.clear(`${generation}/`)
    return new BaseWriter(this.#files, generation, (index) => {
      this.#former = this.#present
      this.#present = index
    })
  }

  async #read({ generation, sums }: Index, at: number): Promise<Uint8Array | undefined> {
    const bytes = await this.#files.get(`${generation}/${at}`)
    return bytes !== undefined && crc32(bytes) === sums[at] ? bytes : undefined
  }
}

export class BaseWriter {
  readonly #files: BaseFiles
  readonly #generation: number
  readonly #onFinished: (index: Index) => void
  readonly #sums: number[] = []
  readonly #firsts: number[] = []
  readonly #summaries: Summary[] = []
  #bytes = 0

  constructor(files: BaseFiles, generation: number, onFinished: (index: Index) => void) {
    this.#files = files
    this.#generation = generation
    this.#onFinished = onFinished
  }

  get bytes(): number {
    return this.#bytes
  }

  /** The number of pieces added so far. */
  get count(): number {
    return this.#sums.length
  }

  /** Writes the next piece. `part` has the piece's records, if any. `isJson` says how to recognise tombstones. */
  async add(piece: Uint8Array, part?: KeptPart, isJson = false): Promise<void> {
    const at = this.#sums.push(crc32(piece)) - 1
    if (part !== undefined) {
      this.#firsts.push(part.offsetOf(0))
      this.#summaries.push({ bytes: piece.length, ...summaryOf(part, isJson) })
    }
    this.#bytes += piece.length
    await this.#files.put(`${this.#generation}/${at}`, piece)
  }

  /** Completes the snapshot by writing the index of its pieces. This snapshot then replaces the current snapshot. */
  async finish(position: Position, end: number): Promise<void> {
    const index: Index = {
      generation: this.#generation,
      position,
      sums: this.#sums,
      firsts: this.#firsts,
      end,
      bytes: this.#bytes,
      summaries: this.#summaries,
    }
    await this.#files.put('index', Buffer.from(JSON.stringify(index)))
    this.#onFinished(index)
    await this.#files.clear(`${this.#generation - 2}/`)
  }
}

function summaryOf(part: KeptPart, isJson: boolean): Omit<Summary, 'bytes'> {
  let [timeMax, lastTombstone] = [-1, -1]
  for (let at = 0; at < part.count; at++) {
    timeMax = Math.max(timeMax, part.timeOf(at))
    if (isTombstoneIn(part, at, isJson)) lastTombstone = part.offsetOf(at)
  }
  return { count: part.count, timeMax, lastTombstone }
}
