/** Finds the keywords without subschemas by which a reader's JSON Schema refuses values of a writer. */
import { type Budget, type JsonObject, sortedJson } from '../compiled.ts'
import { isAmong, isMultiple, listOf, objectOf, typeOf } from './keywords.ts'

const allTypes = ['null', 'boolean', 'object', 'array', 'number', 'string']

/** Whether the writer's keywords imply the reader's keyword, which has the given value. */
type Rule = (value: never, written: JsonObject) => boolean

const atLeast =
  (keyword: string): Rule =>
  (bound: number, written) =>
    Number(written[keyword] ?? 0) >= bound
const atMost =
  (keyword: string): Rule =>
  (bound: number, written) =>
    Number(written[keyword]) <= bound

const numberRules: Record<string, Rule> = {
  minimum: (bound: number, { minimum, exclusiveMinimum }) =>
    Number(minimum) >= bound || Number(exclusiveMinimum) >= bound,
  maximum: (bound: number, { maximum, exclusiveMaximum }) =>
    Number(maximum) <= bound || Number(exclusiveMaximum) <= bound,
  exclusiveMinimum: (bound: number, { minimum, exclusiveMinimum }) =>
    Number(minimum) > bound || Number(exclusiveMinimum) >= bound,
  exclusiveMaximum: (bound: number, { maximum, exclusiveMaximum }) =>
    Number(maximum) < bound || Number(exclusiveMaximum) <= bound,
  multipleOf: (factor: number, written) =>
    isMultiple(Number(written.multipleOf), factor) || (!typesOf(written).includes('number') && isMultiple(1, factor)),
}

const rulesByType: Record<string, Record<string, Rule>> = {
  number: numberRules,
  integer: numberRules,
  string: {
    minLength: atLeast('minLength'),
    maxLength: atMost('maxLength'),
    pattern: (pattern: string, written) => pattern === written.pattern,
  },
  array: {
    minItems: atLeast('minItems'),
    maxItems: atMost('maxItems'),
    uniqueItems: (isUnique: boolean, written) => !isUnique || written.uniqueItems === true,
  },
  object: {
    minProperties: atLeast('minProperties'),
    maxProperties: atMost('maxProperties'),
    dependentRequired: (needs: JsonObject, { dependentRequired }) =>
      Object.entries(needs).every(([name, names]) => {
        const sent = new Set(listOf(objectOf(dependentRequired)[name]))
        return listOf(names).every((each) => sent.has(each))
      }),
  },
}

/** Returns each problem as the end of a sentence. */
export function narrowingsOf(read: JsonObject, written: JsonObject, budget: Budget): string[] {
  const textOf = (value: unknown) => {
    const text = sortedJson(value)
    budget.spend(text.length)
    return text
  }
  const [types, accepted] = [typesOf(written), listOf(read.type ?? allTypes)]
  const lost = types.filter((type) => !isAmong(type, accepted))
  if (lost.length > 0) return [`is written as ${lost.join(' or ')} but read as ${accepted.join(' or ')}`]
  const problems = new Set<string>()
  const [values, allowed] = [valuesOf(written)?.map(textOf), valuesOf(read)?.map(textOf)]
  const known = new Set(allowed)
  const missing = allowed && (values?.filter((value) => !known.has(value)) ?? ['any value'])
  if (missing?.length) problems.add(`can be ${missing.slice(0, 20).join(', ')}, which the reader does not allow`)
  for (const [keyword, isImplied] of types.flatMap((type) => Object.entries(rulesByType[type] ?? {}))) {
    if (!(keyword in read) || textOf(read[keyword]) === textOf(written[keyword])) continue
    if (!isImplied(read[keyword] as never, written)) problems.add(stricter(keyword))
  }
  return [...problems]
}

export function stricter(keyword: string): string {
  return `has a stricter or different \`${keyword}\` in the reader`
}

export function typesOf(keywords: JsonObject): string[] {
  return [...new Set((keywords.type as string[] | undefined) ?? valuesOf(keywords)?.map(typeOf) ?? allTypes)]
}

function valuesOf(keywords: JsonObject): unknown[] | undefined {
  return 'const' in keywords ? [keywords.const] : Array.isArray(keywords.enum) ? keywords.enum : undefined
}
