/** Enforces the limit on messages in flight, which are messages that have been received but not deleted. */

import { sleep } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Call } from './call.ts'
import { SqsError } from './error.ts'
import type { SqsQueue } from './queues.ts'

const pollMs = 250

/**
 * Returns `room`, the number of messages that a receive request may take, and `leftMs`, the request's remaining wait
 * time. If the queue is at its limit of messages in flight:
 * - A short poll of a standard queue fails with `OverLimit`.
 * - Any other request waits until the queue is below the limit. If the wait times out, `room` is 0.
 */
export async function roomIn(
  { queues: { clock }, signal }: Call,
  { core, isFifo, name }: SqsQueue,
  waitMs: number,
): Promise<{ room: number; leftMs: number }> {
  const end = clock.now() + waitMs
  for (;;) {
    const room = limits.sqsInFlightMax - core.inFlight
    const leftMs = Math.max(0, end - clock.now())
    if (room > 0) return { room, leftMs }
    if (waitMs === 0 && !isFifo)
      throw new SqsError(
        'OverLimit',
        `${name} has ${limits.sqsInFlightMax} messages in flight. Delete messages after processing them.`,
      )
    if (leftMs === 0 || signal.aborted) return { room: 0, leftMs: 0 }
    await sleep(clock, Math.min(leftMs, pollMs))
  }
}
