/** An SQS request, independent of whether it arrived in the JSON or the Query protocol. */
import type { Input } from './input.ts'
import { queueInUrl, type RequestPlace } from './name.ts'
import type { Queues, SqsQueue } from './queues.ts'
import { type Caller, requireRight } from './rights.ts'
import type { MoveTasks } from './tasks.ts'

export interface Call extends Caller {
  input: Input
  /** The size of the request. */
  bytes: number
  place: RequestPlace
  /** The value of the `X-Amzn-Trace-Id` header. */
  trace: string | undefined
  /** Aborted if the client disconnects before the response has been written. */
  signal: AbortSignal
  /**
   * An object that identifies the client. Received messages are attributed to this object, so that the peer can report
   * how many messages each client has in flight.
   */
  holder: object | undefined
  queues: Queues
  tasks: MoveTasks
}

export type Action = (call: Call) => Promise<object>

/** Returns the queue that the request names, after checking that the user has the permission for the action. */
export function queueOf(call: Call): Promise<SqsQueue> {
  const { QueueUrl } = call.input
  const name = queueInUrl(call.user, typeof QueueUrl === 'string' ? QueueUrl : undefined)
  requireRight(call, name)
  return call.queues.get(name)
}
