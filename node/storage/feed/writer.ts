/**
 * Seals the batches of one feed: a topic's with a signature, and a log's with checksums after its signed opening. A
 * writer is never saved or resumed, so no restart, backup or copied data directory can use a batch number twice (G6).
 * If the clock is set back, the writer starts a new feed.
 */

import assert from 'node:assert/strict'
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { sha256 } from '../../base/wire/bytes.ts'
import { Compressor } from '../../base/wire/compress.ts'
import { type Batch, feedIdOf, type Head, signHead } from '../../base/wire/head.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import { checksumOf, hashOfLogHead, logHeadBytes, writeLogHead } from '../../base/wire/log-head.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import type { Stamp } from './hlc.ts'

export class FeedWriter {
  readonly #key: SigningKey
  readonly #topic: TopicName
  readonly #onNextFeed: (feed: FeedId) => void
  #feed: FeedId
  #started: number
  #nonce: Uint8Array
  readonly #compressor = new Compressor()
  /** A log signs only the first batch of a feed. */
  readonly #isLog: boolean
  #author: PeerId | undefined
  #seq = 0
  #nextIndex = 0
  #time = 0
  #prev: Uint8Array = new Uint8Array(32)

  /** `started` is the feed's start time in ms. `nonce` is 8 random bytes. */
  constructor(
    key: SigningKey,
    topic: TopicName,
    started: number,
    nonce: Uint8Array,
    onNextFeed: (feed: FeedId) => void = () => undefined,
  ) {
    assert.equal(nonce.length, 8, 'the nonce of a feed has 8 bytes')
    this.#feed = feedIdOf(key.publicKey, topic, started, nonce)
    this.#key = key
    this.#topic = topic
    this.#isLog = isLogTopic(topic)
    this.#started = started
    this.#nonce = nonce
    this.#onNextFeed = onNextFeed
  }

  get feed(): FeedId {
    return this.#feed
  }

  get started(): number {
    return this.#started
  }

  /**
   * Compresses and seals the next batch. `raw` is the encoded body of `count` records, with times relative to `stamp`
   * (see `wire/record`). The caller may reuse `raw` afterwards.
   */
  seal(raw: Uint8Array, count: number, stamp: Stamp, { compresses = true } = {}): Batch {
    assert(raw.length <= limits.bodyBytesMax, 'a batch is sealed before it outgrows limits.bodyBytesMax')
    if (stamp.time < this.#time) this.#beginNext(stamp.time)
    this.#time = stamp.time
    const packed = compresses ? this.#compressor.compress(raw) : ({ body: raw, compression: 'none' } as const)
    const fields: Head = {
      author: this.#key.publicKey,
      topic: this.#topic,
      started: this.#started,
      nonce: this.#nonce,
      seq: this.#seq + 1,
      count,
      firstIndex: this.#nextIndex,
      prev: this.#prev,
      bodyHash: this.#isLog && this.#seq > 0 ? checksumOf(packed.body) : sha256(packed.body),
      bodyBytes: packed.body.length,
      rawBytes: raw.length,
      compression: packed.compression,
      time: stamp.time,
      tick: stamp.tick,
      flags: 0,
    }
    const batch =
      this.#isLog && this.#seq > 0
        ? this.#unsigned(fields, packed.body)
        : {
            head: signHead(fields, this.#key, this.#feed),
            body: packed.body === raw ? new Uint8Array(raw) : packed.body,
          }
    this.#seq++
    this.#nextIndex += count
    this.#prev = batch.head.hash
    this.#author = batch.head.author
    return batch
  }

  /** The head and the body share one allocation, which costs more than copying a small body. */
  #unsigned(fields: Head, given: Uint8Array): Batch {
    const headBytes = logHeadBytes(this.#topic)
    const memory = Buffer.allocUnsafeSlow(headBytes + given.length)
    writeLogHead(fields, memory.subarray(0, headBytes))
    memory.set(given, headBytes)
    const bytes = new Uint8Array(memory.buffer, 0, headBytes)
    const head = { fields, bytes, hash: hashOfLogHead(bytes), feed: this.#feed, author: this.#author as PeerId }
    return { head, body: new Uint8Array(memory.buffer, headBytes, given.length) }
  }

  #beginNext(started: number): void {
    this.#started = started
    // The hash of our last head is unique, so it can serve as the new nonce.
    this.#nonce = this.#prev.slice(0, 8)
    this.#feed = feedIdOf(this.#key.publicKey, this.#topic, started, this.#nonce)
    this.#seq = 0
    this.#nextIndex = 0
    this.#prev = new Uint8Array(32)
    this.#onNextFeed(this.#feed)
  }
}
