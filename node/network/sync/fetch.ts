/** Sends the wants (fetch requests) that the scheduler chooses, and passes the received batches on for storing. */

import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { encodeFrame, type FrameOf } from '../../base/wire/frame.ts'
import { type Batch, openHead, type SignedHead } from '../../base/wire/head.ts'
import type { Link } from '../host/link.ts'
import { Answer } from './answer.ts'
import { type FetchEffect, type FetchInput, FetchScheduler } from './scheduler.ts'

interface Request {
  id: number
  peer: PeerId
  answer: Answer
  /** Whether the requested range follows a gap, because friends have removed the preceding batches. */
  gap: boolean
  /** The bytes that we have stored but not yet granted to the friend as new budget. */
  stored: number
}

export interface FetchOptions {
  clock: Clock
  linkOf(peer: PeerId): Link | undefined
  isNear?: ((peer: PeerId) => boolean) | undefined
  knownHead(feed: FeedId, seq: number): SignedHead | undefined
  onBatch(topic: TopicName, batch: Batch, source: PeerId, mayBegin: boolean): void
}

export class Fetch {
  readonly #options: FetchOptions
  readonly scheduler: FetchScheduler
  readonly #requests = new Map<number, Request>()

  constructor(options: FetchOptions) {
    this.#options = options
    this.scheduler = new FetchScheduler(options.isNear)
  }

  input(input: FetchInput): void {
    if (input.type === 'lost') {
      for (const request of this.#requests.values()) if (request.peer === input.peer) this.#requests.delete(request.id)
    }
    for (const effect of this.scheduler.handle(input, this.#options.clock.now())) this.#carryOut(effect)
  }

  onBatchFrame(peer: PeerId, frame: FrameOf<'batch'>): void {
    const request = this.#requestOf(peer, frame.id)
    if (request === undefined) return
    this.#onPiece(request, request.answer.onBatch(this.#headOf(request.answer, frame.head), frame.body))
  }

  onChunkFrame(peer: PeerId, frame: FrameOf<'chunk'>): void {
    const request = this.#requestOf(peer, frame.id)
    if (request !== undefined) this.#onPiece(request, request.answer.onPiece(frame.body))
  }

  onEndFrame(peer: PeerId, frame: FrameOf<'end'>): void {
    const request = this.#requestOf(peer, frame.id)
    if (request === undefined) return
    this.#requests.delete(frame.id)
    this.input({ type: 'ended', id: frame.id, reason: frame.reason, base: frame.base })
  }

  /** Called when batches of a feed are on disk. Grants the sending friend the same number of bytes as new budget. */
  onStored(topic: TopicName, feed: FeedId, bytes: number, seq: number): void {
    this.input({ type: 'stored', topic, feed, seq })
    for (const request of this.#requests.values()) {
      const { answer } = request
      if (answer.wanted.feed !== feed || answer.wanted.topic !== topic) continue
      request.stored += bytes
      if (request.stored >= limits.wantBytes / 2) {
        // Grant all stored bytes, not just half a budget, because a large body may have overdrawn the friend's budget.
        const budget = request.stored
        answer.allowed += budget
        request.stored = 0
        this.#options.linkOf(request.peer)?.send(encodeFrame({ type: 'more', id: request.id, budget }))
      }
      return
    }
  }

  #requestOf(peer: PeerId, id: number): Request | undefined {
    const request = this.#requests.get(id)
    return request?.peer === peer ? request : undefined
  }

  #headOf({ wanted, next }: Answer, bytes: Uint8Array): SignedHead {
    const known = this.#options.knownHead(wanted.feed, next)
    return known !== undefined && Buffer.compare(known.bytes, bytes) === 0 ? known : openHead(bytes)
  }

  #onPiece({ id, peer, gap, answer }: Request, batch: Batch | undefined): void {
    if (batch === undefined) {
      this.input({ type: 'progress', id })
      return
    }
    const { seq } = batch.head.fields
    // Allow a gap only where the scheduler chose to skip. Any other gap may mean that the previous want failed because
    // the friend's disk is damaged.
    const mayBegin = gap && seq === answer.wanted.from
    this.#options.onBatch(answer.wanted.topic, batch, peer, mayBegin)
    this.input({ type: 'progress', id, seq })
  }

  #carryOut(effect: FetchEffect): void {
    const link = this.#options.linkOf(effect.peer)
    switch (effect.type) {
      case 'want': {
        const { id, peer, topic, feed, from, to, gap = false } = effect
        if (link === undefined) {
          this.input({ type: 'lost', peer })
          return
        }
        const budget = limits.wantBytes
        this.#requests.set(id, { id, peer, gap, answer: new Answer({ topic, feed, from, to }), stored: 0 })
        link.send(encodeFrame({ type: 'want', id, topic, feed, from, to, budget }))
        break
      }
      case 'cancel':
        this.#requests.delete(effect.id)
        link?.send(encodeFrame({ type: 'cancel', id: effect.id }))
        break
      default:
        effect satisfies never
    }
  }
}
