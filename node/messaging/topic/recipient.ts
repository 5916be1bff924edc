/** `recipientHeader` addresses a redriven record to one group. Other groups and subscriptions skip the record. */

import { recipientHeader } from '../../base/message/headers.ts'
import type { RecordBatch } from '../../base/wire/record.ts'

export function isForOthers(records: RecordBatch, at: number, group?: string): boolean {
  const recipient = records.headers(at, recipientHeader)[recipientHeader]
  return recipient !== undefined && recipient !== group
}
