/**
 * Writes the rows of the state database, and keeps its head in step with them.
 *
 * A power cut can lose any unsynced batch, even one before a batch that survives. The head must match the rows anyway.
 * An unsynced batch therefore notes what its keys weighed at the head, and the next synced batch writes those keys
 * again, together with the new head.
 */
import { Serial } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { StateChange, StateLevel, StateRange } from '../../../base/ports.ts'
import { addWeight, type Head, headKey, jsonRow, sincePrefix, weightOf } from './rows.ts'

/** Where a writer continues. */
export interface Unsettled {
  readonly head: Head
  /** The keys that have changed since the head, with their weights at the head. */
  readonly changed: Map<string, number>
  /** The keys of the rows that note those changes. */
  readonly notes: Set<string>
}

/** The new sealed values by key. Undefined deletes a row. */
type Values = Map<string, Uint8Array | undefined>

interface Group {
  readonly values: Values
  isSynced: boolean
  readonly written: Promise<void>
}

export class RowWriter {
  readonly #level: StateLevel
  readonly #read: (key: string) => Uint8Array | undefined
  readonly #writes = new Serial()
  readonly #changed: Unsettled['changed']
  readonly #notes: Unsettled['notes']
  #head: Head
  /** Writes that wait behind another write share one batch. */
  #waiting: Group | undefined
  /** A failed batch may be on disk or not, so the next batch must be synced. So must the first after a crash. */
  #isUncertain: boolean

  /** `read` returns the sealed value of a row. */
  constructor(level: StateLevel, { head, changed, notes }: Unsettled, read = (key: string) => level.getSync(key)) {
    this.#level = level
    this.#read = read
    this.#head = head
    this.#changed = changed
    this.#notes = notes
    this.#isUncertain = notes.size > 0
  }

  get head(): Head {
    return this.#head
  }

  get isSettled(): boolean {
    return this.#changed.size === 0
  }

  get idle(): Promise<void> {
    return this.#writes.idle
  }

  /** The values must be sealed. */
  write(changes: readonly StateChange[], isSynced: boolean): Promise<void> {
    this.#waiting ??= this.#newGroup()
    const group = this.#waiting
    group.isSynced ||= isSynced
    for (const change of changes) group.values.set(change.key, change.type === 'put' ? change.value : undefined)
    return group.written
  }

  clear(range: StateRange): Promise<void> {
    this.#waiting = undefined
    return this.#writes.run(async () => {
      await this.#reopen()
      const values: Values = new Map()
      for await (const [key, value] of this.#level.iterator(range)) {
        values.set(key, undefined)
        if (!this.#changed.has(key)) this.#changed.set(key, weightOf(value))
      }
      if (values.size === 0) return
      await this.#write(values, false)
      // The rows are gone, but only this call makes LevelDB free their space.
      await this.#level.clear(range)
    })
  }

  #newGroup(): Group {
    const group: Group = {
      values: new Map(),
      isSynced: false,
      written: this.#writes.run(async () => {
        if (this.#waiting === group) this.#waiting = undefined
        if (this.#level.status !== 'open') await this.#reopen()
        await this.#write(group.values, group.isSynced)
      }),
    }
    return group
  }

  /** A database that could not reopen after a failed write tries again at its next write. */
  async #reopen(): Promise<void> {
    if (this.#level.status !== 'open') await this.#level.batch([])
  }

  async #write(values: Values, isSynced: boolean): Promise<void> {
    const changed = this.#changed
    for (const key of values.keys()) if (!changed.has(key)) changed.set(key, weightOf(this.#read(key)))
    if (changed.size === 0) return
    const settles = isSynced || this.#isUncertain || changed.size > limits.stateUnsyncedMax
    this.#isUncertain = true
    await (settles ? this.#writeSynced(values) : this.#writeUnsynced(values))
    this.#isUncertain = false
  }

  #writeUnsynced(values: Values): Promise<void> {
    const note = `${sincePrefix}${this.#notes.size}`
    this.#notes.add(note)
    const weights = Array.from(values.keys(), (key) => [key, this.#changed.get(key)])
    return this.#level.batch([...changesOf(values), jsonRow(note, weights)])
  }

  async #writeSynced(values: Values): Promise<void> {
    const head = { seq: this.#head.seq + 1, digests: { ...this.#head.digests } }
    for (const [key, weight] of this.#changed) {
      if (!values.has(key)) values.set(key, this.#read(key))
      addWeight(head.digests, key, weightOf(values.get(key)) - weight)
    }
    for (const note of this.#notes) values.set(note, undefined)
    await this.#level.batch([...changesOf(values), jsonRow(headKey, head)], { sync: true })
    this.#head = head
    this.#changed.clear()
    this.#notes.clear()
  }
}

function changesOf(values: Values): StateChange[] {
  return Array.from(values, ([key, value]) => (value ? { type: 'put', key, value } : { type: 'del', key }))
}
