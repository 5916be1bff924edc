/** Reads this peer's copy of the commit journal, lists the unfinished commits, and removes the finished ones. */

import { Serial } from '../../base/async.ts'
import { DamageError } from '../../base/errors.ts'
import type { Invariants } from '../../base/invariant.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { getOrAdd, setRecent } from '../../base/wire/maps.ts'
import type { StoredBatch, TopicLog } from '../../storage/store/topic-log.ts'
import { type DoneRanges, isDone, markAll, markDone } from '../topic/done-ranges.ts'
import { recordsOf } from '../topic/message.ts'
import {
  type Commit,
  type CommitId,
  commitOf,
  type Finished,
  finishedIn,
  finishedKey,
  labelOf,
  textOf,
} from './format.ts'

export interface OpenCommit {
  readonly id: CommitId
  readonly author: PeerId
  /** When the commit was written, by its author's clock. */
  readonly time: number
  /** When this peer read the commit, by the monotonic clock. */
  readonly seenAt: number
  readonly parts: number
  /** The offset of each part that this peer has, by the part's number. The commit counts only when it has all parts. */
  readonly offsets: Map<number, number>
  isAcked: boolean
}

export class Journal {
  readonly log: TopicLog
  readonly open = new Map<string, OpenCommit>()
  /** The run that finished a commit most recently comes last. */
  readonly finished: Finished = new Map()
  readonly #clock: Clock
  readonly #invariants: Invariants
  #offset = 0
  readonly #reads = new Serial()

  constructor(log: TopicLog, clock: Clock, invariants: Invariants) {
    this.#invariants = invariants
    this.log = log
    this.#clock = clock
  }

  /** Resolves when all records that are stored now have been read. */
  read(): Promise<void> {
    return this.#reads.run(() => this.#readAll())
  }

  /** Resolves with undefined if the commit is malformed. Rejects if a part cannot be read at the moment. */
  async load({ id, parts, offsets }: OpenCommit): Promise<Commit | undefined> {
    if (!this.#invariants.check(offsets.size >= parts, 'journal: only a whole commit is applied'))
      throw new DamageError(`commit ${textOf(id)} is incomplete`)
    const values: Uint8Array[] = []
    for (let part = 0; part < parts; part++) {
      const offset = offsets.get(part) as number
      const at = await this.log.at(offset)
      if (at === undefined || 'damaged' in at || at.offset > offset)
        throw new DamageError(`commit ${textOf(id)} is unreadable`)
      values.push(new Uint8Array(recordsOf(at.batch)?.value(offset - at.offset) ?? []))
    }
    return commitOf(values)
  }

  onFinished(id: CommitId): void {
    addFinished(this.finished, id)
    this.open.delete(textOf(id))
  }

  /**
   * Removes the segments that have only finished commits. `summarise` must first write the list of all finished
   * commits, because a peer that returns with an old commit would otherwise take that commit for unfinished.
   */
  async trim(summarise: () => Promise<unknown>, wallTime: number): Promise<void> {
    await this.log.endSegment()
    await this.read()
    let beforeOffset = this.#offset
    for (const { offsets } of this.open.values()) beforeOffset = Math.min(beforeOffset, ...offsets.values())
    if (this.log.removable({ beforeOffset }, wallTime) === 0) return
    const keepsOpen = this.open.values().every(({ offsets }) => offsets.values().every((at) => at >= beforeOffset))
    if (!this.#invariants.check(keepsOpen, 'journal: trimming keeps the unfinished commits')) return
    await summarise()
    await this.log.retain({ beforeOffset }, wallTime)
  }

  async #readAll(): Promise<void> {
    for (;;) {
      await this.#clock.breathe()
      const at = await this.log.at(Math.max(this.#offset, this.log.startOffset))
      if (at === undefined) return
      this.#offset = at.nextOffset
      if (!('damaged' in at)) this.#take(at)
    }
  }

  #take({ batch, offset }: StoredBatch): void {
    const records = recordsOf(batch)
    for (let i = 0; records !== undefined && i < records.count; i++) {
      const key = records.key(i)
      if (key === finishedKey) this.#merge(finishedIn(records.value(i)))
      const label = labelOf(key)
      if (label === undefined || this.#isFinished(label)) continue
      const { run, number, part, parts } = label
      const { author, fields } = batch.head
      const seen = { id: { run, number }, author, time: fields.time, seenAt: this.#clock.now(), parts, isAcked: false }
      const commit = getOrAdd(this.open, textOf(label), () => ({ ...seen, offsets: new Map<number, number>() }))
      commit.offsets.set(part, offset + i)
    }
  }

  #merge(runs: Finished): void {
    for (const [run, ranges] of runs) markAll(rangesOf(this.finished, run), ranges)
    for (const [text, { id }] of this.open) if (this.#isFinished(id)) this.open.delete(text)
  }

  #isFinished({ run, number }: CommitId): boolean {
    const ranges = this.finished.get(run)
    return ranges !== undefined && isDone(ranges, number)
  }
}

export function addFinished(runs: Finished, { run, number }: CommitId): void {
  markDone(rangesOf(runs, run), number, number + 1)
}

function rangesOf(runs: Finished, run: string): DoneRanges {
  const ranges = runs.get(run) ?? { low: 0, ranges: [] }
  setRecent(runs, run, ranges, limits.commitRunsMax)
  return ranges
}
