/**
 * Stores the coordinator's state as keyed JSON records in the partition that this peer leads. A journal belongs to one
 * period of leadership, so a deposed coordinator cannot write.
 */

import type { Replica } from '../log/contract.ts'

/** A value of undefined deletes the key. */
export type Change = readonly [key: string, value: object | undefined]

export type JournalRecord = readonly [key: string, value: unknown]

export class Journal {
  readonly #partition: Replica
  readonly #leadership: object | undefined
  readonly #publisher: string
  #written = 0
  #committed = 0
  #hasFailed = false

  /** `publisher` is a random id of 16 hex digits. */
  constructor(partition: Replica, publisher: string) {
    this.#partition = partition
    this.#leadership = partition.leadership
    this.#publisher = publisher
  }

  /** False once the leadership has ended, a write has failed, or `close` was called. The state is then invalid. */
  get isCurrent(): boolean {
    return !this.#hasFailed && this.#partition.leadership === this.#leadership
  }

  /** Ignores all later writes. */
  close(): void {
    this.#hasFailed = true
  }

  /** Whether some changes are not committed yet. */
  get isDirty(): boolean {
    return this.#committed < this.#written
  }

  /** The number of changes so far. */
  get written(): number {
    return this.#written
  }

  /** Whether the first `count` changes are committed. */
  hasCommitted(count: number): boolean {
    return this.#committed >= count
  }

  /** Asserts `hasCommitted`, before a step that others can see. */
  checkCommitted(count: number): boolean {
    return this.#partition.invariants.check(this.hasCommitted(count), 'journal: a change is committed before it shows')
  }

  /** Returns the newest value of each key in the order of writing, or undefined if the records cannot be read now. */
  async load(): Promise<Map<string, unknown> | undefined> {
    const partition = this.#partition
    await this.confirmed()
    const texts = new Map<string, string>()
    for (let offset = partition.start; offset < partition.committedEnd; ) {
      const part = await partition.read(offset)
      if (part === undefined) return undefined
      for (let at = part.indexFrom(offset); at < part.count; at++) {
        const [key = '', value] = [part.records.key(at), part.records.value(at)]
        texts.delete(key)
        if (value.length > 0) texts.set(key, Buffer.from(value).toString())
      }
      offset = part.next
    }
    return new Map([...texts].map(([key, text]) => [key, JSON.parse(text)]))
  }

  /** Appends the changes atomically. They must fit into one batch. */
  write(...changes: readonly Change[]): void {
    if (changes.length === 0 || !this.isCurrent) return
    const items = changes.map(([key, value], at) => ({
      number: ++this.#written,
      record: { key, value: Buffer.from(value === undefined ? '' : JSON.stringify(value)) },
      ...(at === 0 && { together: changes.length }),
    }))
    const append = { publisher: this.#publisher, floor: this.#committed + 1, items }
    // If the append throws, the journal stays failed.
    this.#hasFailed = true
    this.#hasFailed = !this.#partition.append(append, (outcomes) => {
      this.#committed += outcomes.length
      this.#partition.invariants.check(this.#committed <= this.#written, 'journal: each change commits once')
    })
  }

  /**
   * Resolves when all earlier changes are committed, and a majority has confirmed that this peer is still the leader.
   * Never resolves if the leadership ends first.
   */
  async confirmed(): Promise<void> {
    const { written } = this
    await new Promise<void>((resolve) => this.#partition.confirm(resolve))
    // A failed check ends the leadership.
    if (this.isCurrent && !this.checkCommitted(written)) await new Promise(() => {})
  }
}
