/**
 * Some protocols allow larger headers than a record can hold. In that case, the largest headers are appended to the
 * body in the record's value. Every gateway moves them back to the headers when it delivers the message.
 */
import { z } from 'zod'
import { limits } from '../limits.ts'
import type { Headers } from '../types.ts'
import { jsonOf } from '../wire/json.ts'
import { bodyBytesHeader } from './headers.ts'

/** Leaves room for the headers that the queue and dead-lettering add. */
const headerBytesMax = limits.headerBytesMax - 4_096
const texts = z.record(z.string(), z.string())

export interface Content {
  value: Uint8Array
  headers: Headers
}

export function packContent(content: Content): Content {
  const { value, headers } = content
  const sizes = Object.entries(headers).map(([name, text]) => ({ name, bytes: Buffer.byteLength(name + text) }))
  let bytes = sizes.reduce((sum, size) => sum + size.bytes, 0)
  if (bytes <= headerBytesMax) return content
  const moved = new Set<string>()
  for (const size of sizes.sort((a, b) => b.bytes - a.bytes)) {
    if (bytes <= headerBytesMax) break
    moved.add(size.name)
    bytes -= size.bytes
  }
  const partOf = (isMoved: boolean) =>
    Object.fromEntries(Object.entries(headers).filter(([name]) => moved.has(name) === isMoved))
  return {
    value: Buffer.concat([value, Buffer.from(JSON.stringify(partOf(true)))]),
    headers: { ...partOf(false), [bodyBytesHeader]: String(value.length) },
  }
}

/**
 * Reverses `packContent`. Returns the record unchanged if no headers follow the body, which happens when an application
 * has copied the `bodyBytesHeader` header to a record with a different value.
 */
export function unpackContent(content: Content): Content {
  const bodyBytes = content.headers[bodyBytesHeader]
  if (bodyBytes === undefined) return content
  const { value, headers } = content
  const moved = jsonOf(value.subarray(Number(bodyBytes)), texts)
  return moved === undefined
    ? content
    : { value: value.subarray(0, Number(bodyBytes)), headers: { ...moved, ...headers } }
}
