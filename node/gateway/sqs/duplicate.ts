/** Finds the original of a duplicate message. As in SQS, the response to a duplicate has the original's ids. */
import type { Receipt } from '../../base/types.ts'
import { messageIdOf, sqsHeaders } from './message.ts'
import type { Queues, SqsQueue } from './queues.ts'

export interface SentIds {
  MessageId: string
  SequenceNumber?: string
}

interface Deduplication {
  dedupId: string
  dedupScope: 'group' | 'queue'
  groupId: string
}

/** The approximate memory used by one cached deduplication id and its response. */
const sentBytes = 500

/**
 * Returns the ids of the first message that was sent with this deduplication id.
 *
 * Recent responses are cached in `sends`. The cache can be out of date, because a purge makes a deduplication id
 * reusable. So we ask the queue first. We use the cache only if the queue has not processed the first message yet.
 */
export async function firstSent(
  { sends }: Queues,
  { core, name, settings }: SqsQueue,
  sent: Deduplication,
  own: { receipt: Receipt; ids: SentIds },
): Promise<SentIds> {
  const { dedupId, dedupScope, groupId } = sent
  // A space is a safe separator, because ids cannot contain spaces.
  const id = `${name}/${settings.createdMs}/${dedupScope === 'group' ? `${groupId} ` : ''}${dedupId}`
  const first = await core.duplicateOf(own.receipt)
  const sequence = first?.headers[sqsHeaders.sequence]
  const known = first === undefined ? sends.get(id) : undefined
  if (known !== undefined) return known
  const isOwn = first === undefined || (first.feed === own.receipt.feed && first.index === own.receipt.index)
  const ids = isOwn
    ? own.ids
    : { MessageId: messageIdOf(first.feed, first.index), ...(sequence !== undefined && { SequenceNumber: sequence }) }
  sends.set(id, ids, sentBytes)
  return ids
}
