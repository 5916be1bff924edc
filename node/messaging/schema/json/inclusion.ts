/**
 * Decides whether a reader's JSON Schema accepts every value that a writer's schema accepts. That question has no
 * practical general answer, so these rules are cautious: a keyword without a rule must be equal in both schemas.
 */
import { limits } from '../../../base/limits.ts'
import { type Budget, isObject, type JsonObject, placeOf, sortedJson } from '../compiled.ts'

export interface JsonDocument {
  readonly root: unknown
  /** The referenced schemas, by the names of the references. */
  readonly others: ReadonlyMap<string, unknown>
}

/** A subschema, and the document in which its references are resolved. */
interface Part {
  readonly schema: unknown
  readonly document: JsonDocument
}

const lowerBounds = ['minimum', 'exclusiveMinimum', 'minLength', 'minItems', 'minProperties']
const upperBounds = ['maximum', 'exclusiveMaximum', 'maxLength', 'maxItems', 'maxProperties']
const mustBeEqual = `pattern uniqueItems not if then else contains minContains maxContains propertyNames dependencies
  dependentRequired dependentSchemas patternProperties unevaluatedProperties unevaluatedItems $dynamicRef
  $recursiveRef`.split(/\s+/)
const allTypes = ['null', 'boolean', 'object', 'array', 'number', 'string']

export function jsonProblems(reader: JsonDocument, writer: JsonDocument, budget: Budget): string[] {
  const whole = (document: JsonDocument) => ({ schema: document.root, document })
  return new Inclusion(budget).of(whole(reader), whole(writer), '')
}

class Inclusion {
  readonly #budget: Budget
  /** The pairs that are being compared. A recursive schema meets them again. */
  readonly #open: (readonly [unknown, unknown])[] = []

  constructor(budget: Budget) {
    this.#budget = budget
  }

  of(reader: Part, writer: Part, path: string): string[] {
    this.#budget.spend(50 + this.#open.length, this.#open.length)
    if (reader.schema === true || reader.schema === undefined || writer.schema === false) return []
    if (reader.schema === false) return [`${placeOf(path)} can be written, but the reader does not allow it`]
    if (this.#open.some(([one, other]) => one === reader.schema && other === writer.schema)) return []
    this.#open.push([reader.schema, writer.schema])
    const problems = this.#compare(reader, writer, path)
    this.#open.pop()
    return problems.slice(0, limits.schemaReasonsMax)
  }

  #compare(reader: Part, writer: Part, path: string): string[] {
    const [read, written] = [keywordsOf(reader), keywordsOf(writer)]
    const fewest = (all: string[][]) => all.reduce((one, other) => (other.length < one.length ? other : one))
    // A writer's value satisfies all of these parts, so it is enough if the reader includes one of them.
    const narrower = conjunctsOf(writer).map((part) => this.of(reader, part, path))
    const ways = alternativesOf(writer)
    if (ways.length > 0) narrower.push(ways.flatMap((way) => this.of(reader, way, path)))
    if (narrower.some(({ length }) => length === 0)) return []
    const choices = alternativesOf(reader).map((way) => this.of(way, writer, path))
    const problems = [
      ...conjunctsOf(reader).flatMap((part) => this.of(part, writer, path)),
      ...(choices.length > 0 ? fewest(choices) : []),
      ...this.#keywordProblems(read, written).map((text) => `${placeOf(path)} ${text}`),
      ...(typesOf(written).includes('object') ? this.#propertyProblems(reader, writer, path) : []),
      ...(typesOf(written).includes('array') ? this.#itemProblems(reader, writer, path) : []),
    ]
    if (typeof read.$ref === 'string' && targetOf(reader) === undefined && read.$ref !== written.$ref)
      problems.push(`${placeOf(path)} refers to ${read.$ref}, which cannot be compared`)
    return problems.length > 0 && narrower.length > 0 && written.type === undefined ? fewest(narrower) : problems
  }

  #keywordProblems(read: JsonObject, written: JsonObject): string[] {
    const textOf = (value: unknown) => {
      const text = sortedJson(value)
      this.#budget.spend(text.length)
      return text
    }
    const [types, accepted] = [typesOf(written), typesOf(read)]
    const lost = types.filter(
      (type) => !accepted.includes(type) && (type !== 'integer' || !accepted.includes('number')),
    )
    if (lost.length > 0) return [`is written as ${lost.join(' or ')} but read as ${accepted.join(' or ')}`]
    const problems: string[] = []
    const [values, allowed] = [valuesOf(written)?.map(textOf), valuesOf(read)?.map(textOf)]
    const known = new Set(allowed)
    const missing = allowed && (values?.filter((value) => !known.has(value)) ?? ['any value'])
    if (missing?.length) problems.push(`can be ${missing.slice(0, 20).join(', ')}, which the reader does not allow`)
    for (const [keyword, value] of Object.entries(read)) {
      if (!appliesTo(keyword, types)) continue
      const other = written[keyword]
      const isNumber = typeof value === 'number'
      const isStricter =
        (isNumber && lowerBounds.includes(keyword) && !(Number(other) >= value)) ||
        (isNumber && upperBounds.includes(keyword) && !(Number(other) <= value)) ||
        (isNumber && keyword === 'multipleOf' && Number(other) % value !== 0) ||
        (mustBeEqual.includes(keyword) &&
          !(keyword === 'uniqueItems' && value === false) &&
          textOf(value) !== textOf(other))
      if (isStricter) problems.push(`has a stricter or different \`${keyword}\` in the reader`)
    }
    return problems
  }

  #propertyProblems(reader: Part, writer: Part, path: string): string[] {
    const [read, written] = [keywordsOf(reader), keywordsOf(writer)]
    const [declared, sent] = [objectOf(read.properties), objectOf(written.properties)]
    const isSent = new Set(listOf(written.required))
    this.#budget.spend(isSent.size + listOf(read.required).length)
    const problems = listOf(read.required)
      .filter((name) => !isSent.has(name) && !Object.hasOwn(objectOf(declared[String(name)]), 'default'))
      .map((name) => `${placeOf(`${path}.${name}`)} is required by the reader, but may not be written`)
    const partOf = (part: Part, name: string | undefined): Part => {
      const { properties, additionalProperties, patternProperties } = keywordsOf(part)
      if (name !== undefined && Object.hasOwn(objectOf(properties), name))
        return { ...part, schema: objectOf(properties)[name] }
      // The writer may have allowed this name through a pattern.
      const isUnknown = part === writer && patternProperties && (name !== undefined || !read.patternProperties)
      return { ...part, schema: isUnknown ? true : additionalProperties }
    }
    for (const name of new Set([...Object.keys(declared), ...Object.keys(sent)])) {
      const other = partOf(writer, name)
      const found = this.of(partOf(reader, name), other, `${path}.${name}`)
      const isOpen = found.length > 0 && (other.schema ?? true) === true && !Object.hasOwn(sent, name)
      const text = 'is new in the reader, but the writer allows any value there: set `additionalProperties` to false'
      problems.push(...(isOpen ? [`${placeOf(`${path}.${name}`)} ${text}`] : found))
    }
    return [...problems, ...this.of(partOf(reader, undefined), partOf(writer, undefined), `${path}.*`)]
  }

  #itemProblems(reader: Part, writer: Part, path: string): string[] {
    const itemsOf = (part: Part) => {
      const { items, prefixItems, additionalItems } = keywordsOf(part)
      const first = listOf(prefixItems ?? items)
      const others = Array.isArray(items) ? additionalItems : items
      return { count: first.length, at: (at: number): Part => ({ ...part, schema: first[at] ?? others }) }
    }
    const [read, written] = [itemsOf(reader), itemsOf(writer)]
    const count = Math.max(read.count, written.count)
    return Array.from({ length: count + 1 }, (_, at) =>
      this.of(read.at(at), written.at(at), `${path}[${at < count ? at : ''}]`),
    ).flat()
  }
}

const objectOf = (value: unknown): JsonObject => (isObject(value) ? value : {})
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
const keywordsOf = ({ schema }: Part): JsonObject => objectOf(schema)

function valuesOf(schema: JsonObject): unknown[] | undefined {
  return 'const' in schema ? [schema.const] : Array.isArray(schema.enum) ? schema.enum : undefined
}

function typesOf(schema: JsonObject): string[] {
  if (schema.type !== undefined) return [schema.type].flat().map(String)
  const typeOf = (value: unknown) => (value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value)
  return [...new Set(valuesOf(schema)?.map(typeOf) ?? allTypes)]
}

/** Whether a keyword constrains any value of these types. */
function appliesTo(keyword: string, types: readonly string[]): boolean {
  if (/imum$|^multipleOf$/.test(keyword)) return types.includes('number') || types.includes('integer')
  if (/Length$|^pattern$/.test(keyword)) return types.includes('string')
  if (/Items$|ontains$/.test(keyword)) return types.includes('array')
  return !/ropert|^dependen/.test(keyword) || types.includes('object')
}

function alternativesOf(part: Part): Part[] {
  const { anyOf, oneOf } = keywordsOf(part)
  return listOf(anyOf ?? oneOf).map((schema) => ({ ...part, schema }))
}

function conjunctsOf(part: Part): Part[] {
  const { allOf, anyOf, oneOf } = keywordsOf(part)
  const parts = [...listOf(allOf), ...(anyOf && oneOf ? [{ oneOf }] : [])].map((schema) => ({ ...part, schema }))
  const target = targetOf(part)
  return target === undefined ? parts : [target, ...parts]
}

function targetOf(part: Part): Part | undefined {
  const { $ref } = keywordsOf(part)
  if (typeof $ref !== 'string') return undefined
  const [address = '', pointer = ''] = $ref.split('#')
  if (pointer !== '' && !pointer.startsWith('/')) return undefined
  const { root: own, others } = part.document
  const byId = [own, ...others.values()].find((each) => objectOf(each).$id === address)
  const root = address === '' ? own : (others.get(address) ?? byId)
  const schema = decodeURIComponent(pointer)
    .split('/')
    .slice(1)
    .reduce((found: unknown, key) => Object(found)[key.replaceAll('~1', '/').replaceAll('~0', '~')], root)
  return schema === undefined ? undefined : { schema, document: { root, others } }
}
