/**
 * The delivery window holds the unfinished records that a member has read from a partition. It chooses the next record
 * to deliver:
 * - If records have the same key, they are delivered in order, one at a time.
 * - Keyless records are also delivered in order. If a keyless record comes back for redelivery, the later keyless
 *   records wait until it is finished.
 *
 * This file does no IO.
 */

import type { PeerId } from '../../base/types.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import type { RecordView } from '../log/state/log-part.ts'

/** The author and the time of a record. */
export interface AppendHead {
  readonly author: PeerId
  readonly fields: { readonly time: number; readonly seq: number }
}

export interface OpenRecord {
  /** The reason that a consumer gave for the latest failure. */
  error?: string | undefined
  readonly offset: number
  /** The record's position in the list of redriven dead letters. Undefined for a record that was not redriven. */
  readonly redriven?: number
  readonly key: string | undefined
  readonly batch: { readonly head: AppendHead; readonly records: RecordView }
  /** The record's position in the batch. */
  readonly at: number
  /** Set if the record is part of a block. */
  readonly exact?: BlockRecord | undefined
  /** The earliest time at which the record may be redelivered after a nack. */
  notBefore: number
}

export class Window {
  readonly #keys = new Map<string, OpenRecord[]>()
  /** The first unfinished record of each key, unless that record is in flight. Sorted by offset. */
  #keyed: OpenRecord[] = []
  /** The keyless records, except for those in flight. Sorted by offset. */
  #keyless: OpenRecord[] = []
  /** The keyless records that were put back for redelivery and are still unfinished. */
  readonly #returned = new Set<OpenRecord>()
  #size = 0
  #bytes = 0
  readonly #ignoresKeys: boolean

  constructor({ ignoresKeys = false } = {}) {
    this.#ignoresKeys = ignoresKeys
  }

  /** The number of unfinished records in the window, including records in flight. */
  get size(): number {
    return this.#size
  }

  /** The total size of the values of the records in the window. */
  get bytes(): number {
    return this.#bytes
  }

  /** The number of records that are next in line for delivery. This includes records with a redelivery delay. */
  get waiting(): number {
    return this.#keyed.length + this.#keyless.length
  }

  /** Adds the partition's next record, or a redriven record. */
  add(record: OpenRecord): void {
    this.#size++
    this.#bytes += sizeOf(record)
    const { key } = record
    if (key === undefined || this.#ignoresKeys) {
      insert(this.#keyless, record)
      return
    }
    const queue = this.#keys.get(key)
    if (queue === undefined) {
      this.#keys.set(key, [record])
      insert(this.#keyed, record)
    } else queue.push(record)
  }

  /**
   * Takes the next record for delivery. Among the records that may be delivered now, that is the one with the lowest
   * offset.
   */
  take(now: number): OpenRecord | undefined {
    const at = this.#keyed.findIndex(({ notBefore }) => notBefore <= now)
    const keyed = this.#keyed[at]
    const [first] = this.#keyless
    const isFree =
      first !== undefined && first.notBefore <= now && (this.#returned.size === 0 || this.#returned.has(first))
    if (isFree && (keyed === undefined || first.offset < keyed.offset)) return this.#keyless.shift()
    if (keyed !== undefined) this.#keyed.splice(at, 1)
    return keyed
  }

  /** Puts back an unfinished record for redelivery. */
  putBack(record: OpenRecord): void {
    if (record.key === undefined || this.#ignoresKeys) {
      this.#returned.add(record)
      insert(this.#keyless, record)
    } else insert(this.#keyed, record)
  }

  /** Removes a finished record, which makes the next record of its key deliverable. */
  remove(record: OpenRecord): void {
    this.#size--
    this.#bytes -= sizeOf(record)
    const { key } = record
    if (key === undefined || this.#ignoresKeys) {
      this.#returned.delete(record)
      return
    }
    const queue = this.#keys.get(key)
    queue?.shift()
    const next = queue?.[0]
    if (next === undefined) this.#keys.delete(key)
    else insert(this.#keyed, next)
  }
}

function sizeOf({ batch, at }: OpenRecord): number {
  return batch.records.value(at).length
}

function insert(records: OpenRecord[], record: OpenRecord): void {
  let at = records.length
  while (at > 0 && (records[at - 1] as OpenRecord).offset > record.offset) at--
  records.splice(at, 0, record)
}
