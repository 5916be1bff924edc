/** Presents a message's attributes or JSON body to filter policies. Each level of a body is read once, on first use. */
import { jsonOf } from '../../base/wire/json.ts'
import { isObject } from '../sqs/input.ts'
import type { MessageAttributes } from '../sqs/message-attributes.ts'

type Entry = readonly [key: string, value: unknown]

/** What a key holds. The items of an array, at any depth, count as several values of the key. */
interface Field {
  readonly values: readonly unknown[]
  readonly objects: readonly Fields[]
}

export class Fields {
  readonly #entries: readonly Entry[]
  /** In a body, the key `a.b` means the same as the key `b` inside `a`. */
  readonly #splitsKeys: boolean
  #byKey: Map<string, Field> | undefined

  constructor(entries: readonly Entry[], splitsKeys: boolean) {
    this.#entries = entries
    this.#splitsKeys = splitsKeys
  }

  get(key: string): Field {
    this.#byKey ??= this.#read()
    return this.#byKey.get(key) ?? { values: [], objects: [] }
  }

  #read(): Map<string, Field> {
    const headOf = ([key]: Entry) => (this.#splitsKeys ? (key.split('.', 1)[0] as string) : key)
    const groups = Map.groupBy(this.#entries, headOf)
    return new Map(Array.from(groups, ([head, entries]) => [head, fieldOf(head, entries)]))
  }
}

function fieldOf(head: string, entries: readonly Entry[]): Field {
  const dotted = entries
    .filter(([key]) => key !== head)
    .map(([key, value]): Entry => [key.slice(head.length + 1), value])
  const pending = entries.filter(([key]) => key === head).map(([, value]) => value)
  const [values, objects]: [unknown[], Entry[][]] = [[], []]
  // A loop instead of recursion, because the sender chooses the depth.
  for (const item of pending) {
    if (Array.isArray(item)) for (const inner of item) pending.push(inner)
    else if (isObject(item)) objects.push(Object.entries(item))
    else values.push(item)
  }
  if (dotted.length > 0) objects.push(objects.length === 1 ? dotted.concat(objects.pop() ?? []) : dotted)
  return { values, objects: objects.map((each) => new Fields(each, true)) }
}

/** Returns undefined if the body is not a JSON object. No policy matches such a body. */
export function bodyFields(body: string): Fields | undefined {
  const value = jsonOf(body)
  return isObject(value) ? new Fields(Object.entries(value), true) : undefined
}

/** As at Amazon, policies do not see binary attributes, and no policy matches a message without any attribute. */
export function attributeFields(attributes: MessageAttributes): Fields | undefined {
  if (Object.keys(attributes).length === 0) return undefined
  const entries = Object.entries(attributes).flatMap(([name, { DataType, StringValue }]): Entry[] => {
    if (StringValue === undefined) return []
    if (DataType.startsWith('Number')) return [[name, Number(StringValue)]]
    return [[name, DataType === 'String.Array' ? (jsonOf(StringValue) ?? StringValue) : StringValue]]
  })
  return new Fields(entries, false)
}
