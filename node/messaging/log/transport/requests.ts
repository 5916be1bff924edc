/** Converts between a publisher's records and the append request that is sent to the leader. */
import { limits } from '../../../base/limits.ts'
import { BodyBuilder, recordSize } from '../../../base/wire/body.ts'
import { WireError } from '../../../base/wire/error.ts'
import { openRecords } from '../../../base/wire/record.ts'
import type { Append } from '../contract.ts'
import type { AppendItem, AppendRequest } from './message.ts'

export function requestOf({ publisher, floor, items }: Append): AppendRequest {
  const body = new BodyBuilder()
  for (const { record } of items) body.add(record, recordSize(record))
  return {
    publisher,
    floor,
    body: body.use((raw) => raw.slice()),
    items: items,
  }
}

/** Decodes and validates an append request. Throws `WireError`. */
export function appendOf({ publisher, floor, body, items }: AppendRequest, hasBlocks = false): Append {
  if (items.length === 0) throw new WireError('an append request has no records')
  const records = openRecords(body, items.length)
  records.check()
  const isWhole = ({ together = 1 }: AppendItem, at: number) => together >= 1 && at + together <= items.length
  // A request with a single record is exempt from the limits on count and total size.
  const isSmall = items.length === 1 || (items.length < limits.batchRecordsMax && body.length <= limits.recordBytesMax)
  if (!items.every(isWhole) || !isSmall)
    throw new WireError('an atomic group of records is incomplete or does not fit into one batch')
  return {
    publisher,
    floor,
    ...(hasBlocks && { hasBlocks }),
    items: items.map((item, i) => {
      const record = { value: records.value(i), key: records.key(i), headers: records.headers(i) }
      // A request may be slightly larger than the size limit for a record, so a record in it can still be too large.
      // Check the exact size if the record is close to that limit.
      if (record.value.length > limits.recordBytesMax - limits.keyBytesMax - limits.headerBytesMax) checkSize(record)
      return { ...item, record }
    }),
  }
}

function checkSize(record: Append['items'][number]['record']): void {
  try {
    recordSize(record)
  } catch (cause) {
    throw new WireError('a record is too large', { cause })
  }
}
