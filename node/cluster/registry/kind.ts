/**
 * Describes how the registry treats each kind of entry. The module that writes a kind of entry also defines its rules.
 */
import type { z } from 'zod'
import { jsonOf } from '../../base/wire/json.ts'
import type { Entry } from './entry.ts'

export interface EntryKind {
  /** The prefix of the names of these entries. In the methods below, `path` is the rest of the name. */
  readonly prefix: string
  /** Returns what is wrong with an entry, or undefined if it is valid. Malformed entries are hidden from readers. */
  problemOf?(path: string, value: string): string | undefined
  /** Whether an entry with this value is a tombstone, which only records that something was removed. */
  isRemoval?(value: string): boolean
  /** Returns the names of the deletion entries that make this entry obsolete, unless they are older than this entry. */
  deletionsOf?(path: string, value: string): string[]
  /** Whether the entry applies only while the peer that wrote it is present in the cluster. */
  isTemporary?(path: string): boolean
  /** Set for entries that repair a cluster, or that the peer writes for itself. They never wait for a majority. */
  readonly needsNoMajority?: true
  /** Set for entries that decide where a message goes. */
  readonly isRouting?: true
}

/** Looks up the rules for an entry. An entry of an unknown kind, as from a later version, counts as valid and live. */
export class EntryKinds {
  readonly #byPrefix: ReadonlyMap<string, EntryKind>

  constructor(kinds: readonly EntryKind[]) {
    this.#byPrefix = new Map(kinds.map((kind) => [kind.prefix, kind]))
  }

  problemOf({ name, value }: Pick<Entry, 'name' | 'value'>): string | undefined {
    return this.#kindOf(name)?.problemOf?.(pathOf(name), value)
  }

  isRemoval({ name, value }: Entry): boolean {
    return this.#kindOf(name)?.isRemoval?.(value) ?? false
  }

  deletionsOf({ name, value }: Entry): string[] {
    return this.#kindOf(name)?.deletionsOf?.(pathOf(name), value) ?? []
  }

  isTemporary({ name }: Entry): boolean {
    return this.#kindOf(name)?.isTemporary?.(pathOf(name)) ?? false
  }

  needsMajority({ name }: Entry): boolean {
    return this.#kindOf(name)?.needsNoMajority !== true
  }

  isRouting({ name }: Entry): boolean {
    return this.#kindOf(name)?.isRouting === true
  }

  #kindOf(name: string): EntryKind | undefined {
    return this.#byPrefix.get(name.slice(0, name.indexOf('/') + 1))
  }
}

function pathOf(name: string): string {
  return name.slice(name.indexOf('/') + 1)
}

/** Parses an entry's value. Returns undefined if the value is not JSON that matches the schema. */
export function parseValue<T>(shape: z.ZodType<T>, value: string): T | undefined {
  return jsonOf(value, shape)
}

export const invalidName = 'its name is not valid'
export const invalidValue = 'its value is not valid, or only a later version can read it'
