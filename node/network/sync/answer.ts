/**
 * Reassembles the batches that a friend sends in answer to one want (a fetch request). Accepts at most the want's byte
 * budget plus one body of the maximum size.
 */
import type { Uint8ArrayList } from 'uint8arraylist'
import { limits } from '../../base/limits.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import { plain } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import type { Batch, SignedHead } from '../../base/wire/head.ts'

type Piece = Uint8Array | Uint8ArrayList

export interface Wanted {
  readonly topic: TopicName
  readonly feed: FeedId
  readonly from: number
  readonly to: number
}

export class Answer {
  readonly wanted: Wanted
  next: number
  /** The number of bytes that the friend may still send. */
  allowed = limits.wantBytes
  /** The batch whose body is still arriving. Each piece is copied directly to its position in the body. */
  #partial: { batch: Batch; filled: number } | undefined

  constructor(wanted: Wanted) {
    this.wanted = wanted
    this.next = wanted.from
  }

  /** Accepts a head with all or the first piece of its body. Returns the batch if complete. Throws `WireError`. */
  onBatch(head: SignedHead, body: Piece): Batch | undefined {
    const { topic, feed, to } = this.wanted
    const { seq, bodyBytes } = head.fields
    const isWanted = head.feed === feed && head.fields.topic === topic && seq === this.next && seq <= to
    if (!isWanted || this.#partial !== undefined) throw new WireError('a batch that was not asked for')
    const bytes = bodyBytes + head.bytes.length
    if (bodyBytes > limits.bodyBytesMax || bytes > this.allowed + limits.bodyBytesMax)
      throw new WireError('more than was asked for')
    if (body.length > bodyBytes) throw new WireError('a body longer than its head says')
    this.allowed -= bytes
    if (body.length === bodyBytes) return this.#whole({ head, body: body.subarray() })
    this.#partial = { batch: { head, body: plain(Buffer.allocUnsafeSlow(bodyBytes)) }, filled: 0 }
    return this.onPiece(body)
  }

  /** Accepts the next piece of the body. Returns the batch if it is now complete. Throws `WireError`. */
  onPiece(piece: Piece): Batch | undefined {
    const partial = this.#partial
    if (partial === undefined || partial.filled + piece.length > partial.batch.body.length)
      throw new WireError('a piece of no body')
    for (const part of piece instanceof Uint8Array ? [piece] : piece) {
      partial.batch.body.set(part, partial.filled)
      partial.filled += part.length
    }
    return partial.filled === partial.batch.body.length ? this.#whole(partial.batch) : undefined
  }

  #whole(batch: Batch): Batch {
    this.#partial = undefined
    this.next++
    return batch
  }
}
