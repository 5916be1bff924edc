/** The public types for subjects. */
import type { CodecName, Headers, PeerId } from './common.ts'

/** The options of `peer.subjects()`. */
export interface SubjectsOptions<C extends CodecName = 'json'> {
  codec?: C
  /** Default: `/`. `peer.namespace(name).subjects()` sets this option for you. */
  namespace?: string
}

/** The options of `subjects.publish()`. */
export interface SubjectPublishOptions {
  headers?: Headers
  /** Also keeps the value as the subject's retained value, which replaces the previous one. */
  retain?: boolean
  /** After this time, the message and its retained value are no longer delivered. */
  expiresMs?: number
}

/** A value that was published to a subject. */
export interface SubjectValue<T> {
  readonly subject: string
  /** Throws `CodecFailed` if the value was published with another codec. */
  readonly value: T
  readonly headers: Headers
  /** When the message was published according to the publisher's clock, in ms since 1970. */
  readonly time: number
}

/** A message that a subscriber to subjects receives. */
export interface SubjectMessage<T> extends SubjectValue<T> {
  /** True for a retained value that is delivered because the subscription has just begun. */
  readonly isRetained: boolean
  /** Acknowledges the message for a durable subscriber. Resolves when the acknowledgement is replicated. */
  ack(): Promise<void>
}

/** The options of `subjects.subscribe()`. */
export interface SubjectSubscribeOptions {
  /**
   * Makes the subscriber durable. Its messages wait until it acknowledges them, and it can resume on any peer. The name
   * has 1 to 249 characters from `A-Z a-z 0-9 . _ -`.
   */
  name?: string
  /** A selector. Only the messages whose headers match it are delivered. */
  where?: string
  /** Begins with the retained values that match. A durable subscriber gets them only when its filter is new. */
  retained?: boolean
  /** Aborting this signal ends the iteration. */
  signal?: AbortSignal
}

/** The messages of the subjects that match a filter, as an async iterable. */
export interface SubjectSubscription<T> extends AsyncIterable<SubjectMessage<T>>, AsyncDisposable {
  /** Resolves when the subscription is live. It receives every matching message that is published afterwards. */
  readonly ready: Promise<void>
  close(): Promise<void>
}

/** A durable subscriber, or the session of an MQTT client. */
export interface SubjectSubscriber {
  /** For an MQTT session, `mqtt/` and the client id. */
  name: string
  filters: string[]
  /** The peer to which the subscriber is connected. Undefined while it is offline. */
  peer: PeerId | undefined
  /** The number of messages that were delivered and are not acknowledged. */
  inFlight: number
  /** When an offline session expires, in ms since 1970. Undefined if it does not. */
  expiresAt: number | undefined
}

/** A binding that sends the messages of matching subjects to a queue. */
export interface SubjectBinding {
  queue: string
  filter: string
  where: string | undefined
}

/** A binding that appends the messages of matching subjects to a log. */
export interface SubjectLogBinding {
  log: string
  filter: string
  where: string | undefined
}

/**
 * Subjects are names such as `home/kitchen/temperature`, which need no declaration and cost nothing. In a filter, `+`
 * stands for one level, and a final `#` for all remaining levels. The methods fail with `InvalidTopic` if a subject or
 * a filter is invalid, and with `InvalidOption` or `InvalidSelector`.
 */
export interface Subjects<T> {
  /** Resolves when the message is stored and replicated. Rejects with `ConfirmTimeout` or `RecordTooLarge`. */
  publish(subject: string, value: T, options?: SubjectPublishOptions): Promise<void>
  /**
   * Returns the matching messages from now on. Iterating fails with `SubscriptionInUse` if a durable subscriber is open
   * anywhere in the cluster, and with `SubscriptionDeleted`.
   */
  subscribe(filter: string, options?: SubjectSubscribeOptions): SubjectSubscription<T>
  /** Returns the matching retained values, at most `max`. Default: 1,000. */
  retained(filter: string, options?: { max?: number }): Promise<SubjectValue<T>[]>
  /** Removes the subject's retained value. Subscribers receive a message with an empty body, as they do in MQTT. */
  clearRetained(subject: string): Promise<void>
  /** Lists the durable subscribers, sorted by name. */
  subscribers(): Promise<SubjectSubscriber[]>
  /** Deletes a durable subscriber on all peers. Resolves with false if there is none with this name. */
  deleteSubscriber(name: string): Promise<boolean>
  /** Leads the matching messages into a queue from now on, and creates the queue if necessary. */
  bind(queue: string, filter: string, options?: { where?: string }): Promise<void>
  /** Removes the binding with exactly this filter and selector, if there is one. */
  unbind(queue: string, filter: string, options?: { where?: string }): Promise<void>
  bindings(): Promise<SubjectBinding[]>
  /**
   * Appends the matching messages to a log from now on, once each and with the subject as the key. Creates the log if
   * necessary. Rejects with `NoMajority`.
   */
  bindLog(log: string, filter: string, options?: { where?: string }): Promise<void>
  /** Removes the binding with exactly this filter and selector. The messages that still wait for it are dropped. */
  unbindLog(log: string, filter: string, options?: { where?: string }): Promise<void>
  logBindings(): Promise<SubjectLogBinding[]>
}
