/**
 * Moves the state of superseded coordinators to the surviving one, after clusters have merged. The superseded journal
 * is sealed before it is read, and deleted after its state is committed here. Each step can be repeated after a crash.
 * See docs/internals/logs.md, "When clusters merge".
 */

import { limits } from '../../base/limits.ts'
import { coordinatorLog, logTopicOf } from '../../base/wire/topic.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { LogContext } from '../log/context.ts'
import type { LeaderCall, Replica } from '../log/contract.ts'
import { Journal, type JournalRecord } from './journal.ts'
import { offsetPrefix } from './offsets.ts'
import { coordinatorErrors } from './refusal.ts'
import { shareGroupPrefix } from './share-groups.ts'
import { transactionPrefix } from './transactions.ts'

/** No coordinator runs on a journal that has this key. */
export const sealKey = 'sealed'

/** Returns the next records of a sealed journal, from the index `from` on. An empty list marks the end. */
export const handoverCall: LeaderCall<{ from: number }, { records: readonly JournalRecord[] }> = { name: 'hand-over' }

/** The side of the superseded log's leader. */
export class Handover {
  readonly #newPublisher: () => string
  /** The records of each sealed journal, sorted by key so that all leaders of the journal number them alike. */
  readonly #sealed = new WeakMap<Replica, readonly JournalRecord[]>()

  constructor(newPublisher: () => string) {
    this.#newPublisher = newPublisher
  }

  /** The caller must first close the journal of the coordinator that runs on this partition. */
  async page(partition: Replica, from: number): Promise<{ records: JournalRecord[] } | undefined> {
    const all = this.#sealed.get(partition) ?? (await this.#seal(partition))
    if (all === undefined) return undefined
    const records: JournalRecord[] = []
    let bytes = 0
    for (const record of all.slice(from, from + limits.coordinatorPageRecordsMax)) {
      records.push(record)
      bytes += JSON.stringify(record).length
      if (bytes >= limits.coordinatorPageBytes) break
    }
    return { records }
  }

  async #seal(partition: Replica): Promise<JournalRecord[] | undefined> {
    const journal = new Journal(partition, this.#newPublisher())
    journal.write([sealKey, {}])
    const loaded = await journal.load()
    if (!loaded?.has(sealKey)) return undefined
    const records = [...loaded].filter(([key]) =>
      [offsetPrefix, transactionPrefix, shareGroupPrefix].some((prefix) => key.startsWith(prefix)),
    )
    records.sort(([a], [b]) => (a < b ? -1 : 1))
    this.#sealed.set(partition, records)
    return records
  }
}

/** The side of the surviving coordinator. It lasts for one period of leadership. */
export class Takeover {
  readonly #logs: LogContext
  readonly #journal: Journal
  readonly #adopt: (records: readonly JournalRecord[], log: string) => void
  /** For each superseded log, when its takeover began on the monotonic clock. */
  readonly #since = new Map<string, number>()
  #version: object | undefined

  constructor(logs: LogContext, journal: Journal, adopt: (records: readonly JournalRecord[], log: string) => void) {
    this.#logs = logs
    this.#journal = journal
    this.#adopt = adopt
  }

  /** Whether requests should wait for a takeover. The wait is limited, because a superseded log may have no leader. */
  get isAwaited(): boolean {
    const now = this.#logs.steady.now()
    return [...this.#since.values()].some((since) => now - since < limits.coordinatorTakeoverMs)
  }

  /** Begins to take over each superseded log that is new in the registry. */
  look(): void {
    const { entries, steady } = this.#logs
    if (entries.version === this.#version) return
    this.#version = entries.version
    for (const entry of entries.all()) {
      if (!isSuperseded(this.#logs, entry) || this.#since.has(entry.id)) continue
      this.#since.set(entry.id, steady.now())
      this.#run(entry).catch(this.#logs.clock.tasks.reporting('take over a coordinator'))
    }
  }

  async #run(entry: LogEntry): Promise<void> {
    const { calls, entries, clock } = this.#logs
    const topic = logTopicOf(entry.id, 0)
    for (let from = 0; this.#journal.isCurrent && !this.#logs.isClosed && !entries.isDeleted(entry); ) {
      try {
        const { records } = await calls.ask(topic, handoverCall, { from }, limits.coordinatorCallMs)
        if (!this.#journal.isCurrent) break
        this.#adopt(records, entry.id)
        from += records.length
        await this.#journal.confirmed()
        if (records.length === 0 && this.#journal.isCurrent) await this.#logs.delete(entry)
      } catch (error) {
        clock.tasks.report('take over a coordinator', error, coordinatorErrors)
        await clock.tasks.sleep(limits.logTickMs)
      }
    }
    this.#since.delete(entry.id)
  }
}

/** Whether the log is a coordinator's log that has lost its name to an older one. */
export function isSuperseded({ entries }: LogContext, entry: LogEntry | undefined): boolean {
  return entry?.name === coordinatorLog && entries.find(coordinatorLog)?.id !== entry.id
}
