/** Creates logs, adds partitions to them, and deletes them. See docs/internals/logs.md, "Names". */

import { sleep, Wakeup } from '../../../base/async.ts'
import { closedError, GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { invalidOption } from '../../../base/validate.ts'
import { type CheckedLogOptions, checkKeySettings, logConflict } from '../access/settings.ts'
import type { LogsOptions } from '../options.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import { founderOf, growthNameOf, type LogEntry, topicsOf } from './entries.ts'
import { whyUndecided } from './naming.ts'

export class Creation {
  readonly #logs: ReplicatedLogs
  readonly #options: LogsOptions

  constructor(logs: ReplicatedLogs, options: LogsOptions) {
    this.#logs = logs
    this.#options = options
  }

  async create(name: TopicName, options: CheckedLogOptions): Promise<LogEntry & { isNew: boolean }> {
    const { settings, isGiven, change, codec, stored } = options
    const { entry, unpublished, isNew = false } = await this.#logs.naming.claim(name, settings)
    const topics = entry.creator === this.#logs.me && unpublished !== undefined ? topicsOf(entry) : []
    const publish = async (): Promise<void> => {
      if (isNew && stored !== undefined) await this.#logs.store(entry, stored)
      if (unpublished === undefined) return
      if (Object.keys(change).length > 0) await this.#logs.configure(entry, change, codec)
      await this.#logs.entries.publish(unpublished)
    }
    const founding = this.#found(entry, topics)
    // The clients of a queue wait for its leader. Those of other logs would be told that there is none.
    await Promise.all([founding, entry.queue ? publish() : founding.then(publish)])
    this.#requestCopies(topics)
    const conflict = isGiven ? logConflict(name, settings, entry) : undefined
    if (conflict !== undefined) throw conflict
    if (stored === undefined) checkKeySettings(name, settings, entry)
    await this.#awaitVoters(topics)
    this.#logs.naming.forget(name)
    return { ...entry, isNew }
  }

  /**
   * `keyHash` counts only for a log of one partition, which has used no hash. Rejects with `InvalidOption` or
   * `NoMajority`.
   */
  async grow(entry: LogEntry, partitions: number, keyHash?: LogEntry['keyHash']): Promise<void> {
    if (this.#logs.settings(entry).terminatedAt !== undefined)
      throw new GrapevineError('LogTerminated', `log ${entry.name} is terminated, and cannot grow`, { log: entry.name })
    const grown = await this.#claimPartitions(entry, partitions, keyHash)
    const added = topicsOf(grown).slice(entry.partitions)
    const topics = added.filter((topic) => founderOf(grown, topic) === this.#logs.me)
    await this.#found(grown, topics)
    this.#requestCopies(topics)
    await this.#awaitVoters(topics)
    // A repeated call completes the latest growth, in case the first call failed here.
    const from = added.length > 0 ? entry.partitions : (grown.founders?.at(-1)?.from ?? grown.partitions)
    await this.#logs.hooks.onGrown(topicsOf(grown), from)
  }

  async delete(entry: LogEntry): Promise<void> {
    const waiting = this.#options.view.current()
    if (waiting !== undefined) await waiting
    await this.#logs.entries.remove(entry)
    await Promise.all(topicsOf(entry).map((topic) => this.#options.topicRegistry.delete(topic)))
    const { claims } = this.#options
    for (const name of (entry.founders ?? []).map(({ from }) => growthNameOf(entry.id, from))) {
      await this.#logs.entries.put(name, '')
      claims.release(name, () => true).catch(claims.tasks.reporting('release a claim', operatingErrors))
    }
    this.#logs.naming
      .release(entry)
      .catch(this.#logs.clock.tasks.reporting('release the name of a log', operatingErrors))
  }

  /**
   * New partitions need one founder, who writes their first feeds. A claim decides the founder, and the registry entry
   * `log-partitions/ID/FROM` then tells all peers about the partitions from `FROM` on.
   */
  async #claimPartitions(log: LogEntry, partitions: number, keyHash: LogEntry['keyHash']): Promise<LogEntry> {
    const { entries, me } = this.#logs
    if (!Number.isInteger(partitions) || partitions < log.partitions || partitions > limits.logPartitionsMax)
      throw invalidOption(
        'partitions',
        `takes a whole number from ${log.partitions} to ${limits.logPartitionsMax}: partitions cannot be removed`,
      )
    for (let current = log; ; ) {
      if (current.partitions >= partitions) return current
      const name = growthNameOf(log.id, current.partitions)
      const value = JSON.stringify({ partitions, creator: me, keyHash: current.partitions === 1 ? keyHash : undefined })
      const result = await this.#options.claims.claim(name, { value, timeoutMs: limits.confirmTimeoutMs })
      if (result.outcome !== 'won' && result.outcome !== 'lost') {
        const missing = result.outcome === 'unknown' ? [...result.missing] : []
        const message = `partitions cannot be added to log ${log.name} ${whyUndecided(missing, this.#options.members)}`
        throw new GrapevineError('NoMajority', message, { log: log.name, partition: current.partitions, missing })
      }
      await entries.put(name, result.owner.value)
      const grown = entries.find(`${log.name}@${log.id}`)
      if (grown === undefined) throw new GrapevineError('NoLog', `log ${log.name} was deleted`, { log: log.name })
      current = grown
    }
  }

  /** Opens new partitions, and resolves when their first batches are on this peer's disk. */
  async #found(entry: LogEntry, topics: readonly TopicName[]): Promise<void> {
    // The first tick begins the partition's log.
    await Promise.all(topics.map(async (topic) => (await this.#logs.replicas.open(topic, entry)).tick()))
    const isOpen = () => topics.every((topic) => this.#logs.partition(topic)?.stored.chain.held.term !== 0)
    if (await this.#until(topics, isOpen, limits.confirmTimeoutMs)) return
    const { name } = entry
    throw this.#logs.isClosed
      ? closedError()
      : new GrapevineError('StorageFailed', `log ${name} could not be written to disk`, { path: name })
  }

  /** Applications declare their queues one after another, so no step may wait for a timer. */
  async #until(topics: readonly TopicName[], isDone: () => boolean, timeoutMs: number): Promise<boolean> {
    const changes = new Wakeup()
    const offs = topics.slice(-1).map((topic) => this.#logs.onChange(topic, () => changes.wake()))
    try {
      return await this.#logs.waits.until(isDone, timeoutMs, changes)
    } finally {
      for (const off of offs) off()
    }
  }

  /** Asks the voters of new partitions to open their replicas, which they can do once they know the log. */
  #requestCopies(topics: readonly TopicName[]): void {
    for (const topic of topics) this.#logs.partition(topic)?.requestCopies()
  }

  /** Waits for the full set of voters, so that the first appends are already replicated. */
  async #awaitVoters(topics: readonly TopicName[]): Promise<void> {
    // Many partitions take longer, so the timeout restarts whenever another partition is ready.
    for (let waiting = topics, before = topics.length + 1; waiting.length > 0 && waiting.length < before; ) {
      before = waiting.length
      const hasProgress = () => {
        waiting = waiting.filter((topic) => !this.#hasEnoughVoters(topic))
        return waiting.length < before
      }
      await this.#until(waiting, hasProgress, limits.logLeaseMs)
      if (waiting.length > 1) await sleep(this.#logs.clock, limits.logTellMs)
    }
  }

  /**
   * Opens the partitions that this peer has founded. Another peer may have published their registry entry before this
   * peer opened them.
   */
  openIfFounder(entry: LogEntry): void {
    for (const topic of topicsOf(entry))
      if (founderOf(entry, topic) === this.#logs.me && !this.#logs.replicas.wasShed(topic))
        this.#logs.replicas.openInBackground(topic)
  }

  #hasEnoughVoters(topic: TopicName): boolean {
    const partition = this.#logs.partition(topic)
    if (partition === undefined) return true
    if (partition.stored.chain.committed.term === 0) return false
    const desired = this.#logs.replicas.desiredVoters(topic, partition.voters)
    return desired.length <= partition.voters.length || desired.length === 2
  }
}
