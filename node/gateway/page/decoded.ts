/** Replaces the values of records that name a schema with the JSON that the schema makes of them. */
import { useEffect, useState } from 'preact/hooks'
import type { ShownValue } from '../http/scan.ts'
import { post } from './api.ts'
import { splitName } from './stored-name.ts'

interface Stored extends ShownValue {
  id: string
  headers: Record<string, string>
}

/** Returns the records unchanged until the peer has answered, and also if the peer cannot decode them. */
export function useDecoded<R extends Stored>(source: string, records: R[]): R[] {
  const [texts, setTexts] = useState<ReadonlyMap<string, string | null | undefined>>(new Map())
  const keyOf = ({ id }: Stored) => `${source} ${id}`
  const wanted = records.filter((record) => namesSchema(record) && !texts.has(keyOf(record)))
  // biome-ignore lint/correctness/useExhaustiveDependencies: the keys cover all inputs
  useEffect(() => {
    if (wanted.length === 0) return
    const encoded = wanted.map((record) => ({ value: base64Of(record), headers: record.headers }))
    post<(string | null)[]>('/v1/schema/decode', { ...splitName(source), records: encoded }).then(
      (found) =>
        setTexts((known) => new Map([...known, ...wanted.map((each, at) => [keyOf(each), found[at]] as const)])),
      // The values are then shown undecoded.
      () => undefined,
    )
  }, [wanted.map(keyOf).join()])
  return records.map((record) => {
    const value = texts.get(keyOf(record))
    return typeof value === 'string' ? { ...record, value, encoding: 'text', isDecoded: true } : record
  })
}

/**
 * `node/base/wire/schema.ts` defines both marks. The peer cuts long values, and a part of a value must not be decoded.
 */
function namesSchema(record: Stored): boolean {
  const { value, encoding, headers } = record
  const isMarked =
    'grapevine-schema-version' in headers || (encoding === 'text' ? value.startsWith('\0') : /^A[A-P]/.test(value))
  return isMarked && atob(base64Of(record)).length === record.bytes
}

function base64Of({ value, encoding }: Stored): string {
  if (encoding === 'base64') return value
  return btoa(Array.from(new TextEncoder().encode(value), (byte) => String.fromCharCode(byte)).join(''))
}
