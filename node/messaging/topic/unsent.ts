import type { Clock, StateDb } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isLogTopic, passingKindOf } from '../../base/wire/topic.ts'
import type { Joining } from '../../cluster/members/joining.ts'
import type { Members } from '../../cluster/members/members.ts'
import { rankByHash } from '../../network/presence/ranking.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { FeedRange, TopicLog } from '../../storage/store/topic-log.ts'
import type { Keepers } from './keepers.ts'

export interface UnsentOptions {
  me: PeerId
  members: Members
  joining: Pick<Joining, 'state'>
  sync: Sync
  keepers: Keepers
  clock: Clock
  state: StateDb
  logOf(topic: TopicName): TopicLog | undefined
}

/** Each value lists this peer's feeds of a topic, with the last batch that another replica has. */
const keyPrefix = 'copied/'
const none = Number.POSITIVE_INFINITY

export class Unsent {
  readonly #options: UnsentOptions
  readonly #copied = new Map<TopicName, Map<FeedId, number>>()
  readonly #unsaved = new Set<TopicName>()
  /** The topics of which this peer in memory has stored other peers' records while no replica was connected. */
  readonly #entrusted = new Set<TopicName>()
  /** The value of `changes` at which each log last had no unsent records, so that idle logs need no search. */
  readonly #cleanAt = new WeakMap<TopicLog, number>()

  constructor(options: UnsentOptions) {
    this.#options = options
  }

  async resume(): Promise<void> {
    for await (const [key, value] of this.#options.state.iterator({ gte: keyPrefix, lt: `${keyPrefix}\uffff` })) {
      const feeds = Object.entries(jsonOf<Record<FeedId, number>>(value) ?? {}) as [FeedId, number][]
      this.#copied.set(key.slice(keyPrefix.length) as TopicName, new Map(feeds))
    }
  }

  onConfirmed(peer: PeerId, topic: TopicName, feed: FeedId, seq: number): void {
    if (isTracked(topic) && this.#isReplica(peer)) this.#advance(topic, feed, seq)
  }

  /** Call this on a peer in memory when it has stored a batch of another peer. */
  onStored(topic: TopicName, author: PeerId): void {
    if (!this.#options.members.disks.counts(author) && isTracked(topic) && !this.hasReplica(topic))
      this.#entrusted.add(topic)
  }

  /** Whether a friend whose copy counts carries the topic. */
  hasReplica(topic: TopicName): boolean {
    const { keepers, members } = this.#options
    return keepers.carriers(topic).some((peer) => members.disks.counts(peer))
  }

  /** False in a cluster of one, and on the sole replica of the topic. Members that are away count. */
  expectsCopy(topic: TopicName): boolean {
    const { me, members, keepers, joining } = this.#options
    const { disks } = members
    if (joining.state !== 'joined' || (disks.others > 0 && keepers.countOf(topic) !== 1)) return true
    const replicas = disks.exist ? members.entries.peers() : members.known().map(({ peer }) => peer)
    if (replicas.every((peer) => peer === me)) return !members.isAdmitted
    return keepers.countOf(topic) !== 1 || rankByHash(topic, replicas)[0] !== me
  }

  /** Whether another replica has confirmed all batches of this peer's feed. */
  isCopied(topic: TopicName, feed: FeedId, { last }: FeedRange): boolean {
    return (this.#copied.get(topic)?.get(feed) ?? 0) >= last
  }

  /** Whether the log has records that no other replica is known to have. */
  isIn(log: TopicLog): boolean {
    return this.#entrusted.has(log.topic) || this.firstOffset(log) < none
  }

  /** Returns the offset of the oldest unsent record, or infinity. */
  firstOffset(log: TopicLog): number {
    const { topic } = log
    if (this.#cleanAt.get(log) === log.changes || !isTracked(topic) || !this.expectsCopy(topic)) return none
    let first = none
    for (const [feed, range] of log.feeds) {
      if (range.author !== this.#options.me || range.forked) continue
      const next = Math.max(range.base, (this.#copied.get(topic)?.get(feed) ?? 0) + 1)
      if (next <= range.last) first = Math.min(first, log.offsetOf(feed, log.firstFrom(feed, next)) ?? log.startOffset)
    }
    if (first === none) this.#cleanAt.set(log, log.changes)
    return first
  }

  /** Returns the offset from which retention must keep the records. Further records can arrive before it does. */
  keepFrom(log: TopicLog): number {
    const end = isTracked(log.topic) && this.expectsCopy(log.topic) ? log.endOffset : none
    return Math.min(end, this.firstOffset(log))
  }

  /** Call this every few seconds. Friends that are in sync send no confirmations for the feeds of earlier runs. */
  update(logs: Iterable<TopicLog>): void {
    const { me, sync, clock } = this.#options
    for (const log of logs) {
      if (!this.isIn(log) || !sync.level(log.topic).some((peer) => this.#isReplica(peer))) continue
      this.#entrusted.delete(log.topic)
      for (const [feed, { author, last }] of log.feeds) if (author === me) this.#advance(log.topic, feed, last)
    }
    if (this.#unsaved.size > 0) clock.tasks.run('save the copied batches', this.save())
  }

  forget(topic: TopicName): void {
    if (this.#copied.delete(topic)) this.#unsaved.add(topic)
    this.#entrusted.delete(topic)
  }

  /** If the write fails, the next run takes more records for unsent until it meets a replica. */
  async save(): Promise<void> {
    const { state, logOf } = this.#options
    const changes = Array.from(this.#unsaved, (topic) => {
      const [key, copied, log] = [`${keyPrefix}${topic}`, this.#copied.get(topic), logOf(topic)]
      if (copied === undefined) return { type: 'del' as const, key }
      for (const feed of copied.keys()) {
        const { base = 1, last = 0 } = log?.feeds.get(feed) ?? {}
        if (base > last && !log?.isWriting) copied.delete(feed)
      }
      return { type: 'put' as const, key, value: Buffer.from(JSON.stringify(Object.fromEntries(copied))) }
    })
    this.#unsaved.clear()
    if (changes.length > 0) await state.batch(changes).catch(expecting(...diskErrors))
  }

  /** A confirmation can overtake the card that shows whether its peer is a replica. */
  #isReplica(peer: PeerId): boolean {
    const { members, joining } = this.#options
    return members.disks.exist
      ? members.disks.has(peer)
      : joining.state === 'joined' && members.cardOf(peer) !== undefined
  }

  #advance(topic: TopicName, feed: FeedId, seq: number): void {
    const copied = getOrAdd(this.#copied, topic, () => new Map<FeedId, number>())
    if ((copied.get(feed) ?? 0) >= seq) return
    copied.set(feed, seq)
    this.#unsaved.add(topic)
  }
}

/** Logs and transient topics remove their records by rules of their own. */
function isTracked(topic: TopicName): boolean {
  return !isLogTopic(topic) && passingKindOf(topic) === undefined
}
