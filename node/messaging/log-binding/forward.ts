/** Sends the records of a log to a queue or an exchange, as one member of the binding's consumer group. */
import { limits } from '../../base/limits.ts'
import { ownPrefix } from '../../base/message/headers.ts'
import { packContent } from '../../base/message/overflow.ts'
import { isExpected, sendErrors, type Tasks } from '../../base/tasks.ts'
import type { LogGroup, LogGroupRecord } from '../../base/types.ts'
import { keyBytesOf } from '../log/state/block-part.ts'
import type { Letter } from '../queue/intake.ts'
import { printOf } from '../routing/entries.ts'

export interface ForwardOptions {
  readonly tasks: Tasks
  /** The name of the log, without its namespace. */
  log: string
  group: LogGroup<Uint8Array>
  signal: AbortSignal
  /** Resolves when the destination has stored the message. */
  send(letter: Letter): Promise<unknown>
}

/** Resolves when `signal` aborts. Rejects if the group fails. */
export async function forward(options: ForwardOptions): Promise<void> {
  const { group, signal } = options
  // If the record cannot be settled, its lease expires and the group delivers the record again.
  for await (const record of group.consume({ concurrency: limits.logBindingInFlightMax, signal }))
    forwardOne(options, record).catch(options.tasks.reporting('forward a record', sendErrors))
}

async function forwardOne({ log, send, tasks }: ForwardOptions, record: LogGroupRecord<Uint8Array>): Promise<void> {
  try {
    await send(letterOf(log, record))
  } catch (error) {
    if (isExpected(error, ['RecordTooLarge', 'InvalidOption', 'SchemaViolation'])) return record.reject()
    tasks.report('forward a record', error, sendErrors)
    return record.nack({ delayMs: limits.logBindingRetryMs })
  }
  await record.ack()
}

function letterOf(log: string, { value, key, headers, partition, offset, time }: LogGroupRecord<Uint8Array>): Letter {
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
