/** Decides what to do with a head that arrived unrequested. The decision is a pure function. */

import { headSigned, type SignedHead } from '../../base/wire/head.ts'
import type { FeedRange } from '../../storage/store/topic-log.ts'

export type HeadVerdict =
  | 'forward'
  /** Verify and store the body that came with the head, then forward the head. */
  | 'store'
  /** Fetch all batches up to this head from the sender, then forward the head. */
  | 'fetch'
  /** Fetch, but do not forward, because too many earlier batches are missing or too many heads are pending. */
  | 'fetch-only'
  | 'ignore'
  /** The head is invalid, which counts as misbehaviour by the sender. */
  | 'reject'

export interface HeadInput {
  head: SignedHead
  topic: string
  hasBody: boolean
  range: FeedRange | undefined
  /** The number of the feed's newest batch that has arrived and is being stored, or 0 if there is none. */
  arriving: number
  isCarried: boolean
  /** Whether the head is to be forwarded by gossip. False if its author sent it directly to all carriers. */
  isForwarded: boolean
  pendingCount: number
}

/**
 * A head is not forwarded if it is more than this many batches ahead of or behind our newest batch. The value is a
 * guess.
 */
export const nearBatches = 200

export function judgeHead(
  { head, topic, hasBody, range, arriving, isCarried, isForwarded, pendingCount }: HeadInput,
  pendingMax: number,
): HeadVerdict {
  const { seq } = head.fields
  const last = range?.last ?? 0
  const isNext = hasBody && seq === Math.max(last, arriving) + 1
  // The signature is checked when the batch is stored, where one check covers all batches of the commit.
  const isVerifiedLater = isNext && !isForwarded
  if (head.fields.topic !== topic) return 'reject'
  if (!isVerifiedLater && !headSigned(head)) return 'reject'
  if (!isCarried || range?.forked) return 'ignore'
  if (isVerifiedLater) return 'store'
  // An old head is a replay. Forwarding it would let one cheap message cause work for the whole cluster.
  if (last - seq > nearBatches) return 'ignore'
  if (seq < last) return 'forward'
  // A different head with the number of our newest batch proves a fork. The `store` path records the proof.
  if (seq === last) return Buffer.compare(range?.hash ?? head.hash, head.hash) === 0 ? 'forward' : 'store'
  if (pendingCount >= pendingMax || seq - last > nearBatches) return 'fetch-only'
  return isNext ? 'store' : 'fetch'
}
