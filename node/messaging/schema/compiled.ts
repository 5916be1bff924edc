/** The interface that all schema formats implement, and the tools that they share. */
import { isUtf8 } from 'node:buffer'
import { limits } from '../../base/limits.ts'
import type { SchemaFormat, SchemaReference } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { Work } from '../../base/wire/work.ts'
import type { Contract } from './contract.ts'

export interface Source extends Contract {
  readonly format: SchemaFormat
  readonly schema: string
  readonly references: readonly SchemaReference[]
}

/** A schema that another schema refers to. A list of these has each schema after the schemas that it needs. */
export interface Imported {
  readonly name: string
  readonly schema: string
}

/** Pulsar compares schemas more leniently than Avro's specification and Confluent do. */
export type Dialect = 'standard' | 'pulsar'

/** Two texts that identify a schema. Only `exact` depends on the order of keys, fields and options. */
export interface Forms {
  readonly exact: string
  readonly normal: string
}

/** The methods that read a value throw `Misfit`, and return a value for `JSON.stringify`. */
export interface Compiled {
  /** Only schemas of the same kind can be compared. */
  readonly kind: string
  /** The basis of a version's `print`. It must not change, because stored schemas are found by it. */
  readonly canonical: string
  /** Default: `canonical` for both. */
  forms?(): Forms
  /** Returns the names of the fields at the top level. */
  fieldNames?(): string[]
  /** Reads a value in the format's own encoding. `isFramed` means that Confluent's id was in front of the payload. */
  read(payload: Buffer, budget: Budget, isFramed?: boolean): unknown
  /** Checks a value that was sent as JSON, although the format has another encoding. */
  checkJson?(value: unknown, budget: Budget): void
  /** Returns why this schema cannot read every value of `writer`, which has the same kind. */
  problemsReading(writer: Compiled, budget: Budget, dialect: Dialect): string[]
}

/** A value does not fit. It is not an `Error`, because capturing a stack would cost more than the check. */
export class Misfit {
  readonly reason: string
  /** The path to the field, with the innermost part first. */
  readonly path: (string | number)[] = []

  constructor(reason: string) {
    this.reason = reason
  }

  /** Adds an outer step to the path. */
  at(part: string | number): this {
    this.path.push(part)
    return this
  }

  /** A path such as `items[2].price`. Empty for the value as a whole. */
  get field(): string {
    const parts = this.path.toReversed().map((part) => (typeof part === 'number' ? `[${part}]` : `.${part}`))
    return parts.join('').replace(/^\./, '').slice(0, 500)
  }
}

/** Adds a step to the path of a `Misfit`. Returns the error, so that the caller can throw it again. */
export function within(error: unknown, part: string | number): unknown {
  return error instanceof Misfit ? error.at(part) : error
}

export class TooComplex extends Error {}

/** Bounds the work for one value or one comparison. */
export class Budget extends Work {
  constructor() {
    super(limits.schemaStepsMax, () => new TooComplex(`it takes more than ${limits.schemaStepsMax} steps to check`))
  }

  /** Throws `TooComplex`. */
  override spend(steps: number, depth = 0): void {
    super.spend(steps)
    if (depth > limits.schemaDepthMax) throw new TooComplex(`it nests more than ${limits.schemaDepthMax} levels`)
  }
}

export type JsonObject = Record<string, unknown>

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns JSON in which the keys of all objects are sorted. */
export function sortedJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(sortedJson).join()}]`
  if (!isObject(value)) return JSON.stringify(value) ?? 'null'
  const members = Object.keys(value).sort()
  return `{${members.map((key) => `${JSON.stringify(key)}:${sortedJson(value[key])}`).join()}}`
}

/** Whether a Protobuf schema is a descriptor in base64, instead of the text of a file. */
export function isDescriptor(schema: string): boolean {
  return /^[A-Za-z0-9+/]+={0,2}$/.test(schema)
}

export function textIn(bytes: Uint8Array): string {
  if (!isUtf8(bytes)) throw new Misfit('is not UTF-8')
  return buffer(bytes).toString()
}

export function jsonIn(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(textIn(bytes))
  } catch {
    throw new Misfit('is not JSON')
  }
}

/** Returns a value that `JSON.stringify` writes with all of its digits. */
export function exactly(integer: bigint): unknown {
  return Number.isSafeInteger(Number(integer)) ? Number(integer) : rawJson(String(integer))
}

/** Returns a value that `JSON.stringify` writes as this number. */
export function rawJson(number: string): unknown {
  return (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(number)
}

/** Parses JSON. An integer beyond 2^53 becomes an object with its digits, so that its neighbours stay different. */
export function parsedExactly(text: string): unknown {
  return JSON.parse(text, (_, value: unknown, context?: { source?: string }) =>
    Number.isInteger(value) && !Number.isSafeInteger(value) ? { digits: context?.source } : value,
  )
}

export function isIntegerOf(bits: number, value: unknown): boolean {
  // A 64-bit maximum is rounded up when JSON is parsed.
  const max = 2 ** (bits - 1) - 1
  return typeof value === 'number' && Number.isInteger(value) && value >= -max - 1 && value <= max
}

/** Names the place of a problem in a schema. */
export function placeOf(path: string): string {
  return path === '' ? 'the value' : `field ${path.replace(/^\./, '')}`
}
