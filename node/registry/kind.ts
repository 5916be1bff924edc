/** The rules for each kind of entry. The room that writes a kind defines its rules. */
import type { z } from 'zod'
import type { Entry } from './entry.ts'

export interface EntryKind {
  /** The names of its entries begin with this. `path` below is the rest of the name. */
  readonly prefix: string
  /** Says what is wrong with a malformed entry, which readers then never see. */
  problemOf?(path: string, value: string): string | undefined
  /** True for an entry that only says that something is gone. */
  isRemoval?(value: string): boolean
  /** The names of the deletions that end the entry, if they are not older than it. */
  deletionsOf?(path: string): string[]
  /** True if the entry counts only while its author is in the mesh. */
  isTemporary?(path: string): boolean
}

/** Entries of unknown kinds, such as those of later versions, are valid and stay. */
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

  deletionsOf({ name }: Entry): string[] {
    return this.#kindOf(name)?.deletionsOf?.(pathOf(name)) ?? []
  }

  isTemporary({ name }: Entry): boolean {
    return this.#kindOf(name)?.isTemporary?.(pathOf(name)) ?? false
  }

  #kindOf(name: string): EntryKind | undefined {
    return this.#byPrefix.get(name.slice(0, name.indexOf('/') + 1))
  }
}

function pathOf(name: string): string {
  return name.slice(name.indexOf('/') + 1)
}

/** Undefined if the value is not JSON of this shape. */
export function parseValue<T>(shape: z.ZodType<T>, value: string): T | undefined {
  try {
    return shape.safeParse(JSON.parse(value)).data
  } catch {
    return undefined
  }
}

export const invalidName = 'its name is not valid'
export const invalidValue = 'its value is not valid, or only a later version can read it'
