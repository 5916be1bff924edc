/** The subjects, versions and settings of one namespace, as the result of the changes in its schema log. Pure. */
import type { Compatibility, SchemaVersion } from '../../base/types.ts'
import type { Source } from './compiled.ts'

export interface StoredSchema extends Source {
  /** A hash of the canonical form and the references. Schemas with the same hash share their id. */
  readonly print: string
}

export interface Version extends SchemaVersion {
  readonly print: string
  /** When the version was registered, in ms since 1970. */
  readonly time: number
  /** The name and the properties that a Pulsar client has given to the schema. */
  readonly label?: Label | undefined
  /** A deleted version keeps its number and can still be found by its id. */
  isDeleted: boolean
}

export interface Label {
  readonly name: string
  readonly properties: Readonly<Record<string, string>>
}

export interface Settings {
  readonly compatibility?: Compatibility | undefined
  /** In the mode `import`, a new version may bring its own numbers, and is not compared with earlier versions. */
  readonly mode?: 'read-write' | 'read-only' | 'import' | undefined
  /** Pulsar's policies. A frozen subject takes no further version. */
  readonly isFrozen?: boolean | undefined
  readonly isAutoUpdated?: boolean | undefined
  readonly isEnforced?: boolean | undefined
}

/** A record of the schema log. The subject `''` stands for the namespace. `schema` is left out if the id is known. */
export type Change =
  | (Pick<Version, 'subject' | 'version' | 'id' | 'time' | 'label'> & {
      type: 'add'
      schema?: StoredSchema | undefined
    })
  | { type: 'delete'; subject: string; versions: readonly number[]; isPermanent: boolean }
  | { type: 'settings'; subject: string; settings: Settings }

export class Catalog {
  /** The versions of each subject in ascending order, including the deleted ones. */
  readonly subjects = new Map<string, readonly Version[]>()
  readonly settings = new Map<string, Settings>()
  readonly #byId = new Map<number, Version[]>()
  readonly #ids = new Map<string, number>()
  /** Ids are never used again, because old records may still name them. */
  lastId = 0
  versionCount = 0
  bytes = 0

  /** Returns the versions that are not deleted. */
  versionsOf(subject: string): Version[] {
    return this.subjects.get(subject)?.filter(({ isDeleted }) => !isDeleted) ?? []
  }

  /** Also finds a deleted version. */
  find(subject: string, version: number): Version | undefined {
    return this.subjects.get(subject)?.findLast((each) => each.version === version)
  }

  withId(id: number): readonly Version[] {
    return this.#byId.get(id) ?? []
  }

  idOf(print: string): number | undefined {
    return this.#ids.get(print)
  }

  /** Returns the settings of the subject on top of those of the namespace. */
  settingsOf(subject: string): Settings {
    return { ...this.settings.get(''), ...this.settings.get(subject) }
  }

  /** Returns the versions that refer to a version, including the deleted ones. */
  referrersOf(subject: string, version: number): Version[] {
    return [...this.subjects.values()]
      .flat()
      .filter(({ references }) => references.some((each) => each.subject === subject && each.version === version))
  }

  /** Ignores a change of an unknown type, which a later release may have written. */
  apply(change: Change): void {
    const { subject } = change
    if (change.type === 'add') this.#add(change)
    else if (change.type === 'delete') {
      const numbers = new Set(change.versions)
      const all = this.subjects.get(subject) ?? []
      for (const each of all.filter(({ version }) => numbers.has(version))) {
        each.isDeleted = true
        if (change.isPermanent) this.#forget(each)
      }
      const kept = change.isPermanent ? all.filter(({ version }) => !numbers.has(version)) : all
      if (kept.length > 0) this.subjects.set(subject, kept)
      else this.subjects.delete(subject)
    } else if (change.type === 'settings') {
      if (Object.keys(change.settings).length > 0) this.settings.set(subject, change.settings)
      else this.settings.delete(subject)
    }
  }

  #add({ subject, version, id, time, label, schema: given }: Change & { type: 'add' }): void {
    const others = this.withId(id)
    const stored = others[0] ?? given
    if (stored === undefined) return
    const { format, schema, references, print } = stored
    const added = { subject, version, id, format, schema, references, print, time, label, isDeleted: false }
    const all = [...(this.subjects.get(subject) ?? []), added]
    this.subjects.set(
      subject,
      all.sort((one, other) => one.version - other.version),
    )
    this.#byId.set(id, [...others, added])
    this.#ids.set(print, id)
    this.lastId = Math.max(this.lastId, id)
    this.versionCount++
    this.bytes += sizeOf(added, others.length === 0)
  }

  #forget(version: Version): void {
    const { id, print } = version
    const others = this.withId(id).filter((each) => each !== version)
    this.versionCount--
    this.bytes -= sizeOf(version, others.length === 0)
    if (others.length > 0) this.#byId.set(id, others)
    else this.#byId.delete(id)
    if (others.length === 0 && this.#ids.get(print) === id) this.#ids.delete(print)
  }
}

function sizeOf({ schema, references, label }: Version, isOnlyUse: boolean): number {
  return JSON.stringify(label ?? '').length + (isOnlyUse ? schema.length + JSON.stringify(references).length : 0)
}
