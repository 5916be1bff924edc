/** Changes selected properties of an encoded message, and preserves all other properties byte for byte. */
import { ByteReader, ByteWriter } from './bytes.ts'
import { propertyFields, readField, writeField } from './codec.ts'
import { type FieldChanges, withFields } from './field-table.ts'

export interface PropertyChanges {
  /** Changes to fields of the headers table. The value undefined removes a field. */
  headers?: FieldChanges
  replyTo?: string
  /** Pass `expiration: undefined` to remove the message's `expiration` property. */
  expiration?: string | undefined
}

const noTable = Buffer.alloc(4)

export function changeProperties(exact: Buffer, changes: PropertyChanges): Buffer {
  const from = new ByteReader(exact)
  const flags = from.short()
  const to = new ByteWriter()
  to.short(0)
  let changed = 0
  for (const [at, [name, type]] of propertyFields.entries()) {
    const flag = 0x8000 >> at
    const start = from.at
    if ((flags & flag) !== 0) readField(from, type)
    const old = exact.subarray(start, from.at)
    if (!Object.hasOwn(changes, name)) to.raw(old)
    else if (name === 'headers')
      to.raw(withFields(new ByteReader(old.length > 0 ? old : noTable), changes.headers ?? {}))
    else if (changes[name as 'replyTo'] !== undefined) writeField(to, type, changes[name as 'replyTo'])
    else continue
    if ((flags & flag) !== 0 || Object.hasOwn(changes, name)) changed |= flag
  }
  const bytes = to.take()
  bytes.writeUInt16BE(changed)
  return bytes
}
