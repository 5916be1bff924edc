/** The batches that a leader has filled and not yet sealed. */

import { limits } from '../../../base/limits.ts'
import { BodyBuilder, type RecordInput } from '../../../base/wire/body.ts'
import type { Append } from '../contract.ts'
import type { Run } from '../state/batch-notes.ts'
import type { DescribedBlock } from '../state/contents.ts'
import type { RegisterChange } from '../state/registers.ts'

export class OpenBatch {
  readonly body = new BodyBuilder()
  readonly runs: Run[] = []
  readonly keys: (string | undefined)[] = []
  /** A batch has either blocks or ordinary records. */
  readonly blocks: DescribedBlock[] = []
  readonly changes: RegisterChange[] = []
  bytes = 0
  /** The part of `bytes` that is not changes of registers. */
  recordBytes = 0

  get count(): number {
    return this.keys.length
  }

  hasRoom(bytes: number, count: number): boolean {
    return (
      this.count + count < limits.batchRecordsMax && (this.bytes === 0 || this.bytes + bytes <= limits.batchBytesMax)
    )
  }

  add({ publisher, floor }: Append, number: number, record: Omit<RecordInput, 'time'>, bytes: number): void {
    this.body.add(record, bytes)
    this.bytes += bytes
    this.recordBytes += bytes
    this.keys.push(record.key)
    const last = this.runs.at(-1)
    if (last?.publisher === publisher && last.first + last.count === number)
      this.runs[this.runs.length - 1] = { ...last, count: last.count + 1, floor }
    else this.runs.push({ publisher, first: number, count: 1, floor })
  }

  addChange(change: RegisterChange, bytes: number): void {
    this.changes.push(change)
    this.bytes += bytes
  }
}

export class BatchQueue {
  #batches: OpenBatch[] = []

  get length(): number {
    return this.#batches.length
  }

  get first(): OpenBatch | undefined {
    return this.#batches[0]
  }

  get last(): OpenBatch | undefined {
    return this.#batches.at(-1)
  }

  get bytes(): number {
    return this.#batches.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Returns the last batch if it has room and is of this kind, and otherwise starts a batch. */
  batchFor(bytes: number, count = 1, kind?: 'records' | 'blocks'): OpenBatch {
    const { last } = this
    const isSameKind = kind === undefined || last?.count === 0 || (kind === 'blocks') === Boolean(last?.blocks.length)
    if (isSameKind && last?.hasRoom(bytes, count)) return last
    const batch = new OpenBatch()
    this.#batches.push(batch)
    return batch
  }

  /** Queues an empty batch, unless a batch is waiting. */
  ensureBatch(): void {
    if (this.#batches.length === 0) this.#batches.push(new OpenBatch())
  }

  take(): OpenBatch {
    return this.#batches.shift() ?? new OpenBatch()
  }

  clear(): void {
    this.#batches = []
  }
}
