/**
 * The base of a replica on disk. The next one is written beside it, and counts once all of it is there, so that a power
 * cut leaves one of the two. The one before stays for replicas that are fetching it.
 */
import { crc32 } from 'node:zlib'
import { type KeptPart, keptPartOf } from './log-part.ts'
import type { Position } from './position.ts'

/** A few named values that survive a power cut. */
export interface BaseFiles {
  get(name: string): Promise<Uint8Array | undefined>
  /** Resolves when that survives a power cut. */
  put(name: string, bytes: Uint8Array): Promise<void>
  /** Removes all whose names begin with this. */
  clear(prefix: string): Promise<void>
}

interface Index {
  readonly generation: number
  readonly position: Position
  /** The checksum of each piece. */
  readonly sums: readonly number[]
  /** The first offset of each piece with records. These are the last ones. */
  readonly firsts: readonly number[]
  /** The offset after everything that it contains. */
  readonly end: number
  /** Size of all pieces. */
  readonly bytes: number
}

export interface Piece {
  readonly bytes: Uint8Array
  /** How many there are. */
  readonly count: number
}

export class StoredBase {
  readonly #files: BaseFiles
  #present: Index | undefined
  #former: Index | undefined

  constructor(files: BaseFiles) {
    this.#files = files
  }

  get position(): Position | undefined {
    return this.#present?.position
  }

  get bytes(): number {
    return this.#present?.bytes ?? 0
  }

  /** Returns whether there is one. */
  async open(): Promise<boolean> {
    const index = await this.#files.get('index')
    if (index !== undefined) this.#present = JSON.parse(Buffer.from(index).toString()) as Index
    return index !== undefined
  }

  /** The pieces without records. Undefined if one is damaged: others have the same. */
  async state(): Promise<Uint8Array[] | undefined> {
    const index = this.#present as Index
    const count = index.sums.length - index.firsts.length
    const pieces = await Promise.all(Array.from({ length: count }, (_, at) => this.#read(index, at)))
    return pieces.every((piece) => piece !== undefined) ? pieces : undefined
  }

  /** The pieces with records. Throws if one is damaged. */
  async *parts(): AsyncGenerator<KeptPart> {
    const index = this.#present
    for (const first of index?.firsts ?? []) yield await this.#partAt(index as Index, first)
  }

  /** The piece that has the first record from this offset on, if there is one. Throws if it is damaged. */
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
    if (part === undefined) throw new Error('a piece of a base is damaged')
    return part
  }

  /** A piece of the base that ends there, if it is still here. */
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

  /** Begins to write another one. */
  async write(): Promise<BaseWriter> {
    const generation = (this.#present?.generation ?? 0) + 1
    // Left of one that was never finished.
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
  #bytes = 0

  constructor(files: BaseFiles, generation: number, onFinished: (index: Index) => void) {
    this.#files = files
    this.#generation = generation
    this.#onFinished = onFinished
  }

  get bytes(): number {
    return this.#bytes
  }

  /** How many pieces there are. */
  get count(): number {
    return this.#sums.length
  }

  /** `first`: the offset of its first record, if it has some. */
  async add(piece: Uint8Array, first?: number): Promise<void> {
    const at = this.#sums.push(crc32(piece)) - 1
    if (first !== undefined) this.#firsts.push(first)
    this.#bytes += piece.length
    await this.#files.put(`${this.#generation}/${at}`, piece)
  }

  /** From now on this one counts. */
  async finish(position: Position, end: number): Promise<void> {
    const index: Index = {
      generation: this.#generation,
      position,
      sums: this.#sums,
      firsts: this.#firsts,
      end,
      bytes: this.#bytes,
    }
    await this.#files.put('index', Buffer.from(JSON.stringify(index)))
    this.#onFinished(index)
    await this.#files.clear(`${this.#generation - 2}/`)
  }
}
