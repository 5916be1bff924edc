/** A request, whichever protocol it came in. */
import type { Input } from './input.ts'
import { nameInUrl, type Place } from './name.ts'
import type { Queues, SqsQueue } from './queues.ts'
import type { MoveTasks } from './tasks.ts'

export interface Call {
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

export function queueOf({ input, queues }: Call): Promise<SqsQueue> {
  return queues.get(nameInUrl(typeof input.QueueUrl === 'string' ? input.QueueUrl : undefined))
}
