/** An LRU cache of recently stored or read batches, shared by all logs. */
import type { Clock, Timer } from '../../base/ports.ts'
import type { Batch } from '../../base/wire/head.ts'
import { keptShare } from '../../base/wire/maps.ts'

/** Estimated memory overhead of an entry: the head's parsed fields, its hashes and the map entry. */
const entryBytes = 1_000

/** An entry that is unused for one to two of these periods is evicted, so that an idle peer frees its memory. */
const idleMs = 30_000

export class BatchCache {
  readonly #bytesMax: number
  readonly #timer: Timer
  /** `#recent` holds the batches used in the current `idleMs` period, `#older` those used in the previous period. */
  #recent = new Generation()
  #older = new Generation()
  #prefixes = 0

  constructor(bytesMax: number, clock: Clock) {
    this.#bytesMax = bytesMax
    this.#timer = clock.every(idleMs, () => {
      this.#older = this.#recent
      this.#recent = new Generation()
    })
  }

  /**
   * Returns a key prefix that no other log uses. The topic's name would not do: a topic that is removed and fetched
   * again has other batches at the same offsets, while a reader may still use the old log.
   */
  newPrefix(): string {
    return `${this.#prefixes++}/`
  }

  /** Like `get`, but does not count as a use. */
  peek(key: string): Batch | undefined {
    return this.#recent.peek(key) ?? this.#older.peek(key)
  }

  get(key: string): Batch | undefined {
    const batch = this.#recent.take(key) ?? this.#older.take(key)
    if (batch !== undefined) this.#recent.add(key, batch)
    return batch
  }

  put(key: string, batch: Batch): void {
    this.delete(key)
    const held = withoutSharedBuffer(batch)
    if (sizeOf(held) > this.#bytesMax) return
    this.#recent.add(key, held)
    if (this.#recent.bytes + this.#older.bytes <= this.#bytesMax) return
    const kept = Math.max(keptShare * this.#bytesMax, sizeOf(held))
    this.#older.shrinkTo(kept - this.#recent.bytes)
    this.#recent.shrinkTo(kept)
  }

  delete(key: string): void {
    this.#recent.take(key)
    this.#older.take(key)
  }

  close(): void {
    this.#timer.cancel()
  }
}

class Generation {
  readonly #batches = new Map<string, Batch>()
  bytes = 0

  add(key: string, batch: Batch): void {
    this.#batches.set(key, batch)
    this.bytes += sizeOf(batch)
  }

  peek(key: string): Batch | undefined {
    return this.#batches.get(key)
  }

  take(key: string): Batch | undefined {
    const batch = this.#batches.get(key)
    if (batch === undefined) return undefined
    this.#batches.delete(key)
    this.bytes -= sizeOf(batch)
    return batch
  }

  shrinkTo(bytes: number): void {
    for (const oldest of this.#batches.keys()) {
      if (this.bytes <= bytes) return
      this.take(oldest)
    }
  }
}

function sizeOf({ head, body }: Batch): number {
  return head.bytes.length + body.length + entryBytes
}

/** Copies a body that is a small view of a large network buffer, because the view keeps the whole buffer alive. */
function withoutSharedBuffer(batch: Batch): Batch {
  const { head, body } = batch
  return body.buffer.byteLength > 2 * body.length + entryBytes ? { head, body: body.slice() } : batch
}
