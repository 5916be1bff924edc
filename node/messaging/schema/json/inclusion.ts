/**
 * Decides whether a reader's JSON Schema accepts every value that a writer's schema accepts. That question has no
 * practical general answer, so these rules are cautious. As at Confluent, there are two exceptions: a reader's
 * `oneOf` counts as `anyOf`, and a required property with a default may be missing.
 */
import { limits } from '../../../base/limits.ts'
import { type Budget, placeOf } from '../compiled.ts'
import { below, type Part } from './documents.ts'
import { listOf, objectOf } from './keywords.ts'
import { narrowingsOf, stricter, typesOf } from './narrowing.ts'
import {
  branchesOf,
  closureOf,
  conditionals,
  conjunctsOf,
  dynamicTargetsOf,
  isSame,
  partsAt,
  partsIn,
  type Slot,
} from './structure.ts'

export function jsonProblems(reader: Part, writer: Part, budget: Budget): string[] {
  return new Inclusion(budget).of(reader, writer, '')
}

const fewest = (all: string[][]) => all.reduce((one, other) => (other.length < one.length ? other : one))
const keysIn = (parts: Part[], keyword: string) => [
  ...new Set(parts.flatMap(({ keywords }) => Object.keys(objectOf(keywords[keyword])))),
]

class Inclusion {
  readonly #budget: Budget
  /** The pairs that are being compared. A recursive schema meets them again. */
  readonly #open: (readonly [unknown, unknown])[] = []

  constructor(budget: Budget) {
    this.#budget = budget
  }

  of(reader: Part, writer: Part, path: string): string[] {
    this.#budget.spend(50 + this.#open.length)
    if (reader.schema === true || writer.schema === false) return []
    if (reader.schema === false) return [`${placeOf(path)} can be written, but the reader does not allow it`]
    if (this.#open.some(([one, other]) => one === reader.schema && other === writer.schema)) return []
    if (isSame(reader, writer, this.#budget)) return []
    this.#open.push([reader.schema, writer.schema])
    const problems = this.#compare(reader, writer, path)
    this.#open.pop()
    return problems.slice(0, limits.schemaReasonsMax)
  }

  #compare(reader: Part, writer: Part, path: string): string[] {
    const choicesOf = (part: Part, keywords = ['anyOf', 'oneOf']) =>
      keywords.filter((keyword) => keyword in part.keywords).map((keyword) => partsIn(part, keyword))
    // A writer's value satisfies all of these parts, so it is enough if the reader includes one of them.
    const narrower = [
      ...conjunctsOf(writer).map((part) => this.of(reader, part, path)),
      ...choicesOf(writer).map((ways) => ways.flatMap((way) => this.of(reader, way, path))),
    ]
    if (narrower.some(({ length }) => length === 0)) return []
    const types = typesOf(writer.keywords)
    const texts = [
      ...narrowingsOf(reader.keywords, writer.keywords, this.#budget),
      ...this.#stricterApplicators(reader, writer, types).map(stricter),
    ]
    const changed = ['anyOf', 'oneOf'].filter((keyword) => !isSame(reader, writer, this.#budget, [keyword]))
    const problems = [
      ...conjunctsOf(reader).flatMap((part) => this.of(part, writer, path)),
      ...choicesOf(reader, changed).flatMap((ways) => fewest(ways.map((way) => this.of(way, writer, path)))),
      ...texts.map((text) => `${placeOf(path)} ${text}`),
      ...(types.includes('object') ? this.#propertyProblems(reader, writer, path) : []),
      ...(types.includes('array') ? this.#itemProblems(reader, writer, path) : []),
    ]
    return problems.length > 0 && narrower.length > 0 && !writer.keywords.type ? fewest(narrower) : problems
  }

  /** Returns the reader's keywords that are compared only with the same keyword of the writer, and are stricter. */
  #stricterApplicators(reader: Part, writer: Part, types: readonly string[]): string[] {
    const [read, written] = [reader.keywords, writer.keywords]
    const includes = (one: Part, other: Part) => this.of(one, other, '').length === 0
    const widens = (keyword: string) => includes(below(reader, read[keyword]), below(writer, written[keyword]))
    const narrows = (keyword: string) => includes(below(writer, written[keyword]), below(reader, read[keyword]))
    const isKept = (keyword: string) => isSame(reader, writer, this.#budget, [keyword])
    const [isObject, isArray] = [types.includes('object'), types.includes('array')]
    const rules: Record<string, () => boolean> = {
      $dynamicRef: () => dynamicTargetsOf(reader).length === 1 || isKept('$dynamicRef'),
      not: () => 'not' in written && narrows('not'),
      if: () => !('then' in read || 'else' in read) || (isKept('if') && widens('then') && widens('else')),
      propertyNames: () => !isObject || widens('propertyNames'),
      dependentSchemas: () =>
        !isObject ||
        Object.entries(objectOf(read.dependentSchemas)).every(([name, schema]) =>
          includes(below(reader, schema), below(writer, objectOf(written.dependentSchemas)[name])),
        ),
      // Confluent compares this keyword even where it has no effect.
      additionalItems: () => !isArray || 'items' in read || widens('additionalItems'),
      contains: () => {
        const [min, sent] = [
          Number(read.minContains ?? 1),
          'contains' in written ? Number(written.minContains ?? 1) : 0,
        ]
        return !isArray || min === 0 || (sent >= min && widens('contains'))
      },
      maxContains: () =>
        !isArray ||
        !('contains' in read) ||
        ('contains' in written && Number(written.maxContains) <= Number(read.maxContains) && narrows('contains')),
    }
    return Object.keys(rules).filter((keyword) => keyword in read && !rules[keyword]?.())
  }

  #propertyProblems(reader: Part, writer: Part, path: string): string[] {
    const { required, properties } = reader.keywords
    const isSent = new Set(this.#always(writer).flatMap(({ keywords }) => listOf(keywords.required)))
    this.#budget.spend(isSent.size + listOf(required).length)
    const problems = listOf(required)
      .filter((name) => !isSent.has(name) && !Object.hasOwn(objectOf(objectOf(properties)[String(name)]), 'default'))
      .map((name) => `${placeOf(`${path}.${name}`)} is required by the reader, but may not be written`)
    const all = closureOf([reader, writer], branchesOf, this.#budget)
    const slots = [
      ...keysIn(all, 'properties'),
      ...[...keysIn(all, 'patternProperties'), undefined].map((pattern) => ({ pattern })),
    ]
    // A name can match a new pattern of the reader together with any pattern of the writer.
    const overlaps = Object.entries(objectOf(reader.keywords.patternProperties))
      .filter(([pattern]) => !Object.hasOwn(objectOf(writer.keywords.patternProperties), pattern))
      .flatMap(([, schema]) =>
        partsIn(writer, 'patternProperties').flatMap((sent) => this.of(below(reader, schema), sent, `${path}.*`)),
      )
    return [...problems, ...this.#slotProblems({ reader, writer, path }, slots, 'unevaluatedProperties'), ...overlaps]
  }

  #itemProblems(reader: Part, writer: Part, path: string): string[] {
    const all = closureOf([reader, writer], branchesOf, this.#budget)
    const listed = all.reduce((most, { keywords }) => Math.max(most, listOf(keywords.prefixItems).length), 0)
    const length = Math.min(listed + 1, Number(writer.keywords.maxItems ?? listed + 1))
    return this.#slotProblems(
      { reader, writer, path },
      Array.from({ length }, (_, at) => at),
      'unevaluatedItems',
    )
  }

  #slotProblems(
    { reader, writer, path }: { reader: Part; writer: Part; path: string },
    slots: Slot[],
    rest: string,
  ): string[] {
    const at = (parts: Part[], slot: Slot) => parts.flatMap((part) => partsAt(part, slot, this.#budget))
    const [read, written] = [this.#always(reader), this.#always(writer)]
    const leftBy = (part: Part, next: (part: Part) => Part[], isContainsShared = false) => {
      const inner = rest in part.keywords ? closureOf(next(part), branchesOf, this.#budget) : []
      const takesAny = (each: Part) => rest === 'unevaluatedItems' && 'contains' in each.keywords
      const isTaken =
        inner.some((each) => rest in each.keywords || takesAny(each)) || (takesAny(part) && !isContainsShared)
      return (slot: Slot) => (isTaken || at([part, ...inner], slot).length > 0 ? [] : partsIn(part, rest))
    }
    const left = written.filter(({ keywords }) => rest in keywords).map((part) => leftBy(part, branchesOf))
    // Conditions that both sides share leave the same members to the `unevaluated` keyword of both.
    const isShared = rest in reader.keywords && isSame(reader, writer, this.#budget, [...conditionals, 'contains'])
    const leftByBoth = isShared ? leftBy(writer, conjunctsOf, true) : () => []
    const isLeftInside = read.some((part) => part !== reader && rest in part.keywords)
    return slots.flatMap((slot) => {
      const sent = [...at(written, slot), ...left.flatMap((each) => each(slot))]
      const step =
        typeof slot === 'number'
          ? `[${slot === slots.length - 1 ? '' : slot}]`
          : typeof slot === 'string'
            ? `.${slot}`
            : '.*'
      const against = (needs: Part[], parts: Part[]) =>
        needs.flatMap((need) => this.#memberProblems(need, parts, path + step))
      const isEvaluated = isLeftInside || at(read, slot).length > 0
      return [
        ...against(at([reader], slot), sent),
        ...against(isEvaluated ? [] : partsIn(reader, rest), [...sent, ...leftByBoth(slot)]),
      ]
    })
  }

  /** A member of a written value satisfies all parts in `sent`. */
  #memberProblems(need: Part, sent: readonly Part[], path: string): string[] {
    if (sent.length > 0) return fewest(sent.map((part) => this.of(need, part, path)))
    const problems = this.of(need, below(need, true), path)
    if (problems.length === 0 || /[*\]]$/.test(path)) return problems
    return [
      `${placeOf(path)} is new in the reader, but the writer allows any value there: set \`additionalProperties\` to false`,
    ]
  }

  #always(part: Part): Part[] {
    return closureOf([part], conjunctsOf, this.#budget)
  }
}
