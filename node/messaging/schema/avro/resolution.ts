/**
 * Decides whether a reader's Avro type can read every value of a writer's type. The verdicts are those of Apache Avro's
 * `SchemaCompatibility`. Pulsar asks Avro's `SchemaValidator` instead, which overlooks the names of records and missing
 * symbols. `test/differential/avro` compares both dialects with the Java library.
 */
import { limits } from '../../../base/limits.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { type Budget, type Dialect, placeOf } from '../compiled.ts'
import { type AvroRecord, type AvroType, defaultOf, nameOf } from './types.ts'

/** For each type of a reader, the other types that it can read. */
const promotions: Readonly<Record<string, readonly string[]>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  bytes: ['string'],
  string: ['bytes'],
}

/** A problem as the path below a type, and the rest of the sentence. */
type Problem = readonly [path: string, text: string]

export function avroProblems(reader: AvroType, writer: AvroType, budget: Budget, dialect: Dialect): string[] {
  return new Resolution(budget, dialect).of(reader, writer).map(([path, text]) => `${placeOf(path)} ${text}`)
}

class Resolution {
  readonly #budget: Budget
  readonly #dialect: Dialect
  readonly #known = new Map<AvroType, Map<AvroType, readonly Problem[]>>()

  constructor(budget: Budget, dialect: Dialect) {
    this.#budget = budget
    this.#dialect = dialect
  }

  of(reader: AvroType, writer: AvroType): readonly Problem[] {
    this.#budget.spend(10)
    const byWriter = getOrAdd(this.#known, reader, () => new Map<AvroType, readonly Problem[]>())
    const known = byWriter.get(writer)
    if (known !== undefined) return known
    // A recursive type meets this pair again, and takes it for compatible meanwhile.
    byWriter.set(writer, [])
    const problems = this.#compare(reader, writer).slice(0, limits.schemaReasonsMax)
    byWriter.set(writer, problems)
    return problems
  }

  #compare(reader: AvroType, writer: AvroType): readonly Problem[] {
    if (writer.typeName === 'union:wrapped') return writer.types.flatMap((branch) => this.of(reader, branch))
    const mismatch = (): Problem[] => [['', `is written as ${nameOf(writer)} but read as ${nameOf(reader)}`]]
    if (reader.typeName === 'union:wrapped') {
      const namesake = reader.types.find((branch) => nameOf(branch) === nameOf(writer))
      // Pulsar does not look for another branch if one has the writer's name.
      if (namesake !== undefined && this.#dialect === 'pulsar') return this.of(namesake, writer)
      // Pulsar finds an enum or a fixed type in a union only by its full name.
      const needsName = this.#dialect === 'pulsar' && (writer.typeName === 'enum' || writer.typeName === 'fixed')
      const branches = needsName
        ? reader.types.filter((each) => 'aliases' in each && isNamed(each, writer))
        : reader.types
      if (branches.some((branch) => this.of(branch, writer).length === 0)) return []
      return namesake === undefined ? mismatch() : this.of(namesake, writer)
    }
    if ('fields' in reader && 'fields' in writer)
      return this.#dialect === 'pulsar' || isSameName(reader, writer) ? this.#fields(reader, writer) : mismatch()
    if (reader.typeName === 'array' && writer.typeName === 'array')
      return below('[]', this.of(reader.itemsType, writer.itemsType))
    if (reader.typeName === 'map' && writer.typeName === 'map')
      return below('.*', this.of(reader.valuesType, writer.valuesType))
    if (reader.typeName === 'fixed' && writer.typeName === 'fixed') {
      if (!isSameName(reader, writer)) return mismatch()
      return reader.size === writer.size ? [] : [['', `is written with ${writer.size} bytes, not ${reader.size}`]]
    }
    if (reader.typeName === 'enum' && writer.typeName === 'enum') {
      if (!isSameName(reader, writer)) return mismatch()
      if (reader.default !== undefined || this.#dialect === 'pulsar') return []
      this.#budget.spend(reader.symbols.length + writer.symbols.length)
      const known = new Set(reader.symbols)
      const missing = writer.symbols.filter((symbol) => !known.has(symbol)).slice(0, 20)
      return missing.length === 0 ? [] : [['', `can be ${missing.join(', ')}, which the reader lacks`]]
    }
    const isReadable = reader.typeName === writer.typeName || promotions[reader.typeName]?.includes(writer.typeName)
    return isReadable ? [] : mismatch()
  }

  #fields(reader: AvroRecord, writer: AvroRecord): Problem[] {
    this.#budget.spend(reader.fields.length + writer.fields.length)
    const written = new Map(writer.fields.map((field) => [field.name, field]))
    const hasAliases = this.#dialect === 'standard' || isNamed(reader, writer)
    return reader.fields.flatMap((field): readonly Problem[] => {
      const path = `.${field.name}`
      const names = new Set([field.name, ...(hasAliases ? field.aliases : [])])
      const [found, other] = [...names].flatMap((name) => written.get(name) ?? [])
      if (other !== undefined) return [[path, `matches both ${found?.name} and ${other.name} of the writer`]]
      if (found !== undefined) return below(path, this.of(field.type, found.type))
      return defaultOf(field) === undefined ? [[path, 'is not written, and has no default']] : []
    })
  }
}

function below(step: string, problems: readonly Problem[]): Problem[] {
  return problems.map(([path, text]) => [step + path, text])
}

function isNamed(reader: Pick<AvroRecord, 'name' | 'aliases'>, writer: Pick<AvroRecord, 'name'>): boolean {
  return reader.name === writer.name || reader.aliases.includes(writer.name)
}

/** The namespace does not count, except in an alias. */
function isSameName(reader: Pick<AvroRecord, 'name' | 'aliases'>, writer: Pick<AvroRecord, 'name'>): boolean {
  return reader.name.split('.').at(-1) === writer.name.split('.').at(-1) || reader.aliases.includes(writer.name)
}
