/** Adds to the records that name a schema the JSON that the schema makes of their values. */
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
    return typeof value === 'string' ? { ...record, decoded: value } : record
  })
}

/**
 * `node/base/wire/schema.ts` defines both marks. The peer cuts long values, and a part of a value must not be decoded.
 */
function namesSchema(record: Stored): boolean {
  const { value, encoding, headers } = record
  const isMarked =
    'grapevine-schema-version' in headers || (encoding === 'text' ? value.startsWith('\0') : /^A[A-P]/.test(value))
  return isMarked && rawOf(record).length === record.bytes
}

export function rawOf({ value, encoding }: Omit<ShownValue, 'bytes'>): Uint8Array<ArrayBuffer> {
  if (encoding === 'text') return new TextEncoder().encode(value)
  return Uint8Array.from(atob(value), (char) => char.charCodeAt(0))
}

export function base64Of(shown: Omit<ShownValue, 'bytes'>): string {
  if (shown.encoding === 'base64') return shown.value
  return btoa(Array.from(rawOf(shown), (byte) => String.fromCharCode(byte)).join(''))
}
