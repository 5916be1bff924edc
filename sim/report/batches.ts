/**
 * Records each copy of each batch of the users' topics. A copy costs two look-ups and four numbers. When the log is
 * full, it keeps the slowest batches and an even sample of the others.
 */
import type { Tracer } from '../../node/base/ports.ts'
import type { PeerId } from '../../node/index.ts'
import { type Copy, copiesOf, type Fate, fates, packed, type RecordedBatch, roundedMs } from './recording.ts'

type SignedHead = Parameters<Tracer['arrived']>[0]['head']

/** The bound, in the numbers of `copies`: 16 MB of memory, and at most 8 MB in a report. */
const usualSizeMax = 2_000_000
/** What a batch's own fields take, in the same unit. */
const batchSize = 40
const slowestKept = 10

/** Until the end, `publisher` and the senders are numbers of ids, because a peer's id is known only after its start. */
interface Entry extends RecordedBatch {
  number: number
  slowestMs: number
}

interface Feed {
  lastSeq: number
  entries: Map<number, Entry>
}

export interface BatchClock {
  now(): number
  elapsed(): number
}

export class BatchLog {
  leftOut = 0
  readonly #clock: BatchClock
  readonly #sizeMax: number
  readonly #feeds = new Map<string, Feed>()
  readonly #ids = new Map<PeerId, number>()
  #count = 0
  #size = 0
  #keepsEvery = 1

  constructor(clock: BatchClock, sizeMax = usualSizeMax) {
    this.#clock = clock
    this.#sizeMax = sizeMax
  }

  tracerOf(peer: number): Tracer {
    return {
      published: ({ head }) => this.#entryOf(head, 0),
      // Every body counts as wasted, until `withoutStored` has matched it with an arrival.
      received: (head, from) => this.#note(head, peer, from, 'wasted'),
      arrived: ({ head }, from, _now, way) => this.#note(head, peer, from, way),
    }
  }

  /** Returns the batches, oldest first. `numbers` has the number of the peer behind each id. */
  batches(numbers: ReadonlyMap<PeerId, number>): RecordedBatch[] {
    const peers = [...this.#ids.keys()].map((id) => numbers.get(id) ?? -1)
    const batches = this.#entries().map(({ number: _, slowestMs: __, ...batch }) => {
      const copies = withoutStored(copiesOf(batch)).map((copy) => ({ ...copy, from: peers[copy.from] ?? -1 }))
      return { ...batch, at: roundedMs(batch.at), publisher: peers[batch.publisher] ?? -1, copies: packed(copies) }
    })
    return batches.sort((a, b) => a.at - b.at)
  }

  #note(head: SignedHead, to: number, from: PeerId, fate: Fate): void {
    const entry = this.#entryOf(head, this.#clock.now() - head.fields.time)
    if (entry === undefined) return
    const afterMs = this.#clock.elapsed() - entry.at
    entry.copies.push(to, this.#numberOf(from), afterMs, fates.indexOf(fate))
    if (fate !== 'wasted') entry.slowestMs = afterMs
    this.#grow(4)
  }

  /** `ageMs` dates a batch whose publisher died before it could send the batch. */
  #entryOf({ feed, author, fields }: SignedHead, ageMs: number): Entry | undefined {
    const { topic, seq, firstIndex, count } = fields
    if (topic.startsWith('$')) return undefined
    const known = this.#feeds.get(feed) ?? { lastSeq: 0, entries: new Map() }
    if (seq <= known.lastSeq) return known.entries.get(seq)
    const at = Math.max(0, this.#clock.elapsed() - Math.max(0, ageMs))
    const publisher = this.#numberOf(author)
    const entry = { topic, feed, firstIndex, count, publisher, at, copies: [], number: this.#count++, slowestMs: 0 }
    this.#grow(batchSize)
    known.lastSeq = seq
    known.entries.set(seq, entry)
    this.#feeds.set(feed, known)
    return entry
  }

  #numberOf(id: PeerId): number {
    if (!this.#ids.has(id)) this.#ids.set(id, this.#ids.size)
    return this.#ids.get(id) as number
  }

  #entries(): Entry[] {
    return [...this.#feeds.values()].flatMap(({ entries }) => [...entries.values()])
  }

  #grow(size: number): void {
    this.#size += size
    if (this.#size <= this.#sizeMax) return
    const bySlowness = this.#entries().sort((a, b) => b.slowestMs - a.slowestMs)
    const slowest = new Set(bySlowness.slice(0, slowestKept))
    this.#thin(slowest)
    while (this.#size > 0.75 * this.#sizeMax && this.#keepsEvery < this.#count) {
      this.#keepsEvery *= 2
      this.#thin(slowest)
    }
  }

  #thin(spared: ReadonlySet<Entry>): void {
    for (const { entries } of this.#feeds.values())
      for (const [seq, entry] of entries) {
        if (entry.number % this.#keepsEvery === 0 || spared.has(entry)) continue
        entries.delete(seq)
        this.leftOut += entry.count
        this.#size -= batchSize + entry.copies.length
      }
  }
}

/** A stored copy was noted twice: when it came, and when it was on disk. Drops the first note. */
function withoutStored(copies: readonly Copy[]): Copy[] {
  const keyOf = ({ to, from }: Copy) => `${to} ${from}`
  const stored = Map.groupBy(
    copies.filter(({ fate }) => fate !== 'wasted'),
    keyOf,
  )
  return copies.filter((copy) => copy.fate !== 'wasted' || stored.get(keyOf(copy))?.pop() === undefined)
}
