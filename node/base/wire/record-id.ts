/** Parses record ids. An id has the form `feed/index`, and is the same on all peers. */
import { optionError } from '../errors.ts'
import type { FeedId } from '../types.ts'
import { shown } from './given.ts'

/** Splits a record id into its feed and its index. Throws `InvalidOption` if the text is not an id. */
export function parseRecordId(text: string): { feed: FeedId; index: number } {
  const [, feed, digits] = /^([0-9a-f]{32})\/(\d{1,15})$/.exec(typeof text === 'string' ? text : '') ?? []
  if (feed !== undefined && digits !== undefined) return { feed: feed as FeedId, index: Number(digits) }
  throw optionError('id', `${shown(text)} is not a record id: an id looks like 0123456789abcdef0123456789abcdef/7`)
}
