/** The keywords of JSON Schema that judge a value without a subschema. */
import { type Budget, isObject, type JsonObject, Misfit, sortedJson } from '../compiled.ts'
import type { Part } from './documents.ts'
import { isAmong, isMultiple, listOf, objectOf, typeOf } from './keywords.ts'

export type Assertion = (value: unknown, run: { readonly budget: Budget }) => Misfit | undefined

/** Returns undefined for a value of another type. */
type Measure = (value: unknown, budget: Budget) => number | undefined

const magnitude: Measure = (value) => (typeof value === 'number' ? value : undefined)
const items: Measure = (value) => (Array.isArray(value) ? value.length : undefined)
const members: Measure = (value, budget) => (isObject(value) ? keysOf(value, budget).length : undefined)
const characters: Measure = (value, budget) => {
  if (typeof value !== 'string') return undefined
  budget.spend(value.length >> 5)
  const pairs = value.match(/[\ud800-\udbff][\udc00-\udfff]/g)?.length ?? 0
  budget.spend(pairs)
  return value.length - pairs
}

const bounds: Record<string, [Measure, (size: number, bound: number) => boolean, string]> = {
  minimum: [magnitude, (size, bound) => size >= bound, 'must be >= #'],
  maximum: [magnitude, (size, bound) => size <= bound, 'must be <= #'],
  exclusiveMinimum: [magnitude, (size, bound) => size > bound, 'must be > #'],
  exclusiveMaximum: [magnitude, (size, bound) => size < bound, 'must be < #'],
  multipleOf: [magnitude, isMultiple, 'must be a multiple of #'],
  minLength: [characters, (size, bound) => size >= bound, 'must have at least # characters'],
  maxLength: [characters, (size, bound) => size <= bound, 'must have at most # characters'],
  minItems: [items, (size, bound) => size >= bound, 'must have at least # items'],
  maxItems: [items, (size, bound) => size <= bound, 'must have at most # items'],
  minProperties: [members, (size, bound) => size >= bound, 'must have at least # properties'],
  maxProperties: [members, (size, bound) => size <= bound, 'must have at most # properties'],
}

/** `budget` pays for compiling patterns. Throws if a pattern is not supported. */
export function assertionsOf({ keywords, resource }: Part, budget: Budget): Assertion[] {
  const all: Assertion[] = []
  const add = (reason: string, holds: (value: unknown, budget: Budget) => boolean) =>
    all.push((value, run) => (holds(value, run.budget) ? undefined : new Misfit(reason)))
  const { type, pattern, required, dependentRequired } = keywords
  if (Array.isArray(type)) add(`must be ${type.join(' or ')}`, (value) => isAmong(typeOf(value), type))
  for (const values of [keywords.enum, 'const' in keywords && [keywords.const]].filter(Array.isArray)) {
    const texts = new Set(values.map(sortedJson))
    add(`must be one of ${[...texts].join(', ').slice(0, 200)}`, (value, left) => texts.has(textOf(value, left)))
  }
  for (const [keyword, [measure, holds, reason]] of Object.entries(bounds)) {
    const bound = keywords[keyword]
    if (typeof bound !== 'number') continue
    add(reason.replace('#', String(bound)), (value, left) => {
      const size = measure(value, left)
      left.spend(keyword === 'multipleOf' ? 20 : 0)
      return size === undefined || holds(size, bound)
    })
  }
  if (typeof pattern === 'string') {
    const compiled = resource.documents.patternOf(pattern)
    budget.spend(10 * compiled.states)
    add(`must match pattern "${pattern}"`, (value, left) => typeof value !== 'string' || compiled.matches(value, left))
  }
  if (keywords.uniqueItems === true)
    add(
      'must not have duplicate items',
      (value, left) => !Array.isArray(value) || new Set(value.map((each) => textOf(each, left))).size === value.length,
    )
  if (required !== undefined) all.push(requiring(required))
  for (const [name, names] of Object.entries(objectOf(dependentRequired))) all.push(requiring(names, name))
  return all
}

function requiring(list: unknown, trigger?: string): Assertion {
  const names = listOf(list).map(String)
  return (value, { budget }) => {
    if (!isObject(value) || (trigger !== undefined && !Object.hasOwn(value, trigger))) return undefined
    budget.spend(names.length)
    const missing = names.find((name) => !Object.hasOwn(value, name))
    return missing === undefined ? undefined : new Misfit('is missing').at(missing)
  }
}

function textOf(value: unknown, budget: Budget): string {
  const text = sortedJson(value)
  budget.spend(1 + (text.length >> (typeof value === 'object' ? 0 : 5)))
  return text
}

export function keysOf(value: JsonObject, budget: Budget): string[] {
  const keys = Object.keys(value)
  budget.spend(keys.length)
  return keys
}
