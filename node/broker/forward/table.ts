/** Registry entries of one kind, with JSON values. */
import type { z } from 'zod'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { type EntryKind, invalidValue, parseValue } from '../../cluster/registry/kind.ts'
import type { ForwardParts } from './parts.ts'

type Store = Pick<ForwardParts, 'entries' | 'view'>

export class Table<T> implements EntryKind {
  readonly prefix: string
  readonly needsNoMajority?: true
  readonly #shape: z.ZodType<T>
  readonly #parsed = new WeakMap<Entry, T | undefined>()
  /** The names in each registry, because the registry finds entries by prefix only with a full scan. */
  readonly #names = new WeakMap<Store['entries'], Set<string>>()

  constructor(prefix: string, shape: z.ZodType<T>, { needsNoMajority }: Pick<EntryKind, 'needsNoMajority'> = {}) {
    this.prefix = prefix
    this.#shape = shape
    if (needsNoMajority) this.needsNoMajority = true
  }

  isRemoval(value: string): boolean {
    return value === ''
  }

  problemOf(_: string, value: string): string | undefined {
    return value === '' || parseValue(this.#shape, value) !== undefined ? undefined : invalidValue
  }

  /** The result is the same object until the entry changes. */
  get({ entries }: Store, name: string): T | undefined {
    const entry = entries.get(this.prefix + name)
    return entry && getOrAdd(this.#parsed, entry, () => parseValue(this.#shape, entry.value))
  }

  /** Sorted by name. */
  all(store: Store): [name: string, value: T][] {
    const scan = () => new Set(Array.from(store.entries.names(this.prefix), (name) => name.slice(this.prefix.length)))
    const names = getOrAdd(this.#names, store.entries, scan)
    return [...names].sort().flatMap((name): [string, T][] => {
      const value = this.get(store, name)
      if (value === undefined) names.delete(name)
      return value === undefined ? [] : [[name, value]]
    })
  }

  /** Removes the entry if `value` is undefined. Writes nothing if nothing changes. */
  async put({ entries, view }: Store, name: string, value: T | undefined): Promise<void> {
    const text = value === undefined ? '' : JSON.stringify(value)
    if (text !== (entries.get(this.prefix + name)?.value ?? ''))
      await view.write(await entries.put(this.prefix + name, text))
  }

  /** Call this with each new entry. Returns its name within this table, or undefined if it belongs to another. */
  onEntry({ entries }: Store, entry: Entry): string | undefined {
    if (!entry.name.startsWith(this.prefix)) return undefined
    const name = entry.name.slice(this.prefix.length)
    this.#names.get(entries)?.add(name)
    return name
  }
}
