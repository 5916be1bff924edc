/** The messages that a classic queue still has when it moves to a log. */
import { DamageError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types.ts'
import type { Batch, SignedHead } from '../../../base/wire/head.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import { originalOf } from '../../topic/compaction-copy.ts'
import { recordsOf } from '../../topic/message.ts'
import type { DuplicateFilter } from '../delivery/duplicate-filter.ts'
import type { MemberCore, Opened } from './core.ts'

export interface Remaining {
  readonly head: SignedHead
  readonly records: RecordBatch
  /** An acknowledged message is listed as `finished` while its deduplication id applies. */
  readonly messages: readonly { readonly at: number; readonly attempts: number | 'finished' }[]
}

export class Remains {
  /** The end of the topic when this object was created. Later messages are not covered. */
  readonly end: number
  readonly #core: MemberCore
  readonly #opened: Opened
  readonly #from: number
  readonly #feedEnds: [FeedId, number][]

  /** Throws `DamageError` while a batch is being repaired. */
  constructor(core: MemberCore, opened: Opened, from: number) {
    const { log } = opened
    if (log.holes().length > 0) throw new DamageError(`a batch of queue ${log.topic} cannot be read`)
    this.#core = core
    this.#opened = opened
    this.#from = from
    this.end = log.endOffset
    this.#feedEnds = Array.from(log.feeds, ([feed, { nextIndex }]) => [feed, nextIndex])
  }

  /** Yields the batches in the order of their senders' clocks. */
  async *batches(): AsyncGenerator<Remaining> {
    const { log, finderParts } = this.#opened
    const { clock } = this.#core.parts
    const since = clock.now() - limits.queueDedupMs
    const first = Math.max(this.#from, Math.min(await finderParts.open.firstOffset(), log.offsetAt(since)))
    const places: { feed: FeedId; seq: number; time: number }[] = []
    for (
      let at = await log.at(first);
      at !== undefined && at.nextOffset <= this.end;
      at = await log.at(at.nextOffset)
    ) {
      await clock.breathe()
      if ('damaged' in at) continue
      const { feed, fields } = at.batch.head
      places.push({ feed, seq: fields.seq, time: fields.time })
    }
    places.sort((a, b) => a.time - b.time || a.seq - b.seq)
    const filter = finderParts.open.newFilter()
    for (const { feed, seq } of places) {
      const batch = await log.read(feed, seq)
      if (log.holes().length > 0) throw new DamageError(`a batch of queue ${log.topic} cannot be read`)
      const records = batch && recordsOf(batch)
      if (batch !== undefined && records !== undefined)
        yield { head: batch.head, records, messages: this.#messagesIn(batch, records, filter, since) }
    }
  }

  /** Acknowledges all covered messages, so that every peer frees their disk space. */
  async finish(): Promise<void> {
    const { state, roster, controlLog } = this.#core
    const ends = this.#feedEnds.filter(([feed, end]) => !state.progress.isPurged(feed, end - 1))
    if (ends.length === 0) return
    for (const [feed, end] of ends) state.progress.purgeBefore(feed, end)
    this.#opened.dispatcher.removeDone()
    const feeds = ends.map(([feed]) => feed)
    for (const sum of state.snapshotParts(roster, feeds)) await controlLog.replicate(sum)
  }

  #messagesIn(batch: Batch, records: RecordBatch, filter: DuplicateFilter, since: number): Remaining['messages'] {
    const { state, options } = this.#core
    const { feed, fields } = batch.head
    const open = new Map(this.#opened.finderParts.open.of(batch, filter).map((record) => [record.i, record]))
    const messages: Remaining['messages'][number][] = []
    for (let at = 0; at < records.count; at++) {
      const [record, index] = [open.get(at), fields.firstIndex + at]
      if (record?.isDuplicate === false)
        messages.push({ at, attempts: state.progress.attempts(record.slot, feed, index) })
      if (record !== undefined || fields.time < since || options.attributesOf?.(records, at).dedupId === undefined)
        continue
      if (!state.progress.isPurged(feed, index) && !originalOf(records, at)) messages.push({ at, attempts: 'finished' })
    }
    return messages
  }
}
