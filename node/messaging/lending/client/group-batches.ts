/** Finds the records that a group's leader has lent by name. They reach this peer by gossip, as for a subscription. */

import { awaitedElsewhere, expecting } from '../../../base/tasks.ts'
import type { FeedId, TopicName } from '../../../base/types/common.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { openRecords } from '../../../base/wire/record.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { awaitBatch } from '../../topic/find.ts'
import type { Opened } from '../../topic/message.ts'
import { recordsOf } from '../../topic/message.ts'
import type { Messages } from '../calls.ts'
import { batchCall } from '../calls.ts'
import type { QueueHost } from '../host.ts'
import type { LogQueue } from './queue.ts'

/** A batch that the leader has is usually on its way here, and asking for it would send it twice. */
const arrivalMs = 50

export class GroupBatches {
  readonly #queue: LogQueue
  readonly #topic: TopicName
  readonly #placement: QueueHost['placement']
  #carrying: Promise<TopicLog> | undefined

  constructor(queue: LogQueue, topic: TopicName, placement: QueueHost['placement']) {
    this.#queue = queue
    this.#topic = topic
    this.#placement = placement
  }

  /** Makes this peer a replica of the topic, until `close`. */
  carry(): Promise<TopicLog> {
    this.#carrying ??= this.#placement.carry(this.#topic, 'subscribed')
    return this.#carrying
  }

  /** Resolves with the batch of each run, or with undefined where the leader has lost the batch too. */
  async open({ runs, places = [] }: Messages): Promise<(Opened | undefined)[]> {
    const log = await this.carry()
    const reads = new Map<string, Promise<Opened | undefined>>()
    return Promise.all(
      places.map(([feed, seq], at) =>
        getOrAdd(reads, `${feed}/${seq}`, () => this.#read(log, { feed, seq }, runs[at]?.[0])),
      ),
    )
  }

  close(): void {
    const drop = (): void => this.#placement.drop(this.#topic, 'subscribed')
    this.#carrying?.then(drop).catch(awaitedElsewhere)
    this.#carrying = undefined
  }

  async #read(log: TopicLog, { feed, seq }: { feed: FeedId; seq: number }, offset = 0): Promise<Opened | undefined> {
    const { steady } = this.#queue.logs
    const batch =
      log.recent(feed, seq) ?? (await awaitBatch(log, steady, { feed, seq, until: steady.now() + arrivalMs }))
    const records = batch && recordsOf(batch)
    if (batch && records) return { head: batch.head, records, offset: log.offsetOf(feed, seq) ?? log.endOffset }
    const { head, data } = (await this.#queue.ask(batchCall, { offset }).catch(expecting('NoMajority'))) ?? {}
    if (head === undefined || data?.[0] === undefined) return undefined
    const { author, time, firstIndex, count } = head
    const fields = { topic: this.#topic, time, seq, firstIndex }
    return { head: { feed, author, fields }, records: openRecords(data[0], count), offset: log.endOffset }
  }
}
