/**
 * The format `json`, which is JSON Schema from draft 4 to 2020-12. `documents.ts` resolves references, `validator.ts`
 * checks values, and `inclusion.ts` compares schemas.
 */
import { limits } from '../../../base/limits.ts'
import {
  type Budget,
  type Compiled,
  type Forms,
  type Imported,
  isObject,
  jsonIn,
  parsedExactly,
  sortedJson,
} from '../compiled.ts'
import { Documents, type Part } from './documents.ts'
import { jsonProblems } from './inclusion.ts'
import { objectOf } from './keywords.ts'
import { checkSchema, metaSchemas } from './meta-schemas.ts'
import { Validator } from './validator.ts'

export class JsonSchema implements Compiled {
  readonly kind = 'JSON Schema'
  readonly canonical: string
  readonly #text: string
  readonly #root: Part
  readonly #validator: Validator

  /** Throws if the schema is invalid. */
  constructor(text: string, imported: readonly Imported[] = []) {
    const root: unknown = JSON.parse(text)
    if (!isObject(root) && typeof root !== 'boolean') throw new Error('a JSON Schema is an object or a boolean')
    const others = new Map<string, unknown>(imported.map(({ name, schema }) => [name, JSON.parse(schema)]))
    this.#text = text
    this.canonical = sortedJson(root)
    this.#root = new Documents(root, others, metaSchemas).root
    checkSchema(root, this.#root.resource.draft)
    this.#validator = new Validator(this.#root)
  }

  forms(): Forms {
    const parsed = parsedExactly(this.#text)
    return { exact: JSON.stringify(parsed), normal: sortedJson(parsed) }
  }

  fieldNames(): string[] {
    return Object.keys(objectOf(this.#root.keywords.properties))
  }

  read(payload: Buffer, budget: Budget): unknown {
    const value = jsonIn(payload)
    if (payload.length > 2 * limits.schemaDepthMax) checkDepth(value, budget, 1)
    const misfit = this.#validator.misfitOf(value, budget)
    if (misfit !== undefined) throw misfit
    return value
  }

  problemsReading(writer: JsonSchema, budget: Budget): string[] {
    return jsonProblems(this.#root, writer.#root, budget)
  }
}

function checkDepth(value: unknown, budget: Budget, depth: number): void {
  if (typeof value !== 'object' || value === null) return
  budget.spend(0, depth)
  for (const member of Array.isArray(value) ? value : Object.values(value)) checkDepth(member, budget, depth + 1)
}
