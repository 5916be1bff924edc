/** Which disks held each batch, and when. `watcher.ts` reads this from the simulated disks, and asks no peer. */

import type { PeerId } from '../../node/index.ts'

export const never = Number.POSITIVE_INFINITY

export interface StoredBatch {
  readonly topic: string
  readonly feed: string
  /** The id of the peer that signed the batch. */
  readonly author: PeerId
  readonly seq: number
  /** The term in which a log's leader wrote the batch. 0 outside logs. */
  readonly term: number
  readonly copies: Copy[]
}

/** An intact frame on one disk. */
export interface Copy {
  readonly batch: StoredBatch
  readonly peer: string
  /** The id of the peer. It identifies the disk, because a peer has a new id after a wipe. */
  readonly disk: string
  syncedAt: number
  endedAt: number
  /** True if a fault ended the copy, and false if the peer removed it. */
  isDestroyed: boolean
}

export function isIntact({ syncedAt, endedAt }: Copy): boolean {
  return syncedAt !== never && endedAt === never
}

/** A mark names an application's message in a topic or log. It can also name a batch by its feed and number. */
export function markOf(place: string, id: number): string {
  return `${place} ${id}`
}

export class DiskHistory {
  /** False in runs with real processes. The judges must then assume that damage hit any data of its peer. */
  isWatched = false
  /** How often the fault atlas withheld a piece of damage. */
  withheld = 0
  /** The ids of the replicas whose peers have lost their votes. */
  readonly endedReplicas: Set<string> = new Set()
  readonly #marked = new Map<string, StoredBatch[]>()
  /** The batches that have lost a copy to a fault, by feed. */
  readonly #damaged = new Map<string, Set<StoredBatch>>()

  mark(mark: string, batch: StoredBatch): void {
    this.#marked.set(mark, [...this.batchesOf(mark), batch])
  }

  /** A message that was sent twice can be in several batches. */
  batchesOf(mark: string): readonly StoredBatch[] {
    return this.#marked.get(mark) ?? []
  }

  /** Returns one copy for each disk that had synced the message by the time `at`. */
  syncedBy(mark: string, at: number): Copy[] {
    const synced = this.batchesOf(mark).flatMap(({ copies }) => copies.filter(({ syncedAt }) => syncedAt <= at))
    return [...new Map(synced.map((copy) => [copy.disk, copy])).values()]
  }

  destroy(copy: Copy, at: number): void {
    const { batch } = copy
    copy.endedAt = at
    copy.isDestroyed = true
    this.#damaged.set(batch.feed, (this.#damaged.get(batch.feed) ?? new Set<StoredBatch>()).add(batch))
  }

  /** Says why no peer can fetch the message any more. Only the copies on `isTrusted` peers count. */
  lossOf(mark: string, isTrusted: (peer: string) => boolean): string | undefined {
    const batches = this.batchesOf(mark)
    const isGone = ({ copies }: StoredBatch) => {
      const trusted = copies.filter(({ peer }) => isTrusted(peer))
      const lastAt = Math.max(...trusted.map(({ endedAt }) => endedAt))
      return trusted.some(({ endedAt, isDestroyed }) => isDestroyed && endedAt === lastAt)
    }
    const isCutOff = ({ feed, seq }: StoredBatch) =>
      [...(this.#damaged.get(feed) ?? [])].some((batch) => batch.seq <= seq && isGone(batch))
    if (batches.length === 0 || !batches.every(isCutOff)) return undefined
    return batches.every(isGone) ? 'every copy was destroyed' : 'an earlier batch of its feed was destroyed'
  }
}
