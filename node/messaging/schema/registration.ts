/** Decides, for one state of the catalog, whether a schema is known, and otherwise which version it becomes. */
import { limits } from '../../base/limits.ts'
import type { Catalog, Label, Settings, Version } from './catalog.ts'
import { type Comparison, problemsAfter } from './compatibility.ts'
import type { Source } from './compiled.ts'
import type { Candidate, Compiler } from './compiler.ts'
import { type Contract, contractBytesOf, merged, numbered, propertyOf, versionProperty } from './contract.ts'
import { incompatible, invalidSchema, refused } from './errors.ts'
import { Identity } from './identity.ts'
import type { Decision } from './journal.ts'

export interface RegisterOptions extends Pick<Comparison, 'dialect'> {
  readonly label?: Label | undefined
  /** Acts as in the mode `import`, whatever the mode of the subject. */
  readonly isImport?: boolean | undefined
  /** The id that the schema had in another registry. It needs the mode `import`. */
  readonly id?: number | undefined
  /** The number of the new version. Only the mode `import` allows another number than the next. */
  readonly version?: number | 'next' | undefined
  /**
   * Whether spelling counts, unless the subject has the setting `normalize`. Only Confluent's API gives this option. A
   * version that is registered without it matches any spelling.
   */
  readonly isExact?: boolean | undefined
}

export interface RegistrationParts {
  readonly catalog: Catalog
  readonly compiler: Compiler
  readonly subject: string
  readonly source: Source
  readonly candidate: Candidate
}

export class Registration {
  readonly #parts: RegistrationParts
  readonly #options: RegisterOptions
  readonly #settings: Settings
  readonly #versions: readonly Version[]
  readonly #identity: Identity

  constructor(parts: RegistrationParts, options: RegisterOptions) {
    const { catalog, compiler, subject, candidate } = parts
    this.#parts = parts
    this.#options = options
    this.#settings = { ...catalog.settingsOf(subject), ...(options.isImport && { mode: 'import' }) }
    this.#versions = catalog.versionsOf(subject)
    this.#identity = new Identity(compiler, candidate, catalog, options.isExact === true && !this.#settings.normalize)
  }

  /** Returns the version that has the schema, with the contract as given or as it would be registered. */
  async found(versions = this.#versions): Promise<Version | undefined> {
    const asGiven = await this.#identity.inSubject(versions, this.#parts.source)
    return asGiven ?? this.#identity.inSubject(versions, this.#inherited())
  }

  /** Returns the version that makes this registration needless. */
  known(): Promise<Version | undefined> {
    const { id, version } = this.#options
    const { defaultMetadata, overrideMetadata, defaultRuleSet, overrideRuleSet } = this.#settings
    const versions = (version === 'next' ? this.#versions.slice(-1) : this.#versions).filter(
      (each) => (id ?? each.id) === each.id && (typeof version !== 'number' || version === each.version),
    )
    const isAmended = (defaultMetadata ?? overrideMetadata ?? defaultRuleSet ?? overrideRuleSet) !== undefined
    return isAmended ? this.#identity.inSubject(versions, this.#inherited()) : this.found(versions)
  }

  /** Returns the reasons why the schema cannot follow the versions. Throws `InvalidSchema`. */
  problems(versions = this.#versions, level?: Comparison['level']): Promise<string[]> {
    const { catalog, compiler, candidate, source } = this.#parts
    const [settings, { dialect }] = [this.#settings, this.#options]
    if (
      settings.validateFields &&
      source.format === 'json' &&
      candidate.compiled.fieldNames?.().some((name) => name.startsWith('$$'))
    )
      throw invalidSchema('the name of a property must not begin with $$')
    const compile = (version: Version) => compiler.of(version, catalog)
    return problemsAfter(versions, { candidate, contract: this.#inherited(), settings, dialect, level, compile })
  }

  /** Rejects with `InvalidSchema`, `IncompatibleSchema` or `SchemaRefused`. */
  async decide(time: number): Promise<Decision<Version>> {
    const known = await this.known()
    if (known !== undefined) return { result: known }
    const { catalog, subject, source, candidate } = this.#parts
    const { label, id: importedId } = this.#options
    const isImport = this.#settings.mode === 'import'
    if (!isImport) requireWritable(catalog, subject)
    if (importedId !== undefined && !isImport)
      throw refused(subject, 'mode', `subject ${subject} is not in the mode IMPORT, so it chooses its own numbers`)
    const reasons = isImport ? [] : await this.problems()
    if (reasons.length > 0) throw incompatible(subject, reasons)
    const { version, contract } = this.#numbered(isImport)
    const others = importedId === undefined ? catalog.schemas() : catalog.withId(importedId)
    const other = await this.#identity.among(others, contract)
    const id = importedId ?? other?.id ?? catalog.lastId + 1
    if (id >= 2 ** 31) throw refused(subject, 'full', 'the namespace has used the highest id that clients can encode')
    if ((other === undefined && catalog.withId(id).length > 0) || catalog.find(subject, version) !== undefined)
      throw refused(subject, 'taken', `the id ${id} or version ${version} of ${subject} belongs to another schema`)
    const bytes = source.schema.length + JSON.stringify(label ?? '').length + contractBytesOf(contract)
    if (catalog.versionCount >= limits.schemaVersionsMax || catalog.bytes + bytes > limits.schemaTotalBytesMax)
      throw refused(subject, 'full', 'the namespace has too many schemas: delete unused versions permanently')
    const { format, schema: text, references } = source
    const forms = this.#options.isExact === undefined ? { normal: candidate.forms.normal } : candidate.forms
    const schema = { format, schema: text, references, ...contract, print: candidate.print, forms }
    const added = { subject, version, id, time, label }
    return {
      result: { ...(other ?? schema), ...added, isDeleted: false },
      change: { type: 'add', ...added, schema: other === undefined ? schema : undefined },
    }
  }

  #numbered(isImport: boolean): { version: number; contract: Contract } {
    const { catalog, subject } = this.#parts
    const asked = this.#options.version
    const next = (catalog.subjects.get(subject)?.at(-1)?.version ?? 0) + 1
    const version = typeof asked === 'number' ? asked : next
    if (version !== next && !isImport) throw invalidSchema(`the next version of ${subject} is ${next}, not ${version}`)
    const contract = this.#inherited()
    const noted = this.#parts.source.metadata === undefined ? [contract, ...this.#versions.slice(-1)] : [contract]
    const isNoted = asked !== undefined || noted.some((each) => propertyOf(each, versionProperty) !== undefined)
    return { version, contract: isNoted && !isImport ? numbered(contract, version) : contract }
  }

  /** A schema without metadata or rules takes those of the latest version. The subject's settings add to both. */
  #inherited(): Contract {
    const { source } = this.#parts
    const { mode, defaultMetadata, overrideMetadata, defaultRuleSet, overrideRuleSet } = this.#settings
    if (mode === 'import') return merged(source)
    const latest = numbered(this.#versions.at(-1) ?? {}, undefined)
    return merged(
      { metadata: defaultMetadata, ruleSet: defaultRuleSet },
      { metadata: source.metadata ?? latest.metadata, ruleSet: source.ruleSet ?? latest.ruleSet },
      { metadata: overrideMetadata, ruleSet: overrideRuleSet },
    )
  }
}

export function requireWritable(catalog: Catalog, subject: string): void {
  if (catalog.settingsOf(subject).mode === 'read-only')
    throw refused(subject, 'mode', `subject ${subject} is in the mode READONLY: change the mode first`)
}
