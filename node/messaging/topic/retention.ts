/**
 * Retention: decides which records this peer removes, and when. `#ruleOf` chooses the rule for each kind of topic.
 * See docs/internals/topics.md, "Retention".
 */

import { Serial } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, StateDb } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { commitsTopic, isLogTopic, isOwn, isSummed, passingKindOf, schedulesTopic } from '../../base/wire/topic.ts'
import type { StoredSettings } from '../../cluster/registry/topics.ts'
import type { RetentionRule, TopicLog } from '../../storage/store/topic-log.ts'
import { AgeClock } from './age-clock.ts'
import type { OnLimit } from './stall-alerts.ts'
import type { Unsent } from './unsent.ts'

export interface RetentionOptions {
  rule: RetentionRule
  unsent: Unsent
  /** While settings may be missing, their defaults must remove no records. */
  damage?: { readonly lacksSettings: boolean } | undefined
  /** Returns the topic's cluster-wide settings. */
  settings(topic: TopicName): StoredSettings
  /** Whether the topic stores a queue that refuses messages when it is full, and must therefore drop none. */
  isRefusing?(topic: TopicName): boolean
  /** Called every few seconds while such a queue is full. */
  onFull?(topic: TopicName): void
  totalBytesMax: number | undefined
  logs(): Iterable<TopicLog>
  clock: Clock
  state: StateDb
  onLimit: OnLimit
}

/** The total size of all topics is checked whenever one topic has grown by this fraction of `totalBytesMax`. */
const growthShare = 1 / 32
/** Queues that must drop nothing leave a tenth of `totalBytesMax` to the topics. */
const queuesShare = 0.9
/** The maximum age of requests and replies, which are useless after a day. */
const passingMaxAgeMs = 86_400_000

export class Retention {
  readonly #options: RetentionOptions
  readonly #ageClock: AgeClock
  /** The time against which the age of records is measured, as of the last `apply`. */
  #ageNow: number
  #hasWarned = false
  /** Whether queues that must drop nothing take more than their share of `totalBytesMax`. */
  #isMemoryFull = false
  /** The same for the unsent records that `neverDrop` keeps. */
  #isMemoryFullOfUnsent = false
  readonly #passes = new Serial()

  constructor(options: RetentionOptions) {
    this.#options = options
    this.#ageNow = options.clock.now()
    this.#ageClock = new AgeClock(this.#ageNow, options.rule.maxAgeMs)
  }

  resume(): Promise<void> {
    return this.#ageClock.resume(this.#options.state)
  }

  /** Whether the log must refuse messages, because a size limit of this peer is reached. */
  isFull(log: TopicLog): boolean {
    const { rule, isRefusing, totalBytesMax } = this.#options
    // The messages of subjects have an allowance of their own. See `MessageCleanup`.
    const lacksMemory =
      totalBytesMax !== undefined && (isOwn(log.topic) ? log.bytes > totalBytesMax / 2 : this.#isMemoryFull)
    const isAtLimit = lacksMemory || (rule.maxBytes !== undefined && log.bytes > rule.maxBytes)
    return (isAtLimit && isRefusing?.(log.topic) === true) || this.isFullOfUnsent(log)
  }

  /** Whether a size limit is reached by records that must stay until another replica has them. */
  isFullOfUnsent(log: TopicLog): boolean {
    const { rule, unsent } = this.#options
    const { maxBytes = Number.POSITIVE_INFINITY } = rule
    if (!unsent.areKept || isOwn(log.topic)) return false
    if (this.#isMemoryFullOfUnsent) return true
    return log.bytes > maxBytes && !unsent.hasReplica(log.topic) && this.#keptBytes(log) > maxBytes
  }

  #keptBytes(log: TopicLog): number {
    const { unsent } = this.#options
    const first = unsent.areKept ? unsent.firstOffset(log) : log.endOffset
    return first < log.endOffset ? log.bytesFrom(first) : 0
  }

  /** Returns the offset before which the peer's limits would remove records, if the queue were not exempt from them. */
  sparedEnd(log: TopicLog): number {
    const { rule, isRefusing } = this.#options
    if (!isRefusing?.(log.topic)) return 0
    const maxBytes = this.isFull(log) ? log.bytes / 2 : rule.maxBytes && rule.maxBytes * queuesShare
    return log.removable({ ...rule, ...(maxBytes && { maxBytes }) }, this.#ageNow)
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
    // `group/journal/compaction` and `topic/cursor-compaction` shorten control topics.
    if (isSummed(kind)) return {}
    // On an in-memory peer, this allowance comes on top of `totalBytesMax`.
    const share = Math.max(limits.passingBytesMin, (this.#options.totalBytesMax ?? Number.POSITIVE_INFINITY) / 16)
    return { maxBytes: Math.min(limits.passingBytesMax, share), maxAgeMs: passingMaxAgeMs }
  }

  /** A refusing queue frees its acknowledged messages by segments, so those must be small enough for the limit. */
  #peerRuleOf(topic: TopicName): RetentionRule {
    const { rule, isRefusing } = this.#options
    if ((rule.maxAgeMs ?? rule.maxBytes) === undefined || !isRefusing?.(topic)) return rule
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
      if (this.isFull(log) && this.#options.isRefusing?.(log.topic)) this.#options.onFull?.(log.topic)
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
    const { tasks } = this.#options.clock
    const rule = this.#options.unsent.guard(log, this.#ruleOf(log))
    await log.retain(rule, this.#ageNow).catch(tasks.reporting('apply retention', diskErrors))
  }

  /** Removes the oldest records of the largest topics until all topics together fit into `totalBytesMax`. */
  async #limitTotal(): Promise<void> {
    const { totalBytesMax, logs, unsent } = this.#options
    if (totalBytesMax === undefined) return
    const largest = [...logs()].filter(({ topic }) => !isOwn(topic)).sort((a, b) => b.bytes - a.bytes)
    let excess = largest.reduce((sum, { bytes }) => sum + bytes, -totalBytesMax)
    const isNearLimit = excess > (queuesShare - 1) * totalBytesMax
    const spared = new Set(largest.filter(({ topic }) => isNearLimit && this.#options.isRefusing?.(topic)))
    this.#isMemoryFull = spared.values().reduce((sum, { bytes }) => sum + bytes, 0) > queuesShare * totalBytesMax
    const kept = isNearLimit ? largest.reduce((sum, log) => sum + this.#keptBytes(log), 0) : 0
    this.#isMemoryFullOfUnsent = kept > queuesShare * totalBytesMax
    for (const log of largest) {
      if (excess <= 0) return
      if (spared.has(log)) continue
      const before = log.bytes
      await log.retain(unsent.guard(log, { maxBytes: before - excess }), this.#ageNow).catch(expecting(...diskErrors))
      excess -= before - log.bytes
      if (log.bytes < before) this.#warnOnce()
    }
  }

  #warnOnce(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const reason =
      'This in-memory peer has reached its memory limit and is removing the oldest records of its largest topics, even if they are unread. Start it with a data directory, or set a retention limit. The option neverDrop protects queues.'
    this.#options.onLimit('memoryShareMax', reason)
  }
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
