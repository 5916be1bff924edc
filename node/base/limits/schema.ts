import { KiB, MiB } from './units.ts'

/** A schema that exceeds a limit is refused with `InvalidSchema`, and a change with `SchemaRefused`. */
export const schemaLimits = {
  /** The size of one schema, as in Confluent Cloud. A schema and all that it refers to may have four times as much. */
  schemaBytesMax: MiB,
  /** The schemas that one schema may refer to, directly or indirectly. Guess. */
  schemaReferencesMax: 200,
  /** The metadata and rules of one schema, or the settings of one subject, as JSON. Guess. */
  schemaContractBytesMax: 256 * KiB,
  /** A request to Confluent's API. JSON can take six bytes for one byte of a schema. A larger request gets 413. */
  schemaRequestBytesMax: 8 * MiB,
  /** The length of a subject's name. It leaves room for a topic's name and a record's name. */
  schemaSubjectBytesMax: 1_024,
  /** The versions in one namespace, and the size of their schemas. Every peer that uses them has them in memory. */
  schemaVersionsMax: 20_000,
  schemaTotalBytesMax: 64 * MiB,
  /** The changes that a namespace's schema log can record, and their size. Deletions are possible beyond that. */
  schemaChangesMax: 1_000_000,
  schemaChangeBytesMax: 1_024 * MiB,
  /** The size of the schemas that stay compiled for one namespace. The others are compiled again when needed. */
  schemaCompiledBytesMax: 8 * MiB,
  /** A value that does not name its schema is compared with this many of the newest versions. Guess. */
  schemaVersionsTriedMax: 10,
  /**
   * The steps for checking one value, or for comparing a schema with its earlier versions. A step is about one field,
   * or one character against one state of a pattern. This many steps take about a second at worst.
   */
  schemaStepsMax: 10_000_000,
  /**
   * A value may take `schemaByteSteps` for each of its bytes. When the steps beyond that add up to `schemaTurnSteps`,
   * further values wait for the next turn of the event loop, so that a batch cannot stop the peer. Guess.
   */
  schemaByteSteps: 4,
  schemaTurnSteps: 500_000,
  /** The JSON text that one call of `decode` returns. Further values are returned as null. */
  schemaDecodedCharsMax: 64 * MiB,
  /** The bytes of an Avro decimal, and its digits after the point. A larger decimal is decoded as base64. Guess. */
  schemaDecimalSizeMax: 128,
  /** How deeply a value may nest, which protects the stack. */
  schemaDepthMax: 200,
  /** The reasons that are listed when a schema is incompatible. */
  schemaReasonsMax: 20,
  /** The connections to Confluent's Schema Registry API. Further connections are closed at once. */
  schemaRegistryConnectionsMax: 4_000,
} as const
