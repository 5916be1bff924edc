/**
 * The schemas of one namespace. This module is loaded on first use. It refuses invalid and incompatible schemas, and
 * the deletion of versions that are in use. It checks no permissions. See docs/architecture/schemas.md.
 *
 * - `journal.ts` keeps the changes in an ordered log, and `catalog.ts` is their result.
 * - `compiler.ts` turns a schema into a `Compiled`, which `avro/`, `json/`, `protobuf/` and `pulsar.ts` implement.
 * - `values.ts` checks and decodes values. `topic/schema-gate.ts` calls it for the names that require a schema.
 */
import { limits } from '../../base/limits.ts'
import type { Compatibility, TopicName } from '../../base/types.ts'
import type { AvroSchema } from './avro/avro.ts'
import type { Catalog, Label, Settings, Version } from './catalog.ts'
import { Budget, type Compiled, type Dialect, type Source, TooComplex } from './compiled.ts'
import { type Candidate, Compiler } from './compiler.ts'
import { incompatible, invalidSchema, noId, noSubject, noVersion, refused } from './errors.ts'
import { type Decision, Journal, type JournalParts } from './journal.ts'
import type { ProtobufSchema } from './protobuf/protobuf.ts'
import { Values } from './values.ts'

export interface NamespaceSchemasParts extends JournalParts {
  now(): number
  /** Whether a topic, queue or log requires this subject. */
  isRequired(subject: string): boolean
}

export interface CheckOptions {
  /** Pulsar's dialect also has another default level, `full`. */
  readonly dialect?: Dialect | undefined
  /** Replaces the level of the subject. */
  readonly level?: Compatibility | undefined
  /** Compares the schema with this version only. */
  readonly version?: number | undefined
}

export interface RegisterOptions extends Pick<CheckOptions, 'dialect'> {
  readonly label?: Label | undefined
  /** The numbers that the version had in another registry. They need the mode `import`. */
  readonly imported?: { readonly id: number; readonly version?: number | undefined } | undefined
}

export interface DeleteOptions {
  readonly version?: number | undefined
  readonly permanent?: boolean | undefined
}

export class NamespaceSchemas {
  readonly journal: Journal
  readonly values: Values
  readonly #compiler = new Compiler()
  readonly #parts: NamespaceSchemasParts

  constructor(log: TopicName, parts: NamespaceSchemasParts) {
    this.journal = new Journal(log, parts)
    this.values = new Values(this.journal, this.#compiler)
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

  /** Returns the versions that have the schema with this id. Rejects with `NoSchema`. */
  async withId(id: number, isVisible: (version: Version) => boolean = () => true): Promise<Version[]> {
    const find = (catalog: Catalog) => {
      const versions = catalog.withId(id).filter(isVisible)
      return versions.length > 0 ? versions : undefined
    }
    // The schema of an id never changes, so the leader is asked only about unknown ids.
    const found = find(this.journal.catalog) ?? (await this.lookUp(find))
    if (found === undefined) throw noId(id)
    return found
  }

  /** Returns the version of the subject that has this schema. Rejects with `InvalidSchema`. */
  async find(subject: string, source: Source, withDeleted = false): Promise<Version | undefined> {
    const { print } = await this.#compiler.candidate(source, await this.current())
    const matches = (version: Version) => version.print === print && (withDeleted || !version.isDeleted)
    return this.lookUp((catalog) => catalog.subjects.get(subject)?.findLast(matches))
  }

  /** Rejects with `InvalidSchema`, `IncompatibleSchema` or `SchemaRefused`. */
  async register(subject: string, source: Source, options: RegisterOptions = {}): Promise<Version> {
    const before = await this.current()
    const first = await this.#compiler.candidate(source, before)
    // Producers register their schema at each start. That must work while the log has no majority.
    const known = before.versionsOf(subject).findLast(({ print }) => print === first.print)
    if (known !== undefined && (options.imported?.id ?? known.id) === known.id) return known
    if (source.format === 'avro' && options.dialect !== 'pulsar') checkDefaults(first.compiled as AvroSchema)
    return this.journal.change(async (catalog) => {
      const candidate = source.references.length > 0 ? await this.#compiler.candidate(source, catalog) : first
      return this.#addition(catalog, { ...options, ...candidate, subject, source })
    })
  }

  /** Returns the reasons why the schema is not compatible. Rejects with `InvalidSchema` or `NoSchema`. */
  async check(subject: string, source: Source, options: CheckOptions = {}): Promise<string[]> {
    const only = options.version === undefined ? undefined : await this.get(subject, options.version)
    const catalog = await this.current()
    const candidate = await this.#compiler.candidate(source, catalog)
    const versions = catalog.versionsOf(subject)
    // `register` accepts a schema that the subject has, whatever came later.
    if ((only ?? options.level) === undefined && versions.some(({ print }) => print === candidate.print)) return []
    return this.#problems(candidate, only ? [only] : versions, catalog, options)
  }

  /** Resolves with the numbers of the deleted versions. Rejects with `NoSchema` or `SchemaRefused`. */
  delete(subject: string, { version, permanent: isPermanent = false }: DeleteOptions = {}): Promise<number[]> {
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
        const sentence = `version ${referrer.version} of ${referrer.subject} refers to ${subject}: delete that version first`
        throw refused(subject, 'referenced', sentence)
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
      return { result: undefined, change: { type: 'settings', subject, settings } }
    })
  }

  /** Returns a Protobuf schema as its descriptor in base64. */
  async serialized(version: Version): Promise<string> {
    if (version.format !== 'protobuf' || /^[A-Za-z0-9+/]+={0,2}$/.test(version.schema)) return version.schema
    return ((await this.#compiler.of(version, this.journal.catalog)) as ProtobufSchema).serialized()
  }

  async #addition(
    catalog: Catalog,
    asked: RegisterOptions & Candidate & { subject: string; source: Source },
  ): Promise<Decision<Version>> {
    const { subject, source, print, label, imported } = asked
    const versions = catalog.versionsOf(subject)
    const known = versions.findLast((each) => each.print === print && (imported?.id ?? each.id) === each.id)
    if (known !== undefined) return { result: known }
    requireWritable(catalog, subject)
    const isImport = catalog.settingsOf(subject).mode === 'import'
    if (imported !== undefined && !isImport)
      throw refused(subject, 'mode', `subject ${subject} is not in the mode IMPORT, so it chooses its own numbers`)
    const reasons = isImport ? [] : await this.#problems(asked, versions, catalog, asked)
    if (reasons.length > 0) throw incompatible(subject, reasons)
    const bytes = source.schema.length + JSON.stringify(label ?? '').length
    if (catalog.versionCount >= limits.schemaVersionsMax || catalog.bytes + bytes > limits.schemaTotalBytesMax)
      throw refused(subject, 'full', 'the namespace has too many schemas: delete unused versions permanently')
    const id = imported?.id ?? catalog.idOf(print) ?? catalog.lastId + 1
    const version = imported?.version ?? (catalog.subjects.get(subject)?.at(-1)?.version ?? 0) + 1
    const [other] = catalog.withId(id)
    if ((other !== undefined && other.print !== print) || catalog.find(subject, version) !== undefined)
      throw refused(subject, 'taken', `the id ${id} or version ${version} of ${subject} belongs to another schema`)
    const added = { subject, version, id, time: Math.floor(this.#parts.now()), label }
    const schema = { ...source, print }
    return {
      result: { ...schema, ...added, schema: (other ?? source).schema, isDeleted: false },
      change: { type: 'add', ...added, schema: other === undefined ? schema : undefined },
    }
  }

  async #problems(
    { compiled, print }: Candidate,
    versions: readonly Version[],
    catalog: Catalog,
    { dialect = 'standard', level: asked }: CheckOptions,
  ): Promise<string[]> {
    const latest = versions.at(-1)
    if (latest === undefined) return []
    const { compatibility, isFrozen } = catalog.settingsOf(latest.subject)
    if (isFrozen && asked === undefined) return ["Pulsar's strategy ALWAYS_INCOMPATIBLE allows no further version"]
    const level = asked ?? compatibility ?? (dialect === 'pulsar' ? 'full' : 'backward')
    const budget = new Budget()
    const compare = (reader: Compiled, writer: Compiled, lead: string) =>
      problemsOf(reader, writer, budget, dialect).map((problem) => `${lead}: ${problem.slice(0, 500)}`)
    for (const version of level === 'none' ? [] : level.endsWith('transitive') ? versions.toReversed() : [latest]) {
      if (version.print === print) continue
      const earlier = await this.#compiler.of(version, catalog)
      const name = `version ${version.version}`
      if (earlier.kind !== compiled.kind) return [`${name} is of type ${earlier.kind}, not ${compiled.kind}`]
      const problems = [
        ...(level.startsWith('forward') ? [] : compare(compiled, earlier, `it cannot read values of ${name}`)),
        ...(level.startsWith('backward') ? [] : compare(earlier, compiled, `${name} cannot read its values`)),
      ]
      if (problems.length > 0) return problems.slice(0, limits.schemaReasonsMax)
    }
    return []
  }
}

function problemsOf(reader: Compiled, writer: Compiled, budget: Budget, dialect: Dialect): string[] {
  try {
    return reader.problemsReading(writer, budget, dialect)
  } catch (error) {
    if (error instanceof TooComplex || error instanceof RangeError) return ['the schemas are too complex to compare']
    throw error
  }
}

function checkDefaults(schema: AvroSchema): void {
  try {
    schema.checkDefaults()
  } catch (error) {
    throw invalidSchema((error as Error).message, error)
  }
}

function requireWritable(catalog: Catalog, subject: string): void {
  if (catalog.settingsOf(subject).mode === 'read-only')
    throw refused(subject, 'mode', `subject ${subject} is in the mode READONLY: change the mode first`)
}
