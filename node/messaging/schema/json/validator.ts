/**
 * Checks values against a JSON Schema. Every subschema and every member of a value is charged to a budget, because a
 * small schema could otherwise keep the peer busy for years.
 * Ajv is not used, because it has no budget and misjudges `$dynamicRef` and `unevaluated*`.
 */
import { Budget, isObject, Misfit } from '../compiled.ts'
import { assertionsOf, keysOf } from './assertions.ts'
import { below, type Part, type Resource } from './documents.ts'
import { listOf, objectOf } from './keywords.ts'

interface Run {
  readonly budget: Budget
  /** The resources that have been entered, with the outermost first. `$dynamicRef` searches them. */
  readonly scope: Resource[]
}

/** The properties or items that have been evaluated. They are collected only below an `unevaluated` keyword. */
type Seen = Set<string | number> | undefined
type Check = (value: unknown, run: Run, seen?: Seen) => Misfit | undefined

const forbidden: Check = () => new Misfit('is not in the schema')
const allowed: Check = () => undefined

export class Validator {
  readonly #root: Check
  readonly #checks = new Map<unknown, Check>()
  /** Subschemas are compiled from this list, so that a long chain of references needs no stack. */
  readonly #pending: [Part, Check[]][] = []
  readonly #budget = new Budget()

  /** Throws if a reference or a pattern is invalid. */
  constructor(root: Part) {
    this.#root = this.#checkOf(root)
    const anchors = new Set<string>()
    while (this.#pending.length > 0) {
      for (const [part, checks] of this.#pending.splice(0)) this.#compile(part, checks, anchors)
      for (const name of anchors) this.#addAnchored(root, name)
    }
  }

  /** Throws `TooComplex`, or `RangeError` if references form a loop. */
  misfitOf(value: unknown, budget: Budget): Misfit | undefined {
    return this.#root(value, { budget, scope: [] })
  }

  #addAnchored({ resource }: Part, name: string): void {
    this.#budget.spend(this.#checks.size)
    for (const part of resource.documents.anchored(name)) this.#checkOf(part)
  }

  #checkOf(part: Part): Check {
    const { schema, resource, keywords } = part
    if (typeof schema === 'boolean') return schema ? allowed : forbidden
    const known = this.#checks.get(schema)
    if (known !== undefined) return known
    const checks: Check[] = []
    const collects = 'unevaluatedProperties' in keywords || 'unevaluatedItems' in keywords
    const check: Check = (value, run, outer) => {
      run.budget.spend(2 + checks.length)
      const isEntered = run.scope.at(-1) !== resource
      if (isEntered) run.scope.push(resource)
      const seen = collects ? new Set<string | number>() : outer
      let misfit: Misfit | undefined
      for (let at = 0; at < checks.length && misfit === undefined; at++) misfit = checks[at]?.(value, run, seen)
      if (isEntered) run.scope.pop()
      if (collects) merge(seen, outer, run)
      return misfit
    }
    this.#checks.set(schema, check)
    this.#pending.push([part, checks])
    return check
  }

  #compile(part: Part, checks: Check[], anchors: Set<string>): void {
    const { keywords, resource } = part
    const of = (schema: unknown) => this.#checkOf(below(part, schema))
    const has = (...names: string[]) => names.some((name) => name in keywords)
    for (const each of assertionsOf(part, this.#budget)) checks.push(each)
    if (has('$ref')) checks.push(this.#checkOf(resource.documents.targetOf(String(keywords.$ref), resource)))
    if (has('$dynamicRef')) checks.push(this.#dynamic(part, anchors))
    for (const each of listOf(keywords.allOf)) checks.push(of(each))
    if (has('anyOf')) checks.push(choice(listOf(keywords.anyOf).map(of), 'any'))
    if (has('oneOf')) checks.push(choice(listOf(keywords.oneOf).map(of), 'one'))
    if (has('not')) checks.push(negation(of(keywords.not)))
    if (has('if')) checks.push(condition(of(keywords.if), of(keywords.then), of(keywords.else)))
    for (const [name, schema] of Object.entries(objectOf(keywords.dependentSchemas)))
      checks.push(dependent(name, of(schema)))
    if (has('propertyNames')) checks.push(names(of(keywords.propertyNames)))
    if (has('properties', 'patternProperties', 'additionalProperties')) checks.push(this.#properties(part))
    if (has('prefixItems', 'items'))
      checks.push(items(listOf(keywords.prefixItems).map(of), has('items') ? of(keywords.items) : undefined))
    if (has('contains')) checks.push(contains(of(keywords.contains), part))
    if (has('unevaluatedProperties')) checks.push(unevaluated(of(keywords.unevaluatedProperties), isObject))
    if (has('unevaluatedItems')) checks.push(unevaluated(of(keywords.unevaluatedItems), Array.isArray))
  }

  #dynamic({ keywords, resource }: Part, anchors: Set<string>): Check {
    const { target, anchor } = resource.documents.dynamicTargetOf(String(keywords.$dynamicRef), resource)
    const first = this.#checkOf(target)
    if (anchor === undefined) return first
    anchors.add(anchor)
    return (value, run, seen) => {
      run.budget.spend(run.scope.length)
      const outermost = run.scope.find(({ dynamicAnchors }) => dynamicAnchors.has(anchor))
      return (this.#checks.get(outermost?.dynamicAnchors.get(anchor)) ?? first)(value, run, seen)
    }
  }

  #properties(part: Part): Check {
    const { properties, patternProperties, additionalProperties } = part.keywords
    const of = (schema: unknown) => this.#checkOf(below(part, schema))
    const named = new Map(Object.entries(objectOf(properties)).map(([name, schema]) => [name, of(schema)]))
    const patterns = Object.entries(objectOf(patternProperties)).map(([text, schema]) => {
      const pattern = part.resource.documents.patternOf(text)
      this.#budget.spend(10 * pattern.states)
      return { pattern, check: of(schema) }
    })
    const others = additionalProperties === undefined ? undefined : of(additionalProperties)
    return (value, run, seen) => {
      if (!isObject(value)) return undefined
      for (const name of keysOf(value, run.budget)) {
        let last = named.get(name)
        let misfit = last?.(value[name], run)
        for (const { pattern, check } of patterns) {
          if (misfit !== undefined || !pattern.matches(name, run.budget)) continue
          last = check
          misfit = check(value[name], run)
        }
        if (last === undefined) misfit = others?.(value[name], run)
        if (misfit !== undefined) return misfit.at(name)
        if ((last ?? others) !== undefined) seen?.add(name)
      }
      return undefined
    }
  }
}

function merge(from: Seen, into: Seen, { budget }: Run): void {
  if (from === undefined || into === undefined) return
  budget.spend(from.size)
  for (const key of from) into.add(key)
}

/** Runs a subschema that may fail without harm. Only a subschema that fits counts as having evaluated anything. */
function attempt(check: Check, value: unknown, run: Run, seen: Seen): Misfit | undefined {
  const own: Seen = seen && new Set()
  run.budget.spend(2)
  const misfit = check(value, run, own)
  if (misfit === undefined) merge(own, seen, run)
  return misfit
}

/** Reports the deepest misfit of the alternatives, because it is the most specific one. */
function choice(ways: readonly Check[], needed: 'any' | 'one'): Check {
  return (value, run, seen) => {
    let deepest: Misfit | undefined
    let fitting = 0
    for (const way of ways) {
      const misfit = attempt(way, value, run, seen)
      if (misfit === undefined) fitting++
      else if (misfit.path.length > (deepest?.path.length ?? 0)) deepest = misfit
      if (fitting > 0 && needed === 'any' && seen === undefined) break
    }
    if (fitting === 0) return deepest ?? new Misfit(`must match a schema in ${needed}Of`)
    return fitting > 1 && needed === 'one' ? new Misfit('must match only one schema in oneOf') : undefined
  }
}

function negation(check: Check): Check {
  return (value, run) => (check(value, run) ? undefined : new Misfit('must not match the schema in `not`'))
}

function condition(test: Check, then: Check, otherwise: Check): Check {
  return (value, run, seen) => (attempt(test, value, run, seen) ? otherwise : then)(value, run, seen)
}

function dependent(name: string, check: Check): Check {
  return (value, run, seen) => (isObject(value) && Object.hasOwn(value, name) ? check(value, run, seen) : undefined)
}

function names(check: Check): Check {
  return (value, run) => {
    const wrong = isObject(value) ? keysOf(value, run.budget).find((name) => check(name, run)) : undefined
    return wrong === undefined ? undefined : new Misfit('has a name that the schema does not allow').at(wrong)
  }
}

function items(first: readonly Check[], others: Check | undefined): Check {
  return (value, run, seen) => {
    if (!Array.isArray(value)) return undefined
    const count = others === undefined ? Math.min(first.length, value.length) : value.length
    run.budget.spend(count)
    for (let at = 0; at < count; at++) {
      const misfit = (first[at] ?? others)?.(value[at], run)
      if (misfit !== undefined) return misfit.at(at)
      seen?.add(at)
    }
    return undefined
  }
}

function contains(check: Check, { keywords, resource }: Part): Check {
  const [min, max] = [Number(keywords.minContains ?? 1), Number(keywords.maxContains ?? Number.POSITIVE_INFINITY)]
  return (value, run, seen) => {
    if (!Array.isArray(value)) return undefined
    run.budget.spend(value.length)
    let count = 0
    for (const [at, item] of value.entries()) {
      if (check(item, run) !== undefined) continue
      count++
      if (resource.draft === 2020) seen?.add(at)
    }
    if (count < min) return new Misfit(`must contain at least ${min} matching items`)
    return count > max ? new Misfit(`must contain at most ${max} matching items`) : undefined
  }
}

function unevaluated(check: Check, applies: (value: unknown) => boolean): Check {
  return (value, run, seen) => {
    if (!applies(value)) return undefined
    for (const [key, member] of Array.isArray(value) ? value.entries() : Object.entries(objectOf(value))) {
      run.budget.spend(2)
      const misfit = seen?.has(key) ? undefined : check(member, run)
      if (misfit !== undefined) return misfit.at(key)
      seen?.add(key)
    }
    return undefined
  }
}
