/**
 * Facts about a topic's feeds that are not in the log, kept in the state database:
 *
 *     fork/<topic>/<feed>   length of the first head u32, the first head, the second
 *     feed/<topic>/<feed>   JSON of FeedStart
 *
 * Without the latter, batches dropped by retention look like lost ones and are fetched again.
 */
import type { AbstractBatchOptions } from 'abstract-level'
import type { ForkProof } from '../feed/chain.ts'
import type { StateDb } from '../ports.ts'
import type { FeedId, PeerId, TopicName } from '../types.ts'
import { openHead } from '../wire/head.ts'

export interface FeedStart {
  floor: number
  /** Hash of batch `floor - 1`, which the next batch must follow; empty if the feed has later batches here. */
  hash: string
  nextIndex: number
  author: PeerId
  started: number
}

/** An option of LevelDB, against power cuts; the state in memory ignores it. */
export const synced: AbstractBatchOptions<string, Uint8Array> & { sync: boolean } = { sync: true }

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

  /** `isSynced`: for batches about to be deleted, which would be fetched again if a power cut took the entry. */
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

  /** Keeps proofs of forks: fetching a feed again does not heal it. */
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
  try {
    const start = JSON.parse(Buffer.from(value).toString()) as FeedStart
    return Number.isSafeInteger(start.floor) && start.floor > 0 ? start : undefined
  } catch {
    return undefined
  }
}
