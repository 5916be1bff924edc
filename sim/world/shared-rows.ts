/** Every peer saves the same cards and registry entries. The simulated peers share one copy of each. */
import { MemoryLevel } from 'memory-level'
import type { StateChange } from '../../node/base/ports.ts'
import { type Entry, openEntry } from '../../node/cluster/registry/entry.ts'

type Put = Extract<StateChange, { type: 'put' }>

export class SharedRows {
  /** The row that any peer has saved last under each key. Nobody may change it. */
  readonly #puts = new Map<string, Put>()
  readonly #entries = new Map<string, Entry>()

  /** Returns the change with a value that the caller does not own, and that keeps no pool of buffers alive. */
  copyOf(change: StateChange): StateChange {
    if (change.type !== 'put') {
      this.#puts.delete(change.key)
      return change
    }
    const known = this.#puts.get(change.key)
    if (known !== undefined && Buffer.compare(known.value, change.value) === 0) return known
    const put: Put = { type: 'put', key: known?.key ?? change.key, value: new Uint8Array(change.value) }
    this.#puts.set(put.key, put)
    return put
  }

  entryOf(name: string, bytes: Uint8Array): Entry {
    const known = this.#entries.get(name)
    const entry = known !== undefined && Buffer.compare(known.bytes, bytes) === 0 ? known : openEntry(bytes)
    this.#entries.set(name, entry)
    return entry
  }
}

/** Returns a database that keeps the shared keys and values themselves, instead of encoded copies. */
export function sharingLevel(): MemoryLevel<string, Uint8Array> {
  // Each character stands for a byte of UTF-8, so that the keys have the same order as in LevelDB.
  const keyEncoding = {
    name: 'bytes',
    format: 'utf8',
    encode: (key: string) => (isAscii(key) ? key : Buffer.from(key).toString('latin1')),
    decode: (key: string) => (isAscii(key) ? key : Buffer.from(key, 'latin1').toString()),
  } as const
  const same = (value: unknown) => value as never
  const valueEncoding = { name: 'same', format: 'utf8', encode: same, decode: same } as const
  return new MemoryLevel<string, Uint8Array>({ storeEncoding: 'utf8', keyEncoding, valueEncoding })
}

function isAscii(text: string): boolean {
  return Buffer.byteLength(text) === text.length
}
