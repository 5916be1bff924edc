/** The public types for schemas. */
import type { Headers } from './common.ts'

/** `pulsar` stands for the types that only Pulsar's clients register, such as `STRING` and `KEY_VALUE`. */
export type SchemaFormat = 'avro' | 'json' | 'protobuf' | 'pulsar'

/**
 * The rule for a subject's new versions. With `backward`, the new version must be able to read values of the latest
 * version. With `forward`, the latest version must be able to read values of the new version. `full` needs both. The
 * transitive levels compare the new version with every earlier version.
 */
export type Compatibility =
  | 'none'
  | 'backward'
  | 'backward-transitive'
  | 'forward'
  | 'forward-transitive'
  | 'full'
  | 'full-transitive'

/** A registered schema that another schema imports. */
export interface SchemaReference {
  /** The name that the schema uses: an Avro type, the target of a `$ref`, or an imported file. */
  name: string
  subject: string
  version: number
}

/** Describes a schema, as in Confluent's data contracts. */
export interface SchemaMetadata {
  /** The tags of fields, by path. */
  tags?: Readonly<Record<string, readonly string[]>>
  properties?: Readonly<Record<string, string>>
  /** The names of confidential properties. Grapevine stores them like the others. */
  sensitive?: readonly string[]
}

/** Rules that Confluent's serializers run, such as the encryption of a field. Grapevine only stores them. */
export type SchemaRuleSet = {
  [List in 'migrationRules' | 'domainRules' | 'encodingRules']?: readonly {
    name: string
    type: string
    [attribute: string]: unknown
  }[]
}

/** A schema to register or to check. */
export interface SchemaDefinition {
  format: SchemaFormat
  /** The text of the schema. An Avro schema or a JSON Schema may also be an object. */
  schema: string | object
  references?: readonly SchemaReference[] | undefined
  /** Default: that of the latest version. */
  metadata?: SchemaMetadata | undefined
  /** Default: that of the latest version. */
  ruleSet?: SchemaRuleSet | undefined
}

/** A registered version of a subject's schema. */
export interface SchemaVersion {
  subject: string
  /** The number within the subject, from 1. It is the same on all peers. */
  version: number
  /** Identifies the schema in its namespace. Equal schemas have the same id in all subjects. */
  id: number
  format: SchemaFormat
  schema: string
  references: readonly SchemaReference[]
  metadata?: SchemaMetadata | undefined
  ruleSet?: SchemaRuleSet | undefined
}

/** A subject of the schema registry, with its versions and settings. */
export interface SchemaSummary {
  subject: string
  /** The format of the latest version. */
  format: SchemaFormat
  versions: number[]
  compatibility: Compatibility
  /** Whether the topic, queue or log of this subject refuses values that do not fit. */
  isRequired: boolean
  /** The choice that `setRequired` has stored, if any. */
  json?: RequireOptions['json']
}

/** The options of `schemas.setRequired()`. */
export interface RequireOptions {
  /**
   * Whether an Avro or Protobuf schema admits values in JSON, which consumers of these formats cannot decode. The
   * subject keeps the choice. Without a choice, a strict peer refuses them, and other peers accept them and warn.
   */
  json?: 'accept' | 'refuse' | undefined
}

/** The options of `peer.schemas()`. */
export interface SchemasOptions {
  /** Default: `/`. */
  namespace?: string | undefined
}

/**
 * The schemas of one namespace. A subject is a list of versions. The subject `NAME-value` describes the values of the
 * topic, queue or log NAME.
 *
 * A change needs a majority of the voters of the namespace's schema log, and can reject with `NoMajority` or
 * `ConfirmTimeout`. All methods can reject with `InvalidOption`, `ReadTimeout` or `PeerClosed`.
 */
export interface Schemas {
  /**
   * Adds a version to the subject, or returns the version that has this schema. Rejects with `InvalidSchema`,
   * `IncompatibleSchema` or `SchemaRefused`.
   */
  register(subject: string, definition: SchemaDefinition): Promise<SchemaVersion>
  /** Returns the reasons why `register` would reject with `IncompatibleSchema`, or an empty array. */
  check(subject: string, definition: SchemaDefinition): Promise<string[]>
  /** Returns a version, by default the latest. Rejects with `NoSchema`. */
  get(subject: string, version?: number): Promise<SchemaVersion>
  /** Returns a version that has the schema with this id. Rejects with `NoSchema`. */
  byId(id: number): Promise<SchemaVersion>
  /** Lists the subjects, sorted by name. */
  list(): Promise<SchemaSummary[]>
  /**
   * Deletes one version or all versions, and resolves with their numbers. Records that name a deleted version can still
   * be decoded, unless you pass `permanent`. Rejects with `NoSchema` or `SchemaRefused`.
   */
  delete(
    subject: string,
    options?: { version?: number | undefined; permanent?: boolean | undefined },
  ): Promise<number[]>
  /**
   * Sets the level of a subject, or without a subject the namespace's default. `null` removes the setting. Without any
   * setting, the level is `backward`.
   */
  setCompatibility(level: Compatibility | null, subject?: string): Promise<void>
  /**
   * Makes the topic, queue and log called `name` refuse values that fit no version of `NAME-value`, or accept all
   * values again. Resolves when the connected peers know the change. Rejects with `NoSchema`.
   */
  setRequired(name: string, isRequired: boolean, options?: RequireOptions): Promise<void>
  /**
   * Decodes values of the topic, queue or log `name` with the schemas that they name, and returns each value as JSON
   * text. The result is null for a value that names no known schema or does not fit it. With `isKey`, each `value`
   * has the bytes of a record's key.
   */
  decode(
    name: string,
    records: readonly { value: Uint8Array; headers?: Headers | undefined }[],
    options?: { isKey?: boolean | undefined },
  ): Promise<(string | null)[]>
}
