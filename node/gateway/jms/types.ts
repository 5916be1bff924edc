/**
 * What OpenWire, STOMP and AMQP 1.0 use to behave like ActiveMQ. A gateway opens one `JmsClient` for each connection
 * (`client.ts`), and only translates frames into its calls. Calls fail with `JmsError`. See docs/protocols/activemq.md.
 */
import type { Property } from '../../base/message/properties.ts'
import type { Headers } from '../../base/types.ts'
import type { StreamStart } from '../../broker/consumer.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Destination } from './destination.ts'

/**
 * How to read a body. `text` is UTF-8. `map` and `stream` have the encoding of `primitives.ts`. `object` is a
 * serialized Java object, which no gateway may deserialize. `none` is a message that has no body by its type.
 */
export type BodyKind = 'text' | 'bytes' | 'map' | 'stream' | 'object' | 'none'

export interface JmsMessage {
  readonly kind: BodyKind
  /** Undefined for a null body, which JMS distinguishes from an empty body. */
  readonly body: Uint8Array | undefined
  /**
   * The application properties. If none has a type, selectors may compare their texts with numbers.
   * `AMQ_SCHEDULED_DELAY`, `_PERIOD`, `_REPEAT` and `_CRON` schedule the message.
   */
  readonly properties: ReadonlyMap<string, Property>
  readonly isPersistent: boolean
  /** From 0 to 9. JMS's default is 4. */
  readonly priority: number
  /** The priority in RabbitMQ's queues, from 0 to 255. Default: `priority`. */
  readonly rank?: number | undefined
  /** When the message was sent, in ms since 1970. 0 means unknown. */
  readonly timestamp: number
  /** When the message expires, in ms since 1970. 0 means never. */
  readonly expiration: number
  /** `JMSMessageID`. A delivered message always has an id, which is the same in each delivery. */
  readonly id?: string | undefined
  readonly correlationId?: string | undefined
  readonly replyTo?: Destination | undefined
  /** `JMSType`. */
  readonly type?: string | undefined
  /** `JMSXGroupID` and `JMSXGroupSeq`. They are not among `properties`. */
  readonly groupId?: string | undefined
  readonly groupSequence?: number | undefined
  readonly contentType?: string | undefined
  readonly contentEncoding?: string | undefined
  /**
   * Headers that only the sender's gateway understands. Their names must begin with `grapevine-`. In a delivered
   * message, this has all headers of the record.
   */
  readonly native?: Headers | undefined
}

export interface SendOptions {
  /** Set this if the client repeats unanswered sends. A queue then drops a second message with the same `id`. */
  readonly isDeduplicated?: boolean | undefined
  /** Set this if the client awaits the result. During a long shortage, it then gets an error instead of waiting. */
  readonly isAwaited?: boolean | undefined
}

/** A message that the client holds until one of the four methods settles it. Later calls do nothing. */
export interface Held {
  /** With `patiently`, the peer may delay the acknowledgement to batch it. Use that if the client awaits no reply. */
  ack(urgency?: 'now' | 'patiently'): void
  /**
   * Returns the message for redelivery. The delivery counts, so the next consumer sees the message as redelivered. With
   * `uncounted`, a message that is already marked so keeps its count.
   */
  release(how?: 'uncounted'): void
  /** Returns a message that the application never saw. */
  returnUnused(): void
  /** Moves a persistent message of a queue or a named subscription to `ActiveMQ.DLQ`. Drops any other message. */
  reject(): void
}

export interface JmsDelivery {
  readonly message: JmsMessage
  /** Where the message was sent to. It has no wildcards, and is not composite. */
  readonly destination: Destination
  /** For a dead letter, and for a copy from a virtual topic: where the message was first sent to. */
  readonly originalDestination: Destination | undefined
  /** 1 in the first delivery. */
  readonly attempt: number
  readonly streamOffset?: number | undefined
  /** True for the first message of a queue's group that this subscription gets, also after the group was closed. */
  readonly isFirstOfGroup: boolean
  /** Keep this object instead of the delivery, because it does not keep the body in memory. */
  readonly held: Held
}

export interface JmsSink {
  /** Set if `attempt` must count only failed deliveries. Otherwise a message that has lost its place has at least 2. */
  readonly countsOnlyFailures?: boolean
  /**
   * Whether the client accepts a message now. Call `JmsSubscription.resume` when the result becomes true. The
   * subscription checks the credit, the outbox and the connection's budget itself.
   */
  hasRoom(): boolean
  /** Must not throw. Never called before `JmsSubscription.start`. */
  onDelivery(delivery: JmsDelivery): void
  /** Called once, when a browser has delivered its last message, or when a destination is gone or has failed. */
  onEnded(reason: 'browsed' | 'gone'): void
}

export interface SubscribeOptions {
  /** May be composite, and may have wildcards and options such as `?consumer.exclusive=true`. */
  readonly destination: Destination
  /** The most messages that the client may hold unsettled. It can be 0 or `Infinity`. */
  readonly credit: number
  readonly selector?: string | undefined
  /** The selector converts text properties to the type that they are compared with, as for a STOMP subscription. */
  readonly convertsText?: boolean | undefined
  /** Leaves out the messages that this client sent to a topic. */
  readonly noLocal?: boolean | undefined
  /** Delivers the messages that are in the queue now, without consuming them. Settling them only frees credit. */
  readonly isBrowser?: boolean | undefined
  /** For a stream: where to start. */
  readonly from?: StreamStart | undefined
  /** Further consumer options, under their names in `options.ts`. */
  readonly more?: Readonly<Record<string, unknown>>
  /** Makes a subscription to a topic durable, shared or both. */
  readonly named?: NamedSubscription | undefined
}

export interface NamedSubscription {
  readonly name: string
  readonly isDurable: boolean
  readonly isShared: boolean
  /** If true, all clients mean the same subscription by this name. Otherwise the name belongs to the client id. */
  readonly isGlobal?: boolean | undefined
}

export interface JmsSubscription {
  /** The number of delivered messages that are not settled yet. */
  readonly unsettled: number
  /** Starts the deliveries. Call this after confirming the subscription to the client. */
  start(): void
  /** Changes the credit. For a protocol that counts deliveries, pass `unsettled` plus the deliveries that remain. */
  grant(credit: number): void
  resume(): void
  /** Resolves when the messages that are waiting now have been delivered, as far as the sink and the credit allow. */
  drained(): Promise<void>
  /**
   * Ends the deliveries. The client still holds its unsettled messages: settle them in the same turn of the event loop,
   * or when their transaction ends. Never rejects.
   */
  close(): Promise<void>
}

export interface JmsTransaction {
  /** Adds a send. Rejects if the destination or the message is refused, or if the transaction is too large. */
  send(destination: Destination, message: JmsMessage, options?: SendOptions): Promise<void>
  ack(held: Held): void
  /**
   * Applies all sends and acknowledgements or none, after waiting for earlier calls of `send`. If it rejects with the
   * reason `unknown-outcome`, the messages in `ack` are settled. After other errors, the client still holds them.
   */
  commit(): Promise<void>
  /** Drops the sends. The client still holds the messages that were passed to `ack`. */
  rollback(): void
}

export interface JmsClient {
  readonly unmet: Scope['unmet']
  /** For RabbitMQ's dialect, which declares its own queues. */
  readonly scope: Scope
  /** Reserves the client id in the whole cluster until `close`. Rejects with `client-id-in-use`. */
  claim(clientId: string): Promise<void>
  /**
   * Resolves when the message is stored and replicated. Messages keep the order of the calls, so the caller need not
   * wait. Creates a queue that does not exist. The message counts towards the connection's budget until it is stored.
   */
  send(destination: Destination, message: JmsMessage, options?: SendOptions): Promise<void>
  /** Checks that the client may send to the destination, and creates a queue that does not exist. */
  prepare(destination: Destination): Promise<void>
  subscribe(options: SubscribeOptions, sink: JmsSink): Promise<JmsSubscription>
  /** Returns the topic and selector of a durable subscription, or undefined if it does not exist. */
  findDurable(
    named: Pick<NamedSubscription, 'name' | 'isGlobal'>,
  ): Promise<Pick<SubscribeOptions, 'destination' | 'selector' | 'noLocal' | 'named'> | undefined>
  /** Deletes a durable subscription. Rejects with `not-found` or `in-use`. */
  unsubscribe(named: Pick<NamedSubscription, 'name' | 'isGlobal'>): Promise<void>
  /** Throws if the client has too many open transactions. */
  begin(): JmsTransaction
  /** Creates a destination that lasts until `close`, and that only this client may read. By default, makes a name. */
  createTemporary(kind: 'temp-queue' | 'temp-topic', name?: string): Promise<Destination>
  /** Reports the temporary destinations with chosen names on all peers, until the returned function is called. */
  watchTemporary(listener: (destination: Destination, exists: boolean) => void): () => void
  /** Deletes a queue or a temporary destination. Rejects with `in-use` if it has consumers. */
  delete(destination: Destination): Promise<void>
  /** Resolves when all sends and settlements so far would survive a crash. Returns undefined if none is pending. */
  settled(): Promise<void> | undefined
  /** Call this from `Conversation.onRoom`. */
  resume(): void
  /** Call this from `Conversation.renew`. */
  renew(now: number): void
  /**
   * Ends all subscriptions and transactions, releases the messages that the client still holds, and gives up its
   * temporary destinations and its client id. Never rejects.
   */
  close(): Promise<void>
}
