import { isUtf8 } from 'node:buffer'
import type { LogRecord, PlainMessage } from '../../node/index.ts'

export function jsonLine(message: PlainMessage<Uint8Array>, more: object = {}, value = message.value): string {
  const { topic, id, publisher, feed, seq, index, offset, time, key, headers } = message
  const place = { topic, id, publisher, feed, seq, index, offset, time }
  const meta = JSON.stringify({ ...place, key: key ?? null, headers, ...more })
  return `${meta.slice(0, -1)},"value":${jsonValue(value)}}\n`
}

export function logJsonLine(record: LogRecord<Uint8Array>, more: object = {}, value = record.value): string {
  const { partition, offset, time, key, headers } = record
  const meta = JSON.stringify({ partition, offset, time, key: key ?? null, headers, ...more })
  return `${meta.slice(0, -1)},"value":${jsonValue(value)}}\n`
}

/**
 * Returns the value as JSON. Valid JSON is copied as text, so long numbers keep their digits. Other text becomes a
 * string, and binary data becomes `{"base64": …}`.
 */
export function jsonValue(value: Uint8Array): string {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  if (!isUtf8(bytes)) return JSON.stringify({ base64: bytes.toString('base64') })
  const text = bytes.toString()
  try {
    JSON.parse(text)
    // Valid JSON has line breaks only between tokens, so replacing them does not change the value.
    return text.replace(/[\r\n]+/g, ' ')
  } catch {
    // The text is not JSON.
    return JSON.stringify(text)
  }
}
