/** The values of AMQP 1.0's type system. A value keeps its exact type, because JMS and selectors depend on it. */

export type Value =
  | null
  | boolean
  | string
  | { readonly type: 'symbol'; readonly value: string }
  | { readonly type: SmallNumber; readonly value: number }
  | { readonly type: 'ulong' | 'long' | 'timestamp'; readonly value: bigint }
  | { readonly type: 'binary' | 'uuid' | 'decimal'; readonly value: Uint8Array }
  | { readonly type: 'list'; readonly value: readonly Value[] }
  | { readonly type: 'map'; readonly value: readonly Entry[] }
  /** `encoded` is the whole array, which is written back unchanged. */
  | { readonly type: 'array'; readonly value: readonly Value[]; readonly encoded: Uint8Array }
  | { readonly type: 'described'; readonly value: Value; readonly descriptor: Descriptor }

/** The value of a `char` is its code point. */
export type SmallNumber = 'ubyte' | 'ushort' | 'uint' | 'byte' | 'short' | 'int' | 'float' | 'double' | 'char'
export type Entry = readonly [key: Value, value: Value]
/** A code or a symbolic name. All known codes are below 2^53. */
export type Descriptor = number | string

export const symbol = (value: string): Value => ({ type: 'symbol', value })
export const described = (descriptor: Descriptor, value: Value): Value => ({ type: 'described', descriptor, value })

/** Returns a map whose keys are symbols. Entries without a value are left out. */
export function symbolMap(entries: Readonly<Record<string, Value | undefined>>): Value {
  const value: Entry[] = []
  for (const [name, each] of Object.entries(entries)) if (each !== undefined) value.push([symbol(name), each])
  return { type: 'map', value }
}

export function isTyped(value: Value | undefined): value is Extract<Value, object> {
  return typeof value === 'object' && value !== null
}

/** Returns the text of a string or a symbol. */
export function textIn(value: Value | undefined): string | undefined {
  return typeof value === 'string' ? value : isTyped(value) && value.type === 'symbol' ? value.value : undefined
}

/** Returns a number of any type. */
export function numberIn(value: Value | undefined): number | undefined {
  const inner = isTyped(value) ? value.value : undefined
  return typeof inner === 'number' || typeof inner === 'bigint' ? Number(inner) : undefined
}

/** Returns the entries of a map whose keys are strings or symbols. Any other value has no entries. */
export function entriesIn(map: Value | undefined): Map<string, Value> {
  const entries = new Map<string, Value>()
  for (const [key, value] of isTyped(map) && map.type === 'map' ? map.value : []) {
    const name = textIn(key)
    if (name !== undefined) entries.set(name, value)
  }
  return entries
}
