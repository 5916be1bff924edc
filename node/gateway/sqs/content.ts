/**
 * The body and the attributes of a message in a record. Attributes are headers, so that every program sees them. SQS
 * allows larger attributes than a record has room for: the largest then follow the body in the record's value.
 */
import { limits } from '../../limits.ts'
import type { Headers } from '../../types.ts'
import { isObject } from './input.ts'

/** The length of the body in bytes. The rest of the value is a JSON object with more headers. */
const bodyBytesHeader = 'grapevine-sqs-body-bytes'
/** Leaves room for the headers that the queue and a dead letter add. */
const headerBytesMax = limits.headerBytesMax - 4_096

export interface Content {
  value: Uint8Array
  headers: Headers
}

export function packContent(body: string, headers: Headers): Content {
  const sizes = Object.entries(headers).map(([name, value]) => ({ name, bytes: Buffer.byteLength(name + value) }))
  let bytes = sizes.reduce((sum, size) => sum + size.bytes, 0)
  if (bytes <= headerBytesMax) return { value: Buffer.from(body), headers }
  const moved = new Set<string>()
  for (const size of sizes.sort((a, b) => b.bytes - a.bytes)) {
    if (bytes <= headerBytesMax) break
    moved.add(size.name)
    bytes -= size.bytes
  }
  const partOf = (isMoved: boolean) =>
    Object.fromEntries(Object.entries(headers).filter(([name]) => moved.has(name) === isMoved))
  return {
    value: Buffer.from(body + JSON.stringify(partOf(true))),
    headers: { ...partOf(false), [bodyBytesHeader]: String(Buffer.byteLength(body)) },
  }
}

/** Leaves a record as it is if another program has copied the header to a value of its own. */
export function unpackContent(value: Uint8Array, headers: Headers): Content {
  const bodyBytes = headers[bodyBytesHeader]
  const moved = bodyBytes === undefined ? undefined : headersIn(value.subarray(Number(bodyBytes)))
  if (moved === undefined) return { value, headers }
  return { value: value.subarray(0, Number(bodyBytes)), headers: { ...moved, ...headers } }
}

function headersIn(bytes: Uint8Array): Headers | undefined {
  try {
    const headers: unknown = JSON.parse(Buffer.from(bytes).toString())
    const areTexts = isObject(headers) && Object.values(headers).every((value) => typeof value === 'string')
    return areTexts ? (headers as Headers) : undefined
  } catch {
    return undefined
  }
}
