/** Remembers which friend delivered each recent batch, and when. `grapevine why` uses this to trace a record. */
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId, Way } from '../../base/types.ts'
import type { Batch } from '../../base/wire/head.ts'

export interface Arrived {
  from: PeerId
  /** When the batch was stored on our disk, in ms. */
  at: number
  way: Way
}

/** Counts the batches, and their records, that one friend was the first to deliver since its link opened. */
export interface BroughtBatches {
  batches: number
  records: number
}

const nothing: BroughtBatches = { batches: 0, records: 0 }

export class BatchOrigins {
  /** Dropping half of the entries at once is much cheaper than dropping one for each batch. */
  #arrived = new Map<string, Arrived>()
  #older = new Map<string, Arrived>()
  readonly #brought = new Map<PeerId, BroughtBatches>()

  note({ head }: Batch, from: PeerId, at: number, way: Way): void {
    if (2 * this.#arrived.size >= limits.travelBatchesMax) [this.#older, this.#arrived] = [this.#arrived, new Map()]
    this.#arrived.set(keyOf(head.feed, head.fields.seq), { from, at, way })
    const before = this.#brought.get(from)
    // The sender is no longer linked, or the batch came by gossip from a peer that is not a friend.
    if (before === undefined) return
    this.#brought.set(from, { batches: before.batches + 1, records: before.records + head.fields.count })
  }

  arrived(feed: FeedId, seq: number): Arrived | undefined {
    return this.#arrived.get(keyOf(feed, seq)) ?? this.#older.get(keyOf(feed, seq))
  }

  brought(from: PeerId): BroughtBatches {
    return this.#brought.get(from) ?? nothing
  }

  onLinked(peer: PeerId): void {
    this.#brought.set(peer, this.brought(peer))
  }

  onLost(peer: PeerId): void {
    this.#brought.delete(peer)
  }
}

function keyOf(feed: FeedId, seq: number): string {
  return `${feed}/${seq}`
}
