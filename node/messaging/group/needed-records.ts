/**
 * Finds the oldest record of a topic that one of its groups or durable subscriptions has not acknowledged. A group's
 * leader and the subscriptions' control topic say so, also while no consumer runs.
 * See docs/internals/topics.md, "Retention".
 */

import { limits } from '../../base/limits.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import type { Batch } from '../../base/wire/head.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { needsCall } from '../lending/calls.ts'
import type { QueueLog } from '../lending/catalog.ts'
import { wantedSince } from '../lending/feeder/start.ts'
import { cursorsOf } from '../topic/cursor-overview.ts'
import { controlTopicOf } from '../topic/subscription-start.ts'
import type { GroupsOptions } from './groups.ts'

export type NeededParts = Parameters<typeof cursorsOf>[1] &
  Pick<GroupsOptions, 'topics' | 'queues' | 'clock' | 'stored'>

interface Reader {
  /** Changes when the reader may need records that it had passed, as after a seek. */
  readonly version: string
  needs(batch: Batch): boolean
}

interface Search {
  /** No reader of `versions` needs the records before this offset. */
  offset: number
  versions: string
  endedAt: number
  isRunning: boolean
}

const refreshMs = 500
/** An older result may not know of a new reader, or of a seek. */
const validMs = 5_000

export class NeededRecords {
  readonly #parts: NeededParts
  readonly #searches = new WeakMap<TopicLog, Search>()

  constructor(parts: NeededParts) {
    this.#parts = parts
  }

  /** Returns the offset of that record, or undefined while it is unknown. Keeps the result fresh while in use. */
  from(log: TopicLog): number | undefined {
    const { queues, stored } = this.#parts
    if (stored.hasGroups(log.topic)) return undefined
    if (!queues.hasDurableReaders(log.topic)) return log.endOffset
    const search = getOrAdd(this.#searches, log, () => ({ offset: 0, versions: '', endedAt: 0, isRunning: false }))
    const ageMs = this.#ageMsOf(search.endedAt)
    if (ageMs > refreshMs && !search.isRunning) this.#refresh(log, search)
    return ageMs > validMs ? undefined : search.offset
  }

  #ageMsOf(time: number): number {
    return Math.abs(this.#parts.clock.now() - time)
  }

  #refresh(log: TopicLog, search: Search): void {
    const { clock } = this.#parts
    search.isRunning = true
    const searching = this.#search(log, search)
      .catch((error) => {
        // A reader whose progress cannot be read may need every record.
        search.offset = 0
        throw error
      })
      .finally(() => {
        search.isRunning = false
        search.endedAt = clock.now()
      })
    clock.tasks.run('find the needed records', searching, operatingErrors)
  }

  async #search(log: TopicLog, search: Search): Promise<void> {
    const { queues } = this.#parts
    const groups = queues.logs.catalog.groupsOf(log.topic).map((group) => this.#readerOf(group))
    const hasSubscriptions = queues.topicEndOf(controlTopicOf(log.topic)) !== undefined
    const readers = (await Promise.all([...groups, hasSubscriptions ? this.#subscriptionsOf(log.topic) : []])).flat()
    const versions = readers.map(({ version }) => version).join()
    if (versions !== search.versions) Object.assign(search, { versions, offset: 0 })
    const end = log.endOffset
    let offset = Math.max(search.offset, log.startOffset)
    while (offset < end) {
      await this.#parts.clock.breathe()
      const at = await log.at(offset)
      if (at === undefined || 'damaged' in at || readers.some((reader) => reader.needs(at.batch))) break
      offset = at.nextOffset
    }
    search.offset = offset
  }

  async #readerOf({ name, entry }: QueueLog): Promise<Reader[]> {
    const { queues, topics } = this.#parts
    const { start, seeks } = (await queues.logs.open(name)?.ask(needsCall, {})) ?? {}
    if (start === undefined) return []
    const needs = ({ head: { feed, author, fields } }: Batch): boolean => {
      const since = wantedSince(start, { feed, seq: fields.seq }, (time) => topics.latestBy(author, time))
      return fields.time + limits.batchSpanMsMax >= since
    }
    return [{ version: `${entry.id} ${seeks}`, needs }]
  }

  async #subscriptionsOf(topic: TopicName): Promise<Reader[]> {
    const { topics } = this.#parts
    return Array.from(await cursorsOf(topic, this.#parts), ([name, cursor]) => ({
      version: JSON.stringify([name, cursor.starts]),
      needs: ({ head: { feed, author, fields } }) => {
        const since = cursor.wantedSince(feed, fields.seq, (time) => topics.latestBy(author, time))
        const isWanted = fields.time + limits.batchSpanMsMax >= since
        return isWanted && !cursor.coversBatch(feed, fields.seq, fields.firstIndex, fields.count)
      },
    }))
  }
}
