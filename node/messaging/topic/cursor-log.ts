/**
 * Reads a topic's `$cursors.` control topic once for all named subscriptions that are open on this peer. Cursors with
 * other names are not kept in memory, because any peer can invent any number of names.
 */

import { Serial } from '../../base/async.ts'
import type { Clock } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { Batch } from '../../base/wire/head.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { StoredBatch, TopicLog } from '../../storage/store/topic-log.ts'
import { Cursor, type CursorState, parseCursorState } from './cursor.ts'
import { openBatch } from './message.ts'
import { SkippedDamage } from './skipped-damage.ts'

/** Merges shared cursor states into a subscription's cursor. It is not called again until its promise resolves. */
type OnStates = (states: Iterable<CursorState>) => Promise<void>
type Names = Pick<ReadonlySet<string>, 'has'>

const readers = new WeakMap<TopicLog, CursorLogReader>()

export class CursorLogReader {
  readonly #log: TopicLog
  readonly #clock: Clock
  readonly #opening = new Set<string>()
  readonly #followers = new Map<string, OnStates>()
  /** When each named subscription was deleted, in ms. Cursors published up to that time are ignored. */
  readonly #deletedAt = new Map<string, number>()
  readonly #skippedDamage = new SkippedDamage()
  readonly #off: () => void
  #offset: number
  /** A subscription must receive its history before any update. */
  readonly #reads = new Serial()
  /** The pending read of the whole log. Subscriptions that open at the same time share it. */
  #history: Promise<ReadonlyMap<string, Cursor>> | undefined

  /** Returns the shared reader of this log. The reader exists until its last follower leaves. */
  static of(log: TopicLog, clock: Clock): CursorLogReader {
    return getOrAdd(readers, log, () => new CursorLogReader(log, clock))
  }

  private constructor(log: TopicLog, clock: Clock) {
    this.#log = log
    this.#clock = clock
    this.#offset = log.endOffset
    const readNew = () => this.#reads.run(() => this.#readNew())
    this.#off = log.onChange(() => clock.tasks.run('read shared cursors', readNew(), diskErrors))
  }

  /**
   * Resolves with the cursor merged from everything shared so far. Passes later updates to `onStates`, until `leave`.
   */
  async follow(name: string, onStates: OnStates, deletedAt = 0): Promise<Cursor | undefined> {
    this.#deletedAt.set(name, deletedAt)
    this.#opening.add(name)
    this.#history ??= this.#reads.run(() => this.#readHistory())
    const history = await this.#history
    this.#opening.delete(name)
    this.#followers.set(name, onStates)
    return history.get(name)
  }

  leave(name: string): void {
    this.#opening.delete(name)
    this.#followers.delete(name)
    this.#deletedAt.delete(name)
    if (this.#opening.size + this.#followers.size > 0) return
    this.#off()
    readers.delete(this.#log)
  }

  async #readHistory(): Promise<ReadonlyMap<string, Cursor>> {
    this.#history = undefined
    const cursors = new Map<string, Cursor>()
    await this.#read(this.#log.startOffset, (stored) => this.#merge(stored, this.#opening, cursors))
    return cursors
  }

  async #readNew(): Promise<void> {
    const cursors = new Map<string, Cursor>()
    const onBatch = (stored: StoredBatch) => this.#merge(stored, this.#followers, cursors)
    try {
      await this.#skippedDamage.readRepaired(this.#log, onBatch)
      this.#offset = await this.#read(this.#offset, onBatch)
    } finally {
      // Pass the merged states together. Another peer's start position without its acknowledgements would cause records
      // to be redelivered.
      await Promise.all([...cursors].map(([name, cursor]) => this.#followers.get(name)?.(cursor.parts())))
    }
  }

  async #read(from: number, onBatch: (stored: StoredBatch) => Promise<void>): Promise<number> {
    for (let offset = from; ; ) {
      await this.#clock.breathe()
      const at = await this.#log.at(offset)
      if (at === undefined) return offset
      if ('damaged' in at) this.#skippedDamage.add(offset, at.nextOffset)
      else await onBatch(at)
      offset = at.nextOffset
    }
  }

  async #merge({ batch }: StoredBatch, names: Names, cursors: Map<string, Cursor>): Promise<void> {
    const { time } = batch.head.fields
    for (const [name, state] of statesIn(batch, names)) {
      if (time <= (this.#deletedAt.get(name) ?? 0)) continue
      await this.#clock.breathe()
      cursorIn(cursors, name).merge(state)
    }
  }
}

export function cursorIn(cursors: Map<string, Cursor>, name: string): Cursor {
  const known = cursors.get(name)
  if (known !== undefined) return known
  const cursor = new Cursor()
  cursor.starts = {}
  cursors.set(name, cursor)
  return cursor
}

/** Yields the valid cursor states in a batch of a control topic. If `names` is given, yields only those names. */
export function* statesIn(batch: Batch, names?: Names): Generator<[name: string, CursorState]> {
  const records = openBatch(batch)
  for (let i = 0; records !== undefined && i < records.count; i++) {
    const name = records.key(i)
    if (name === undefined || names?.has(name) === false) continue
    const state = parseCursorState(Buffer.from(records.value(i)).toString())
    if (state !== undefined) yield [name, state]
  }
}
