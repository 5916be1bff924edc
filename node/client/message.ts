/** Decodes the records that arrive over the local API. */
import { inspect } from 'node:util'
import type { FeedId, Headers, Message, PeerId, PlainMessage, Settling, TopicName } from '../base/types.ts'
import { openRecords } from '../base/wire/record.ts'
import type { DeliveryHead } from '../gateway/http/delivery-frame.ts'
import { restoreUnusual } from '../gateway/http/unusual-records.ts'
import type { Codec } from '../messaging/topic/codec.ts'
import { jsonOf, shownOf } from '../messaging/topic/plain.ts'

export interface Fields extends Omit<PlainMessage<unknown>, 'id' | 'value'> {
  bytes: Uint8Array
  codec: Codec
}

export class RemoteMessage<T> implements Message<T> {
  readonly topic: TopicName
  readonly key: string | undefined
  readonly headers: Headers
  readonly time: number
  readonly publisher: PeerId
  readonly feed: FeedId
  readonly seq: number
  readonly index: number
  readonly id: string
  readonly offset: number
  readonly #bytes: Uint8Array
  readonly #codec: Codec
  readonly #ack: Settling['ack']
  #value: { decoded: T } | undefined

  constructor(fields: Fields, ack: Settling['ack']) {
    this.topic = fields.topic
    this.key = fields.key
    this.headers = fields.headers
    this.time = fields.time
    this.publisher = fields.publisher
    this.feed = fields.feed
    this.seq = fields.seq
    this.index = fields.index
    this.id = `${fields.feed}/${fields.index}`
    this.offset = fields.offset
    this.#bytes = fields.bytes
    this.#codec = fields.codec
    this.#ack = ack
  }

  get value(): T {
    this.#value ??= { decoded: this.#codec.decode(this.#bytes) as T }
    return this.#value.decoded
  }

  /** Returns a function with no reference to this object, so that holding `ack` does not keep the value in memory. */
  get ack(): Settling['ack'] {
    return this.#ack
  }

  toJSON(): PlainMessage<unknown> {
    return jsonOf(this)
  }

  [inspect.custom](): object {
    return shownOf(this)
  }
}

/**
 * Decodes the records of one binary message. `opened` is the topic or pattern that the client subscribed to, and is
 * used if the message names no topic. Throws `WireError`.
 */
export function fieldsOf(head: DeliveryHead, body: Uint8Array, opened: TopicName, codec: Codec): Fields[] {
  const count = head.runs.reduce((sum, run) => sum + run.count, 0)
  const records = openRecords(body, count)
  const { topic = opened } = head
  const all: Fields[] = []
  for (const { publisher, feed, seq, index, offset, count } of head.runs) {
    for (let i = 0; i < count; i++) {
      const at = all.length
      all.push({
        topic,
        bytes: records.value(at),
        codec,
        key: records.key(at),
        headers: records.headers(at),
        time: head.time + records.timeDelta(at),
        publisher,
        feed,
        seq,
        index: index + i,
        offset: offset + i,
      })
    }
  }
  restoreUnusual(all, head.unusual)
  return all
}
