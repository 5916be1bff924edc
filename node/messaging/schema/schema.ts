/**
 * The schemas of one namespace. This module is loaded on first use. It refuses invalid and incompatible schemas, and
 * the deletion of versions that are in use. It checks no permissions. See docs/internals/logs.md.
 *
 * - `journal.ts` keeps the changes in an ordered log, and `catalog.ts` is their result.
 * - `rivals.ts` reads the logs of clusters that have merged into this one.
 * - `compiler.ts` turns a schema into a `Compiled`, which `avro/`, `json/`, `protobuf/` and `pulsar.ts` implement.
 * - `registration.ts` decides about a new schema, with `identity.ts`, `compatibility.ts` and `contract.ts`.
 * - `transfer.ts` carries schemas to and from other clusters.
 * - `values.ts` checks and decodes values. `topic/schema-gate.ts` calls it for the names that require a schema.
 */
import { limits } from '../../base/limits.ts'
import type { Compatibility, TopicName } from '../../base/types.ts'
import type { AvroSchema } from './avro/avro.ts'
import { type Catalog, type Settings, settingsBytesOf, type Version } from './catalog.ts'
import { isDescriptor, type Source } from './compiled.ts'
import { type Candidate, Compiler } from './compiler.ts'
import { invalidSchema, noId, noSubject, noVersion, referenced, refused } from './errors.ts'
import { type Decision, Journal, type JournalParts } from './journal.ts'
import type { ProtobufSchema } from './protobuf/protobuf.ts'
import { type RegisterOptions, Registration, requireWritable } from './registration.ts'
import { Rivals } from './rivals.ts'
import { type Arrival, adopt, bundleOf } from './transfer.ts'
import { Values, type ValuesParts } from './values.ts'

export interface NamespaceSchemasParts extends JournalParts, ValuesParts {
  now(): number
  /** Whether a topic, queue or log requires this subject. */
  isRequired(subject: string): boolean
}

export interface CheckOptions extends Pick<RegisterOptions, 'dialect'> {
  /** Replaces the level of the subject. */
  readonly level?: Compatibility | undefined
  /** Compares the schema with this version only. */
  readonly version?: number | undefined
}

export interface FindOptions extends Pick<RegisterOptions, 'isExact'> {
  readonly withDeleted?: boolean | undefined
}

interface DeclareOptions extends RegisterOptions {
  readonly isDeleted?: boolean | undefined
}

export interface DeleteOptions {
  readonly version?: number | undefined
  readonly permanent?: boolean | undefined
  /** Whether an error may name this subject. */
  isVisible?(subject: string): boolean
}

export class NamespaceSchemas {
  readonly journal: Journal
  readonly values: Values
  readonly #rivals: Rivals
  readonly #compiler = new Compiler()
  readonly #parts: NamespaceSchemasParts

  constructor(log: TopicName, parts: NamespaceSchemasParts) {
    this.journal = new Journal(log, parts)
    this.#rivals = new Rivals(log, parts)
    this.values = new Values(this.journal, this.#rivals, this.#compiler, parts)
    this.#parts = parts
  }

  /** Returns the catalog with all committed changes. Without a leader, it has the changes that this peer knows. */
  async current(): Promise<Catalog> {
    await this.journal.refresh()
    return this.journal.catalog
  }

  /** Like `current`, but a result of undefined is confirmed by the leader. Rejects with `NoMajority`. */
  async lookUp<R>(find: (catalog: Catalog) => R | undefined | Promise<R | undefined>): Promise<R | undefined> {
    const isConfirmed = await this.journal.refresh()
    const found = await find(this.journal.catalog)
    if (found !== undefined || isConfirmed) return found
    await this.journal.confirm()
    return find(this.journal.catalog)
  }

  /** Returns a version, by default the latest. Rejects with `NoSchema`. */
  async get(subject: string, version?: number, withDeleted = false): Promise<Version> {
    const versionsIn = (catalog: Catalog) => (withDeleted ? catalog.subjects.get(subject) : catalog.versionsOf(subject))
    const found = await this.lookUp((catalog) =>
      versionsIn(catalog)?.findLast((each) => (version ?? each.version) === each.version),
    )
    if (found !== undefined) return found
    throw version !== undefined && versionsIn(this.journal.catalog)?.length
      ? noVersion(subject, version)
      : noSubject(subject)
  }

  /**
   * Returns the versions that have the schema with this id. `subject` decides between the ids of merged clusters.
   * Rejects with `NoSchema` or `SchemaRefused`.
   */
  async withId(id: number, isVisible: (version: Version) => boolean, subject?: string): Promise<Version[]> {
    const visible = (all: readonly Version[]) => (all.some(isVisible) ? all.filter(isVisible) : undefined)
    const find = (catalog: Catalog) => visible(catalog.withId(id))
    // The schema of an id never changes, so the leader is asked only about unknown ids.
    const found = this.#rivals.exist
      ? await this.lookUp(async (catalog) => visible(await this.#rivals.resolve(id, catalog.withId(id), subject)))
      : (find(this.journal.catalog) ?? (await this.lookUp(find)))
    if (found === undefined) throw noId(id)
    return found
  }

  /** Returns the version of the subject that has this schema. Rejects with `InvalidSchema`. */
  async find(subject: string, source: Source, options: FindOptions = {}): Promise<Version | undefined> {
    const candidate = await this.#compiler.candidate(source, await this.current())
    return this.lookUp((catalog) =>
      this.#registration(catalog, { subject, source, candidate }, options).found(
        options.withDeleted ? catalog.subjects.get(subject) : undefined,
      ),
    )
  }

  /** Rejects with `InvalidSchema`, `IncompatibleSchema` or `SchemaRefused`. */
  async register(subject: string, given: Source, options: RegisterOptions = {}): Promise<Version> {
    const before = await this.current()
    const first = await this.#compiler.candidate(given, before)
    // Producers register their schema at each start. That must work while the log has no majority.
    const known = await this.#registration(before, { subject, source: given, candidate: first }, options).known()
    if (known !== undefined) return known
    const isNormalized = !options.isExact || before.settingsOf(subject).normalize === true
    // Confluent checks defaults only when it normalizes, and generators such as Debezium rely on that.
    if (given.format === 'avro' && isNormalized && options.dialect !== 'pulsar' && options.id === undefined)
      checkDefaults(first.compiled as AvroSchema)
    const isRewritten =
      isNormalized && options.isExact !== undefined && given.format === 'protobuf' && !isDescriptor(given.schema)
    const source = isRewritten
      ? { ...given, schema: (first.compiled as ProtobufSchema).text(true) ?? given.schema }
      : given
    await this.#skipRivalIds()
    return this.journal.change(async (catalog) => {
      const candidate =
        isRewritten || source.references.length > 0 ? await this.#compiler.candidate(source, catalog) : first
      return this.#registration(catalog, { subject, source, candidate }, options).decide(Math.floor(this.#parts.now()))
    })
  }

  /**
   * Registers a version from a file of definitions, and resolves with false if it exists. A version with an id is
   * imported. With `copy`, only that catalog changes.
   */
  async declare(subject: string, source: Source, options: DeclareOptions, copy?: Catalog): Promise<boolean> {
    const { id, version, isDeleted } = options
    if (copy === undefined) await this.#skipRivalIds()
    const make = async <R>(decide: (catalog: Catalog) => Promise<Decision<R>>): Promise<R> => {
      if (copy === undefined) return this.journal.change(decide)
      const { result, change } = await decide(copy)
      if (change !== undefined) copy.apply(change)
      return result
    }
    const added = await make<Version | undefined>(async (catalog) => {
      const candidate = await this.#compiler.candidate(source, catalog)
      const existing = typeof version === 'number' ? catalog.find(subject, version) : undefined
      if (existing?.id === id && existing?.print === candidate.print) return { result: undefined }
      const asked = { subject, source, candidate }
      const registration = this.#registration(catalog, asked, { ...options, isImport: id !== undefined })
      const { result, change } = await registration.decide(Math.floor(this.#parts.now()))
      return change === undefined ? { result: undefined } : { result, change }
    })
    if (added !== undefined && isDeleted) {
      const change = { type: 'delete', subject, versions: [added.version], isPermanent: false } as const
      await make(async () => ({ result: undefined, change }))
    }
    return added !== undefined
  }

  /** Returns the reasons why the schema is not compatible. Rejects with `InvalidSchema` or `NoSchema`. */
  async check(subject: string, source: Source, { dialect, level, version }: CheckOptions = {}): Promise<string[]> {
    const only = version === undefined ? undefined : await this.get(subject, version)
    const catalog = await this.current()
    const candidate = await this.#compiler.candidate(source, catalog)
    const registration = this.#registration(catalog, { subject, source, candidate }, { dialect })
    // `register` accepts a schema that the subject has, whatever came later.
    if ((only ?? level) === undefined && (await registration.known()) !== undefined) return []
    return registration.problems(only && [only], level)
  }

  /** Resolves with the numbers of the deleted versions. Rejects with `NoSchema` or `SchemaRefused`. */
  delete(subject: string, options: DeleteOptions = {}): Promise<number[]> {
    const { version, permanent: isPermanent = false, isVisible = () => true } = options
    return this.journal.change((catalog) => {
      const all = isPermanent ? (catalog.subjects.get(subject) ?? []) : catalog.versionsOf(subject)
      const versions = all.map((each) => each.version).filter((each) => (version ?? each) === each)
      if (versions.length === 0) throw all.length > 0 && version ? noVersion(subject, version) : noSubject(subject)
      requireWritable(catalog, subject)
      const deleted = new Set(versions)
      const isKept = (each: Pick<Version, 'subject' | 'version'>) =>
        each.subject !== subject || !deleted.has(each.version)
      const referrer = [...catalog.subjects.values()]
        .flat()
        .find((each) => isKept(each) && (isPermanent || !each.isDeleted) && !each.references.every(isKept))
      if (referrer !== undefined) {
        const name = isVisible(referrer.subject)
          ? `version ${referrer.version} of ${referrer.subject}`
          : 'another subject'
        throw referenced(subject, referrer.references.find((each) => !isKept(each))?.version, name)
      }
      if (this.#parts.isRequired(subject) && !catalog.versionsOf(subject).some(isKept))
        throw refused(subject, 'required', `subject ${subject} is required: run \`grapevine schema release\` first`)
      return { result: versions, change: { type: 'delete', subject, versions, isPermanent } }
    })
  }

  /** Changes settings of a subject, or of the namespace if `subject` is empty. Undefined removes a setting. */
  configure(subject: string, change: Settings): Promise<void> {
    return this.journal.change((catalog) => {
      const before = catalog.settings.get(subject)
      const settings = { ...before, ...change }
      if (JSON.stringify(settings) === JSON.stringify(before ?? {})) return { result: undefined }
      if (before === undefined && catalog.settings.size >= limits.schemaVersionsMax)
        throw refused(subject, 'full', 'too many subjects have settings: remove some settings')
      const growth = settingsBytesOf(settings) - settingsBytesOf(before)
      if (settingsBytesOf(settings) > limits.schemaContractBytesMax)
        throw refused(subject, 'full', `the settings have more than ${limits.schemaContractBytesMax} bytes`)
      if (growth > 0 && catalog.bytes + growth > limits.schemaTotalBytesMax)
        throw refused(subject, 'full', 'the namespace is full: delete unused versions permanently')
      return { result: undefined, change: { type: 'settings', subject, settings } }
    })
  }

  /** Returns a Protobuf schema as its descriptor in base64, or as text. Other schemas have only one notation. */
  async written(version: Version, notation: 'descriptor' | 'text'): Promise<string> {
    const isBinary = isDescriptor(version.schema)
    if (version.format !== 'protobuf' || isBinary === (notation === 'descriptor')) return version.schema
    const compiled = (await this.#compiler.of(version, this.journal.catalog)) as ProtobufSchema
    return isBinary ? (compiled.text() ?? version.schema) : compiled.serialized()
  }

  /** Returns a version in the form that `adopt` takes in another cluster. */
  bundleOf(version: Version): object {
    return bundleOf(this.journal.catalog, version)
  }

  /** Rejects with `InvalidSchema`, `IncompatibleSchema` or `SchemaRefused`. */
  adopt(bundle: unknown, arrival: Arrival): Promise<Version> {
    return adopt(this, bundle, arrival)
  }

  async #skipRivalIds(): Promise<void> {
    if (!this.#rivals.exist) return
    const lastId = await this.#rivals.lastId()
    await this.journal.change(({ lastId: own, skippedEpoch: epoch }) => ({
      result: undefined,
      change: own < lastId ? { type: 'skip', subject: '', epoch, lastId } : undefined,
    }))
  }

  #registration(
    catalog: Catalog,
    asked: { subject: string; source: Source; candidate: Candidate },
    options: RegisterOptions,
  ): Registration {
    return new Registration({ ...asked, catalog, compiler: this.#compiler }, options)
  }
}

function checkDefaults(schema: AvroSchema): void {
  try {
    schema.checkDefaults()
  } catch (error) {
    throw invalidSchema((error as Error).message, error)
  }
}
