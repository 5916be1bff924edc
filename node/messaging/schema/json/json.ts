/**
 * The format `json`, which is JSON Schema. Ajv validates the values. Every subschema, pattern and `uniqueItems` is
 * charged to a budget, because a small schema could otherwise keep the peer busy for years.
 */
import { Ajv, type ErrorObject, type Options, type ValidateFunction } from 'ajv'
import { Ajv2019 } from 'ajv/dist/2019.js'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { limits } from '../../../base/limits.ts'
import { NamePattern } from '../../../base/wire/name-pattern.ts'
import { Budget, type Compiled, type Imported, isObject, jsonIn, Misfit, sortedJson } from '../compiled.ts'
import { type JsonDocument, jsonProblems } from './inclusion.ts'

const stepKeyword = 'grapevineStep'
/** The keywords whose values map names to subschemas. */
const maps = ['properties', 'patternProperties', 'definitions', '$defs', 'dependencies', 'dependentSchemas']
/** `NamePattern` remembers the texts that it has matched, so a longer text gets a pattern of its own. */
const rememberedCharsMax = 64

export class JsonSchema implements Compiled {
  readonly kind = 'JSON Schema'
  readonly canonical: string
  readonly #document: JsonDocument
  readonly #validate: ValidateFunction
  /** The budget of the current call. */
  #budget = new Budget()
  #parts = 0

  /** Throws if the schema is invalid. */
  constructor(text: string, imported: readonly Imported[] = []) {
    const root: unknown = JSON.parse(text)
    const others = new Map<string, unknown>(imported.map(({ name, schema }) => [name, JSON.parse(schema)]))
    this.#document = { root, others }
    this.canonical = sortedJson(root)
    const ajv = this.#ajvFor(String(Object(root).$schema))
    const prepared = (schema: unknown) => {
      if (!isObject(schema) && typeof schema !== 'boolean') throw new Error('a JSON Schema is an object or a boolean')
      const metered = this.#metered(schema) as object
      if (!ajv.validateSchema(metered)) throw new Error(ajv.errorsText(ajv.errors, { dataVar: 'schema' }))
      return metered
    }
    for (const [name, schema] of others) ajv.addSchema(prepared(schema), name)
    this.#validate = ajv.compile(prepared(root))
  }

  read(payload: Buffer, budget: Budget): unknown {
    const value = jsonIn(payload)
    this.#budget = budget
    if (this.#validate(value)) return value
    throw misfitOf(this.#validate.errors ?? [])
  }

  problemsReading(writer: JsonSchema, budget: Budget): string[] {
    return jsonProblems(this.#document, writer.#document, budget)
  }

  #ajvFor(draft: string): Ajv {
    const regExp = Object.assign((pattern: string) => this.#patternOf(pattern), { code: 'linear' })
    const options: Options = {
      strict: false,
      logger: false,
      validateFormats: false,
      validateSchema: false,
      inlineRefs: false,
      ownProperties: true,
      code: { regExp, optimize: false },
    }
    const ajv = new (draft.includes('2020-12') ? Ajv2020 : draft.includes('2019-09') ? Ajv2019 : Ajv)(options)
    const spend = (steps: number) => {
      this.#budget.spend(steps)
      return true
    }
    ajv.removeKeyword('id').removeKeyword('uniqueItems')
    ajv.addKeyword({
      keyword: stepKeyword,
      before: '$comment',
      errors: false,
      validate: (steps: number, value: unknown) => spend(steps + sizeOf(value)),
    })
    return ajv.addKeyword({
      keyword: 'uniqueItems',
      type: 'array',
      errors: false,
      error: { message: 'must not have duplicate items' },
      validate: (isUnique: boolean, items: unknown[]) => {
        const texts = isUnique ? items.map(sortedJson) : []
        return texts.every((text) => spend(1 + (text.length >> 2))) && new Set(texts).size === texts.length
      },
    })
  }

  /** Returns a copy of a schema in which every subschema has the keyword that spends the budget. */
  #metered(schema: unknown): unknown {
    if (Array.isArray(schema)) return schema.map((each) => this.#metered(each))
    if (!isObject(schema)) return schema
    if (++this.#parts > limits.schemaPartsMax) throw new Error(`it has more than ${limits.schemaPartsMax} subschemas`)
    const { $schema: _, $async: __, default: ___, examples: ____, ...keywords } = schema
    let steps = 2
    const entries = Object.entries(keywords).map(([keyword, value]) => {
      if (keyword === 'enum' || keyword === 'const' || keyword === 'dependentRequired') {
        const text = JSON.stringify(value)
        // A reference could turn the value into a schema, which would run without a budget.
        if (/"\$(ref|dynamicRef|recursiveRef)":"/.test(text)) throw new Error(`${keyword} must not contain a reference`)
        steps += text.length >> 4
        return [keyword, value]
      }
      steps += sizeOf(value)
      if (!maps.includes(keyword) || !isObject(value)) return [keyword, this.#metered(value)]
      return [keyword, Object.fromEntries(Object.entries(value).map(([name, each]) => [name, this.#metered(each)]))]
    })
    return { ...withDraft4Bounds(Object.fromEntries(entries)), [stepKeyword]: steps }
  }

  #patternOf(pattern: string): { test(text: string): boolean; toString(): string } {
    const plain = pattern.replace(/\\u([\da-fA-F]{4})|\\./gs, (found, digits?: string) => {
      const code = Number.parseInt(digits ?? '', 16)
      return digits === undefined ? found : code < 256 ? `\\x${digits.slice(2)}` : String.fromCharCode(code)
    })
    const compile = () => {
      try {
        return new NamePattern(plain || '.*')
      } catch (error) {
        throw new Error(`the pattern ${pattern.slice(0, 100)} is not supported: ${(error as Error).message}`)
      }
    }
    const shared = compile()
    const counts = [...plain.matchAll(/(\d+),?\}/g)].reduce((product, [, count]) => product * (Number(count) || 1), 1)
    const states = Math.min(limits.patternStatesMax, (plain.length + 1) * counts)
    this.#budget.spend(10 * states)
    return {
      test: (text) => {
        this.#budget.spend((text.length + 1) * states)
        return (text.length > rememberedCharsMax ? compile() : shared).matches(text)
      },
      // Ajv uses this text to tell patterns apart.
      toString: () => `/${pattern}/`,
    }
  }
}

/** Returns the steps for going through the members of a value, or through its characters. */
function sizeOf(value: unknown): number {
  if (typeof value === 'string') return value.length >> 5
  return Array.isArray(value) ? value.length : isObject(value) ? Object.keys(value).length : 0
}

/** In draft 4, `exclusiveMinimum` is a flag that changes the meaning of `minimum`. */
function withDraft4Bounds(schema: Record<string, unknown>): Record<string, unknown> {
  for (const [flag, bound] of [
    ['exclusiveMinimum', 'minimum'],
    ['exclusiveMaximum', 'maximum'],
  ] as const) {
    if (schema[flag] === true && bound in schema) schema[flag] = schema[bound]
    else if (typeof schema[flag] === 'boolean') delete schema[flag]
  }
  return schema
}

/** After `anyOf` and `oneOf`, there is an error for each alternative. The deepest error is the most specific one. */
function misfitOf(errors: readonly ErrorObject[]): Misfit {
  const misfits = errors.map(({ instancePath, params, message = 'is invalid' }) => {
    const unknown: string | undefined = params.additionalProperty ?? params.unevaluatedProperty
    const missing: string | undefined = params.missingProperty
    const misfit = new Misfit(
      missing !== undefined ? 'is missing' : unknown !== undefined ? 'is not in the schema' : message,
    )
    const parts = instancePath.split('/').slice(1)
    const path = parts.map((part) => (/^\d+$/.test(part) ? Number(part) : part.replace(/~1/g, '/').replace(/~0/g, '~')))
    misfit.path.push(...[missing ?? unknown ?? []].flat(), ...path.reverse())
    return misfit
  })
  return misfits.reduce((one, other) => (other.path.length >= one.path.length ? other : one), new Misfit('is invalid'))
}
