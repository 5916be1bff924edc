/** Converts records to plain objects. A record's fields are getters, so it would otherwise print as `{}`. */
import type { PlainMessage } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'

const fields = [
  ...['topic', 'value', 'key', 'headers', 'time', 'publisher', 'feed', 'seq', 'index', 'id', 'offset'],
  ...['attempt', 'fencingToken', 'receipt'],
]

export function jsonOf(record: object): PlainMessage<unknown> {
  const plain = plainOf(record, (name) => Reflect.get(record, name))
  if (plain.value instanceof Uint8Array) plain.value = { base64: buffer(plain.value).toString('base64') }
  return plain
}

/** Converts a record for `console.log`. If a field cannot be decoded, shows the error instead of throwing it. */
export function shownOf(record: object): object {
  return plainOf(record, (name) => {
    try {
      return Reflect.get(record, name)
    } catch (error) {
      return error
    }
  })
}

function plainOf(record: object, read: (name: string) => unknown): PlainMessage<unknown> {
  return Object.fromEntries(fields.filter((name) => name in record).map((name) => [name, read(name)])) as never
}
