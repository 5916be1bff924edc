/** The subjects, versions and settings of one namespace, as the result of the changes in its schema log. Pure. */
import type { Compatibility, RequireOptions, SchemaMetadata, SchemaRuleSet, SchemaVersion } from '../../base/types.ts'
import type { Source } from './compiled.ts'
import { contractBytesOf } from './contract.ts'

interface Hashes {
  /** A hash of the canonical form and the references. */
  readonly print: string
  /** Hashes of the schema's `Forms`. Earlier releases wrote none. `exact` is missing if spelling does not count. */
  readonly forms?: { readonly normal: string; readonly exact?: string } | undefined
}

export interface StoredSchema extends Source, Hashes {}

export interface Version extends SchemaVersion, Hashes {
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
  /** Whether the namespace's mode `read-only` also holds for subjects with a mode of their own. */
  readonly isModeForced?: boolean | undefined
  /** Whether a required Avro or Protobuf schema admits values in JSON. */
  readonly json?: RequireOptions['json']
  /** These have the names and the meanings that they have in Confluent's registry. */
  readonly alias?: string | undefined
  readonly normalize?: boolean | undefined
  readonly validateFields?: boolean | undefined
  readonly validateRules?: boolean | undefined
  readonly compatibilityGroup?: string | undefined
  readonly defaultMetadata?: SchemaMetadata | undefined
  readonly overrideMetadata?: SchemaMetadata | undefined
  readonly defaultRuleSet?: SchemaRuleSet | undefined
  readonly overrideRuleSet?: SchemaRuleSet | undefined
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
  /** Skips the ids that a forced recovery may have lost, or a merged cluster has used. `epoch` is the recovery's. */
  | { type: 'skip'; subject: ''; epoch: number; lastId: number }

export class Catalog {
  /** The versions of each subject in ascending order, including the deleted ones. */
  readonly subjects = new Map<string, readonly Version[]>()
  readonly settings = new Map<string, Settings>()
  readonly #byId = new Map<number, Version[]>()
  /** Ids are never used again, because old records may still name them. */
  lastId = 0
  /** The latest recovery whose lost ids were skipped. */
  skippedEpoch = 0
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

  /** Returns one version for each id. */
  schemas(): Version[] {
    return Array.from(this.#byId.values(), ([first]) => first as Version)
  }

  /** Returns the settings of the subject on top of those of the namespace. */
  settingsOf(subject: string): Settings {
    const common = this.settings.get('')
    const isForced = common?.isModeForced === true && common.mode === 'read-only'
    return { ...common, ...this.settings.get(subject), ...(isForced && { mode: 'read-only', isModeForced: true }) }
  }

  /** Returns the versions that refer to a version, including the deleted ones. */
  referrersOf(subject: string, version: number): Version[] {
    return [...this.subjects.values()]
      .flat()
      .filter(({ references }) => references.some((each) => each.subject === subject && each.version === version))
  }

  copy(): Catalog {
    const copy = new Catalog()
    for (const [subject, settings] of this.settings) copy.apply({ type: 'settings', subject, settings })
    for (const each of [...this.subjects.values()].flat()) {
      const { subject, version, isDeleted } = each
      copy.apply({ ...each, type: 'add', schema: each })
      if (isDeleted) copy.apply({ type: 'delete', subject, versions: [version], isPermanent: false })
    }
    copy.lastId = this.lastId
    return copy
  }

  /** Ignores a change of an unknown type. */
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
      this.bytes += settingsBytesOf(change.settings) - settingsBytesOf(this.settings.get(subject))
      if (Object.keys(change.settings).length > 0) this.settings.set(subject, change.settings)
      else this.settings.delete(subject)
    } else if (change.type === 'skip') {
      this.skippedEpoch = change.epoch
      this.lastId = Math.max(this.lastId, change.lastId)
    }
  }

  #add({ subject, version, id, time, label, schema: given }: Change & { type: 'add' }): void {
    const others = this.withId(id)
    const stored = others[0] ?? given
    if (stored === undefined) return
    const added = { ...stored, subject, version, id, time, label, isDeleted: false }
    const all = [...(this.subjects.get(subject) ?? []), added]
    this.subjects.set(
      subject,
      all.sort((one, other) => one.version - other.version),
    )
    this.#byId.set(id, [...others, added])
    this.lastId = Math.max(this.lastId, id)
    this.versionCount++
    this.bytes += sizeOf(added, others.length === 0)
  }

  #forget(version: Version): void {
    const { id } = version
    const others = this.withId(id).filter((each) => each !== version)
    this.versionCount--
    this.bytes -= sizeOf(version, others.length === 0)
    if (others.length > 0) this.#byId.set(id, others)
    else this.#byId.delete(id)
  }
}

function sizeOf(version: Version, isOnlyUse: boolean): number {
  const { schema, references, label } = version
  const shared = isOnlyUse ? schema.length + JSON.stringify(references).length + contractBytesOf(version) : 0
  return JSON.stringify(label ?? '').length + shared
}

export function settingsBytesOf(settings: Settings = {}): number {
  return Buffer.byteLength(JSON.stringify(settings)) - '{}'.length
}
