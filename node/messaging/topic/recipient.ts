/**
 * `recipientHeader` addresses a redriven record to one group. Other groups and subscriptions skip the record.
 * `redrivenHeader` names its original, so that a seek which repeats the original does not deliver both.
 */

import { deadLetterHeaders, recipientHeader, redrivenHeader } from '../../base/message/headers.ts'
import type { FeedId, Headers } from '../../base/types/common.ts'
import type { RecordBatch } from '../../base/wire/record.ts'

export interface Redriven {
  /** The group's next offset at the time of the redrive. A delivery from this offset on is later than the failure. */
  readonly groupEnd: number
  /** These three describe the original. */
  readonly feed: FeedId
  readonly index: number
  readonly time: number
}

const redrivenShape = /^(\d{1,15}) ([0-9a-f]{32}) (\d{1,15}) (\d{1,15})$/

export function isForOthers(records: RecordBatch, at: number, group?: string): boolean {
  const recipient = records.headers(at, recipientHeader)[recipientHeader]
  return recipient !== undefined && recipient !== group
}

/** `letter` has the headers of the dead letter. */
export function redrivenText(groupEnd: number, letter: Headers): string {
  const { feed, index, time } = deadLetterHeaders
  return [groupEnd, letter[feed], letter[index], letter[time]].join(' ')
}

export function redrivenOf(records: RecordBatch, at: number): Redriven | undefined {
  const text = records.headers(at, redrivenHeader)[redrivenHeader] ?? ''
  const [, groupEnd, feed, index, time] = redrivenShape.exec(text) ?? []
  if (feed === undefined) return undefined
  return { groupEnd: Number(groupEnd), feed: feed as FeedId, index: Number(index), time: Number(time) }
}
