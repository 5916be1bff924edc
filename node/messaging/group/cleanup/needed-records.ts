/**
 * Finds the oldest record of a topic that one of its groups or durable subscriptions has not acknowledged. Their
 * control topics say so, also while no consumer runs. See docs/internals/topics.md, "Retention".
 */
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { cursorsOf } from '../../topic/cursor-overview.ts'
import { controlTopicOf } from '../../topic/subscription-start.ts'
import { placeOf } from '../control-topic.ts'
import type { MemberParts } from '../member.ts'
import { type Overviews, openRecordsOf } from '../overview.ts'
import { KnownControls } from './other-readers.ts'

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
  readonly #parts: MemberParts
  readonly #overviews: Overviews
  readonly #searches = new WeakMap<TopicLog, Search>()
  #controls: { known: KnownControls; at: number } | undefined

  constructor(parts: MemberParts, overviews: Overviews) {
    this.#parts = parts
    this.#overviews = overviews
  }

  /** Returns the offset of that record, or undefined while it is unknown. Keeps the result fresh while in use. */
  from(log: TopicLog): number | undefined {
    const controls = this.#knownControls().othersOf(log.topic)
    if (controls.length === 0) return log.endOffset
    const search = getOrAdd(this.#searches, log, () => ({ offset: 0, versions: '', endedAt: 0, isRunning: false }))
    const ageMs = this.#ageMsOf(search.endedAt)
    if (ageMs > refreshMs && !search.isRunning) this.#refresh(log, controls, search)
    return ageMs > validMs ? undefined : search.offset
  }

  #ageMsOf(time: number): number {
    return Math.abs(this.#parts.clock.now() - time)
  }

  #knownControls(): KnownControls {
    const { placement, clock } = this.#parts
    if (this.#controls === undefined || this.#ageMsOf(this.#controls.at) > refreshMs)
      this.#controls = { known: new KnownControls(placement.known()), at: clock.now() }
    return this.#controls.known
  }

  #refresh(log: TopicLog, controls: readonly TopicName[], search: Search): void {
    const { clock } = this.#parts
    search.isRunning = true
    const searching = this.#search(log, controls, search)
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

  async #search(log: TopicLog, controls: readonly TopicName[], search: Search): Promise<void> {
    const readers = (await Promise.all(controls.map((control) => this.#readersOf(log, control)))).flat()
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

  async #readersOf(log: TopicLog, control: TopicName): Promise<Reader[]> {
    if (control === controlTopicOf(log.topic)) return this.#subscriptionsOf(log.topic)
    const { state } = await this.#overviews.observe(control)
    if (state.settings === undefined) return []
    const place = { group: placeOf(control)?.group ?? '', type: state.settings.type, attributesOf: undefined }
    const open = openRecordsOf(log, this.#parts, state, place)
    return [{ version: JSON.stringify([control, state.era, state.start]), needs: (batch) => open.of(batch).length > 0 }]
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
