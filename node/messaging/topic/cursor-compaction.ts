/**
 * Compacts the `$cursors.` control topics. Removes the older half of a log, after republishing any cursor state that
 * appears only there. See docs/internals/topics.md, "Subscriptions".
 */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { FeedId, TopicName } from '../../base/types.ts'
import { passingKindOf } from '../../base/wire/topic.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Cursor, CursorState } from './cursor.ts'
import { cursorIn, statesIn } from './cursor-log.ts'
import type { ReplicaPlacement } from './placement.ts'

export interface CursorCompactionOptions {
  placement: Pick<ReplicaPlacement, 'held'>
  clock: Clock
  /** Returns when the named subscription was deleted, in ms. Cursors published up to that time are ignored. */
  deletedAt(control: TopicName, name: string): number
  /** Publishes cursor state to a control topic. Rejects if this peer could not store it. */
  share(control: TopicName, name: string, state: CursorState): Promise<void>
  bytesMax?: number
}

/**
 * A log is compacted when it exceeds this multiple of the size of its merged cursors. A lower factor would republish
 * most cursors again and again. The value is a guess.
 */
const growthFactor = 4

export class CursorCompaction {
  readonly #options: CursorCompactionOptions
  readonly #bytesMax: number
  /** The total size of each log's merged cursors at its last compaction, in bytes. */
  readonly #mergedBytes = new WeakMap<TopicLog, number>()
  #isBusy = false

  constructor(options: CursorCompactionOptions) {
    this.#options = options
    this.#bytesMax = options.bytesMax ?? limits.cursorLogBytes
  }

  async run(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    for (const [topic, { log }] of this.#options.placement.held()) {
      if (passingKindOf(topic) !== '$cursors.') continue
      const bytesMax = Math.max(this.#bytesMax, growthFactor * (this.#mergedBytes.get(log) ?? 0))
      if (log.bytes > bytesMax)
        await this.#compact(log).catch(this.#options.clock.tasks.reporting('compact cursors', operatingErrors))
    }
    this.#isBusy = false
  }

  async #compact(log: TopicLog): Promise<void> {
    const { clock, share } = this.#options
    const middle = Math.floor((log.startOffset + log.endOffset) / 2)
    const [older, newer] = [new Map<string, Cursor>(), new Map<string, Cursor>()]
    const next = await this.#read(log, [log.startOffset, middle], older)
    // Stop at damage. The damaged part may hold cursor state that exists nowhere else, and may still be repaired.
    if (next === undefined || (await this.#read(log, [next, log.endOffset], newer)) === undefined) return
    for (const [name, cursor] of older) {
      const known = cursorIn(newer, name)
      const { starts } = known
      const feeds: FeedId[] = []
      for (const state of cursor.parts()) {
        await clock.breathe()
        feeds.push(...known.merge(state))
      }
      if (feeds.length === 0 && known.starts === starts) continue
      for (const state of known.parts(feeds)) await share(log.topic, name, state)
    }
    let bytes = 0
    for (const cursor of newer.values())
      for (const state of cursor.parts()) {
        await clock.breathe()
        bytes += JSON.stringify(state).length
      }
    this.#mergedBytes.set(log, bytes)
    await log.retain({ beforeOffset: middle }, clock.now())
  }

  /** Merges an offset range into `cursors`. Returns the offset of the next batch, or undefined if it finds damage. */
  async #read(
    log: TopicLog,
    [from, to]: readonly [number, number],
    cursors: Map<string, Cursor>,
  ): Promise<number | undefined> {
    let offset = from
    while (offset < to) {
      const at = await log.at(offset)
      if (at === undefined) break
      if ('damaged' in at) return undefined
      const { time } = at.batch.head.fields
      for (const [name, state] of statesIn(at.batch)) {
        if (time <= this.#options.deletedAt(log.topic, name)) continue
        await this.#options.clock.breathe()
        cursorIn(cursors, name).merge(state)
      }
      offset = at.nextOffset
    }
    return offset
  }
}
