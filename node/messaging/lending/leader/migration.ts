/**
 * Copies messages from the queue's topic into its log: what the topic had when the queue got its log, and what a peer
 * has published without knowing of the log. Each copy names its original, so a new leader goes on where its predecessor
 * stopped.
 */

import { DamageError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { movedHeader, sendHeaders } from '../../../base/message/headers.ts'
import type { FeedId } from '../../../base/types/common.ts'
import type { RecordInput } from '../../../base/wire/body.ts'
import type { Batch } from '../../../base/wire/head.ts'
import { isLogFeed } from '../../../base/wire/topic.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { copyOf, originalOf } from '../../topic/compaction-copy.ts'
import { recordsOf } from '../../topic/message.ts'
import { attributesOf } from '../headers.ts'
import type { ImportedProgress, ImportedStanding } from '../host.ts'
import type { QueueLeader } from './leader.ts'

/** One pass over the batches that have arrived since the last pass. */
interface Pass {
  readonly imported: ImportedProgress | undefined
  /** When each deduplication id was first sent. */
  readonly firstSent: Map<string, number>
  moved: number
}

export class Migration {
  readonly #leader: QueueLeader
  readonly #marks: Record<FeedId, number>
  #publisher: string | undefined
  #sent = 0
  /** The end of the topic when the last pass began. */
  #seenEnd: number | undefined
  isRunning = false
  /** Resolves when the latest pass has ended. */
  ended: Promise<void> = Promise.resolve()

  constructor(leader: QueueLeader) {
    this.#leader = leader
    this.#marks = { ...leader.state.facts.absorbed }
  }

  /** Notes that the log has the records of a feed before `end`. */
  onMoved(feed: FeedId, end: number): void {
    if (end <= (this.#marks[feed] ?? 0)) return
    this.#marks[feed] = end
    this.#leader.state.learn({ absorbed: this.#marks })
  }

  tick(): void {
    const { host, queue, isMigrating } = this.#leader
    const end = host.topicEndOf(queue.name)
    if (this.isRunning || (!isMigrating && (end === undefined || end === this.#seenEnd))) return
    this.isRunning = true
    const moving = this.#moveAll().finally(() => {
      this.isRunning = false
    })
    this.ended = this.#leader.attempt('move messages into a log', moving)
  }

  async #moveAll(): Promise<void> {
    const leader = this.#leader
    const { host, queue, logs, state, isMigrating } = leader
    const log = await leader.carry(queue.name)
    if (isMigrating) await logs.topics.catchUp(queue.name)
    if (isMigrating && !host.importer.hasRoom(log)) return
    const end = log.endOffset
    const fresh = [...log.feeds].filter(([feed, { nextIndex }]) => nextIndex > (this.#marks[feed] ?? 0))
    const ends = fresh.map(([feed, { nextIndex }]) => [feed, nextIndex] as const)
    const imported = isMigrating || ends.length > 0 ? await host.importer.progressOf(queue, isMigrating) : undefined
    const pass: Pass = { imported, firstSent: new Map(), moved: 0 }
    for (const { feed, seq } of ends.length > 0 ? await this.#placesIn(log, end) : []) {
      const batch = await log.read(feed, seq)
      if (!log.isWhole) throw new DamageError(`a batch of queue ${log.topic} cannot be read`)
      if (batch !== undefined) await this.#append(this.#copiesOf(batch, pass), pass)
      await logs.clock.breathe()
    }
    leader.assertCurrent()
    // The marks follow the copies in the log, so they are never committed without them.
    for (const [feed, next] of ends) this.onMoved(feed, next)
    state.raiseTokens(imported?.token ?? 0)
    if (isMigrating) leader.act(() => state.learn({ isMigrated: true }))
    await state.store.saved()
    if (isMigrating) leader.sends.release()
    if (queue.wasClassic && (isMigrating || pass.moved > 0)) host.importer.onProgress(queue.name, pass.moved, true)
    this.#seenEnd = end
  }

  /** Lists the new batches in the order of their senders' clocks. */
  async #placesIn(log: TopicLog, end: number): Promise<{ feed: FeedId; seq: number }[]> {
    const { logs, host, queue } = this.#leader
    const deletedAt = host.deletedAt(queue.name)
    const places: { feed: FeedId; seq: number; time: number }[] = []
    for (let at = await log.at(this.#seenEnd ?? 0); at && at.nextOffset <= end; at = await log.at(at.nextOffset)) {
      if ('damaged' in at) throw new DamageError(`a batch of queue ${log.topic} cannot be read`)
      const { feed, fields } = at.batch.head
      if (fields.time > deletedAt) places.push({ feed, seq: fields.seq, time: fields.time })
      await logs.clock.breathe()
    }
    return places.sort((a, b) => a.time - b.time || a.seq - b.seq)
  }

  #copiesOf(batch: Batch, { imported, firstSent }: Pass): RecordInput[] {
    const { sends, logs } = this.#leader
    const { feed, fields } = batch.head
    const records = recordsOf(batch)
    const copies: RecordInput[] = []
    for (let at = 0; records !== undefined && at < records.count; at++) {
      const original = originalOf(records, at)
      if (original && (isLogFeed(original.feed) || original.index < (this.#marks[original.feed] ?? 0))) continue
      const [index, key, attributes] = [fields.firstIndex + at, records.key(at), attributesOf(records, at)]
      const standing = imported?.standingOf(feed, index, { key, dedupId: attributes.dedupId })
      const id = sends.idOf(key, attributes)
      if (standing === 'purged' || (id !== undefined && !isFirst(firstSent, id, fields.time))) continue
      if (index < (this.#marks[feed] ?? 0)) continue
      const isRemembered = id !== undefined && logs.clock.now() - fields.time < limits.queueDedupMs
      if (standing !== 'done' || isRemembered) copies.push(withStanding(copyOf(batch.head, records, at), standing))
    }
    return copies
  }

  async #append(copies: readonly RecordInput[], pass: Pass): Promise<void> {
    const leader = this.#leader
    const { partition, sends, logs, host, queue } = leader
    if (copies.length === 0) return
    const floor = this.#sent + 1
    const items = copies.map((record) => ({ number: ++this.#sent, record }))
    let isTaken = false
    // These messages were confirmed, so no limit refuses them.
    const screen = {
      judge: (item: (typeof items)[number]) => {
        isTaken = true
        const verdict = sends.judge(item)
        return verdict === 'full' ? undefined : verdict
      },
      onAdded: (offset: number, record: RecordInput) => sends.onAdded(offset, record),
    }
    this.#publisher ??= Buffer.from(logs.random.bytes(8)).toString('hex')
    const append = { publisher: this.#publisher, floor, items, screen }
    for (;;) {
      leader.assertCurrent()
      // While disk space is short, the log drops an append before the screen sees it.
      leader.act(() => partition.append(append, () => undefined))
      if (isTaken) break
      await logs.clock.tasks.sleep(limits.logTickMs)
    }
    pass.moved += copies.length
    if (partition.end - leader.committedEnd <= limits.groupConcurrencyMax) return
    await leader.state.store.saved()
    if (queue.wasClassic) host.importer.onProgress(queue.name, pass.moved, false)
  }
}

/** Whether a message opens a window for its deduplication id. The messages must come in the order of their times. */
function isFirst(firstSent: Pass['firstSent'], id: string, time: number): boolean {
  for (const [known, sentAt] of firstSent) {
    if (time - sentAt < limits.queueDedupMs) break
    firstSent.delete(known)
  }
  if (firstSent.has(id)) return false
  firstSent.set(id, time)
  return true
}

/** A finished message moves only for the sake of its deduplication id. */
function withStanding(record: RecordInput, standing: Exclude<ImportedStanding, 'purged'> | undefined): RecordInput {
  const { [movedHeader]: _, ...others } = record.headers ?? {}
  const headers: Record<string, string> = others
  if (standing === 'done')
    return { ...record, headers: { ...headers, [movedHeader]: 'finished' }, value: new Uint8Array(0) }
  const { attempts = 0, until = 0 } = standing ?? {}
  if (attempts > 0) headers[movedHeader] = String(attempts)
  if (until > Number(headers[sendHeaders.notBefore] ?? 0)) headers[sendHeaders.notBefore] = String(Math.ceil(until))
  return { ...record, headers }
}
