/** Every peer saves the same cards and registry entries. The simulated peers share one copy of each. */
import type { StateChange } from '../../node/base/ports.ts'
import { type Entry, openEntry } from '../../node/cluster/registry/entry.ts'

export class SharedRows {
  /** The value that any peer has saved last under each key. Nobody may change it. */
  readonly #values = new Map<string, Uint8Array>()
  readonly #entries = new Map<string, Entry>()

  /** Returns the change with a value that the caller does not own, and that keeps no pool of buffers alive. */
  copyOf(change: StateChange): StateChange {
    if (change.type !== 'put') {
      this.#values.delete(change.key)
      return change
    }
    const known = this.#values.get(change.key)
    const value =
      known !== undefined && Buffer.compare(known, change.value) === 0 ? known : new Uint8Array(change.value)
    this.#values.set(change.key, value)
    return { ...change, value }
  }

  entryOf(name: string, bytes: Uint8Array): Entry {
    const known = this.#entries.get(name)
    const entry = known !== undefined && Buffer.compare(known.bytes, bytes) === 0 ? known : openEntry(bytes)
    this.#entries.set(name, entry)
    return entry
  }
}
