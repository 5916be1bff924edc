/** The interface through which topics, groups, queues and logs use the client that created them. */

import type { AppendOptions, LogPlace, PeerId, PublishOptions, Receipt } from '../base/types.ts'
import type { Link } from './link.ts'
import type { RemoteSender } from './sender.ts'
import type { Ask } from './socket.ts'
import type { PublishingOptions } from './topic.ts'

export type ConfirmOptions = Pick<PublishOptions, 'confirm' | 'timeoutMs'>

export type PlaceOptions = Pick<AppendOptions, 'partition' | 'expect' | 'timeoutMs'>

export interface RemoteOwner {
  readonly id: PeerId
  readonly link: Link
  /** Rejects with `PeerClosed` if the client is closed. */
  readonly ask: Ask
  /** Like `ask`, but also rejects while the client drains, and `drain()` waits for the response. */
  readonly askOpen: Ask
  readonly publisher: RemoteSender<PublishingOptions, Receipt>
  readonly appender: RemoteSender<PlaceOptions, LogPlace>
  /** Throws `PeerClosed` if the client is draining or closed. */
  assertOpen(): void
  /** Throws `PeerClosed` if the client is closed. */
  assertConnected(): void
  /** Registers pending work. `drain()` waits for `work`, and `close()` calls `end` to cancel it. */
  track<T>(work: Promise<T>, end?: () => void): Promise<T>
  adopt<S extends OpenResource>(open: S): S
  release(closed: OpenResource): void
}

/**
 * A resource such as a subscription or a consumer. The client's `close()` closes it. The client's `drain()` closes it
 * at the latest when all publishes have finished.
 */
export interface OpenResource {
  close(): unknown
  drain?(): Promise<unknown>
}
