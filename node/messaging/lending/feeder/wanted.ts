/** Decides which records of its topic a group delivers. */

import { limits } from '../../../base/limits.ts'
import { copyHeader, recipientHeader } from '../../../base/message/headers.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import { checkWhere } from '../../../base/message/where.ts'
import type { FeedId, PeerId } from '../../../base/types/common.ts'
import type { SignedHead } from '../../../base/wire/head.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import { isLogFeed } from '../../../base/wire/topic.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { OffsetSet } from '../../log-progress/offset-set.ts'
import { originalOf } from '../../topic/compaction-copy.ts'
import { OpenedRecord } from '../../topic/message.ts'
import { isForOthers, redrivenOf } from '../../topic/recipient.ts'
import type { GroupEntry } from '../catalog.ts'
import type { ImportedProgress, ImportedStanding } from '../host.ts'
import type { References } from './references.ts'

export interface WantedParts {
  readonly group: GroupEntry
  readonly log: Pick<TopicLog, 'feeds'>
  readonly references: References
  readonly imported: ImportedProgress | undefined
  latestBy(author: PeerId, since: number): number
}

/** Called with the place of each wanted record in its batch. `earlier` is set for a record of an imported group. */
type OnWanted = (at: number, earlier: Exclude<ImportedStanding, string> | undefined) => void

const specialHeaders = [recipientHeader, copyHeader]

export class Wanted {
  readonly #parts: WantedParts
  readonly #selector: Selector | undefined

  constructor(parts: WantedParts) {
    this.#parts = parts
    this.#selector = checkWhere(parts.group.where)
  }

  /** False if the head alone shows that the group wants nothing from the batch. */
  mayBeIn({ feed, author, fields: { time, firstIndex, count } }: SignedHead): boolean {
    if (firstIndex + count <= (this.#parts.imported?.doneBefore(feed) ?? 0)) return false
    return time + limits.batchSpanMsMax >= this.since(feed, author)
  }

  /** Returns the time before which the group skips the records that follow a feed's mark. */
  since(feed: FeedId, author: PeerId): number {
    const { references, latestBy } = this.#parts
    const { since = 0, latest } = references.facts.start ?? {}
    if (references.markOf(feed)?.isListed) return 0
    return latest ? latestBy(author, since) : since
  }

  each(head: SignedHead, records: RecordBatch, onWanted: OnWanted): void {
    const { references, imported, group } = this.#parts
    const { feed, author, fields } = head
    const since = this.since(feed, author)
    const ranges = references.markOf(feed)?.done
    const done = ranges && new OffsetSet(ranges)
    for (let at = 0; at < records.count; at++) {
      const index = fields.firstIndex + at
      if (done?.has(index) || (since > 0 && fields.time + records.timeDelta(at) < since)) continue
      const isSpecial = records.hasHeader(at, specialHeaders)
      if (isSpecial && (isForOthers(records, at, group.name) || this.#isRepeated(records, at))) continue
      if (isSpecial && this.#isReplayed(records, at)) continue
      if (this.#selector?.matches(new OpenedRecord({ head, records, offset: 0 }, at)) === false) continue
      const earlier = imported?.standingOf(feed, index, { key: records.key(at) })
      if (typeof earlier !== 'string') onWanted(at, earlier)
    }
  }

  /** Whether the record was redriven before a seek that delivers its original again. */
  #isReplayed(records: RecordBatch, at: number): boolean {
    const { references, imported, log } = this.#parts
    const { replayFrom = -1, start } = references.facts
    const redriven = redrivenOf(records, at)
    if (redriven === undefined || redriven.groupEnd > replayFrom || imported !== undefined) return false
    const { feed, index, time } = redriven
    // A dead letter can outlive its original, and the redriven record is then the only one.
    const isKept = index >= (references.markOf(feed)?.wholeFrom ?? 0) && index < (log.feeds.get(feed)?.nextIndex ?? 0)
    return isKept && time >= (start?.since ?? 0)
  }

  /** Whether the record is a copy, such as compaction makes, of a record that the group has had or has skipped. */
  #isRepeated(records: RecordBatch, at: number): boolean {
    const { references, imported } = this.#parts
    const original = originalOf(records, at)
    if (original === undefined) return false
    const { feed, index, seq, time, publisher } = original
    const mark = references.markOf(feed)
    if (mark !== undefined && seq <= mark.seq && index >= (mark.wholeFrom ?? 0)) return true
    if (time < this.since(feed, publisher)) return true
    if (typeof imported?.standingOf(feed, index, { key: records.key(at) }) === 'string') return true
    // A queue's message reaches the topic only as a copy.
    return !isLogFeed(feed) && time < references.facts.caughtUpAt
  }
}
