/** Admits messages to a queue's log, and indexes them. Each check includes the messages that are not committed yet. */

import { limits } from '../../../base/limits.ts'
import { asChild, asParent } from '../../../base/message/flow.ts'
import {
  clientDedupPrefix,
  commitDedupPrefix,
  deadLetterHeaders,
  flowHeaders,
  jobEndHeader,
  movedHeader,
  newJobHeader,
  sendHeaders,
} from '../../../base/message/headers.ts'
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
import type { Note } from './queue-state.ts'
import { RecentIds } from './recent-ids.ts'

type Sending = readonly [append: Append, onOutcomes: OnOutcomes, source: ReplicaId]

/** `isNewJob` stands for the header `newJobHeader`, which is not stored. */
type Item = Append['items'][number] & { readonly isNewJob?: boolean }

const noHeaders: Headers = {}

export class Sends implements Screen {
  readonly ids = new RecentIds()
  /** No application has asked for these ids, so they must never make the queue refuse a message. */
  readonly clientIds = new RecentIds(limits.queueClientIdsMax)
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
      const headers = given && this.#withOwnJob(onLeaderClock(withoutCopyHeader(given), now, behindMs))
      if (headers === given) return item
      return { ...item, record: { ...item.record, headers }, isNewJob: given?.[newJobHeader] !== undefined }
    })
    leader.dispatcher.bundler.onArrival(leader.state.index.size)
    return leader.act(() => leader.partition.append({ ...append, items, screen: this }, onOutcomes, source))
  }

  /** A received message that is sent again becomes an ordinary message if its job id is taken. */
  #withOwnJob(given: Headers): Headers {
    if ((given[sendHeaders.job] ?? given[jobEndHeader]) === undefined) return given
    const { [sendHeaders.job]: id, [newJobHeader]: isNew, [jobEndHeader]: _forged, ...headers } = given
    const keepsId =
      id !== undefined &&
      (isNew !== undefined || attributesIn(given).jobId === undefined || this.#leader.jobs.isFree(id))
    return keepsId ? { ...headers, [sendHeaders.job]: id } : headers
  }

  /** Appends the messages that arrived while the leader was loading or migrating the queue. */
  release(): void {
    this.#heldBytes = 0
    for (const sending of this.#held.splice(0)) this.append(...sending)
  }

  judge({ record: { key, value, headers = noHeaders }, isForced, isNewJob }: Item): number | 'full' | undefined {
    const { state, now, jobs, families } = this.#leader
    const attributes = attributesIn(headers)
    const id = this.idOf(key, attributes)
    const lane = this.#laneOf(key, attributes)
    const ids = this.#idsFor(attributes)
    const original = id === undefined ? undefined : ids.find(id, now)
    if (original !== undefined) return original
    const { jobId } = attributes
    const known = isNewJob && jobId !== undefined ? jobs.find(jobId) : undefined
    if (known !== undefined) return known
    if (jobId !== undefined && jobs.unfinished >= limits.queueRecentIdsMax) return 'full'
    if (headers[flowHeaders.children] !== undefined && families.size >= limits.jobResultsMax) return 'full'
    if (state.index.size >= limits.queueIndexedMax) return 'full'
    if (id !== undefined && ids.size >= limits.queueRecentIdsMax) return 'full'
    if (lane !== undefined && state.index.lanes >= limits.queueLanesMax && !state.index.hasLane(lane)) return 'full'
    return isForced || this.hasRoom(value.length, 1) ? undefined : 'full'
  }

  onAdded(offset: number, record: RecordInput): void {
    this.index(offset, record, this.#leader.now, 'new')
  }

  /** Adds a record of the log to the index and to the deduplication ids. */
  index(offset: number, record: RecordInput, time: number, kind: 'new' | 'unfinished' | 'finished'): void {
    const { state, loans, migration, now, jobs, families } = this.#leader
    const { key, value, headers = noHeaders } = record
    const original = originalIn(headers)
    const ending = headers[jobEndHeader]
    // A copy comes from the queue's topic, where anyone may have written the header.
    if (ending !== undefined && original === undefined) {
      const isFinished = kind === 'finished'
      if (!families.onStored(ending, offset, value, isFinished)) jobs.onStored(headers, offset, time, isFinished)
      return
    }
    const attributes = attributesIn(headers)
    const { priority = limits.queuePriority, tenant, notBefore = 0, dedupId } = attributes
    const id = this.idOf(key, attributes)
    // An outage can delay the peer that finishes a commit, so each new leader starts the window of such an id again.
    const sentAt = dedupId?.startsWith(commitDedupPrefix) ? now : (original?.time ?? time)
    if (id !== undefined && offset >= state.purgedEnd && now - sentAt < limits.queueDedupMs)
      this.#idsFor(attributes).add(id, offset, sentAt)
    if (original !== undefined) migration.onMoved(original.feed, original.index + 1)
    const moved = original && headers[movedHeader]
    if (attributes.jobId !== undefined)
      jobs.onMessage(attributes.jobId, offset, kind === 'finished' || moved === 'finished')
    if (kind === 'finished') return
    if (moved === 'finished') state.finish(offset)
    else {
      const note = (kind === 'new' ? undefined : state.storedNoteOf(offset)) ?? loans.noteOfMoved(Number(moved))
      const lane = this.#laneOf(key, attributes)
      const expires = this.expiryOf(headers, time)
      const isOwn = original === undefined && headers[deadLetterHeaders.reason] === undefined
      const from = isOwn ? this.#joinFlow(offset, headers, notBefore, note) : notBefore
      if (from !== undefined) loans.add(offset, { bytes: value.length, priority, expires, tenant, lane }, from, note)
      else state.finish(offset)
    }
  }

  /** Returns the time from which the message may be delivered, or undefined if it is the second copy of a parent. */
  #joinFlow(offset: number, headers: Headers, notBefore: number, note: Note | undefined): number | undefined {
    const { families, jobs } = this.#leader
    const parent = asParent(headers)
    const child = asChild(headers)
    const isWaiting = parent !== undefined && note === undefined
    if (parent !== undefined && !families.onParent({ ...parent, offset, notBefore, isWaiting })) return undefined
    if (child !== undefined) jobs.onChild(offset, child)
    return isWaiting ? Number.POSITIVE_INFINITY : notBefore
  }

  expiryOf(headers: Headers, storedAt: number): number | undefined {
    const { isStream, expiresMs, retention } = this.#leader.rules
    // A stream's age limit also applies to the messages that were stored before it changed.
    if (isStream) return expiresMs === undefined ? undefined : (originalIn(headers)?.time ?? storedAt) + expiresMs
    const { expires: until } = attributesIn(headers)
    return until === undefined ? undefined : expiryUnder(retention, { headers, until, storedAt })
  }

  /** As in RabbitMQ, dead letters that no queue has taken yet count towards the limit. */
  hasRoom(bytes: number, count: number): boolean {
    const { state, settings, host } = this.#leader
    const { ready, lent, delayed, dying } = state.index.bytes
    if (ready + lent + delayed + dying > host.bytesMax || host.placement.retention.isMemoryFull) return false
    if (settings.overflow !== 'reject-publish') return true
    return !this.#exceeds(count + state.index.counts.dying, bytes + state.index.bytes.dying)
  }

  /** A queue that drops its oldest messages would do so when a delay ends, so its delayed messages count too. */
  countFitting(sizes: readonly number[]): number {
    const { state, settings } = this.#leader
    const { maxLength = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY, overflow } = settings
    const alsoCounted = overflow === 'reject-publish' ? 'dying' : 'delayed'
    const length = state.index.counts.ready + state.index.counts[alsoCounted]
    let bytes = state.index.bytes.ready + state.index.bytes[alsoCounted]
    for (const [at, size] of sizes.entries()) {
      bytes += size
      if (length + at >= maxLength || bytes > maxBytes) return at
    }
    return sizes.length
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

  #idsFor({ dedupId }: SendAttributes): RecentIds {
    return dedupId?.startsWith(clientDedupPrefix) ? this.clientIds : this.ids
  }

  #laneOf(key: string | undefined, { group }: SendAttributes): string | undefined {
    return this.#leader.isFifo ? key : group
  }
}
