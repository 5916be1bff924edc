/**
 * The interface through which a gateway reaches the core of a peer in the same process.
 * See docs/internals/gateways.md, "The contract with the core".
 */

import { GrapevineError } from '../base/errors.ts'
import type { Clock, Timer } from '../base/ports.ts'
import type { Peer, QueueOptions } from '../base/types.ts'
import type { Broker } from '../broker/broker.ts'
import type { QueueRegistry } from '../cluster/registry/queues.ts'
import type { DeliveredRecord } from '../messaging/lending/client/delivered-record.ts'
import type { PublicQueue } from '../messaging/queue/queue.ts'

export { checkNewName, checkNewNamespace } from '../base/new-names.ts'
export type { Broker, Clock, QueueRegistry, Timer }

/**
 * A durable queue for a protocol in which clients poll for messages, such as SQS. A client can settle a message from
 * any connection by sending the message's receipt.
 */
export type PolledQueue = PublicQueue<Uint8Array>
export type PolledRecord = DeliveredRecord<Uint8Array>

/** A peer in this process, which has a `broker` in addition to the public interface. */
interface LocalPeer extends Peer {
  readonly broker: Broker
}

/** Returns the broker of a peer. Throws `InvalidOption` if the peer runs in another process. */
export function brokerOf(peer: Peer, protocol: string): Broker {
  const { broker } = peer as Partial<LocalPeer>
  if (broker !== undefined) return broker
  const sentence = `${protocol.toUpperCase()} is served by the process that runs the peer: use \`grapevine up --serve ${protocol}\` there`
  throw new GrapevineError('InvalidOption', sentence, { option: 'peer' })
}

/**
 * Opens a queue through the peer's public API. A queue that is opened through the broker would ignore the peer's
 * `tracing` option.
 */
export function polledQueueOf(peer: Peer, name: string, options: Omit<QueueOptions, 'codec'>): PolledQueue {
  return peer.queue<Uint8Array>(name, { ...options, codec: 'bytes' }) as PolledQueue
}
