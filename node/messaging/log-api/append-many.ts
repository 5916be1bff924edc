/**
 * Implements `Log.appendMany` for both embedded peers and clients of the local API. Records that fit into one batch are
 * appended atomically. Larger inputs are appended as a stream of single records.
 */

import { Wakeup } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { AppendManyOptions, AppendOptions, OutgoingLogRecord } from '../../base/types.ts'
import { checkValues } from '../../base/validate.ts'
import { recordSize } from '../../base/wire/body.ts'
import { checkAppendManyOptions, checkAppendOptions } from '../log/access/settings.ts'
import type { Codec } from '../topic/codec.ts'

export type EncodedRecord = OutgoingLogRecord<Uint8Array>
export type BatchOptions = Pick<AppendManyOptions, 'partition' | 'timeoutMs' | 'atomic'>

export interface AppendTarget {
  readonly codec: Codec
  append(value: Uint8Array, options: AppendOptions): Promise<unknown>
  /** Appends the records atomically within each partition. */
  appendBatch(records: readonly EncodedRecord[], options: BatchOptions): Promise<void>
}

type Values<T> = Iterable<OutgoingLogRecord<T>> | AsyncIterable<OutgoingLogRecord<T>>

/** The maximum number of records that `stream` may have in flight at one time. */
const windowMax = 5_000
/** The maximum number of records to put into a batch. The leader adds one more record for its metadata. */
const batchCountMax = limits.batchRecordsMax - 1

export async function appendMany<T>(
  values: Values<T>,
  given: AppendManyOptions | undefined,
  target: AppendTarget,
): Promise<{ appended: number }> {
  checkValues(values)
  const { expect, atomic, ...options } = checkAppendManyOptions(given)
  const encode = encoder(target.codec, expect)
  if (atomic) return appendAtomically(values, encode, options, target)
  if (!(Symbol.iterator in values)) return stream(values, encode, options, target)
  const source = values[Symbol.iterator]()
  const records: EncodedRecord[] = []
  let bytes = 0
  const fits = () => records.length <= batchCountMax && bytes <= limits.logBatchBytesMax
  // If the input is an array, validate all of it before sending anything. Any other iterable may be infinite, so read
  // only enough records to fill one batch.
  while (fits() || Array.isArray(values)) {
    const { done, value } = source.next()
    if (done) break
    const record = encode(value)
    bytes += recordSize(record)
    records.push(record)
  }
  if (fits()) {
    if (records.length > 0) await target.appendBatch(records, options)
    return { appended: records.length }
  }
  if (records.length > 1 && records.some(({ expect }) => expect !== undefined)) throw tooLarge(bytes, 'expect')
  const first = await stream(records, (record) => record, options, target)
  const rest = await stream({ [Symbol.iterator]: () => source }, encode, options, target)
  return { appended: first.appended + rest.appended }
}

/** Collects all records, and appends them as one batch or not at all. */
async function appendAtomically<T>(
  values: Values<T>,
  encode: (record: OutgoingLogRecord<T>) => EncodedRecord,
  options: BatchOptions,
  target: AppendTarget,
): Promise<{ appended: number }> {
  const records: EncodedRecord[] = []
  let bytes = 0
  const add = (given: OutgoingLogRecord<T>) => {
    const record = encode(given)
    bytes += recordSize(record)
    // Copy the value, because a stream may reuse its buffer for the next record.
    records.push({ ...record, value: new Uint8Array(record.value) })
    if (records.length > batchCountMax || bytes > limits.logBatchBytesMax) throw tooLarge(bytes, 'atomic')
  }
  // Read an array without waiting, so that later appends do not overtake this call.
  if (Symbol.iterator in values) for (const each of values) add(each)
  else for await (const each of values) add(each)
  if (records.length > 0) await target.appendBatch(records, { ...options, atomic: true })
  return { appended: records.length }
}

/**
 * Returns a function that validates and encodes one record. A record's field `expect` makes its append conditional. If
 * the first record has no `expect`, the argument `first` is used instead.
 */
function encoder<T>(codec: Codec, first: AppendOptions['expect']): (record: OutgoingLogRecord<T>) => EncodedRecord {
  let usual = first
  return ({ value, key, headers, expect = usual }) => {
    usual = undefined
    if (key !== undefined || headers !== undefined || expect !== undefined) checkAppendOptions({ key, headers, expect })
    return { value: codec.encode(value), key, headers, expect }
  }
}

/** Appends each record separately, without waiting for the previous record's result. Rejects with the first error. */
async function stream<R>(
  values: Iterable<R> | AsyncIterable<R>,
  encode: (value: R) => EncodedRecord,
  options: BatchOptions,
  target: AppendTarget,
): Promise<{ appended: number }> {
  let [pending, appended] = [0, 0]
  let failure: { error: unknown } | undefined
  const changes = new Wakeup()
  const onAppended = () => {
    appended++
    pending--
    changes.wake()
  }
  const onFailed = (error: unknown) => {
    failure ??= { error }
    changes.wake()
  }
  const fallBelow = async (count: number) => {
    while (pending >= count && failure === undefined) await changes.next()
    if (failure !== undefined) throw failure.error
  }
  for await (const each of values) {
    const { value, key, headers, expect } = encode(each)
    pending++
    target.append(value, { ...options, key, headers, expect }).then(onAppended, onFailed)
    // If a conditional append is rejected, no later record may be appended. So wait for its result.
    if (expect !== undefined) await fallBelow(1)
    // When `windowMax` records are in flight, wait until half of them have been appended. We can then send many records
    // in quick succession, so that they share one network request to the leader.
    else if (pending >= windowMax || failure !== undefined) await fallBelow(windowMax / 2)
  }
  await fallBelow(1)
  return { appended }
}

function tooLarge(bytes: number, option: 'expect' | 'atomic'): GrapevineError<'RecordTooLarge'> {
  const limitBytes = limits.logBatchBytesMax
  const message = `records with \`${option}\` must fit into one batch of at most ${batchCountMax} records and ${limitBytes} bytes. Nothing was appended. Append fewer records per call${option === 'atomic' ? ', or use a transaction' : ''}`
  return new GrapevineError('RecordTooLarge', message, { bytes, limitBytes })
}
