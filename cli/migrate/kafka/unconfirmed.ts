/**
 * Keeps a partition's records on disk until Kafka confirms them. A request of a killed run can still arrive. So the
 * next run must send the same records for those offsets, even if Grapevine has removed them by then.
 */
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { deserialize, serialize } from 'node:v8'
import { expecting } from '../../../node/base/tasks.ts'
import type { BlockRecord, blockHeaderOf } from '../../../node/gateway/kafka/formats.ts'

export interface Sending {
  /** Kafka's offset of the first record. */
  readonly end: number
  readonly records: readonly BlockRecord[]
  readonly compression: ReturnType<typeof blockHeaderOf>['compression']
}

export class Unconfirmed {
  readonly #path: string

  constructor(path: string) {
    this.#path = path
  }

  /** Returns the records that belong at Kafka's offset `end` and after it. */
  async from(end: number): Promise<Sending | undefined> {
    const bytes = await readFile(this.#path).catch(expecting('ENOENT'))
    if (bytes === undefined) return undefined
    const kept: Sending = deserialize(bytes)
    const arrived = end - kept.end
    if (arrived < 0 || arrived >= kept.records.length) return undefined
    return { end, records: kept.records.slice(arrived), compression: kept.compression }
  }

  async keep(sending: Sending): Promise<void> {
    const draft = `${this.#path}.new`
    await writeFile(draft, serialize(sending), { mode: 0o600, flush: true })
    await rename(draft, this.#path)
  }

  async clear(): Promise<void> {
    await rm(this.#path)
  }
}
