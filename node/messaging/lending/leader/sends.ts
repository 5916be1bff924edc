/** Admits messages to a queue's log, and indexes them. Each check includes the messages that are not committed yet. */

import { limits } from '../../../base/limits.ts'
import { commitDedupPrefix, movedHeader } from '../../../base/message/headers.ts'
import type { Headers } from '../../../base/types.ts'
import { type RecordInput, recordSize } from '../../../base/wire/body.ts'
import { peerOf, type ReplicaId } from '../../log/consensus/replica-id.ts'
import type { Append, OnOutcomes, Screen } from '../../log/contract.ts'
import { originalIn, withoutCopyHeader } from '../../topic/compaction-copy.ts'
import type { SendAttributes } from '../headers.ts'
import { attributesIn } from '../headers.ts'
import { expiryUnder } from '../retention.ts'
import { onLeaderClock } from '../sender-clock.ts'
import type { QueueLeader } from './leader.ts'
import { RecentIds } from './recent-ids.ts'

type Sending = readonly [append: Append, onOutcomes: OnOutcomes, source: ReplicaId]

const noHeaders: Headers = {}

export class Sends implements Screen {
  readonly ids = new RecentIds()
  readonly #leader: QueueLeader
  #held: Sending[] = []
  #heldBytes = 0

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  /** Returns false if the sender must try again. */
  append(...sending: Sending): boolean {
    const leader = this.#leader
    if (!leader.isServing) return this.#hold(sending)
    const [append, onOutcomes, source] = sending
    const behindMs = source === leader.logs.me ? 0 : leader.logs.topics.behindMs(peerOf(source))
    const now = leader.logs.clock.now()
    const items = append.items.map((item) => {
      // Only a migration may name the original of a message.
      const given = item.record.headers
      const headers = given && onLeaderClock(withoutCopyHeader(given), now, behindMs)
      return headers === given ? item : { ...item, record: { ...item.record, headers } }
    })
    leader.dispatcher.bundler.onArrival(leader.state.index.size)
    return leader.act(() => leader.partition.append({ ...append, items, screen: this }, onOutcomes, source))
  }

  /** Appends the messages that arrived while the leader was loading or migrating the queue. */
  release(): void {
    this.#heldBytes = 0
    for (const sending of this.#held.splice(0)) this.append(...sending)
  }

  judge({
    record: { key, value, headers = noHeaders },
    isForced,
  }: Append['items'][number]): number | 'full' | undefined {
    const { state, now } = this.#leader
    const attributes = attributesIn(headers)
    const id = this.idOf(key, attributes)
    const lane = this.#laneOf(key, attributes)
    const original = id === undefined ? undefined : this.ids.find(id, now)
    if (original !== undefined) return original
    if (state.index.size >= limits.queueIndexedMax) return 'full'
    if (id !== undefined && this.ids.size >= limits.queueRecentIdsMax) return 'full'
    if (lane !== undefined && state.index.lanes >= limits.queueLanesMax && !state.index.hasLane(lane)) return 'full'
    return isForced || this.hasRoom(value.length, 1) ? undefined : 'full'
  }

  onAdded(offset: number, record: RecordInput): void {
    this.index(offset, record, this.#leader.now, 'new')
  }

  /** Adds a record of the log to the index and to the deduplication ids. */
  index(offset: number, record: RecordInput, time: number, kind: 'new' | 'unfinished' | 'finished'): void {
    const { state, loans, migration, now } = this.#leader
    const { key, value, headers = noHeaders } = record
    const attributes = attributesIn(headers)
    const { priority = limits.queuePriority, tenant, notBefore = 0, dedupId } = attributes
    const id = this.idOf(key, attributes)
    const original = originalIn(headers)
    // An outage can delay the peer that finishes a commit, so each new leader starts the window of such an id again.
    const sentAt = dedupId?.startsWith(commitDedupPrefix) ? now : (original?.time ?? time)
    if (id !== undefined && offset >= state.purgedEnd && now - sentAt < limits.queueDedupMs)
      this.ids.add(id, offset, sentAt)
    if (original !== undefined) migration.onMoved(original.feed, original.index + 1)
    const moved = original && headers[movedHeader]
    if (kind === 'finished') return
    if (moved === 'finished') state.finish(offset)
    else {
      const note = (kind === 'new' ? undefined : state.storedNoteOf(offset)) ?? loans.noteOfMoved(Number(moved))
      const lane = this.#laneOf(key, attributes)
      const expires = this.expiryOf(headers, time)
      loans.add(offset, { bytes: value.length, priority, expires, tenant, lane }, notBefore, note)
    }
  }

  expiryOf(headers: Headers, storedAt: number): number | undefined {
    const { expires: until } = attributesIn(headers)
    return until === undefined ? undefined : expiryUnder(this.#leader.rules.retention, { headers, until, storedAt })
  }

  /** As in RabbitMQ, dead letters that no queue has taken yet count towards the limit. */
  hasRoom(bytes: number, count: number): boolean {
    const { state, settings, host } = this.#leader
    const { ready, lent, delayed, dying } = state.index.bytes
    if (ready + lent + delayed + dying > host.bytesMax || host.placement.retention.isMemoryFull) return false
    if (settings.overflow !== 'reject-publish') return true
    return !this.#exceeds(count + state.index.counts.dying, bytes + state.index.bytes.dying)
  }

  /** Drops the oldest ready messages of a queue that is above its limit. */
  dropExcess(): void {
    const { state, settings, loans } = this.#leader
    if (settings.overflow === 'reject-publish' || !this.#exceeds(0, 0)) return
    for (const offset of state.index.offsets(0, 'ready')) {
      loans.giveUp(offset, 'maxlen')
      if (!this.#exceeds(0, 0)) return
    }
  }

  /** The messages for which a consumer has credit do not count, because they are about to be delivered. */
  #exceeds(count: number, bytes: number): boolean {
    const { state, settings, dispatcher } = this.#leader
    const { maxLength, maxBytes } = settings
    const length = state.index.counts.ready + count
    const isLarge = state.index.bytes.ready + bytes > (maxBytes || Number.POSITIVE_INFINITY)
    const excess = isLarge ? length : length - (maxLength || length)
    return excess > 0 && excess > dispatcher.credit
  }

  #hold(sending: Sending): boolean {
    if (this.#heldBytes >= limits.publishQueueBytesMax / 2) return false
    const [append] = sending
    this.#heldBytes += append.items.reduce((sum, { record }) => sum + recordSize(record), 0)
    this.#held.push(sending)
    return true
  }

  idOf(key: string | undefined, attributes: SendAttributes): string | undefined {
    if (attributes.dedupId === undefined) return undefined
    if (!this.#leader.isFifo || key === undefined) return attributes.dedupId
    return attributes.isForAllKeys ? `/${attributes.dedupId}` : `${key.length}/${key}/${attributes.dedupId}`
  }

  #laneOf(key: string | undefined, { group }: SendAttributes): string | undefined {
    return this.#leader.isFifo ? key : group
  }
}
