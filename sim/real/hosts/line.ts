/** The options that the applications on the hosts receive, and the events that they report. */

export interface ProgramOptions {
  role: 'send' | 'receive'
  fifo: boolean
  visibilityMs: number
  /** The number of messages to send. */
  messages: number
  perSecond: number
}

/** An event that an application reports. `at` is in ms since the Unix epoch, and all hosts share one clock. */
export type Line =
  | { type: 'ready' }
  /** A send has completed or failed. The SDK may have made several attempts, and each may have enqueued a message. */
  | { type: 'tried'; ids: number[]; attempts: number }
  | { type: 'accepted'; id: number; message: string; at: number }
  /** All messages have been sent, and `count` messages are still in the queue. */
  | { type: 'left'; count: number }
  | { type: 'received'; id: number; message: string; delivery: number; at: number }
  | { type: 'deleted'; deliveries: number[]; at: number }
  | { type: 'failed'; what: string; error: string; at: number }

/** The number of lanes. Each lane sends its messages sequentially. In a FIFO queue, each lane is a message group. */
export const laneCount = 80
