/** Converts a record of a log to the message that a bound queue or exchange receives. */
import { ownPrefix } from '../../base/message/headers.ts'
import { packContent } from '../../base/message/overflow.ts'
import type { LogRecord } from '../../base/types.ts'
import { keyBytesOf } from '../log/state/block-part.ts'
import type { Letter } from '../queue/intake.ts'
import { printOf } from '../routing/entries.ts'

/** `log` is the name of the log, without its namespace. */
export function letterOf(log: string, { value, key, headers, partition, offset, time }: LogRecord<Uint8Array>): Letter {
  // A producer must not be able to set the headers that control delivery, or the headers that describe the record.
  const own = Object.entries(headers).filter(([name]) => !name.startsWith(ownPrefix) && !name.startsWith('x-log-key'))
  const place = { 'x-log': log, 'x-log-partition': String(partition), 'x-log-offset': String(offset) }
  const all = { ...Object.fromEntries(own), ...place, 'x-log-time': String(time), ...keyHeaderOf(key) }
  return { ...packContent({ value, headers: all }), key: messageGroupOf(key, partition) }
}

/** Binary keys, such as Kafka's numbers and Avro records, are encoded because SQS and AMQP headers must be text. */
function keyHeaderOf(key: string | undefined): Record<string, string> {
  if (key === undefined) return {}
  const isText = !/[\p{Cc}\p{Cs}]/u.test(key)
  return isText ? { 'x-log-key': key } : { 'x-log-key-base64': keyBytesOf(key).toString('base64') }
}

/** Keeps the records of a key in order in a FIFO queue. Records without a key keep the order of their partition. */
function messageGroupOf(key: string | undefined, partition: number): string {
  if (key === undefined) return `partition-${partition}`
  return /^[!-~]{1,128}$/.test(key) ? key : printOf(keyBytesOf(key).toString('latin1'))
}
