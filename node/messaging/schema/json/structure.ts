/** Tells which subschemas of a JSON Schema apply to a value and to its members. `inclusion.ts` compares these. */
import { type Budget, sortedJson } from '../compiled.ts'
import { below, type Part } from './documents.ts'
import { applicators, listOf, maps, objectOf } from './keywords.ts'

/**
 * Some members of a value: an item, a named property, or the unnamed properties that match a pattern. An undefined
 * pattern stands for the properties that match no pattern.
 */
export type Slot = number | string | { readonly pattern: string | undefined }

/** The keywords that decide for each value whether their subschemas count. */
export const conditionals = ['anyOf', 'oneOf', 'if', 'then', 'else', 'dependentSchemas']

export function partsIn(part: Part, keyword: string): Part[] {
  const value = part.keywords[keyword] ?? []
  return (maps.includes(keyword) ? Object.values(objectOf(value)) : [value].flat()).map((each) => below(part, each))
}

/** Returns the possible targets of a `$dynamicRef`. */
export function dynamicTargetsOf({ keywords: { $dynamicRef }, resource }: Part): Part[] {
  if ($dynamicRef === undefined) return []
  const { target, anchor } = resource.documents.dynamicTargetOf(String($dynamicRef), resource)
  return anchor === undefined ? [target] : resource.documents.anchored(anchor)
}

function targetsOf({ keywords: { $ref }, resource }: Part): Part[] {
  return $ref === undefined ? [] : [resource.documents.targetOf(String($ref), resource)]
}

/** Returns the subschemas that every value of `part` satisfies. */
export function conjunctsOf(part: Part): Part[] {
  const dynamic = dynamicTargetsOf(part)
  return [...targetsOf(part), ...(dynamic.length === 1 ? dynamic : []), ...partsIn(part, 'allOf')]
}

/** Returns the subschemas that a value of `part` may satisfy. */
export function branchesOf(part: Part): Part[] {
  return [...conjunctsOf(part), ...dynamicTargetsOf(part), ...conditionals.flatMap((each) => partsIn(part, each))]
}

/** Returns the parts together with all parts that `next` leads to. */
export function closureOf(parts: readonly Part[], next: (part: Part) => Part[], budget: Budget): Part[] {
  const all = new Set(parts)
  for (const part of all)
    for (const each of next(part)) {
      budget.spend(20)
      all.add(each)
    }
  return [...all]
}

/** Returns the subschemas that the part's own keywords apply to a slot, without the `unevaluated` keywords. */
export function partsAt(part: Part, slot: Slot, budget: Budget): Part[] {
  const { prefixItems, items, properties, patternProperties, additionalProperties } = part.keywords
  const partsOf = (schemas: unknown[]) => schemas.filter((each) => each !== undefined).map((each) => below(part, each))
  budget.spend(5)
  if (typeof slot === 'number') return partsOf([listOf(prefixItems)[slot] ?? items])
  const matches = (text: string) => {
    budget.spend(1)
    return typeof slot === 'string'
      ? part.resource.documents.patternOf(text).matches(slot, budget)
      : text === slot.pattern
  }
  const found = Object.entries(objectOf(patternProperties)).flatMap(([text, each]) => (matches(text) ? [each] : []))
  if (typeof slot === 'string' && Object.hasOwn(objectOf(properties), slot)) found.push(objectOf(properties)[slot])
  return partsOf(found.length > 0 ? found : [additionalProperties])
}

/** Whether two parts have the same keywords, or the same of the named keywords. References are followed. */
export function isSame(one: Part, other: Part, budget: Budget, only?: readonly string[]): boolean {
  const compared = new Map<unknown, Set<unknown>>()
  const areSame = (some: Part[], others: Part[]): boolean =>
    some.length === others.length && some.every((part, at) => same(part, others[at] as Part))
  const hasSame = (left: Part, right: Part, keyword: string): boolean => {
    if (keyword === '$ref') return areSame(targetsOf(left), targetsOf(right))
    if (keyword === '$dynamicRef') return areSame(dynamicTargetsOf(left), dynamicTargetsOf(right))
    const isMap = maps.includes(keyword)
    const [text, otherText] = [left, right].map(({ keywords: { [keyword]: value } }) =>
      applicators.includes(keyword) ? '' : sortedJson(isMap ? Object.keys(objectOf(value)) : value),
    ) as [string, string]
    budget.spend(20 + text.length + otherText.length)
    if (text !== otherText || keyword in left.keywords !== keyword in right.keywords) return false
    return !(isMap || applicators.includes(keyword)) || areSame(partsIn(left, keyword), partsIn(right, keyword))
  }
  const same = (left: Part, right: Part): boolean => {
    budget.spend(20)
    if ((left.schema === false) !== (right.schema === false)) return false
    const partners = compared.get(left.schema) ?? new Set()
    if (partners.has(right.schema)) return true
    compared.set(left.schema, partners.add(right.schema))
    return Object.keys({ ...left.keywords, ...right.keywords }).every((keyword) => hasSame(left, right, keyword))
  }
  return only === undefined ? same(one, other) : only.every((keyword) => hasSame(one, other, keyword))
}
