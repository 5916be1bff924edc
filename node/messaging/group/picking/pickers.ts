/**
 * Delivers the records that a consumer must ask for by name: the records that match its selector, and the records of
 * message groups. Every member has the whole log, so the consumer's own member finds these records, and requests them
 * from the holders of their slots. See docs/internals/queues.md.
 *
 * - `finder.ts` scans the log for candidates.
 * - `picker.ts` serves the consumers that share a selector, and `choice.ts` decides which candidates it requests.
 * - `holders.ts` sends the requests.
 */

import { sleep } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import { type Selector, textOf } from '../../../base/message/selector/selector.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { Delivery } from '../delivery/delivery.ts'
import type { Taker } from './candidate.ts'
import { Finder, type FinderParts, type KeyOf } from './finder.ts'
import { Picker, type PickerParts, type Source } from './picker.ts'

/** A taker's registration. */
export interface Picking {
  /** Call this when the taker has more room. */
  wake(): void
  isHeld(delivery: Delivery): boolean
  /** Resolves when the taker has been offered the matching records that are available now. */
  settled(): Promise<void>
  leave(): void
}

/** What a taker wants. `grouped` means only the records of message groups. */
export type Wanted = Selector | 'all' | 'grouped'

export class Pickers {
  readonly #parts: PickerParts & { finder: FinderParts }
  /** By the text of their selector. */
  readonly #pickers = new Map<string, Picker>()
  /** The least recently used finder comes first. An unused finder is kept for a while, because a scan is costly. */
  readonly #finders = new Map<string, { finder: Finder; usedAt: number }>()

  constructor(parts: PickerParts & { finder: FinderParts }) {
    this.#parts = parts
  }

  join(taker: Taker, wanted: Wanted): Picking {
    const name = nameOf(wanted)
    const picker = getOrAdd(this.#pickers, name, () => this.#newPicker(wanted))
    picker.takers.add(taker)
    picker.wake()
    return {
      wake: picker.wake,
      isHeld: this.#parts.isHeld,
      settled: async () => {
        const { clock } = this.#parts
        const end = clock.now() + limits.queueTakeMs
        const pause = () => sleep(clock, limits.groupPickRetryMsMin)
        while (picker.takers.has(taker) && (picker.busy !== undefined || (picker.isHeldUp && clock.now() < end)))
          await (picker.busy ?? pause())
      },
      leave: () => {
        picker.remove(taker)
        if (picker.takers.size > 0 || this.#pickers.get(name) !== picker) return
        picker.close()
        this.#pickers.delete(name)
        this.#closeUnused()
      },
    }
  }

  wake(): void {
    for (const picker of this.#pickers.values()) picker.wake()
  }

  /** Frees the memory of acknowledged records and of unused finders. */
  sweep(): void {
    this.#closeUnused()
    const byFinder = Map.groupBy(this.#pickers.values(), ({ source }) => source.finder)
    for (const { finder } of this.#finders.values()) {
      const byKey = new Map(byFinder.get(finder)?.map((picker) => [picker.source.key, picker]))
      finder.pruneAll((key, candidate) => byKey.get(key)?.onRemoved(candidate))
    }
    this.wake()
  }

  close(): void {
    for (const picker of this.#pickers.values()) picker.close()
    for (const { finder } of this.#finders.values()) finder.close()
  }

  #newPicker(wanted: Wanted): Picker {
    const equality = typeof wanted === 'string' ? undefined : wanted.equality
    const source = equality
      ? { finder: this.#finder(`index ${equality.name}`, (each) => textOf(each, equality.name)), key: equality.text }
      : this.#sourceFor(wanted)
    // A shared index can be filled by records with other values. The picker then needs a scan of its own.
    const picker: Picker = new Picker(this.#parts, source, () => {
      if (equality === undefined || picker.source !== source) return
      source.finder.unwant(source.key)
      picker.source = this.#sourceFor(wanted)
      picker.wake()
    })
    return picker
  }

  #sourceFor(wanted: Wanted): Source {
    const keyOf: KeyOf = (message, group) => {
      const isWanted = wanted === 'all' || (wanted === 'grouped' ? group !== undefined : wanted.matches(message))
      return isWanted ? '' : undefined
    }
    return { finder: this.#finder(nameOf(wanted), keyOf), key: '' }
  }

  #finder(name: string, keyOf: KeyOf): Finder {
    const finder = this.#finders.get(name)?.finder ?? new Finder(this.#parts.finder, keyOf)
    this.#finders.delete(name)
    this.#finders.set(name, { finder, usedAt: this.#parts.clock.now() })
    return finder
  }

  #closeUnused(): void {
    const now = this.#parts.clock.now()
    const used = new Set(Array.from(this.#pickers.values(), ({ source }) => source.finder))
    for (const [name, known] of this.#finders) {
      if (used.has(known.finder)) known.usedAt = now
      else if (
        now - known.usedAt > limits.groupFinderIdleMs ||
        this.#finders.size > used.size + limits.groupFindersIdle
      ) {
        known.finder.close()
        this.#finders.delete(name)
      }
    }
  }
}

/** Selectors that share a list of candidates must share a picker too, even if they are spelt differently. */
function nameOf(wanted: Wanted): string {
  if (typeof wanted === 'string') return wanted
  const { equality, text } = wanted
  return equality === undefined ? `scan ${text}` : JSON.stringify([equality.name, equality.text])
}
