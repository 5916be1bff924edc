/**
 * This header addresses a redriven record to one group. Other groups and subscriptions skip the record, except in
 * earlier versions, which deliver it again.
 */
import type { RecordBatch } from '../../base/wire/record.ts'

export const recipientHeader = 'grapevine-for'

export function isForOthers(records: RecordBatch, at: number, group?: string): boolean {
  const recipient = records.headers(at, recipientHeader)[recipientHeader]
  return recipient !== undefined && recipient !== group
}
