/**
 * Stores the facts about a topic's feeds that are not in the log. The keys in the state database are:
 *
 * - `fork/<topic>/<feed>`: the proof of a fork, as the length of the first head (u32), then both heads.
 * - `feed/<topic>/<feed>`: a `FeedStart` as JSON. Without this entry, batches that retention removed would look lost
 *   and would be fetched again.
 */
import type { StateDb } from '../../base/ports.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { openHead } from '../../base/wire/head.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { ForkProof } from '../feed/chain.ts'

export interface FeedStart {
  floor: number
  /** The hash of batch `floor - 1`, to which the next batch must chain. Empty if the log holds later batches. */
  hash: string
  nextIndex: number
  author: PeerId
  started: number
}

/** The LevelDB option that makes a write survive a power cut. The in-memory state database ignores it. */
export const synced: { sync: boolean } = { sync: true }

export class FeedState {
  readonly #state: StateDb
  readonly #topic: TopicName

  constructor(state: StateDb, topic: TopicName) {
    this.#state = state
    this.#topic = topic
  }

  async starts(): Promise<Map<FeedId, FeedStart>> {
    const starts = new Map<FeedId, FeedStart>()
    for await (const [feed, value] of this.#all('feed')) {
      const mark = readStart(value)
      if (mark !== undefined) starts.set(feed, mark)
    }
    return starts
  }

  /**
   * Stores where the feeds start. Set `isSynced` before deleting batches: if a power cut lost the entries, the deleted
   * batches would be fetched again.
   */
  async setStarts(starts: Iterable<[FeedId, FeedStart]>, { isSynced = false } = {}): Promise<void> {
    const puts = [...starts].map(([feed, mark]) => ({
      type: 'put' as const,
      key: this.#key('feed', feed),
      value: Buffer.from(JSON.stringify(mark)),
    }))
    if (puts.length > 0) await this.#state.batch(puts, isSynced ? synced : {})
  }

  async deleteStarts(feeds: readonly FeedId[]): Promise<void> {
    const dels = feeds.map((feed) => ({ type: 'del' as const, key: this.#key('feed', feed) }))
    if (dels.length > 0) await this.#state.batch(dels)
  }

  async addFork({ feed, a, b }: ForkProof): Promise<void> {
    const length = Buffer.alloc(4)
    length.writeUInt32LE(a.bytes.length)
    await this.#state.put(this.#key('fork', feed), Buffer.concat([length, a.bytes, b.bytes]))
  }

  async fork(feed: FeedId): Promise<ForkProof | undefined> {
    const value = await this.#state.get(this.#key('fork', feed))
    return value && readProof(feed, value)
  }

  async forks(): Promise<ForkProof[]> {
    const proofs: ForkProof[] = []
    for await (const [feed, value] of this.#all('fork')) proofs.push(readProof(feed, value))
    return proofs
  }

  /** Deletes the starts of all feeds. Fork proofs are kept, because a feed that is fetched again is still forked. */
  async clearStarts(): Promise<void> {
    await this.#state.clear(this.#range('feed'))
  }

  async *#all(kind: 'feed' | 'fork'): AsyncGenerator<[FeedId, Uint8Array]> {
    const skip = this.#key(kind, '').length
    for await (const [key, value] of this.#state.iterator(this.#range(kind))) yield [key.slice(skip) as FeedId, value]
  }

  #range(kind: 'feed' | 'fork') {
    return { gt: this.#key(kind, ''), lt: this.#key(kind, '~') }
  }

  #key(kind: 'feed' | 'fork', feed: string): string {
    return `${kind}/${this.#topic}/${feed}`
  }
}

function readProof(feed: FeedId, value: Uint8Array): ForkProof {
  const end = 4 + Buffer.from(value).readUInt32LE()
  const [a, b] = [openHead(value.subarray(4, end)), openHead(value.subarray(end))]
  return { feed, seq: Math.min(a.fields.seq, b.fields.seq), a, b }
}

function readStart(value: Uint8Array): FeedStart | undefined {
  const start = jsonOf<FeedStart>(value)
  return start && Number.isSafeInteger(start.floor) && start.floor > 0 ? start : undefined
}
