/**
 * Serves one friend's wants (fetch requests). Feeds are served round-robin, and large bodies are sent in pieces, so
 * that a small batch never waits for a whole large body. At most one large body is in memory at a time.
 */

import { limits } from '../../base/limits.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import { type EndReason, encodeFrame, encodePiece, type FrameOf } from '../../base/wire/frame.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { FrameBytes, Link } from '../host/link.ts'

interface Serving {
  want: FrameOf<'want'>
  next: number
  budget: number
  /** The unsent part of a large body. It is sent even if the budget is used up. */
  rest: Uint8Array
  /** Whether the next body is large and must wait until another large body has been sent. */
  isHeldUp: boolean
}

const nothing = new Uint8Array(0)

export class WantServer {
  readonly #link: Link
  readonly #logOf: (topic: TopicName) => TopicLog | undefined
  #wants: Serving[] = []
  #busy = false

  constructor(link: Link, logOf: (topic: TopicName) => TopicLog | undefined) {
    this.#link = link
    this.#logOf = logOf
  }

  /** Queues a want. Returns false if the friend already has too many open wants. */
  onWant(want: FrameOf<'want'>): boolean {
    if (this.#wants.length >= limits.wantsPerFriendMax) return false
    const budget = Math.min(want.budget, limits.wantBytes)
    this.#wants.push({ want, next: want.from, budget, rest: nothing, isHeldUp: false })
    this.#wake()
    return true
  }

  onMore(more: FrameOf<'more'>): void {
    const serving = this.#wants.find((each) => each.want.id === more.id)
    if (serving === undefined) return
    serving.budget = Math.min(serving.budget + more.budget, limits.wantBytes)
    this.#wake()
  }

  onCancel(id: number): void {
    this.#wants = this.#wants.filter((each) => each.want.id !== id)
  }

  #wake(): void {
    if (this.#busy) return
    this.#busy = true
    this.#run().catch((error) => this.#link.close(`serving failed: ${error}`))
  }

  async #run(): Promise<void> {
    try {
      for (let serving = this.#pick(); serving !== undefined && this.#link.open; serving = this.#pick()) {
        await this.#serve(serving)
        this.#putBehind(serving.want.feed)
      }
    } finally {
      // Cleared synchronously after the last `#pick`, so that the next want starts a new run.
      this.#busy = false
    }
  }

  /** Returns the first want that can send now. The wants of one feed are served in order. */
  #pick(): Serving | undefined {
    const isSendingLarge = this.#isSendingLarge()
    return this.#wants.find(({ want, budget, rest, isHeldUp }, at) => {
      const maySend = rest.length > 0 || (budget > 0 && !(isHeldUp && isSendingLarge))
      return maySend && !this.#wants.slice(0, at).some((before) => before.want.feed === want.feed)
    })
  }

  #isSendingLarge(): boolean {
    return this.#wants.some(({ rest }) => rest.length > 0)
  }

  /** Moves the feed's wants to the back. A feed whose budget is refilled quickly would otherwise starve other feeds. */
  #putBehind(feed: FeedId): void {
    const isServed = ({ want }: Serving) => want.feed === feed
    this.#wants = [...this.#wants.filter((each) => !isServed(each)), ...this.#wants.filter(isServed)]
  }

  async #serve(serving: Serving): Promise<void> {
    const frames: FrameBytes[] = []
    if (serving.rest.length > 0) this.#sendPiece(serving, frames)
    else await this.#sendBatches(serving, frames)
    if (serving.next > serving.want.to && serving.rest.length === 0) this.#finish(serving, 'done', 0, frames)
    if (frames.length === 0 || !this.#link.open) return
    this.#link.sendMany(frames)
    await this.#link.writable(limits.askedBufferBytesMax)
  }

  #sendPiece(serving: Serving, frames: FrameBytes[]): void {
    const { want, rest } = serving
    frames.push(encodePiece({ type: 'chunk', id: want.id, body: rest.subarray(0, limits.chunkBytes) }))
    serving.rest = rest.subarray(limits.chunkBytes)
  }

  /**
   * Collects batches until the budget, the range or this turn's bytes run out. A large body yields only its first
   * piece.
   */
  async #sendBatches(serving: Serving, frames: FrameBytes[]): Promise<void> {
    const { want } = serving
    const log = this.#logOf(want.topic)
    let bytes = 0
    while (serving.next <= want.to && serving.budget > 0 && bytes < limits.chunkBytes) {
      // Our own batches are announced while they are being written, so they may be requested before they are stored.
      const writing = log?.newestPending(want.feed)
      // Treat a disk error as a missing batch, so that the friend asks another peer.
      const read = () => log?.read(want.feed, serving.next).catch(expecting(...diskErrors))
      const batch = writing?.head.fields.seq === serving.next ? writing : await read()
      if (batch === undefined) {
        this.#endMissing(serving, log, frames)
        return
      }
      const { head, body } = batch
      serving.isHeldUp = body.length > limits.chunkBytes && this.#isSendingLarge()
      if (serving.isHeldUp) return
      const size = head.bytes.length + body.length
      serving.budget -= size
      bytes += size
      serving.next++
      serving.rest = body.subarray(limits.chunkBytes)
      frames.push(
        encodePiece({ type: 'batch', id: want.id, head: head.bytes, body: body.subarray(0, limits.chunkBytes) }),
      )
    }
  }

  /**
   * Ends a want whose next batch we lack. If that batch is permanently gone, reports the next batch that we can offer,
   * so that the friend can continue from there.
   */
  #endMissing(serving: Serving, log: TopicLog | undefined, frames: FrameBytes[]): void {
    const base = log?.firstFrom(serving.want.feed, serving.next) ?? serving.next
    if (base > serving.next) this.#finish(serving, 'gone', base, frames)
    else this.#finish(serving, 'unknown', 0, frames)
  }

  #finish(serving: Serving, reason: EndReason, base: number, frames: FrameBytes[]): void {
    this.#wants = this.#wants.filter((each) => each !== serving)
    frames.push(encodeFrame({ type: 'end', id: serving.want.id, reason, base }))
  }
}
