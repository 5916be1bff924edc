/**
 * Prefetches a partition's records into the `Window`, the buffer from which the group delivers them. Dead letters that
 * are to be delivered again (redriven) are prefetched too.
 */

import { limits } from '../../base/limits.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { Replica } from '../log/contract.ts'
import type { LogPart } from '../log/state/log-part.ts'
import { decodeRedriveList, redrivenAfter } from '../log-progress/redriven.ts'
import type { HoldingOptions } from './holding.ts'
import type { OpenRecord, Window } from './window.ts'

export interface ReadAheadOptions extends Pick<HoldingOptions, 'clock' | 'copy' | 'progress' | 'redrivenRegister'> {
  readonly window: Window
  /** Called when records were added to the window. */
  onReady(): void
  /** Called after the progress has moved past records that are aborted or no longer in the log. */
  onSkipped(): void
}

export class ReadAhead {
  readonly #options: ReadAheadOptions
  /** The offset after the last record in the window. */
  #readTo: number
  /** The position in the redrive list up to which we have read the redriven records into the window. */
  #redrivenTo = 0
  /** The latest version of the redrive list whose entries have all been copied into the group's progress. */
  #redrivenVersion = 0
  #isLoading = false
  #isClosed = false

  constructor(options: ReadAheadOptions) {
    this.#options = options
    this.#readTo = options.progress.next
  }

  /** Whether the replica has records that are not in the window yet. */
  get isBehind(): boolean {
    return this.#readTo < this.#options.copy.stableEnd
  }

  close(): void {
    this.#isClosed = true
  }

  /** After a failure, the next call reads the same records again. */
  load(): void {
    if (!this.#isLoading) this.#load().catch(this.#options.clock.tasks.reporting('read for a group', diskErrors))
  }

  async #load(): Promise<void> {
    const { copy, progress, window } = this.#options
    const { next } = progress
    this.#isLoading = true
    let isNew = false
    try {
      if (this.takeRedriven()) isNew = await this.#loadRedriven()
      while (!this.#isClosed && window.waiting < limits.logGroupAheadMin && this.#hasRoom) {
        this.#skipRemoved()
        const found = await copy.read(this.#readTo)
        if (found === undefined) break
        for (let at = found.indexFrom(this.#readTo); at < found.count; at++) {
          const offset = found.offsetOf(at)
          this.#skipCompacted(offset)
          this.#readTo++
          if (progress.isDone(offset)) continue
          window.add(openRecordOf(found, at))
          isNew = true
        }
        this.#skipCompacted(found.next)
      }
    } finally {
      this.#isLoading = false
      if (isNew) this.#options.onReady()
      // No acknowledgement follows that would store the progress, so the lag would include the skipped offsets.
      else if (progress.next > next) this.#options.onSkipped()
    }
  }

  /**
   * Adds the new entries of the redrive list (the dead letters to deliver again) to the group's progress. Returns true
   * if a redriven record still has to be read into the window.
   */
  takeRedriven(): boolean {
    const { copy, redrivenRegister, progress } = this.#options
    const { redriven } = progress
    const register = copy.registers.committed(redrivenRegister)
    const room = limits.logGroupRedrivenOpenMax - redriven.size
    if (register !== undefined && register.version !== this.#redrivenVersion && room > 0) {
      const added = redrivenAfter(decodeRedriveList(register), redriven.taken)
      for (const [number, offset] of added.slice(0, room)) redriven.take(number, offset)
      if (added.length <= room) this.#redrivenVersion = register.version
    }
    return redriven.size > 0 && [...redriven].some(([number]) => number > this.#redrivenTo)
  }

  /** Reads the redriven records into the window. Returns whether any record was added. */
  async #loadRedriven(): Promise<boolean> {
    const { copy, progress, window, onSkipped } = this.#options
    let isAny = false
    for (const [number, offset] of [...progress.redriven]) {
      if (number <= this.#redrivenTo) continue
      const found = await recordAt(copy, offset)
      // Stop if the record cannot be read at the moment, for example because it is damaged and not yet repaired.
      if (found === undefined) break
      this.#redrivenTo = number
      if (found !== 'removed') {
        window.add({ ...openRecordOf(found.part, found.at), redriven: number })
        isAny = true
        continue
      }
      progress.missRedriven(number)
      onSkipped()
    }
    return isAny
  }

  /** Marks the offsets in the range [`#readTo`, `to`) as finished, because compaction has removed their records. */
  #skipCompacted(to: number): void {
    if (to <= this.#readTo) return
    this.#options.progress.finishAll(this.#readTo, to)
    this.#readTo = to
  }

  #skipRemoved(): void {
    const { copy, progress, onSkipped } = this.#options
    if (this.#readTo >= copy.start) return
    progress.miss(this.#readTo, copy.start)
    this.#readTo = copy.start
    onSkipped()
  }

  get #hasRoom(): boolean {
    const { window, progress } = this.#options
    const isWide = this.#readTo - progress.next >= limits.logGroupWindowMax
    return (
      (!isWide || window.size < limits.logGroupGapsMax) &&
      (window.size === 0 || window.bytes < limits.logGroupWindowBytesMax)
    )
  }
}

function openRecordOf(part: LogPart, at: number): OpenRecord {
  const { records, author, seq } = part
  const head = { author, fields: { time: part.timeOf(at) - records.timeDelta(at), seq } }
  const [offset, exact] = [part.offsetOf(at), part.exact?.[at]]
  return { offset, key: records.key(at), batch: { head, records }, at, exact, notBefore: 0 }
}

/** Reads the record at `offset`. Returns undefined if the record cannot be read at the moment. */
export async function recordAt(
  copy: Replica,
  offset: number,
): Promise<{ part: LogPart; at: number } | 'removed' | undefined> {
  if (offset < copy.start) return 'removed'
  const part = await copy.read(offset)
  if (part === undefined) return undefined
  const at = part.indexFrom(offset)
  return at < part.count && part.offsetOf(at) === offset ? { part, at } : 'removed'
}
