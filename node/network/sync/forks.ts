/** Detects and stops forked feeds (G6), and sends the proof to friends. See docs/internals/store.md, "Forks". */

import { diskErrors, type Tasks } from '../../base/tasks.ts'
import type { FeedId } from '../../base/types.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import { encodeFrame, type FrameOf, type FrontierEntry } from '../../base/wire/frame.ts'
import { openHead } from '../../base/wire/head.ts'
import { type ForkProof, forkOf } from '../../storage/feed/chain.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Link } from '../host/link.ts'

export interface ForksOptions {
  readonly tasks: Tasks
  probe(link: Link, log: TopicLog, feed: FeedId, seq: number): void
  onProof(log: TopicLog, proof: ForkProof): void
  /** Called once per feed, after the fork has been recorded. */
  onFork(log: TopicLog, proof: ForkProof): void
}

export class Forks {
  readonly #options: ForksOptions
  readonly #informed = new WeakMap<Link, Set<FeedId>>()

  constructor(options: ForksOptions) {
    this.#options = options
  }

  /**
   * Checks one entry of a friend's frontier. If the feed is known to be forked, sends the friend the proof. If the
   * friend's newest head has the same number as ours but another hash, fetches that batch as a possible proof.
   */
  onEntry(link: Link, log: TopicLog, { feed, last, mark }: FrontierEntry): void {
    const range = log.feeds.get(feed)
    if (range === undefined) return
    if (range.forked)
      this.#options.tasks.run('prove a fork', this.#sendProof(link, log, feed), [...diskErrors, 'WireError'])
    else if (range.last === last && !sameBytes(range.hash.subarray(0, mark.length), mark))
      this.#options.probe(link, log, feed, last)
  }

  /**
   * Handles a fork proof from a friend, and returns false if it is invalid. Proofs for feeds that we do not hold are
   * ignored, because they could otherwise fill the disk.
   */
  onProof(log: TopicLog | undefined, frame: FrameOf<'fork' | 'split'>): boolean {
    const proof = forkOf(openHead(frame.a), openHead(frame.b))
    if (proof === undefined || proof.a.fields.topic !== frame.topic) return false
    if (log?.feeds.has(proof.feed)) this.#options.onProof(log, proof)
    return true
  }

  async mark(log: TopicLog, proof: ForkProof): Promise<void> {
    if (log.feeds.get(proof.feed)?.forked) return
    await log.markForked(proof)
    this.#options.onFork(log, proof)
  }

  async #sendProof(link: Link, log: TopicLog, feed: FeedId): Promise<void> {
    const informed = this.#informed.get(link) ?? new Set()
    if (informed.has(feed)) return
    this.#informed.set(link, informed.add(feed))
    const proof = await log.fork(feed)
    if (proof === undefined) return
    const { a, b } = proof
    const type = a.fields.seq === b.fields.seq ? 'fork' : 'split'
    link.send(encodeFrame({ type, topic: log.topic, a: a.bytes, b: b.bytes }))
  }
}
