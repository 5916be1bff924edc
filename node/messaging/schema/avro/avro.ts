/** The format `avro`. */
import {
  Budget,
  type Compiled,
  type Dialect,
  type Forms,
  type Imported,
  isObject,
  Misfit,
  sortedJson,
} from '../compiled.ts'
import { Cursor } from '../cursor.ts'
import { avroForms } from './forms.ts'
import { avroProblems } from './resolution.ts'
import { type AvroRecord, type AvroType, defaultOf, parseAvro } from './types.ts'
import { checkAvroJson, readAvro } from './values.ts'

export class AvroSchema implements Compiled {
  readonly kind = 'Avro'
  readonly canonical: string
  readonly #text: string
  readonly #type: AvroType
  readonly #records: readonly AvroRecord[]

  /** Throws if the schema is invalid. */
  constructor(text: string, imported: readonly Imported[] = []) {
    const { type, records } = parseAvro(text, imported)
    this.#text = text
    this.#type = type
    this.#records = records
    this.canonical = sortedJson(JSON.parse(text, simplified))
  }

  forms(): Forms {
    return avroForms(this.#text)
  }

  fieldNames(): string[] {
    return 'fields' in this.#type ? this.#type.fields.map(({ name }) => name) : []
  }

  /** Throws if a default does not fit its field. Pulsar's clients generate such schemas, so this is a separate step. */
  checkDefaults(): void {
    const budget = new Budget()
    for (const record of this.#records)
      for (const field of record.fields) {
        try {
          if (defaultOf(field) !== undefined) checkAvroJson(field.type, defaultOf(field), budget)
        } catch (error) {
          if (!(error instanceof Misfit)) throw error
          throw new Error(`the default of field ${field.name} in ${record.name} does not fit the field's type`)
        }
      }
  }

  read(payload: Buffer, budget: Budget): unknown {
    const cursor = new Cursor(payload)
    const value = readAvro(this.#type, cursor, budget)
    if (cursor.left > 0) throw new Misfit(`has ${cursor.left} bytes more than the schema describes`)
    return value
  }

  checkJson(value: unknown, budget: Budget): void {
    checkAvroJson(this.#type, value, budget)
  }

  problemsReading(writer: AvroSchema, budget: Budget, dialect: Dialect): string[] {
    return avroProblems(this.#type, writer.#type, budget, dialect)
  }
}

/** Replaces `{ "type": "string" }` with `"string"`, and moves a namespace into the name, as client libraries may. */
function simplified(_key: string, value: unknown): unknown {
  if (!isObject(value) || typeof value.type !== 'string') return value
  if (Object.keys(value).length === 1) return value.type
  const { name, namespace, ...others } = value
  if (typeof name !== 'string' || typeof namespace !== 'string' || namespace === '') return value
  return { ...others, name: name.includes('.') ? name : `${namespace}.${name}` }
}
