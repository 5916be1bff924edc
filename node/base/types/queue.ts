/** The public types for queues. */

import type { CodecName, Headers, TopicName } from './common.ts'
import type { BindOptions } from './exchange.ts'
import type { ConsumeOptions, GroupEvent, GroupRecord, GroupSettings, GroupSummary } from './group.ts'
import type { Handler, JobHandle, Worker, WorkOptions } from './job.ts'
import type { Push, PushOptions, PushStatus } from './push.ts'
import type { Message, Receipt } from './topic.ts'

/**
 * The options of `peer.queue()`. Opening a queue with a new value for a setting changes it for all peers, and an
 * omitted setting stays as it is.
 *
 * A queue can be read as a topic of the same name, so the API also calls its messages records. The type parameter is
 * the codec. For example, declare options with `codec: 'bytes'` as `QueueOptions<'bytes'>`.
 */
export interface QueueOptions<C extends CodecName = 'json'> extends QueueRules {
  codec?: C
}

/** The settings of a queue. They apply to every sender and consumer, on every peer and through every protocol. */
export interface QueueRules {
  /**
   * The visibility timeout: how long a consumer has to acknowledge a message before the message is redelivered, in ms.
   * From 100 ms to 12 hours. Default: 30,000.
   */
  visibilityMs?: number | undefined
  /**
   * A message becomes a dead letter after this many deliveries without an acknowledgement. From 1 to 1,000, or 0 for no
   * limit. By default, 5 deliveries through this API, and no limit for the clients of other protocols.
   */
  maxReceives?: number | undefined
  /** The queue that receives the dead letters. Default: `<name>.dead`. */
  deadLetter?: string | undefined
  /** If true, the queue discards messages that would otherwise become dead letters. Default: false. */
  dropDead?: boolean | undefined
  /**
   * If true, messages that expire or exceed the length limit become dead letters. Default: false, so the queue discards
   * such messages.
   */
  keepDropped?: boolean | undefined
  /**
   * If true, the queue always delivers the highest priority first, so messages with a low priority can starve. Default:
   * false, so every tenth delivery takes the message that has waited longest.
   */
  strictPriority?: boolean | undefined
  /** The maximum number of waiting messages. Default: 0, which means no limit. */
  maxLength?: number | undefined
  /** Like `maxLength`, but limits the total size of the values of the waiting messages. */
  maxBytes?: number | undefined
  /**
   * What happens when the queue is full. With `drop-head` (default), the queue drops its oldest messages. With
   * `reject-publish`, `send` rejects with `QueueTooLong`.
   */
  overflow?: 'drop-head' | 'reject-publish' | undefined
  /**
   * If true, a received message stays hidden from other consumers for the whole `visibilityMs`, even if the peer that
   * delivered it fails. Default: false, so the messages of a failed peer are redelivered within seconds.
   */
  keepInFlight?: boolean | undefined
  /**
   * If true, a message keeps its original position after `nack()` or `release()`, as in RabbitMQ. A message that always
   * fails then holds up the messages behind it. Default: false, so the message goes to the back of the queue.
   */
  keepPlace?: boolean | undefined
  /**
   * If true, messages with the same `groupId` are delivered one at a time and in order. This cannot change once the
   * queue has had a message. Default: false.
   */
  fifo?: boolean | undefined
  /** The time to live of all messages, in ms. With 0, a message is delivered only if a consumer is already waiting. */
  expiresMs?: number | undefined
  /** The delay for messages that are sent without their own `delayMs`, in ms. */
  delayMs?: number | undefined
  /**
   * The exchange that receives the dead letters. With this rule, messages that expire or exceed the length limit also
   * become dead letters.
   */
  deadLetterExchange?: string | undefined
  /** The routing key for the dead-letter exchange. By default, each message keeps its own routing key. */
  deadLetterRoute?: string | undefined
  /**
   * Deletes the queue and its messages after the queue has been unused for this time, in ms. Consuming, receiving or
   * declaring the queue on any peer counts as use. Sending does not count.
   */
  unusedMs?: number | undefined
  /** If true, deletes the queue and its messages when the last consumer in the cluster ends. */
  autoDelete?: boolean | undefined
  /** If true, only one `consume()` in the cluster receives messages at a time. The other consumers stand by. */
  singleActive?: boolean | undefined
  /** If true, new messages are delivered in the order of sending, whatever priority their senders give them. */
  ignorePriority?: boolean | undefined
  /**
   * The delay before a message's second delivery, in ms. It doubles with each further delivery, up to `backoffMaxMs`
   * (default: 15 minutes), and is shortened at random by up to half. A `nack` with its own delay overrides it.
   */
  backoffMs?: number | undefined
  backoffMaxMs?: number | undefined
  /** If true, the queue accepts messages but delivers none. Consumers stay, and can settle the messages they have. */
  paused?: boolean | undefined
  /** How long the queue keeps the result or failure of a message that has a `jobId`, in ms. Default: not at all. */
  keepResultsMs?: number | undefined
  /** The oldest results go early when they keep more than this many bytes of the queue on disk. Default: 1 GiB. */
  keepResultsBytes?: number | undefined
  /** The maximum number of messages in flight, over all consumers of the cluster. Default: no limit. */
  maxInFlight?: number | undefined
  /** Like `maxInFlight`, for the messages of each `tenant`. */
  maxInFlightPerTenant?: number | undefined
  /** The maximum number of deliveries within any `ratePeriodMs`, over all consumers. Default: no limit. */
  maxRate?: number | undefined
  /** Like `maxRate`, for the messages of each `tenant`. */
  maxRatePerTenant?: number | undefined
  /** The period of `maxRate` and `maxRatePerTenant`, in ms, from 100 to an hour. Default: 1,000. */
  ratePeriodMs?: number | undefined
}

/** A change to the settings of a queue. Settings that you omit stay unchanged, and `null` restores the default. */
export type QueueRulesChange = { [Rule in keyof QueueRules]?: QueueRules[Rule] | null }

/** The options of `queue.send()`. */
export interface SendOptions {
  /**
   * Names the job, with 1 to 1,024 characters. See `Queue.job`. Another send with this id changes nothing while the job
   * is in the queue, or while its result or failure is kept.
   */
  jobId?: string | undefined
  /**
   * Delays the delivery by this time, in ms, up to one year. Default: 0. If the sender's clock is ahead of the
   * receiver's clock, the delay can be up to a minute longer.
   */
  delayMs?: number
  /**
   * The priority, from 0 (lowest) to 9 (highest). Default: 4. To prevent starvation, every tenth delivery takes the
   * message that has waited longest, unless the queue has `strictPriority`.
   */
  priority?: number
  /**
   * The tenant that the message belongs to, such as a customer id, with 1 to 1,024 characters. The queue serves tenants
   * in turn, so that a burst from one tenant does not delay the other tenants. A message without a tenant gets a turn
   * of its own.
   */
  tenant?: string
  /** The message group, with 1 to 1,024 characters. Required in a FIFO queue, and not allowed in other queues. */
  groupId?: string
  /**
   * The name of a sticky group, with 1 to 1,024 characters. All messages of the group go to one consumer, in order, and
   * the consumer can hold many of them at once. JMS calls this `JMSXGroupID`. Not allowed in a FIFO queue.
   */
  stickyGroup?: string | undefined
  /**
   * The deduplication id, with 1 to 1,024 characters. If several messages with the same id are sent within five minutes
   * of the first, the queue delivers only one of them. For FIFO queues, see also `dedupScope`.
   */
  dedupId?: string
  /** In a FIFO queue, whether `dedupId` applies within one message group or across the queue. Default: `group`. */
  dedupScope?: 'group' | 'queue'
  /** The time to live, in ms. The message expires if no consumer has received it by then. Default: no expiry. */
  expiresMs?: number
  /**
   * Sets a deadline for the dead letter, in case the message becomes one. With a number, the dead letter is removed
   * that many ms after the `send`. With `true`, the dead letter keeps the deadline that `expiresMs` set. By default, a
   * dead letter never expires.
   */
  expiresDead?: boolean | number
  headers?: Headers
  /** `confirm` and `timeoutMs` are the same as in `PublishOptions`. */
  confirm?: number | 'auto'
  timeoutMs?: number
}

/** The options of `queue.browse()`. */
export interface BrowseOptions {
  /** The maximum number of messages to return. Default: 100. */
  max?: number | undefined
  /** A selector, such as `region = 'eu'`. The call returns only matching messages. */
  where?: string | undefined
}

/** The options of `queue.receive()`. */
export interface ReceiveOptions {
  /** The maximum number of messages to return, from 1 to 1,000. Default: 1. */
  max?: number
  /**
   * If true, a FIFO queue can return several consecutive messages of one message group. The queue then delivers nothing
   * more from that group until all of them are acknowledged, returned or rejected. Default: false, so the call returns
   * at most one message from each group.
   */
  runs?: boolean
  /** A selector, such as `region = 'eu'`. The call returns only matching messages. */
  where?: string | undefined
  /**
   * How long to wait for the first message, in ms. Default: 0.
   */
  waitMs?: number
  /** Aborting this signal ends the wait. `receive` then rejects with the signal's reason. */
  signal?: AbortSignal
}

/**
 * The methods that respond to a received message. Each method rejects with `LeaseLost` once the message has been
 * delivered again.
 */
export interface Settling extends Pick<GroupRecord<unknown>, 'nack' | 'reject'> {
  /** See `GroupRecord.ack`. A queue with `keepResultsMs` keeps the `result` of a job, as up to 256 KiB of JSON. */
  ack(options?: { result?: unknown }): Promise<void>
  /** See `GroupRecord.extend`. `progress` is shown in the status of a job, and can have 200 bytes as JSON. */
  extend(ms: number, options?: { progress?: unknown }): Promise<void>
  /** Returns the message for redelivery, exactly like `nack()` without a delay. The delivery counts as an attempt. */
  release(): Promise<void>
}

/** A message that a queue has delivered. It is redelivered unless you acknowledge it within the visibility timeout. */
export interface QueueRecord<T> extends Omit<GroupRecord<T>, 'ack' | 'extend'>, Settling {
  /** Identifies this delivery. Pass it to `Queue.byReceipt` to acknowledge the message from any peer. */
  readonly receipt: string
  /** When the message was first delivered, in ms since 1970. */
  readonly firstReceivedAt?: number | undefined
}

/** The settings of a queue, and the number of its messages in each state. */
export interface QueueStats {
  name: TopicName
  settings: GroupSettings
  /** The number of unacknowledged messages: the sum of `ready`, `inFlight` and `delayed`. */
  records: number
  ready: number
  inFlight: number
  delayed: number
  /**
   * The number of this queue's messages in the dead-letter queue. If other queues or groups use that queue too, and it
   * is too long to examine (see `limits.deadSummaryMessagesMax`), their dead letters are included.
   */
  dead: number
  /** The end of a pause that a consumer has asked for, in ms since 1970. `configure({ paused: false })` ends it. */
  pausedUntil?: number
}

/** A queue in a list. */
export interface QueueSummary extends Pick<QueueStats, 'name' | 'settings' | 'inFlight' | 'delayed'> {
  /** The peers that receive or consume from the queue. See `GroupSummary.members`. */
  members: GroupSummary['members']
  /** `records` and `ready` are undefined while the queue has no leader. */
  records: number | undefined
  ready: number | undefined
  /** See `QueueStats.dead`. Undefined while the dead-letter queue has no leader, or is shared and too long. */
  dead: number | undefined
  /** Set for a queue in memory, which only `GET /v1/queues?name=` lists. Its `settings` are the defaults. */
  isTemporary?: true
}

/**
 * A queue delivers each message to one consumer, and keeps the message until a consumer acknowledges it.
 * `T` is the type of its values, and `R` that of its jobs' results.
 */
export interface Queue<T, R = unknown> {
  readonly name: TopicName
  /**
   * Sends a message. Resolves when a majority of the queue's replicas has stored it. Rejects with `InvalidOption`,
   * `NoMajority`, `QueueTooLong`, or an error of `Topic.publish`.
   */
  send(value: T, options?: SendOptions): Promise<Receipt>
  /**
   * Polls the queue for messages. Each returned message is hidden from other consumers for `visibilityMs`. Resolves
   * with an empty array if no message arrives within `waitMs`. Rejects with `GroupConflict` or `PeerClosed`.
   */
  receive(options?: ReceiveOptions): Promise<QueueRecord<T>[]>
  /**
   * Returns the methods that acknowledge, return, reject or extend the message with this receipt. The message may have
   * been received by any application on any peer. A receipt stays valid until the message is delivered again, even if
   * the visibility timeout expires or the receiving peer restarts.
   */
  byReceipt(receipt: string): Settling
  /** Yields messages continuously, until you end the iteration. See `Group.consume`. */
  consume(options?: ConsumeOptions): AsyncIterable<QueueRecord<T>>
  /**
   * Runs `handler` for each message, until you drain the worker or the peer. The worker renews the visibility timeout
   * while a handler runs. A thrown error makes the message come again after a back-off, and `FinalError` makes it a
   * dead letter at once. Throws `InvalidOption`.
   */
  work(handler: Handler<T, R>, options?: WorkOptions): Worker
  /** Gives access to the job that was sent with this `jobId`. Throws `InvalidOption`. */
  job(id: string): JobHandle<R>
  /** Returns up to `max` messages (default 100), oldest first. The messages stay available to consumers. */
  browse(options?: BrowseOptions): Promise<Message<T>[]>
  /**
   * Removes all messages, and resolves with the number of removed messages. This includes in-flight messages, unless
   * you pass `keepInFlight: true`.
   */
  purge(options?: { keepInFlight?: boolean }): Promise<number>
  /**
   * Moves up to `max` of this queue's dead letters (default: all) back to this queue, or to the queue named `to`.
   * `ids` chooses dead letters by their `id` in the dead-letter queue. Resolves with the number of moved messages.
   * Rejects with `InvalidOption` if `to` does not exist, and with `QueueTooLong` if the destination becomes full. The
   * remaining dead letters then stay where they are.
   */
  redrive(options?: { max?: number; to?: string; ids?: readonly string[] | undefined }): Promise<number>
  /** Counts the ready, in-flight, delayed and dead messages. */
  stats(): Promise<QueueStats>
  /**
   * Changes the given settings on all peers, and resolves with those that are set. Rejects with `InvalidOption`, or
   * with `NoExchange` if a new `deadLetterExchange` does not exist. Nothing has changed then.
   */
  configure(change?: QueueRulesChange): Promise<QueueRules>
  /**
   * Deletes the queue and its messages on all peers. The dead-letter queue remains, and so does a topic of the same
   * name that existed before the queue, or has subscriptions or groups. Does nothing if there is no such queue.
   */
  delete(): Promise<void>
  /** Yields the queue's events from now on, until you end the iteration. See `Group.events`. */
  events(): AsyncIterable<GroupEvent>
  /** Stops delivering on this peer, and waits for its consumers to finish their current messages. See `Group.drain`. */
  drain(): Promise<void>
  /**
   * Adds a binding, so that matching messages that are published to `exchange` are routed here from now on. Resolves
   * when the connected peers have the binding. Rejects with `NoExchange` or `InvalidOption`.
   */
  bind(exchange: string, options?: BindOptions): Promise<void>
  /** Removes the binding that was created with the same options, if that binding exists. */
  unbind(exchange: string, options?: BindOptions): Promise<void>
  /**
   * Makes the cluster deliver this queue to an HTTP endpoint, until `stopPush`. Replaces the queue's present push. Only
   * peers whose `allowPush` lists the endpoint call it. Rejects with `InvalidOption`.
   */
  push(url: string, options?: PushOptions): Promise<Push>
  /** Asks the running peers about the queue's push. Resolves with undefined if the queue has no push. */
  pushStatus(): Promise<PushStatus | undefined>
  /** Ends the push. Open requests still finish, and waiting messages stay. Resolves with false if there was no push. */
  stopPush(): Promise<boolean>
}
