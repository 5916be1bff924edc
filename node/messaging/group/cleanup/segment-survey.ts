/** Reads one segment of a queue's log to find out which of its batches are fully acknowledged. */
import type { Clock } from '../../../base/ports.ts'
import type { SegmentRange, TopicLog } from '../../../storage/store/topic-log.ts'
import { type DoneRanges, markDone } from '../../topic/done-ranges.ts'
import type { OpenRecords } from '../delivery/open-records.ts'
import type { SlotRecord } from '../delivery/reader.ts'
import type { Progress } from '../progress/progress.ts'

export interface SurveyParts {
  log: TopicLog
  clock: Clock
  open: OpenRecords
  progress: Progress
  slotCount: number
}

/** The times of the earliest and the latest batch in a set, in ms since the epoch. */
export interface TimeSpan {
  from: number
  to: number
}

export interface SegmentSurvey {
  /** The offsets of the acknowledged batches that have no deduplication ids. */
  plain: DoneRanges
  /** The offsets of all acknowledged batches. */
  done: DoneRanges
  openBytes: number
  /**
   * A sample of the segment's unacknowledged records, evenly spaced by bytes. Once many of the sampled records are
   * acknowledged, the segment is worth reading again.
   */
  samples: SlotRecord[]
  /** The time span of the acknowledged batches that have deduplication ids, or undefined if there are none. */
  doneIds: TimeSpan | undefined
  openIds: TimeSpan | undefined
}

const samplesMax = 32

/**
 * Reads a segment, and reports which of its batches are acknowledged. Resolves with undefined if the segment is damaged
 * and awaits repair. Rejects if reading the log fails.
 */
export async function surveyOf(parts: SurveyParts, segment: SegmentRange): Promise<SegmentSurvey | undefined> {
  const { log, clock, open } = parts
  const [plain, done] = [
    { low: 0, ranges: [] },
    { low: 0, ranges: [] },
  ]
  const survey: SegmentSurvey = { plain, done, openBytes: 0, samples: [], doneIds: undefined, openIds: undefined }
  const doneIndexes = new DoneIndexes(parts)
  const candidates: [openBytes: number, record: SlotRecord][] = []
  for (let offset = segment.offset; offset < segment.nextOffset; ) {
    await clock.breathe()
    const at = await log.at(offset)
    if (at !== undefined && 'damaged' in at) return undefined
    if (at === undefined || at.offset >= segment.nextOffset) break
    const { feed, fields: head } = at.batch.head
    const records = open.of(at.batch)
    const hasIds = open.hasIds(at.batch)
    if (records.length === 0) {
      markDone(done, offset, at.nextOffset, Number.POSITIVE_INFINITY)
      if (hasIds) survey.doneIds = widened(survey.doneIds, head.time)
      else markDone(plain, offset, at.nextOffset, Number.POSITIVE_INFINITY)
      if (open.wantedSince(at.batch.head) === 0) doneIndexes.add(feed, head.firstIndex, head.firstIndex + head.count)
    } else {
      const { slot, i } = records.reduce((latest, each) => (each.notBefore >= latest.notBefore ? each : latest))
      survey.openBytes += at.batch.head.bytes.length + at.batch.body.length
      candidates.push([survey.openBytes, { slot, feed, index: head.firstIndex + i }])
      if (hasIds) survey.openIds = widened(survey.openIds, head.time)
    }
    offset = at.nextOffset
  }
  doneIndexes.flush()
  for (const [bytes, record] of candidates)
    while (survey.samples.length < (bytes / survey.openBytes) * samplesMax) survey.samples.push(record)
  return survey
}

function widened(span: TimeSpan | undefined, time: number): TimeSpan {
  return { from: Math.min(span?.from ?? time, time), to: Math.max(span?.to ?? time, time) }
}

/**
 * Marks the records of fully acknowledged batches as acknowledged in every slot, before the batches are removed.
 *
 * Each slot stores its acknowledged record indexes as ranges. No later acknowledgement covers the indexes of a removed
 * batch. Without this class, those indexes would remain as a permanent gap between the ranges.
 */
class DoneIndexes {
  readonly #parts: SurveyParts
  readonly #runs = new Map<SlotRecord['feed'], { from: number; to: number }[]>()

  constructor(parts: SurveyParts) {
    this.#parts = parts
  }

  add(feed: SlotRecord['feed'], from: number, to: number): void {
    const runs = this.#runs.get(feed) ?? []
    this.#runs.set(feed, runs)
    const last = runs.at(-1)
    if (last?.to === from) last.to = to
    else runs.push({ from, to })
  }

  flush(): void {
    const { progress, slotCount } = this.#parts
    for (const [feed, runs] of this.#runs) {
      for (const { from, to } of runs) for (let slot = 0; slot < slotCount; slot++) progress.done(slot, feed, from, to)
      progress.doneInAllSlots(feed, slotCount)
    }
  }
}
