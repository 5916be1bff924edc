/**
 * Removes the fully acknowledged batches of one queue from its log. See docs/internals/queues.md, "Freeing the disk".
 */
import { limits } from '../../../base/limits.ts'
import type { SegmentRange } from '../../../storage/store/topic-log.ts'
import { isDone } from '../../topic/done-ranges.ts'
import { rememberedMs } from '../delivery/duplicates.ts'
import { type SegmentSurvey, type SurveyParts, surveyOf, type TimeSpan } from './segment-survey.ts'

interface Surveyed {
  survey: SegmentSurvey
  /** How many of the records in `survey.samples` were found to be acknowledged during the last cleanup run. */
  doneSamples: number
  /** The number of consecutive cleanup runs in which consumers have made progress in this segment. */
  busyRuns: number
}

/**
 * The maximum number of cleanup runs for which we postpone thinning a segment. We postpone it while consumers are
 * working through the segment, because we can probably remove the whole segment soon.
 */
const busyRunsMax = 15

export class DoneRemoval {
  readonly parts: SurveyParts
  /** Caches which batches of each segment are acknowledged. The key is the segment's first offset. */
  #surveyed = new Map<number, Surveyed>()
  /** The offset at which `#firstOpenTime` resumes its search for an unacknowledged record. */
  #doneTo = 0

  constructor(parts: SurveyParts) {
    this.parts = parts
  }

  /**
   * Frees disk space in the finished segments that end at or before `endOffset`. This removes either a whole segment,
   * or only the acknowledged batches in a segment. Rejects if an operation on the log fails.
   */
  async run(endOffset: number, dedupBytes: number = limits.queueDedupBytes): Promise<void> {
    const { log, clock } = this.parts
    const finished = log.segmentRanges().slice(0, -1)
    const segments = finished.filter(({ nextOffset }) => nextOffset <= endOffset)
    const surveyed = new Map<number, Surveyed>()
    for (const segment of segments) {
      const known = await this.#survey(segment)
      if (known !== undefined) surveyed.set(segment.offset, known)
    }
    this.#surveyed = surveyed
    const openIds = await this.#openIds(segments)
    for (const { offset, nextOffset, bytes } of segments) {
      const known = surveyed.get(offset)
      if (known === undefined) continue
      const { openBytes, doneIds, plain, done } = known.survey
      const keepsIds = doneIds !== undefined && log.bytes <= dedupBytes && isNear(doneIds, openIds)
      if (openBytes === 0 && !keepsIds && offset === log.startOffset)
        await log.retain({ beforeOffset: nextOffset }, clock.now())
      else if (openBytes <= bytes / 2 && (openBytes === 0 || !isBusy(known)))
        await log.thin(offset, (batchOffset) => isDone(keepsIds ? plain : done, batchOffset))
    }
  }

  /**
   * Finds out which batches of a segment are acknowledged. Reading the segment is expensive, so the result is cached,
   * together with a sample of the segment's unacknowledged records. The segment is read again only when at least half
   * of the sampled records have been acknowledged.
   */
  async #survey(segment: SegmentRange): Promise<Surveyed | undefined> {
    const { progress } = this.parts
    const known = this.#surveyed.get(segment.offset)
    if (known !== undefined) {
      const { samples } = known.survey
      const doneSamples = samples.filter(({ slot, feed, index }) => progress.isDone(slot, feed, index)).length
      known.busyRuns = doneSamples > known.doneSamples ? known.busyRuns + 1 : 0
      known.doneSamples = doneSamples
      const isStale = doneSamples > 0 && doneSamples >= samples.length / 2
      if (!isStale || (isBusy(known) && doneSamples < samples.length)) return known
    }
    const survey = await surveyOf(this.parts, segment)
    return survey && { survey, doneSamples: 0, busyRuns: known === undefined ? 1 : 0 }
  }

  /**
   * Returns time spans that include the timestamp of every unacknowledged record with a deduplication id. The caller
   * keeps acknowledged batches from around those times, because they are needed to detect duplicates. An unreadable
   * segment could contain any timestamp, so its span is infinite.
   */
  async #openIds(segments: readonly SegmentRange[]): Promise<TimeSpan[]> {
    if (![...this.#surveyed.values()].some(({ survey }) => survey.doneIds !== undefined)) return []
    const from = await this.#firstOpenTime(segments.at(-1)?.nextOffset ?? 0)
    const spans = [{ from, to: Number.POSITIVE_INFINITY }]
    for (const { offset } of segments) {
      const known = this.#surveyed.get(offset)
      const span = known === undefined ? { from: 0, to: Number.POSITIVE_INFINITY } : known.survey.openIds
      if (span !== undefined) spans.push(span)
    }
    return spans
  }

  /**
   * Finds the first batch at or after `offset` that has unacknowledged records, and returns that batch's timestamp.
   * Returns the current time if there is no such batch.
   */
  async #firstOpenTime(offset: number): Promise<number> {
    const { log, clock, open } = this.parts
    for (this.#doneTo = Math.max(this.#doneTo, offset); ; ) {
      await clock.breathe()
      const at = await log.at(this.#doneTo)
      if (at === undefined) return clock.now()
      if ('damaged' in at) return 0
      if (open.of(at.batch).length > 0) return Math.min(at.batch.head.fields.time, clock.now())
      this.#doneTo = at.nextOffset
    }
  }
}

function isBusy({ busyRuns }: Surveyed): boolean {
  return busyRuns > 0 && busyRuns < busyRunsMax
}

function isNear(span: TimeSpan, others: readonly TimeSpan[]): boolean {
  return others.some(({ from, to }) => span.to + rememberedMs >= from && span.from - rememberedMs <= to)
}
