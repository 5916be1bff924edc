/**
 * Retention: decides which records this peer removes, and when. `#ruleOf` chooses the rule for each kind of topic.
 * See docs/internals/topics.md, "Retention".
 */

import { Serial } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, StateDb } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { commitsTopic, isLogTopic, isOwn, isSummed, passingKindOf, schedulesTopic } from '../../base/wire/topic.ts'
import type { StoredSettings } from '../../cluster/registry/topics.ts'
import type { RetentionRule, TopicLog } from '../../storage/store/topic-log.ts'
import { AgeClock } from './age-clock.ts'
import type { OnLimit } from './stall-alerts.ts'
import type { Unsent } from './unsent.ts'

/** What has reached a limit of the peer: unacknowledged records, records without a second copy, or all records. */
export type Fullness = 'unacknowledged' | 'unsent' | 'memory'

export interface RetentionOptions {
  rule: RetentionRule
  unsent: Unsent
  /** While settings may be missing, their defaults must remove no records. */
  damage?: { readonly lacksSettings: boolean } | undefined
  /** Returns the topic's cluster-wide settings. */
  settings(topic: TopicName): StoredSettings
  /** Whether the peer's limits also spare what the groups and durable subscriptions of a topic need. */
  neverDrop: boolean
  /** Whether the peer's limits spare the topic, because it has the messages of subjects or awaits an import. */
  isSpared(topic: TopicName): boolean
  /** Returns the size of the logs of queues on this peer, which count towards `totalBytesMax`. */
  queuedBytes(): number
  /** Returns the oldest offset that a group or a durable subscription needs, or undefined if that is not known yet. */
  neededFrom(log: TopicLog): number | undefined
  /** Returns the oldest offset that a subscription on this peer has yet to read, or infinity. */
  unreadFrom(topic: TopicName, among: 'durable' | 'all'): number
  /** Called regularly on a peer in memory. While `isOverfull`, the peer must store no records of other peers. */
  onMemory(isOverfull: boolean): void
  totalBytesMax: number | undefined
  logs(): Iterable<TopicLog>
  clock: Clock
  state: StateDb
  onLimit: OnLimit
}

/** The total size of all topics is checked whenever one topic has grown by this fraction of `totalBytesMax`. */
const growthShare = 1 / 32
/** Senders are refused when the records that must stay take this share of `totalBytesMax`. */
const keptShare = 0.9
/** The senders of other peers go on. At these shares, subscriptions without a name end, and then replication does. */
const unreadShareMax = 1.1
const replicatedShareMax = 1.25
/** The messages of a namespace's subjects have this share of `totalBytesMax`, on top of the topics and queues. */
const subjectsShare = 0.5
/** The maximum age of requests and replies, which are useless after a day. */
const passingMaxAgeMs = 86_400_000

export class Retention {
  /** How many records of topics and queues this peer has removed for their age or size since its start. */
  removed = 0
  readonly #options: RetentionOptions
  readonly #ageClock: AgeClock
  /** The time against which the age of records is measured, as of the last `apply`. */
  #ageNow: number
  #hasWarned = false
  /** Whether the records that must stay take their whole share of `totalBytesMax`. */
  isMemoryFull = false
  readonly #passes = new Serial()

  constructor(options: RetentionOptions) {
    this.#options = options
    this.#ageNow = options.clock.now()
    this.#ageClock = new AgeClock(this.#ageNow, options.rule.maxAgeMs)
  }

  resume(): Promise<void> {
    return this.#ageClock.resume(this.#options.state)
  }

  /** Returns why the log must refuse messages, if records that must stay have reached a limit of this peer. */
  fullnessOf(log: TopicLog): Fullness | undefined {
    const { rule, isSpared, unsent, neverDrop, totalBytesMax = Number.POSITIVE_INFINITY } = this.#options
    const { maxBytes = Number.POSITIVE_INFINITY } = rule
    const { topic } = log
    if (isOwn(topic) ? log.bytes > totalBytesMax * subjectsShare && isSpared(topic) : this.isMemoryFull) return 'memory'
    if (log.bytes <= maxBytes) return undefined
    if (isSpared(topic)) return 'unacknowledged'
    if (isOwn(topic)) return undefined
    if (!unsent.hasReplica(topic) && bytesFrom(log, unsent.firstOffset(log)) > maxBytes) return 'unsent'
    const needed = neverDrop ? this.#neededFrom(log, 'durable') : undefined
    return needed !== undefined && bytesFrom(log, needed) > maxBytes ? 'unacknowledged' : undefined
  }

  /** Returns the offset before which the peer's limits would remove records, if the topic were not spared. */
  sparedEnd(log: TopicLog): number {
    const { rule, isSpared } = this.#options
    if (!isSpared(log.topic)) return 0
    const maxBytes = this.fullnessOf(log) ? log.bytes / 2 : rule.maxBytes && rule.maxBytes * keptShare
    return log.removable({ ...rule, ...(maxBytes && { maxBytes }) }, this.#ageNow)
  }

  /** Returns the offset from which a topic's records stay, whatever its limits are. */
  keepFrom(log: TopicLog): number {
    const { unsent, settings } = this.#options
    const unsentFrom = unsent.keepFrom(log)
    if (!this.#sparesReaders(log)) return unsentFrom
    // The topic's own retention is a rule of the user, and does not wait for readers.
    const expiredTo = log.removable(stricter({}, settings(log.topic)), this.#ageNow)
    return Math.min(unsentFrom, Math.max(expiredTo, this.#neededFrom(log, 'durable') ?? 0))
  }

  #sparesReaders({ topic }: TopicLog): boolean {
    return this.#options.neverDrop && !isOwn(topic)
  }

  #neededFrom(log: TopicLog, among: 'durable' | 'all'): number | undefined {
    const { neededFrom, unreadFrom } = this.#options
    const needed = neededFrom(log)
    return needed === undefined ? undefined : Math.min(needed, unreadFrom(log.topic, among))
  }

  #ruleOf(log: TopicLog): RetentionRule {
    const { topic } = log
    // Ordered logs are exempt, because voters must keep the records that they have acknowledged.
    if (isLogTopic(topic)) return {}
    if (topic === commitsTopic || topic === schedulesTopic) return {}
    const kind = passingKindOf(topic)
    const settings = this.#options.settings(topic)
    // `topic/compaction` shortens compacted topics, and applies the retention rules to their records without a key.
    if (settings.compact) return { segmentBytesMax: compactSegmentBytes(log) }
    if (kind === undefined && this.#options.damage?.lacksSettings) return {}
    if (kind === undefined) return stricter(this.#peerRuleOf(topic), settings)
    // `topic/cursor-compaction` shortens control topics.
    if (isSummed(kind)) return {}
    // On an in-memory peer, this allowance comes on top of `totalBytesMax`.
    const share = Math.max(limits.passingBytesMin, (this.#options.totalBytesMax ?? Number.POSITIVE_INFINITY) / 16)
    return { maxBytes: Math.min(limits.passingBytesMax, share), maxAgeMs: passingMaxAgeMs }
  }

  /** A queue frees its acknowledged messages by segments, so those must be small enough for the limit. */
  #peerRuleOf(topic: TopicName): RetentionRule {
    const { rule, isSpared } = this.#options
    if ((rule.maxAgeMs ?? rule.maxBytes) === undefined || !isSpared(topic)) return rule
    return rule.maxBytes === undefined ? {} : { segmentBytesMax: Math.max(limits.segmentBytesMin, rule.maxBytes / 8) }
  }

  /**
   * Applies the age and size limits to every topic. Call it every few seconds. Calls made during a pass share the next
   * pass, because every deletion calls this method, and overlapping passes would slow each other down without limit.
   */
  apply(): Promise<void> {
    return this.#passes.share(() => this.#pass())
  }

  async #pass(): Promise<void> {
    const { clock, state, rule, logs } = this.#options
    this.#ageNow = this.#ageClock.look(clock.now())
    if (rule.maxAgeMs !== undefined) clock.tasks.run('save the time', this.#ageClock.save(state))
    // Iterate over a copy, so that the pass ends even if topics are opened faster than it visits them.
    for (const log of [...logs()]) {
      const { maxAgeMs, maxBytes, maxRecords, segmentBytesMax } = this.#ruleOf(log)
      if ((maxAgeMs ?? maxBytes ?? maxRecords ?? segmentBytesMax) !== undefined || log.hasHidden)
        await this.#applyTo(log)
    }
    await this.#limitTotal()
  }

  watch(log: TopicLog): void {
    const { maxBytes = Number.POSITIVE_INFINITY } = this.#ruleOf(log)
    const { totalBytesMax = Number.POSITIVE_INFINITY } = this.#options
    if (Math.min(maxBytes, totalBytesMax) === Number.POSITIVE_INFINITY) return
    let checkedBytes = 0
    const check = () => {
      if (log.bytes > maxBytes) this.#options.clock.tasks.run('apply retention', this.#applyTo(log))
      checkedBytes = Math.min(checkedBytes, log.bytes)
      if (log.bytes - checkedBytes < totalBytesMax * growthShare) return
      checkedBytes = log.bytes
      this.#options.clock.tasks.run('apply retention', this.#limitTotal())
    }
    log.onChange(check, { isPatient: true })
  }

  async #applyTo(log: TopicLog): Promise<void> {
    const rule = this.#ruleOf(log)
    // Asking for the readers' progress has a cost, so it waits until something could be removed.
    const isDue = !this.#sparesReaders(log) || log.removable(rule, this.#ageNow) > log.startOffset
    await this.#retain(log, { ...rule, keepFrom: isDue ? this.keepFrom(log) : log.startOffset })
  }

  async #retain(log: TopicLog, rule: RetentionRule): Promise<void> {
    const onRemove = (end: number) => {
      if (!isOwn(log.topic) && !log.hasHidden) this.removed += end - log.startOffset
    }
    const onFailed = this.#options.clock.tasks.reporting('apply retention', diskErrors)
    await log.retain({ ...rule, onRemove }, this.#ageNow).catch(onFailed)
  }

  /** Removes the records that every reader has passed, largest topic first, until all fit into `totalBytesMax`. */
  async #limitTotal(): Promise<void> {
    const { totalBytesMax, logs, isSpared, onMemory, queuedBytes } = this.#options
    if (totalBytesMax === undefined) return
    const all = [...logs()]
    const largest = all.filter(({ topic }) => !isOwn(topic)).sort((a, b) => b.bytes - a.bytes)
    const queued = queuedBytes()
    const total = largest.reduce((sum, { bytes }) => sum + bytes, queued)
    const among = total > unreadShareMax * totalBytesMax ? 'durable' : 'all'
    // The readers' progress is asked for early, so that it is known when the limit is reached.
    const starts = new Map(total > totalBytesMax / 2 ? largest.map((log) => [log, this.#keptInMemory(log, among)]) : [])
    const kept = starts.entries().reduce((sum, [log, start = log.endOffset]) => sum + bytesFrom(log, start), queued)
    this.isMemoryFull = kept > keptShare * totalBytesMax
    const bytesMax = replicatedShareMax * totalBytesMax
    const hasOverfullSubjects = all.some(
      ({ topic, bytes }) => isOwn(topic) && bytes > subjectsShare * bytesMax && isSpared(topic),
    )
    // A queue's replicas must go on, or nothing could be acknowledged.
    onMemory(kept - queued > bytesMax || hasOverfullSubjects)
    let excess = total - totalBytesMax
    for (const [log, keepFrom = 0] of starts) {
      if (excess <= 0) return
      if (keepFrom <= log.startOffset) continue
      const before = log.bytes
      await this.#retain(log, { maxBytes: before - excess, keepFrom })
      excess -= before - log.bytes
      if (log.bytes < before) this.#warnOnce()
    }
  }

  /** Returns the offset from which the memory limit keeps a topic's records, or undefined if that is not known yet. */
  #keptInMemory(log: TopicLog, among: 'durable' | 'all'): number | undefined {
    const { isSpared, settings, unsent } = this.#options
    // An old record of a compacted topic may be the current value of its key.
    if (isSpared(log.topic) || settings(log.topic).compact) return log.startOffset
    const needed = this.#neededFrom(log, among)
    return needed === undefined ? undefined : Math.min(needed, unsent.keepFrom(log))
  }

  #warnOnce(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const reason =
      'This in-memory peer has reached its memory limit and is removing the oldest records of its largest topics, which every subscription and group has passed. To keep them for new readers, start it with a data directory.'
    this.#options.onLimit('memoryShareMax', reason)
  }
}

function bytesFrom(log: TopicLog, offset: number): number {
  return offset < log.endOffset ? log.bytesFrom(Math.max(offset, log.startOffset)) : 0
}

/** Returns a compacted topic's segment size: small enough to free space soon, and large enough to need few files. */
export function compactSegmentBytes({ bytes }: TopicLog): number {
  return Math.max(limits.segmentBytesMin, bytes / 32)
}

export function stricter(rule: RetentionRule, { maxAgeMs, maxBytes, maxRecords }: StoredSettings): RetentionRule {
  if ((maxAgeMs ?? maxBytes ?? maxRecords) === undefined) return rule
  const least = (one = Number.POSITIVE_INFINITY, other = Number.POSITIVE_INFINITY) => Math.min(one, other)
  return {
    maxAgeMs: least(rule.maxAgeMs, maxAgeMs),
    maxBytes: least(rule.maxBytes, maxBytes),
    maxRecords: least(maxRecords),
  }
}
