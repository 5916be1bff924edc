/** A request, whichever protocol it came in. */
import type { Input } from './input.ts'
import { type Place, queueInUrl } from './name.ts'
import type { Queues, SqsQueue } from './queues.ts'
import { type Caller, requireRight } from './rights.ts'
import type { MoveTasks } from './tasks.ts'

export interface Call extends Caller {
  input: Input
  place: Place
  /** The header `X-Amzn-Trace-Id`. */
  trace: string | undefined
  /** Aborted when the client is gone before the answer was written. */
  signal: AbortSignal
  /** Whose the received messages are. */
  holder: object | undefined
  queues: Queues
  tasks: MoveTasks
}

export type Action = (call: Call) => Promise<object>

/** The queue that the request names, if the user has the right that the action needs. */
export function queueOf(call: Call): Promise<SqsQueue> {
  const { QueueUrl } = call.input
  const name = queueInUrl(call.user, typeof QueueUrl === 'string' ? QueueUrl : undefined)
  requireRight(call, name)
  return call.queues.get(name)
}
