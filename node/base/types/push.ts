/** The public types for webhooks. See docs/concepts/webhooks.md. */
import type { PeerId } from './common.ts'

/** The options of `queue.push()`. */
export interface PushOptions {
  /**
   * The key that signs the requests: `whsec_`, followed by 24 to 64 bytes in base64. Default: the secret of the queue's
   * present push, or else a new secret. A replaced secret signs the requests too, for another day.
   */
  secret?: string | undefined
  /** The number of requests that each peer has open at a time, from 1 to 100. Default: 8. */
  concurrency?: number | undefined
  /** The time for one attempt, in ms, from 100 ms to 5 minutes. Default: 15,000. */
  timeoutMs?: number | undefined
}

/** The delivery of a queue to an HTTP endpoint. */
export interface PushStatus {
  /** The endpoint, without its password. Only the origin, in the inventory and for a user who may not set the push. */
  url: string
  concurrency: number
  timeoutMs: number
  /**
   * - `active`: the latest attempt succeeded, or there was none yet.
   * - `failing`: the latest attempt failed.
   * - `not-allowed`: no running peer may call the endpoint, so the messages wait. See `PeerOptions.allowPush`.
   * - `forbidden`: the user who set the push may no longer read the messages, so they wait.
   * - `gone`: the endpoint has answered with status 410, so the messages wait until the push is set again.
   */
  state: 'active' | 'failing' | 'not-allowed' | 'forbidden' | 'gone'
  /** Why the push is not active. */
  problem?: string | undefined
  /** The running peers that may call the endpoint. They share the messages. */
  peers: PeerId[]
}

/** The result of `queue.push()`. */
export interface Push extends PushStatus {
  /** The endpoint verifies the signatures with this secret. */
  secret: string
}
