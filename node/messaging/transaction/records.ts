/** Validates and encodes the records of a transaction. */
import { types } from 'node:util'
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { AppendOptions, RawRecord } from '../../base/types.ts'
import { checkObject, checkOptions, checkTexts } from '../../base/validate.ts'
import { recordSize } from '../../base/wire/body.ts'
import { rawSizeOf } from '../../base/wire/raw-record.ts'
import type { Codec } from '../topic/codec.ts'

const rawOptions = z.strictObject({
  partition: z.int().min(0).optional().describe('takes the number of a partition, from 0'),
})
const appendOptions = rawOptions.extend({
  key: z.string().optional().describe('takes a string'),
  headers: z.custom<AppendOptions['headers']>().optional(),
})

/** The bytes are copied, because the application may reuse its array before the record is sent. */
const bytes = z
  .custom<Uint8Array>(types.isUint8Array)
  .transform((given): Uint8Array => new Uint8Array(given))
  .nullable()
/** Other fields are ignored, so that a record from `readRaw` can be appended as it is. */
const rawRecord = z.object({
  key: bytes.default(null).describe('takes a Uint8Array or null'),
  value: bytes.default(null).describe('takes a Uint8Array or null'),
  headers: z
    .array(z.tuple([z.string().refine((name) => name.isWellFormed()), bytes]))
    .max(limits.blockItemsMax / 2)
    .default([])
    .describe('takes pairs of a name and a Uint8Array or null'),
  time: z.int().min(-1).optional().describe('takes whole ms since 1970'),
})

export interface Encoded {
  readonly record: RawRecord
  readonly bytes: number
  readonly partition: number | undefined
}

/** Throws `InvalidOption`, `CodecFailed` or `RecordTooLarge`. */
export function encodeValue(codec: Codec, given: unknown, options: object, time: number): Encoded {
  checkObject('options', options)
  const { key, headers = {}, partition } = checkOptions(appendOptions, options)
  checkTexts({ key, headers })
  const value = new Uint8Array(codec.encode(given))
  // Apply the limits of `Log.append`.
  recordSize({ value, key, headers })
  const pairs = Object.entries(headers).map(([name, text]): [string, Uint8Array] => [name, Buffer.from(text)])
  return sized({ time, key: key === undefined ? null : Buffer.from(key), value, headers: pairs }, partition)
}

/** Throws `InvalidOption` or `RecordTooLarge`. */
export function encodeRaw(given: object, options: object, now: number): Encoded {
  checkObject('record', given)
  checkObject('options', options)
  const { time = now, ...record } = checkOptions(rawRecord, given)
  return sized({ time, ...record }, checkOptions(rawOptions, options).partition)
}

function sized(record: RawRecord, partition: number | undefined): Encoded {
  const [bytes, limitBytes] = [rawSizeOf(record), limits.logBatchBytesMax]
  if (bytes <= limitBytes) return { record, bytes, partition }
  const message = `a record has ${bytes} bytes, but a transaction allows ${limitBytes} for each. Split the record`
  throw new GrapevineError('RecordTooLarge', message, { bytes, limitBytes })
}
