/**
 * Implements `ReceiveRequestAttemptId`. A client that lost the response to a receive request can repeat the request
 * with the same id. The client then gets the same messages.
 */

import { isError } from '../../base/errors.ts'
import { expecting } from '../../base/tasks.ts'
import type { Call } from './call.ts'
import type { SqsQueue } from './queues.ts'

export interface Attempt {
  messages: readonly object[]
  receipts: readonly string[]
  /** The end of the visibility timeout. After this time, other receivers may have the messages. */
  until: number
}

/**
 * Repeats the response to the earlier receive request with this `id`, and restarts the visibility timeout of its
 * messages. Returns undefined in these cases:
 * - There was no such request.
 * - One of the messages has since been settled.
 * - The visibility timeout has expired.
 */
export async function repeated(
  { queues }: Call,
  queue: SqsQueue,
  id: string,
  visibilityMs: number,
): Promise<readonly object[] | undefined> {
  const key = attemptKey(queue, id)
  const known = queues.attempts.get(key)
  const now = queues.clock.now()
  if (known === undefined || known.until <= now) return undefined
  if (!(await extendAll(queue, known.receipts, visibilityMs).catch(expecting(isError)))) {
    queues.attempts.delete(key)
    return undefined
  }
  known.until = now + visibilityMs
  return known.messages
}

/**
 * Extends the visibility timeout of each message. Returns false if one of the messages no longer exists. Each message
 * is looked up first, because `extend` does not notice that a message has been purged.
 */
async function extendAll({ core }: SqsQueue, receipts: readonly string[], ms: number): Promise<boolean> {
  for (const receipt of receipts) {
    if ((await core.latestDelivery(receipt)) === undefined) return false
    await core.byReceipt(receipt).extend(ms)
  }
  return true
}

export function attemptKey({ name, settings }: SqsQueue, id: string): string {
  return `${name}/${settings.createdMs}/${id}`
}
