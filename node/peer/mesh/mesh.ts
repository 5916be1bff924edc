/**
 * Asks every other peer to describe itself or a record, and answers these questions for this peer. The questions travel
 * through connected peers (`friends/survey`).
 */

import { waitAtMost } from '../../base/async.ts'
import type { Clock } from '../../base/ports.ts'
import type { FeedId, MeshPeer, PeerId, RecordSight } from '../../base/types.ts'
import type { Friends } from '../../network/friends/friends.ts'
import {
  decodePeer,
  decodeQuestion,
  decodeRecord,
  encodePeer,
  encodeQuestion,
  encodeRecord,
  type Question,
} from './answer.ts'

export interface MeshOptions {
  friends: Pick<Friends, 'ask'>
  clock: Clock
  known(): Iterable<PeerId>
  describePeer(): Promise<MeshPeer>
  describeRecord(feed: FeedId, index: number): Promise<RecordSight | undefined>
}

export class Mesh {
  readonly #options: MeshOptions

  constructor(options: MeshOptions) {
    this.#options = options
  }

  /**
   * Returns the peers that answer within `timeoutMs`, this peer first. Resolves early if all known peers have answered.
   */
  async peers(timeoutMs: number): Promise<MeshPeer[]> {
    const found = await this.#ask({ about: 'peer' }, timeoutMs, decodePeer)
    return [await this.#options.describePeer(), ...found]
  }

  /** Returns the state of a record on each peer that knows the record, this peer first. */
  async record(feed: FeedId, index: number, timeoutMs: number): Promise<RecordSight[]> {
    const [found, own] = await Promise.all([
      this.#ask({ about: 'record', feed, index }, timeoutMs, decodeRecord),
      this.#options.describeRecord(feed, index),
    ])
    return own === undefined ? found : [own, ...found]
  }

  async answer(bytes: Uint8Array): Promise<Uint8Array | undefined> {
    const question = decodeQuestion(bytes)
    switch (question?.about) {
      case 'peer':
        return encodePeer(await this.#options.describePeer())
      case 'record': {
        const known = await this.#options.describeRecord(question.feed, question.index)
        // Answer even for an unknown record, because the asking peer waits for an answer from every peer.
        return known === undefined ? new Uint8Array(0) : encodeRecord(known)
      }
      case undefined:
        return undefined
      default:
        return question satisfies never
    }
  }

  async #ask<T>(
    question: Question,
    timeoutMs: number,
    decode: (peer: PeerId, bytes: Uint8Array) => T | undefined,
  ): Promise<T[]> {
    const { friends, clock, known } = this.#options
    const found: T[] = []
    const missing = new Set(known())
    const { promise, resolve } = Promise.withResolvers<void>()
    friends.ask(encodeQuestion(question), (peer, bytes) => {
      const answer = decode(peer, bytes)
      if (answer !== undefined) found.push(answer)
      missing.delete(peer)
      if (missing.size === 0) resolve()
    })
    if (missing.size > 0) await waitAtMost(clock, timeoutMs, promise)
    // Returns a copy, because late answers are still added to `found`.
    return [...found]
  }
}
