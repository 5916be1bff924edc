/** Encodes and decodes record values. Rejects a value that would not survive a round trip, such as a lone surrogate. */
import { types } from 'node:util'
import { GrapevineError, optionError } from '../../base/errors.ts'
import type { CodecName } from '../../base/types.ts'
import { shown } from '../../base/wire/given.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import { jsonTextOf } from './json.ts'

export interface Codec {
  readonly name: CodecName
  encode(value: unknown): Uint8Array
  decode(bytes: Uint8Array): unknown
}

const encoder = new TextEncoder()
/** `ignoreBOM` keeps a leading byte order mark in the text. */
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

const codecs: Record<CodecName, Codec> = {
  json: {
    name: 'json',
    encode(value) {
      const text = attempt('json', 'the value cannot be written as JSON', () => jsonTextOf(value))
      if (text === undefined)
        throw failed('json', `${shown(value)} has no form in JSON: publish an object, text, number, boolean or null`)
      return encoder.encode(text)
    },
    decode: (bytes) =>
      attempt(
        'json',
        'the record is not JSON: open its topic with the codec it was published with, `text` or `bytes`',
        () => JSON.parse(decoder.decode(bytes)),
      ),
  },
  text: {
    name: 'text',
    encode(value) {
      if (typeof value !== 'string') throw failed('text', `the topic takes strings, this is ${shown(value)}`)
      if (!value.isWellFormed())
        throw failed('text', 'the string has half of a surrogate pair, which UTF-8 cannot carry')
      return encoder.encode(value)
    },
    decode: (bytes) => attempt('text', 'the record is not UTF-8', () => decoder.decode(bytes)),
  },
  bytes: {
    name: 'bytes',
    encode(value) {
      // Avoids `instanceof`, which fails for arrays from another realm, such as a test runner's sandbox.
      if (types.isUint8Array(value)) return value
      throw failed('bytes', `the topic takes a Uint8Array, this is ${shown(value)}${viewAdvice(value)}`)
    },
    decode: (bytes) => bytes,
  },
}

export function codecOf(name: CodecName = 'json'): Codec {
  if (Object.hasOwn(codecs, name)) return codecs[name]
  throw optionError('codec', `codec ${shown(name)} is none of json, text, bytes`)
}

function viewAdvice(value: unknown): string {
  if (types.isAnyArrayBuffer(value)) return ': give it `new Uint8Array(buffer)`'
  if (ArrayBuffer.isView(value)) return ': give it `new Uint8Array(view.buffer, view.byteOffset, view.byteLength)`'
  return ''
}

function attempt<T>(codec: CodecName, what: string, act: () => T): T {
  try {
    return act()
  } catch (error) {
    throw failed(codec, `${what}: ${reasonOf(error)}`, error)
  }
}

function failed(codec: CodecName, message: string, cause?: unknown): GrapevineError<'CodecFailed'> {
  return new GrapevineError('CodecFailed', message, { codec }, cause)
}
