/**
 * Fills a group's queue from the leader's replica of the topic. While a consumer waits, the feeder gives the oldest
 * batches their offsets, and adds their records to the index. A group without consumers therefore costs nothing. See
 * docs/internals/queues.md, "Groups".
 */

import { waitAtMost } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { FeedId } from '../../../base/types/common.ts'
import type { Batch, SignedHead } from '../../../base/wire/head.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import type { OffsetRange } from '../../log-progress/offset-set.ts'
import { OffsetSet } from '../../log-progress/offset-set.ts'
import { recordsOf } from '../../topic/message.ts'
import type { GroupEntry } from '../catalog.ts'
import type { QueueLeader } from '../leader/leader.ts'
import type { Note } from '../leader/queue-state.ts'
import { Backlog } from './backlog.ts'
import type { Span } from './references.ts'
import { endOf, References } from './references.ts'
import type { Start } from './start.ts'
import { Wanted } from './wanted.ts'

/** The feeder's view of the topic, which exists once the leader has loaded the group. */
interface Following {
  readonly log: TopicLog
  readonly wanted: Wanted
  readonly backlog: Backlog
}

export class Feeder {
  readonly references: References
  readonly #leader: QueueLeader
  readonly #group: GroupEntry
  /** The head of the batch that follows each feed's mark. */
  readonly #heads = new Map<FeedId, SignedHead>()
  #following: Following | undefined
  #stopFollowing: (() => void) | undefined
  #isFeeding = false
  /** False once a pass has found nothing to feed, until the topic changes. */
  #mayHaveMore = true
  /** Counts the seeks and rewinds, each of which outdates the heads and batches that are being read. */
  #moves = 0
  /** The time of the newest batch, if a compacted topic has been fed since the group last caught up. */
  #compactedAt = 0

  constructor(leader: QueueLeader, group: GroupEntry) {
    this.#leader = leader
    this.#group = group
    this.references = new References(leader.partition.registers, () => leader.state.store.onChanged())
    leader.state.companion = {
      changes: () => {
        this.references.pruneNewest(this.#isFinished)
        return this.references.changes()
      },
      onWritten: () => {
        if (this.references.unwritten >= limits.groupSpansPerWriteMax) queueMicrotask(() => leader.act())
        this.references.onWritten()
      },
    }
  }

  get log(): TopicLog {
    return (this.#following as Following).log
  }

  /** Builds the index from the spans that earlier leaders have stored. */
  async load(): Promise<void> {
    const { state, logs } = this.#leader
    const { references } = this
    this.#following ??= await this.#follow()
    const { log } = this
    if (references.spans.some(({ feed, seq }) => log.offsetOf(feed, seq) === undefined))
      await logs.topics.meet(log.topic, 'level')
    const lacking: Span[] = []
    let next = 0
    for (const span of references.spans) {
      state.store.finish([[next, span.offset]])
      next = endOf(span)
      if (this.#isFinished(span)) continue
      await logs.clock.breathe()
      const records = (await this.read(span))?.records
      this.#leader.assertCurrent()
      if (records === undefined) lacking.push(span)
      else for (const offset of this.#openIn(span).flatMap(offsetsIn)) this.#restore(span, offset, records)
    }
    state.store.finish([[next, references.facts.end]])
    for (const span of lacking) this.onLacking(span)
  }

  /** Starts a new group. The first call wins. */
  begin(start: Start): void {
    if (this.references.facts.start === undefined) this.restart(start)
  }

  /** The caller must finish the messages of the index. */
  restart(start: Start): void {
    this.references.restart(start)
    this.#onMoved()
  }

  feed(): void {
    // Consumers ask only a group that has begun, so all its replicas were lost. Repeating the topic loses no record.
    if (this.#leader.isServing && this.references.facts.start === undefined && this.#leader.dispatcher.isHungry)
      this.begin({ since: 0, skip: {} })
    if (this.#isFeeding || !this.#mayHaveMore || !this.#hasRoom()) return
    this.#isFeeding = true
    const feeding = this.#feedAll().finally(() => {
      this.#isFeeding = false
    })
    this.#leader.run(
      'feed a group',
      feeding.then(() => this.#leader.act()),
    )
  }

  /** Resolves when the index has what a poll could get now. */
  get isSettled(): boolean {
    return !this.#isFeeding && !this.#mayHaveMore
  }

  async read({ feed, seq }: Pick<Span, 'feed' | 'seq'>): Promise<(Batch & { records: RecordBatch }) | undefined> {
    const batch = this.log.recent(feed, seq) ?? (await this.log.read(feed, seq))
    const records = batch && recordsOf(batch)
    return batch && records && { head: batch.head, body: batch.body, records }
  }

  /** Call this when the leader cannot read the batch of a span. */
  onLacking(span: Span): void {
    const { state } = this.#leader
    if (this.references.spanAt(span.offset) !== span) return
    state.beforeWrite()
    for (const taken of this.references.rewind(span, (each) => this.#openIn(each)))
      for (const offset of offsetsIn([taken.offset, endOf(taken)])) state.finish(offset)
    this.#onMoved()
  }

  /** Returns a start that includes each record which the group has not finished. */
  needs(): Start {
    this.#leader.state.beforeWrite()
    return this.references.needs(this.#isFinished)
  }

  /** Counts the records that have no offsets yet, and finds the time of the oldest unfinished record. */
  async backlog(): Promise<{ records: number; isEstimate: boolean; oldestAt: number | undefined }> {
    const { logs, state } = this.#leader
    const { log, backlog } = this.#following as Following
    if (this.references.facts.start === undefined) return { records: 0, isEstimate: false, oldestAt: undefined }
    const next = await this.#nextHead()
    const [offset] = state.index.offsets()
    const span = offset === undefined ? undefined : this.references.spanAt(offset)
    const oldest = span === undefined ? next : await log.head(span.feed, span.seq)
    const counting = this.#leader.attempt(
      'count a backlog',
      backlog.update(() => this.#leader.isCurrent),
    )
    await waitAtMost(logs.steady, limits.inventoryCountMs / 2, counting)
    return { ...backlog.count, oldestAt: oldest?.fields.time }
  }

  /** Returns the offset of a record in the group, or whether the feeder has passed a record that has none. */
  find(feed: FeedId, seq: number, index: number): number | boolean {
    const span = this.references.spans.findLast((each) => each.feed === feed && each.seq === seq)
    return span === undefined ? seq <= (this.references.markOf(feed)?.seq ?? 0) : span.offset + index - span.index
  }

  /** Call this every `limits.logRetainMs`. */
  tidy(): void {
    const { state } = this.#leader
    state.beforeWrite()
    this.references.remove(this.#isFinished)
    const removed = this.references.spans.find(({ feed, seq }) => seq < this.log.firstFrom(feed, seq))
    if (removed !== undefined && this.#openIn(removed).flatMap(offsetsIn).every(this.#isWaiting))
      this.onLacking(removed)
    if (this.#compactedAt > 0 && this.isSettled && state.index.size === 0) {
      this.references.learn({ caughtUpAt: this.#compactedAt })
      this.#compactedAt = 0
    }
    // A damaged batch may have been given up, which changes nothing in the topic.
    if (!this.log.isWhole) this.#mayHaveMore = true
  }

  close(): void {
    this.#stopFollowing?.()
  }

  readonly #isFinished = (span: Span): boolean => this.#openIn(span).length === 0

  readonly #isWaiting = (offset: number): boolean => this.#leader.state.index.standingOf(offset) !== 'lent'

  #openIn(span: Span): OffsetRange[] {
    return this.#leader.state.store.progress.openIn([span.offset, endOf(span)])
  }

  #onMoved(): void {
    this.#moves++
    this.#mayHaveMore = true
    this.#heads.clear()
    this.#following?.backlog.forget()
  }

  async #follow(): Promise<Following> {
    const { host, queue, logs, state } = this.#leader
    const { references } = this
    const imported = await host.importer.progressOf(queue, references.facts.start === undefined)
    const log = await this.#leader.carry(this.#group.topic)
    this.#leader.assertCurrent()
    if (imported !== undefined) {
      this.begin(imported.start)
      state.raiseTokens(imported.token)
    }
    this.#stopFollowing = log.onChange(() => {
      this.#mayHaveMore = true
      this.feed()
    })
    const wanted = new Wanted({ group: this.#group, log, references, imported, latestBy: logs.topics.latestBy })
    return { log, wanted, backlog: new Backlog(log, references, wanted, logs.clock) }
  }

  #restore(span: Span, offset: number, records: RecordBatch): void {
    const { state } = this.#leader
    if (state.index.standingOf(offset) === undefined)
      this.#index(offset, records, offset - span.offset, state.storedNoteOf(offset))
  }

  #index(offset: number, records: RecordBatch, at: number, note: Note | undefined, notBefore = 0): void {
    const lane = this.#group.type === 'key-shared' ? records.key(at) : undefined
    const message = { bytes: records.value(at).length, priority: limits.queuePriority, lane }
    this.#leader.loans.add(offset, message, notBefore, note)
  }

  /** The feeder stays a little ahead of the consumers. It goes further while a consumer can take nothing it has. */
  #hasRoom(): boolean {
    const { isServing, isCurrent, state, dispatcher } = this.#leader
    const { facts, spans, unwritten } = this.references
    if (!isServing || !isCurrent || facts.start === undefined || unwritten >= limits.groupSpansPerWriteMax) return false
    if (state.index.size >= limits.groupWindowMax || spans.length >= limits.groupSpansMax) return false
    return dispatcher.isHungry || (state.held.size > 0 && state.index.counts.ready < limits.groupAheadRecords)
  }

  async #feedAll(): Promise<void> {
    const { state, logs, dispatcher } = this.#leader
    const enough = state.index.size + limits.groupAheadRecords
    while (this.#hasRoom() && state.index.size < enough) {
      const moves = this.#moves
      this.#mayHaveMore = false
      const head = await this.#nextHead()
      if (head === undefined) return
      this.#mayHaveMore = true
      const isWanted = (this.#following as Following).wanted.mayBeIn(head)
      const batch = isWanted ? await this.log.read(head.feed, head.fields.seq) : undefined
      this.#leader.assertCurrent()
      if (moves !== this.#moves) continue
      if (isWanted && batch === undefined) return this.#onUnreadable(head)
      const unfinished = state.index.size
      this.#pass(head, batch && recordsOf(batch))
      dispatcher.bundler.onArrival(unfinished)
      await logs.clock.breathe()
    }
  }

  /** The batch was removed meanwhile, or it is damaged. The topic changes when it is repaired. */
  #onUnreadable({ feed, fields: { seq } }: SignedHead): void {
    this.#heads.delete(feed)
    this.#mayHaveMore = this.log.firstFrom(feed, seq) > seq
  }

  /** Finds the oldest batch that follows a mark. Times keep a key's order even when its publisher has restarted. */
  async #nextHead(): Promise<SignedHead | undefined> {
    let oldest: SignedHead | undefined
    for (const [feed, { last }] of this.log.feeds) {
      if (last <= (this.references.markOf(feed)?.seq ?? 0)) continue
      const head = this.#heads.get(feed) ?? (await this.#readHead(feed))
      if (head !== undefined && (oldest === undefined || head.fields.time < oldest.fields.time)) oldest = head
    }
    return oldest
  }

  /** Moves the mark past the batches that retention has removed, and reads the head of the next batch. */
  async #readHead(feed: FeedId): Promise<SignedHead | undefined> {
    const { log, references } = this
    const [mark, moves] = [references.markOf(feed), this.#moves]
    const wanted = (mark?.seq ?? 0) + 1
    const seq = Math.max(wanted, log.firstFrom(feed, wanted))
    const head = log.recent(feed, seq)?.head ?? (await log.head(feed, seq))
    const range = log.feeds.get(feed)
    if (moves !== this.#moves || mark !== references.markOf(feed) || range === undefined) return undefined
    if (head !== undefined) this.#heads.set(feed, head)
    const next = seq > range.last ? range.nextIndex : head?.fields.firstIndex
    if (seq > wanted && next !== undefined) this.#skip(feed, { seq: Math.min(seq - 1, range.last), next }, head)
    return head
  }

  #skip(feed: FeedId, to: { seq: number; next: number }, head: SignedHead | undefined): void {
    const { references } = this
    const { queue, host, events } = this.#leader
    const mark = references.markOf(feed)
    // What was removed before the group's start is no loss. Nor is what compaction has replaced.
    const isNew =
      mark === undefined && (head?.fields.started ?? 0) > Math.max(queue.since, references.facts.start?.since ?? 0)
    const from = mark?.isListed ? (mark.next ?? to.next - (to.seq - mark.seq)) : isNew ? 0 : to.next
    const lost = new OffsetSet(mark?.done).gaps(from, to.next).reduce((sum, [first, end]) => sum + end - first, 0)
    references.setMark(feed, { ...mark, ...to, wholeFrom: to.next })
    this.#following?.backlog.forget(feed)
    if (lost === 0 || host.isCompacted(this.#group.topic)) return
    references.learn({ skipped: references.facts.skipped + lost })
    events.add({ type: 'skipped', count: lost })
  }

  /** Without `records`, the group wants nothing from the batch. */
  #pass(head: SignedHead, records: RecordBatch | undefined): void {
    const { references } = this
    const { state, loans, host } = this.#leader
    const { wanted, backlog } = this.#following as Following
    const { feed, fields } = head
    const next = fields.firstIndex + fields.count
    let span: Span | undefined
    let [end, count] = [0, 0]
    if (records !== undefined)
      wanted.each(head, records, (at, earlier) => {
        span ??= references.add(head)
        if (at > end) state.store.finish([[span.offset + end, span.offset + at]])
        this.#index(span.offset + at, records, at, earlier && loans.noteOfMoved(earlier.attempts), earlier?.until)
        end = at + 1
        count++
      })
    if (span !== undefined && end < span.count) state.store.finish([[span.offset + end, endOf(span)]])
    const mark = references.markOf(feed)
    const done = mark?.done?.filter(([, to]) => to > next)
    // Times grow within a feed, so the group wants all batches that follow one after its start.
    const isListed = fields.time >= wanted.since(feed, head.author) || undefined
    references.setMark(feed, { ...mark, seq: fields.seq, next, isListed, done: done?.length ? done : undefined })
    this.#heads.delete(feed)
    backlog.onPassed(feed, fields.seq, count)
    if (host.isCompacted(this.#group.topic)) this.#compactedAt = Math.max(this.#compactedAt, fields.time)
  }
}

function offsetsIn([from, to]: OffsetRange): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at)
}
