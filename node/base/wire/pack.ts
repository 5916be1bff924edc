/**
 * Packs the application's headers into one compressed header. This is needed when the headers that Grapevine adds would
 * push the total over `limits.headerBytesMax`. The value is the JSON array `[[name, value], …]`, compressed with
 * deflate-raw and encoded in base 85.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { limits } from '../limits.ts'
import type { Headers } from '../types.ts'

const packedName = 'grapevine-headers'
const traceNames = ['traceparent', 'tracestate', 'baggage']
/** Limits the size of the unpacked JSON. JSON escaping can turn one character into six. */
const jsonBytesMax = 8 * limits.headerBytesMax

export function givenHeaders(headers: Headers): Headers {
  return pick(headers, (name) => !isOwn(name) && !traceNames.includes(name))
}

export function packHeaders(headers: Headers): Headers {
  const entries = Object.entries(headers).filter(([name]) => !isOwn(name))
  const bytes = deflateRawSync(JSON.stringify(entries), { level: 9 })
  return { ...pick(headers, isOwn), [packedName]: textOf(bytes) }
}

/**
 * Reverses `packHeaders`. Headers that are not packed are returned unchanged, even if the application itself set a
 * header named `grapevine-headers`.
 */
export function unpackHeaders(headers: Headers): Headers {
  const packed = headers[packedName]
  if (packed === undefined) return headers
  try {
    const json = inflateRawSync(bytesOf(packed), { maxOutputLength: jsonBytesMax }).toString()
    const given: unknown = JSON.parse(json)
    if (!Array.isArray(given) || !given.every(isEntry)) return headers
    // Grapevine never packs its own headers, so a publisher has hidden any that are here.
    return { ...Object.fromEntries(given.filter(([name]) => !isOwn(name))), ...pick(headers, isOwn) }
  } catch {
    // Any publisher can set this header, so a value that cannot be unpacked is an ordinary header.
    return headers
  }
}

function isOwn(name: string): boolean {
  return name.startsWith('grapevine-') && name !== packedName
}

function isEntry(entry: unknown): entry is [string, string] {
  return Array.isArray(entry) && entry.length === 2 && entry.every((text) => typeof text === 'string')
}

function pick(headers: Headers, isWanted: (name: string) => boolean): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => isWanted(name)))
}

/** Encodes in base 85: each four bytes become five characters, with `(` as the digit zero. */
function textOf(bytes: Uint8Array): string {
  const padded = Buffer.alloc(Math.ceil(bytes.length / 4) * 4)
  padded.set(bytes)
  const text = Buffer.alloc((padded.length / 4) * 5)
  for (let from = 0, to = 0; from < padded.length; from += 4, to += 5) {
    let word = padded.readUInt32BE(from)
    for (let i = 4; i >= 0; i--, word = Math.floor(word / 85)) text[to + i] = 40 + (word % 85)
  }
  return text.toString('latin1')
}

/** Reverses `textOf`, and may throw on other text. The result may end in up to three zeros, which inflate ignores. */
function bytesOf(text: string): Uint8Array {
  const bytes = Buffer.alloc((text.length / 5) * 4)
  for (let from = 0, to = 0; from < text.length; from += 5, to += 4) {
    let word = 0
    for (let i = 0; i < 5; i++) word = word * 85 + text.charCodeAt(from + i) - 40
    bytes.writeUInt32BE(word, to)
  }
  return bytes
}
