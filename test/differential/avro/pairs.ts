/** Generates pairs of Avro schemas. One schema of a pair is the other after a few changes that developers make. */
import { hash } from 'node:crypto'
import { AvroSchema } from '../../../node/messaging/schema/avro/avro.ts'
import { Budget } from '../../../node/messaging/schema/compiled.ts'

export type Pair = readonly [reader: string, writer: string]
type Type = string | Type[] | Complex
interface Complex {
  type: string
  name?: string
  aliases?: string[]
  fields?: Field[]
  symbols?: string[]
  default?: string | undefined
  size?: number
  items?: Type
  values?: Type
  logicalType?: string
}
interface Field {
  name: string
  type: Type
  aliases?: string[]
  hasDefault: boolean
}

const primitives = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']

class Generator {
  #state: number
  #names = 0

  constructor(seed: number) {
    this.#state = seed
  }

  below(count: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#state / 2 ** 32) * count)
  }

  record(depth: number): Complex {
    const name = this.#name()
    const fields = Array.from({ length: 1 + this.below(3) }, () => this.#field(depth))
    // `$self` becomes the record's name, which a later change may replace.
    if (this.below(8) === 0) fields.push({ name: 'next', type: ['null', '$self'], hasDefault: true })
    return { type: 'record', name, fields }
  }

  /** Returns a copy with one change. */
  changed(type: Type): Type {
    const choice = this.below(12)
    if (Array.isArray(type)) return this.#changedUnion(type, choice)
    if (choice === 0) return unionOf(['null', type])
    if (typeof type === 'string' || type.logicalType) return choice < 9 ? this.#primitive() : this.#type(1)
    if (type.items) return { ...type, items: this.changed(type.items) }
    if (type.values) return { ...type, values: this.changed(type.values) }
    if (choice === 1) return { ...type, name: this.#name(), aliases: this.below(2) ? [String(type.name)] : [] }
    if (choice === 2) return { ...type, name: `other.${type.name?.split('.').at(-1)}` }
    if (type.fields) return { ...type, fields: this.#changedFields(type.fields) }
    if (type.symbols === undefined) return { ...type, size: 1 + this.below(3) }
    const symbols = ['A', ...['B', 'C', 'D'].filter(() => this.below(2))]
    return { ...type, symbols, default: this.below(3) ? undefined : 'A' }
  }

  #changedUnion(branches: Type[], choice: number): Type {
    const at = this.below(branches.length)
    const branch = branches[at] as Type
    if (branch === '$self' || choice < 2) return unionOf([...branches, this.#type(1)])
    if (choice < 4) return branch
    if (choice < 6 && branches.length > 1 && !branches.includes('$self')) return branches.toSpliced(at, 1)
    return branches.includes('$self') ? branches : unionOf(branches.with(at, this.changed(branch)).toReversed())
  }

  #changedFields(fields: Field[]): Field[] {
    const [at, choice] = [this.below(fields.length), this.below(10)]
    const field = fields[at]
    if (field === undefined || choice < 2) return [...fields, this.#field(1)]
    if (choice === 2) return fields.toSpliced(at, 1).reverse()
    if (choice > 3) return fields.with(at, { ...field, type: this.changed(field.type) })
    return fields.with(at, { ...field, name: `f${this.#names++}`, aliases: this.below(3) ? [field.name] : [] })
  }

  #type(depth: number): Type {
    const choice = this.below(depth > 0 ? 11 : 6)
    if (choice < 3) return this.#primitive()
    if (choice === 3) return { type: 'enum', name: this.#name(), symbols: ['A', 'B', 'C'] }
    if (choice === 4) return { type: 'fixed', name: this.#name(), size: 2 }
    if (choice === 5) return this.below(2) ? { type: 'long', logicalType: 'timestamp-millis' } : 'int'
    if (choice === 6) return { type: 'array', items: this.#type(depth - 1) }
    if (choice === 7) return { type: 'map', values: this.#type(depth - 1) }
    if (choice === 8) return this.record(depth - 1)
    return unionOf(Array.from({ length: 2 + this.below(2) }, () => this.#type(depth - 1)))
  }

  #field(depth: number): Field {
    return { name: `f${this.#names++}`, type: this.#type(depth), hasDefault: this.below(2) === 0 }
  }

  #primitive(): string {
    return primitives[this.below(primitives.length)] as string
  }

  #name(): string {
    return `shop.T${this.#names++}`
  }
}

/** A union may not contain a union, or two branches of one kind. */
function unionOf(types: Type[]): Type[] {
  const kindOf = (type: Type) => (typeof type === 'string' ? type : ((type as Complex).name ?? (type as Complex).type))
  return [...new Map(types.flat().map((type) => [kindOf(type), type])).values()]
}

function defaultOf(type: Type): unknown {
  if (Array.isArray(type)) return defaultOf(type[0] as Type)
  const { type: kind, fields = [], size = 0 } = typeof type === 'string' ? ({ type } as Complex) : type
  if (kind === 'record') return Object.fromEntries(fields.map((field) => [field.name, defaultOf(field.type)]))
  const others = { null: null, boolean: true, bytes: '', string: '', enum: 'A', fixed: 'x'.repeat(size) }
  return (
    new Map<string, unknown>(Object.entries({ ...others, array: [], map: {} })).get(kind) ??
    (kind === 'null' ? null : 1)
  )
}

function schemaOf(type: Type, self = ''): unknown {
  if (typeof type === 'string') return type === '$self' ? self : type
  if (Array.isArray(type)) return type.map((branch) => schemaOf(branch, self))
  const fields = type.fields?.map(({ hasDefault, ...field }) => ({
    ...field,
    type: schemaOf(field.type, type.name),
    default: hasDefault ? defaultOf(field.type) : undefined,
  }))
  return { ...type, fields, items: type.items && schemaOf(type.items), values: type.values && schemaOf(type.values) }
}

export function pairsOf(seed: number, count: number): Pair[] {
  const generator = new Generator(seed)
  return Array.from({ length: count }, (): Pair => {
    const before = generator.record(2)
    let after: Type = before
    for (let left = 1 + generator.below(3); left > 0; left--) after = generator.changed(after)
    const [one, other] = [JSON.stringify(schemaOf(before)), JSON.stringify(schemaOf(after))]
    return generator.below(2) ? [one, other] : [other, one]
  })
}

export function digestOf(pairs: readonly Pair[]): string {
  return hash('sha256', JSON.stringify(pairs))
}

/** Returns `y` or `n` for the standard dialect, and then for Pulsar's. */
export function verdictsOf([reader, writer]: Pair): string {
  const [read, written] = [new AvroSchema(reader), new AvroSchema(writer)]
  return (['standard', 'pulsar'] as const)
    .map((dialect) => (read.problemsReading(written, new Budget(), dialect).length === 0 ? 'y' : 'n'))
    .join('')
}
