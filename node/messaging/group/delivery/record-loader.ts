import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { type Opened, recordsOf } from '../../topic/message.ts'
import type { Delivery, LoadedRecord } from './delivery.ts'

export class RecordLoader {
  readonly #log: TopicLog
  /**
   * The last batch that was loaded. It is cached because consecutive deliveries usually share a batch, and opening a
   * batch may require decompression.
   */
  #batch: Opened | undefined

  constructor(log: TopicLog) {
    this.#log = log
  }

  /** Returns the record from the cached batch, or undefined if the record is in a different batch. */
  loaded(delivery: Delivery): LoadedRecord | undefined {
    const batch = this.#batch
    if (batch === undefined) return undefined
    const { feed, fields: head } = batch.head
    const at = delivery.offset - batch.offset
    const isHere =
      at >= 0 && at < batch.records.count && delivery.feed === feed && delivery.index === head.firstIndex + at
    return isHere ? { delivery, batch, at } : undefined
  }

  /**
   * Reads the record from the log. Resolves with `gone` if retention has removed it on this peer, and with undefined if
   * it is damaged.
   */
  async load(delivery: Delivery): Promise<LoadedRecord | 'gone' | undefined> {
    const at = await this.#log.at(delivery.offset)
    if (at !== undefined && 'damaged' in at) return undefined
    const records = at && recordsOf(at.batch)
    this.#batch = records && { head: at.batch.head, records, offset: at.offset }
    const loaded = this.loaded(delivery) ?? 'gone'
    // Do not cache a batch with a single record. It may be very large, and every idle queue would keep one in memory.
    if (records?.count === 1) this.#batch = undefined
    return loaded
  }
}
