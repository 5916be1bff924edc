/** Translates the keywords of each draft of JSON Schema to those of 2020-12, so that other files know one draft. */
import { isObject, type JsonObject } from '../compiled.ts'

export type Draft = 4 | 6 | 7 | 2019 | 2020

const words = (text: string) => text.split(/\s+/)

/** The keywords whose value is a subschema or a list of subschemas. */
export const applicators = words(`allOf anyOf oneOf not if then else items prefixItems additionalItems contains
  additionalProperties propertyNames unevaluatedItems unevaluatedProperties`)
/** The keywords whose value maps names to subschemas. */
export const maps = words('properties patternProperties dependentSchemas dependencies definitions $defs')

/** The keywords that constrain values, by the draft that introduced them. */
const introduced: Record<Draft, string[]> = {
  4: words(`$ref type enum multipleOf minimum maximum exclusiveMinimum exclusiveMaximum minLength maxLength pattern items
    additionalItems minItems maxItems uniqueItems properties patternProperties additionalProperties required
    minProperties maxProperties allOf anyOf oneOf not`),
  6: words('const contains propertyNames'),
  7: words('if then else'),
  2019: words('dependentRequired dependentSchemas minContains maxContains unevaluatedItems unevaluatedProperties'),
  2020: words('prefixItems $dynamicRef'),
}
const since = new Map(Object.entries(introduced).flatMap(([draft, all]) => all.map((each) => [each, Number(draft)])))

export const objectOf = (value: unknown): JsonObject => (isObject(value) ? value : {})
export const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])

/** Returns undefined if `$schema` names no known draft. */
export function draftOf(schema: unknown): Draft | undefined {
  const [, early, late] = /draft-0([467])|(2019-09|2020-12)/.exec(String(objectOf(schema).$schema)) ?? []
  return (Number.parseInt(early ?? late ?? '', 10) || undefined) as Draft | undefined
}

/** Returns only the keywords that constrain values. `additionalItems` remains only where it has no effect. */
export function translated(schema: JsonObject, draft: Draft): JsonObject {
  if (draft <= 7 && typeof schema.$ref === 'string') return { $ref: schema.$ref }
  const keywords = Object.fromEntries(Object.entries(schema).filter(([name]) => (since.get(name) ?? 9999) <= draft))
  if (draft === 2019 && schema.$recursiveRef !== undefined) keywords.$dynamicRef = schema.$recursiveRef
  // OpenAPI's `nullable` is in no draft, but schemas that were written for Ajv rely on it.
  if (schema.type !== undefined) keywords.type = [schema.type, schema.nullable === true ? 'null' : []].flat()
  if (Array.isArray(schema.items)) {
    Object.assign(keywords, { prefixItems: schema.items, items: schema.additionalItems })
    keywords.additionalItems = undefined
  }
  // In draft 4, these are flags that change the meaning of the bound.
  if (typeof schema.exclusiveMinimum === 'boolean')
    keywords.exclusiveMinimum = schema.exclusiveMinimum ? schema.minimum : undefined
  if (typeof schema.exclusiveMaximum === 'boolean')
    keywords.exclusiveMaximum = schema.exclusiveMaximum ? schema.maximum : undefined
  const dependencies = Object.entries(objectOf(schema.dependencies))
  for (const name of ['dependentRequired', 'dependentSchemas']) {
    const some = dependencies.filter(([, each]) => Array.isArray(each) === (name === 'dependentRequired'))
    if (some.length > 0) keywords[name] = { ...Object.fromEntries(some), ...objectOf(keywords[name]) }
  }
  return Object.fromEntries(Object.entries(keywords).filter(([, value]) => value !== undefined))
}

export function typeOf(value: unknown): string {
  if (Number.isInteger(value)) return 'integer'
  return value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value
}

export function isAmong(type: string, types: readonly unknown[]): boolean {
  return types.includes(type) || (type === 'integer' && types.includes('number'))
}

/** Compares the decimal digits, because 19.99 / 0.01 is not a whole number in floating point. */
export function isMultiple(value: number, factor: number): boolean {
  if (Number.isSafeInteger(value) && Number.isSafeInteger(factor)) return value % factor === 0
  if (!Number.isFinite(value) || !Number.isFinite(factor)) return false
  const [[digits, power], [unit, unitPower]] = [decimalOf(value), decimalOf(factor)]
  const least = Math.min(power, unitPower)
  return (digits * 10n ** BigInt(power - least)) % (unit * 10n ** BigInt(unitPower - least)) === 0n
}

function decimalOf(value: number): [digits: bigint, power: number] {
  const [mantissa = '', exponent] = value.toExponential().split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  return [BigInt(whole + fraction), Number(exponent) - fraction.length]
}
