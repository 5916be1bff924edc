/**
 * Keeps a namespace's catalog in an ordered log with one partition. A change is appended only if the log still ends
 * where the change was decided, so all peers give the same numbers to the same schemas.
 */

import { Serial } from '../../base/async.ts'
import { closedError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import type { Appender } from '../log/access/appender.ts'
import type { LogContext } from '../log/context.ts'
import type { Replica } from '../log/contract.ts'
import { Catalog, type Change } from './catalog.ts'
import { refused } from './errors.ts'

export interface JournalParts {
  readonly logs: LogContext
  /** Resolves when this peer's registry has what the registries of the connected peers have. */
  refreshRegistry(): Promise<void> | undefined
}

/** This peer's reading of one log. A deleted or recovered log is read anew. */
interface Reading {
  readonly partition: Replica
  readonly rewinds: number
  readonly catalog: Catalog
  readonly stop: () => void
  appender?: Appender
  next: number
  bytes: number
}

/** The result for the caller, and the change that it depends on. */
export type Decision<R> = { readonly result: R; readonly change?: Change | undefined }

const empty = new Catalog()
const idsEpochMs = Date.UTC(2026, 0)

export class Journal {
  readonly #name: TopicName
  readonly #parts: JournalParts
  #reading: Reading | undefined
  #refreshing: Promise<unknown> = Promise.resolve()
  #nextRefresh: Promise<boolean> | undefined
  readonly #changes = new Serial()

  constructor(name: TopicName, parts: JournalParts) {
    this.#name = name
    this.#parts = parts
  }

  /** The catalog as far as this peer has read the log. It follows the log after the first `refresh`. */
  get catalog(): Catalog {
    return this.#reading?.catalog ?? empty
  }

  get exists(): boolean {
    return this.#parts.logs.entries.find(this.#name) !== undefined
  }

  /**
   * Reads all changes that were committed before this call. Resolves with false if no leader could confirm that.
   * Concurrent calls share one request to the leader.
   */
  refresh(): Promise<boolean> {
    const run = () => {
      this.#nextRefresh = undefined
      return this.#refresh()
    }
    if (this.#nextRefresh === undefined) {
      this.#nextRefresh = this.#refreshing.then(run)
      this.#refreshing = this.#nextRefresh.catch(awaitedElsewhere)
    }
    return this.#nextRefresh
  }

  /** Like `refresh`, but waits for a leader. Rejects with `NoMajority`. */
  async confirm(): Promise<void> {
    if (await this.refresh()) return
    const topic = this.#reading?.partition.topic
    if (topic !== undefined) await this.#parts.logs.blocks.bounds(topic, limits.coordinatorCallMs)
    await this.refresh()
  }

  /** Appends the change that `decide` returns. Calls `decide` again if another peer has appended a change first. */
  change<R>(decide: (catalog: Catalog) => Decision<R> | Promise<Decision<R>>): Promise<R> {
    return this.#changes.run(() => this.#change(decide))
  }

  async #change<R>(decide: (catalog: Catalog) => Decision<R> | Promise<Decision<R>>): Promise<R> {
    const { logs } = this.#parts
    for (await this.confirm(); ; await this.refresh()) {
      const reading = this.#reading
      const next = reading?.next ?? 0
      const { result, change: decided } = await decide(this.catalog)
      if (decided === undefined) return result
      const change = (decided.type === 'add' && reading && this.#skipOf(reading)) || decided
      if (reading === undefined) {
        const settings = { partitions: 1, replicas: 3 } as const
        await logs.create(this.#name, { settings, isGiven: false, codec: 'bytes', change: {} })
        continue
      }
      if (change.type !== 'delete' && (next >= limits.schemaChangesMax || reading.bytes >= limits.schemaChangeBytesMax))
        throw refused(change.subject, 'full', 'the schema log of the namespace is full: use another namespace')
      reading.appender ??= logs.appender(this.#name, 0, reading.partition.topic)
      const value = Buffer.from(JSON.stringify(change))
      try {
        await reading.appender.append({ value }, next === 0 ? null : next - 1, limits.confirmTimeoutMs)
      } catch (error) {
        if (!isError(error, 'Conflict')) throw error
        logs.reads.onCommitted(reading.partition.topic, (error.data.offset ?? -1) + 1)
        continue
      }
      // Our replica may lag. The change is committed, so it must not be reported as failed for that reason.
      if (reading.next === next) this.#apply(reading, value)
      if (change === decided) return result
    }
  }

  /**
   * After a forced recovery, records may name ids that the log has lost. The lost part cannot have had more ids than a
   * log has changes. The clock also separates two recoveries from the same state, such as two restores of one backup.
   */
  #skipOf({ partition: { recoveryEpoch: epoch }, catalog }: Reading): Change | undefined {
    if (epoch <= catalog.skippedEpoch) return undefined
    const seconds = Math.min(Math.floor((this.#parts.logs.clock.now() - idsEpochMs) / 1_000), 2 ** 30)
    const lost = (epoch - catalog.skippedEpoch) * limits.schemaChangesMax
    return { type: 'skip', subject: '', epoch, lastId: Math.max(catalog.lastId + lost, seconds) }
  }

  async #refresh(): Promise<boolean> {
    const { logs, refreshRegistry } = this.#parts
    if (!this.exists) await refreshRegistry()
    if (logs.isClosed) throw closedError()
    const entry = logs.entries.find(this.#name)
    if (entry === undefined) {
      this.#forget()
      return true
    }
    const partition = await logs.copyOf(logTopicOf(entry.id, 0))
    const view = await logs.view(partition.topic)
    const isConfirmed = view?.leader !== undefined && view.isOpening !== true && logs.isThere(view.leader)
    if (isConfirmed) logs.reads.onCommitted(partition.topic, view.end)
    await logs.reads.catchUp(partition, limits.confirmTimeoutMs)
    const known = this.#reading
    const isSame = known?.partition === partition && known.rewinds === partition.rewinds.length
    const reading = isSame ? known : this.#begin(partition)
    if (!(await this.#read(reading))) throw logs.reads.failure(partition)
    return isConfirmed
  }

  #begin(partition: Replica): Reading {
    const { logs } = this.#parts
    this.#forget()
    const stop = logs.onChange(partition.topic, () => {
      if (logs.partition(partition.topic) !== partition || partition.rewinds.length !== reading.rewinds) this.#forget()
      // After a failure, the next refresh reads the records.
      else this.#read(reading).catch(logs.clock.tasks.reporting('read the schema log', operatingErrors))
    })
    const reading = { partition, rewinds: partition.rewinds.length, catalog: new Catalog(), stop, next: 0, bytes: 0 }
    this.#reading = reading
    return reading
  }

  #forget(): void {
    this.#reading?.stop()
    this.#reading = undefined
  }

  /** Applies the committed records. Calls may overlap. Resolves with false if a record cannot be read. */
  async #read(reading: Reading): Promise<boolean> {
    const { partition } = reading
    while (reading.next < partition.committedEnd) {
      const part = await partition.read(reading.next)
      if (part === undefined) return false
      const { committedEnd } = partition
      for (let at = part.indexFrom(reading.next); at < part.count && part.offsetOf(at) < committedEnd; at++)
        this.#apply(reading, part.records.value(at))
      reading.next = Math.max(reading.next, Math.min(part.next, committedEnd))
    }
    return true
  }

  #apply(reading: Reading, value: Uint8Array): void {
    reading.catalog.apply(JSON.parse(buffer(value).toString()))
    reading.next++
    reading.bytes += value.length
  }
}
