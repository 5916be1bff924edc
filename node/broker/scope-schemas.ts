/**
 * One client's access to the schemas of its namespace. The permissions on NAME apply to the subjects `NAME-value` and
 * `NAME-key`. Any permission allows reading, `write` allows registering, and `configure` allows all other changes.
 */

import { types } from 'node:util'
import { z } from 'zod'
import { limits } from '../base/limits.ts'
import type {
  Compatibility,
  RequireOptions,
  SchemaDefinition,
  SchemaSummary,
  Schemas,
  SchemaVersion,
} from '../base/types.ts'
import { checkObject, checkOptions, invalidArgument } from '../base/validate.ts'
import { nameOf, namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import { framedIdOf, ownerOf, schemaVersionHeader, subjectOf } from '../base/wire/schema.ts'
import type { Logs } from '../messaging/log-api/logs.ts'
import type { Settings, Version } from '../messaging/schema/catalog.ts'
import type { Source } from '../messaging/schema/compiled.ts'
import { metadataShape, propertyOf, ruleSetShape, rulesIn } from '../messaging/schema/contract.ts'
import type { RegisterOptions } from '../messaging/schema/registration.ts'
import type { CheckOptions, DeleteOptions, FindOptions, NamespaceSchemas } from '../messaging/schema/schema.ts'
import type { Guard } from './guard.ts'
import type { Right } from './permissions.ts'
import type { MeshSchemas } from './schemas.ts'

export type { Settings, Version }
export { metadataShape, propertyOf, ruleSetShape, rulesIn }

export const levels: readonly Compatibility[] = [
  'none',
  ...(['backward', 'forward', 'full'] as const).flatMap((level) => [level, `${level}-transitive` as const]),
]

/** The settings of the whole namespace need the permission `configure` on this name. */
const namespaceName = '$schemas'

const number = z
  .int()
  .min(1)
  .max(2 ** 31 - 1)
const name = z.string().min(1).max(limits.schemaSubjectBytesMax)
export const definitionShape = z.strictObject({
  format: z.enum(['avro', 'json', 'protobuf', 'pulsar']).describe('takes avro, json or protobuf'),
  schema: z
    .union([z.string(), z.custom<object>((given) => typeof given === 'object' && given !== null)])
    .transform((given) => (typeof given === 'string' ? given : JSON.stringify(given)))
    .describe('takes the text of a schema, or an object'),
  references: z
    .array(z.object({ name, subject: name, version: number }))
    .max(limits.schemaReferencesMax)
    .default([])
    .describe(`takes up to ${limits.schemaReferencesMax} objects with a name, a subject and a version`),
  metadata: metadataShape.optional().describe(metadataShape.description ?? ''),
  ruleSet: ruleSetShape.optional().describe(ruleSetShape.description ?? ''),
})
const requireOptions = z.strictObject({
  json: z.enum(['accept', 'refuse']).optional().describe('takes accept or refuse'),
})
const deleteOptions = z.strictObject({
  version: number.optional().describe('takes the number of a version, from 1'),
  permanent: z.boolean().optional().describe('takes true or false'),
})

const decodeOptions = z.strictObject({ isKey: z.boolean().optional().describe('takes true or false') })

/** The methods reject with `BrokerError` if the user lacks a permission. `NamespaceSchemas` has their other errors. */
export class ScopeSchemas {
  readonly #schemas: NamespaceSchemas
  readonly #mesh: MeshSchemas
  readonly #guard: Guard
  readonly #logs: Logs

  constructor(schemas: NamespaceSchemas, mesh: MeshSchemas, guard: Guard, logs: Logs) {
    this.#logs = logs
    this.#schemas = schemas
    this.#mesh = mesh
    this.#guard = guard
  }

  may(right: Right | 'see', subject: string): boolean {
    if (right === 'see') return (['read', 'write', 'configure'] as const).some((each) => this.may(each, subject))
    return this.#guard.mayUseLog(right, subject === '' ? namespaceName : ownerOf(subject), this.#logs)
  }

  /** Returns the subjects that the user may see, sorted by name, with their versions. */
  async subjects(withDeleted = false): Promise<[subject: string, versions: readonly Version[]][]> {
    const catalog = await this.#schemas.current()
    return [...catalog.subjects]
      .map(([subject, all]): [string, readonly Version[]] => [subject, withDeleted ? all : catalog.versionsOf(subject)])
      .filter(([subject, versions]) => versions.length > 0 && this.may('see', subject))
      .sort(([one], [other]) => (one < other ? -1 : 1))
  }

  /** Returns an empty array if the subject does not exist. */
  async versions(subject: string, withDeleted = false): Promise<readonly Version[]> {
    this.#require('see', subject)
    const found = await this.#schemas.lookUp((catalog) => {
      const versions = withDeleted ? catalog.subjects.get(subject) : catalog.versionsOf(subject)
      return versions?.length ? versions : undefined
    })
    return found ?? []
  }

  async get(subject: string, version?: number, withDeleted = false): Promise<Version> {
    this.#require('see', subject)
    return this.#schemas.get(subject, version, withDeleted)
  }

  withId(id: number, subject?: string): Promise<Version[]> {
    return this.#schemas.withId(id, (version) => this.may('see', version.subject), subject)
  }

  async referrersOf({ subject, version }: Version): Promise<Version[]> {
    const referrers = (await this.#schemas.current()).referrersOf(subject, version)
    return referrers.filter((each) => !each.isDeleted && this.may('see', each.subject))
  }

  written(version: Version, notation: 'descriptor' | 'text'): Promise<string> {
    return this.#schemas.written(version, notation)
  }

  async find(subject: string, definition: SchemaDefinition, options?: FindOptions): Promise<Version | undefined> {
    this.#require('see', subject)
    return this.#schemas.find(subject, this.#sourceOf(definition), options)
  }

  async register(subject: string, definition: SchemaDefinition, options?: RegisterOptions): Promise<Version> {
    this.#require('write', subject)
    return this.#schemas.register(subject, this.#sourceOf(definition), options)
  }

  async check(subject: string, definition: SchemaDefinition, options?: CheckOptions): Promise<string[]> {
    this.#require('see', subject)
    return this.#schemas.check(subject, this.#sourceOf(definition), options)
  }

  async delete(subject: string, options?: DeleteOptions): Promise<number[]> {
    this.#require('configure', subject)
    return this.#schemas.delete(subject, { ...options, isVisible: (other) => this.may('see', other) })
  }

  /** Returns the settings of the namespace, or of a subject. `all` includes those that the subject inherits. */
  async settings(subject?: string): Promise<{ own: Settings; all: Settings }> {
    if (subject !== undefined) this.#require('see', subject)
    const catalog = await this.#schemas.current()
    return { own: catalog.settings.get(subject ?? '') ?? {}, all: catalog.settingsOf(subject ?? '') }
  }

  /** Returns the subject that an alias stands for, or else the given subject. */
  async resolved(subject: string): Promise<string> {
    return (await this.settings(subject)).own.alias ?? subject
  }

  /** Returns the aliases that the user may see, each with its subject. */
  async aliases(): Promise<[alias: string, subject: string][]> {
    const { settings } = await this.#schemas.current()
    return [...settings].flatMap(([name, { alias }]) => (name && alias && this.may('see', name) ? [[name, alias]] : []))
  }

  async lastId(): Promise<number> {
    return (await this.#schemas.current()).lastId
  }

  /** Changes the named settings of a subject, or of the namespace. Undefined removes a setting. */
  async configure(subject: string | undefined, change: Settings): Promise<void> {
    if (subject !== undefined) this.#require('configure', subject)
    else this.#guard.require('configure', 'namespace', namespaceName)
    await this.#schemas.configure(subject ?? '', change)
  }

  async setRequired(name: string, isRequired: boolean, options: RequireOptions = {}): Promise<void> {
    const stored = typeof name === 'string' ? storedNameOf(this.#guard.namespace, name) : undefined
    if (stored === undefined) throw invalidArgument('name', name, 'a text of 1 to 255 bytes')
    if (typeof isRequired !== 'boolean') throw invalidArgument('isRequired', isRequired, 'true or false')
    checkObject('options', options)
    const { json } = checkOptions(requireOptions, options)
    this.#require('configure', subjectOf(name))
    if (isRequired) await this.#chooseJson(await this.#schemas.get(subjectOf(name)), json)
    await this.#mesh.gate.require(stored, isRequired ? subjectOf(name) : '')
  }

  /** The interface for applications, which have all permissions. */
  get forApplication(): Schemas {
    const checked = (option: string, given: number) => {
      if (!number.safeParse(given).success) throw invalidArgument(option, given, 'a whole number from 1')
      return given
    }
    return {
      register: async (subject, definition) => shown(await this.register(subject, definition)),
      check: (subject, definition) => this.check(subject, definition),
      get: async (subject, version) =>
        shown(await this.get(subject, version === undefined ? undefined : checked('version', version))),
      byId: async (id) => shown((await this.withId(checked('id', id)))[0] as Version),
      list: () => this.#summaries(),
      delete: async (subject, options = {}) => {
        checkObject('options', options)
        return this.delete(subject, checkOptions(deleteOptions, options))
      },
      setCompatibility: async (level, subject) => {
        if (level !== null && !levels.includes(level))
          throw invalidArgument('level', level, `one of ${levels.join(', ')}`)
        await this.configure(subject, { compatibility: level ?? undefined, isFrozen: undefined })
      },
      setRequired: (name, isRequired, options) => this.setRequired(name, isRequired, options),
      decode: (...given) => this.#decode(...given),
    }
  }

  /** A strict peer stores its default, so that the other peers apply it too. */
  async #chooseJson({ subject, format }: Version, given: RequireOptions['json']): Promise<void> {
    const before = this.#schemas.journal.catalog.settings.get(subject)?.json
    const json = given ?? before ?? (this.#mesh.unmet.isStrict && format !== 'json' ? 'refuse' : undefined)
    if (json !== before) await this.#schemas.configure(subject, { json })
  }

  async #summaries(): Promise<SchemaSummary[]> {
    const subjects = await this.subjects()
    const required = new Set(this.#mesh.requiredIn(this.#guard.namespace).map(([, subject]) => subject))
    return subjects.map(([subject, versions]) => {
      const { compatibility = 'backward', json } = this.#schemas.journal.catalog.settingsOf(subject)
      return {
        subject,
        format: (versions.at(-1) as Version).format,
        versions: versions.map(({ version }) => version),
        compatibility,
        isRequired: required.has(subject),
        ...(json && { json }),
      }
    })
  }

  async #decode(...[name, records, options = {}]: Parameters<Schemas['decode']>): Promise<(string | null)[]> {
    if (!Array.isArray(records) || !records.every((record) => types.isUint8Array(record?.value)))
      throw invalidArgument('records', records, 'an array of objects whose `value` is a Uint8Array')
    checkObject('options', options)
    const { isKey } = checkOptions(decodeOptions, options)
    const { journal, values } = this.#schemas
    // A message has the stored name of its topic, which includes the namespace.
    const owner = namespaceOf(String(name)) === this.#guard.namespace ? nameOf(String(name)) : name
    const subject = isKey ? `${owner}-key` : subjectOf(owner)
    const decoded: (string | null)[] = []
    let [isFresh, chars] = [false, 0]
    for (const record of records) {
      if (chars > limits.schemaDecodedCharsMax) break
      const { value } = record
      // Pulsar's header names the schema of the value, never that of the key.
      const headers = isKey ? undefined : record.headers
      let text = await values.decode(subject, value, headers)
      if (text === null && !isFresh && (framedIdOf(value) ?? headers?.[schemaVersionHeader]) !== undefined) {
        isFresh = true
        await journal.refresh()
        text = await values.decode(subject, value, headers)
      }
      decoded.push(text)
      chars += text?.length ?? 0
    }
    return records.map((_, at) => decoded[at] ?? null)
  }

  #sourceOf(definition: SchemaDefinition): Source {
    checkObject('definition', definition)
    const source = checkOptions(definitionShape, definition, { hidesValues: true })
    for (const { subject } of source.references) this.#require('see', subject)
    return source
  }

  #require(right: Right | 'see', subject: string): void {
    checkSubject(subject)
    if (!this.may(right, subject)) throw this.#guard.refusal('forbidden', 'subject', subject)
  }
}

export function checkSubject(subject: string): void {
  const bytesMax = limits.schemaSubjectBytesMax
  if (typeof subject !== 'string' || !/^\P{C}+$/u.test(subject) || Buffer.byteLength(subject) > bytesMax)
    throw invalidArgument('subject', subject, `a printable text of 1 to ${bytesMax} bytes`)
}

function shown({ subject, version, id, format, schema, references, metadata, ruleSet }: Version): SchemaVersion {
  const contract = { ...(metadata && { metadata }), ...(ruleSet && { ruleSet }) }
  return { subject, version, id, format, schema, ...structuredClone({ references, ...contract }) }
}
