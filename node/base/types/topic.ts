/** The public types for topics, tables and requests. */
import type { CodecName, FeedId, Headers, PeerId, TopicName } from './common.ts'
import type { Group, GroupOptions } from './group.ts'

/** The options of `topic.publish()`. */
export interface PublishOptions {
  /** Up to 4 KiB of UTF-8. A `key-shared` consumer group delivers records with the same key in order. */
  key?: string
  headers?: Headers
  /**
   * How many *other* peers must have the record on disk before `publish` resolves. `auto` (default) requires two
   * disks of members, or the one disk of a cluster that has no more. A peer that is cut off waits.
   */
  confirm?: number | 'auto'
  /**
   * How long to wait for the confirmation, in ms. Default: 30,000. After this time, the call rejects with
   * `ConfirmTimeout`, but the peer continues to replicate the record.
   */
  timeoutMs?: number
}

/**
 * The result of a publish. `feed` and `index` identify the record on every peer. `index` is the record's position in
 * its feed, from 0. `seq` is the number of the batch that contains the record, from 1.
 */
export interface Receipt {
  feed: FeedId
  seq: number
  index: number
  /**
   * The number of other members that had the record on disk when `publish` resolved. Peers in memory count only in a
   * cluster without disks, or with fewer disks than `confirm` asks for.
   */
  copies: number
}

/** One record to publish with `publishMany`. */
export interface Outgoing<T> {
  value: T
  key?: string
  headers?: Headers
}

/** The progress or the result of `topic.publishMany()`. */
export interface PublishManyResult {
  published: number
  confirmed: number
  /** Every record is on disk on at least this many other peers. */
  copies: number
}

/** The options of `topic.publishMany()`. */
export interface PublishManyOptions extends Omit<PublishOptions, 'key' | 'headers'> {
  /** Called whenever more records have been confirmed. */
  onProgress?: (progress: PublishManyResult) => void
}

/**
 * A record that was read from a topic. The fields are decoded when you access them, so `{ ...message }` produces an
 * empty object. Use `toJSON()` to make a plain copy.
 */
export interface Message<T> {
  topic: TopicName
  /** With the `bytes` codec, the value is a view of memory that the peer still uses. Copy it before you modify it. */
  value: T
  key: string | undefined
  headers: Headers
  /** When the record was published according to the publisher's clock, in ms since 1970. */
  time: number
  /** The peer that has published the record. For a queue's message, the leader that has stored it. */
  publisher: PeerId
  feed: FeedId
  seq: number
  /** The record's position in its feed, from 0. Together, `feed` and `index` identify the record on every peer. */
  index: number
  /** The record id, in the form `feed/index`. */
  id: string
  /**
   * The record's position in *this peer's* copy of the topic, from 0. The offset is valid only on this peer. To resume
   * after this record later, pass the offset plus 1 as `SubscribeOptions.from`.
   */
  offset: number
  /** Acknowledges the record for a durable (named) subscription. Resolves when the acknowledgement is durable. */
  ack(): Promise<void>
  /** Returns a plain copy of all fields, in which binary values become `{ base64 }`. Throws `CodecFailed`. */
  toJSON(): PlainMessage<unknown>
}

/** A message without its methods. */
export type PlainMessage<T> = Omit<Message<T>, 'ack' | 'toJSON'>

/** The first record of a reader: the oldest, the next new one, or the record at a time or an offset. */
export type StartPosition = 'earliest' | 'latest' | Date | number

/** The options of `topic.subscribe()`. */
export interface SubscribeOptions {
  /**
   * Makes the subscription durable. When you open the same name again, after a restart or on another peer, the
   * subscription resumes with the unacknowledged records. The name has 1 to 249 characters from `A-Z a-z 0-9 . _ -`.
   */
  name?: string
  /**
   * Where a new subscription starts. Default: `latest`.
   *
   * A number is an offset on this peer. If you pass a number, the peer delivers each record only after writing it to
   * disk. This ensures that the peer cannot give the same offset to another record after a crash.
   */
  from?: StartPosition
  /** A selector, such as `region = 'eu'`. Other records are skipped, and a durable subscription acknowledges them. */
  where?: string | undefined
  /** Aborting this signal ends the iteration. */
  signal?: AbortSignal
}

/** The records of a topic, as an async iterable. */
export interface Subscription<T> extends AsyncIterable<Message<T>>, AsyncDisposable {
  /** Resolves when the subscription is live. It receives every record that is published after that moment. */
  readonly ready: Promise<void>
  /** Yields the records in arrays of up to 1,000 as they arrive. This is faster than awaiting each record. */
  batches(): AsyncIterable<Message<T>[]>
  /** Ends the iteration and saves any pending acknowledgements. */
  close(): Promise<void>
}

/**
 * A change of one key in a table. `value` is undefined if the key was deleted. Reading `value` throws `CodecFailed` if
 * the value cannot be decoded.
 */
export interface TableChange<T> {
  key: string
  readonly value: T | undefined
  /** The record that caused the change. */
  message: Omit<PlainMessage<T>, 'value'>
}

/**
 * A live view of a topic that holds the newest value of each key. The newest record is the one with the latest `time`,
 * and the record id breaks ties, so all peers arrive at the same table. Reading a value that was published with a
 * different codec throws `CodecFailed`.
 */
export interface Table<T> extends ReadonlyMap<string, T>, AsyncDisposable {
  /**
   * Yields the changes from now on, until you end the iteration. If you read too slowly, you receive only the newest
   * change of each key.
   */
  changes(): AsyncIterable<TableChange<T>>
  /**
   * True while the table receives updates. False once the table has ended, and while a client from `connectPeer` is
   * reconnecting. The contents can then be out of date.
   */
  readonly isLive: boolean
  /**
   * Resolves when the table has permanently stopped updating, and never rejects. The result gives the cause:
   *
   * - Undefined after `close()`. You can still read the last contents.
   * - A `PeerClosed` error after the peer was closed. You can still read the last contents.
   * - Any other error, such as `TopicDeleted` or `ApiFailed`. Reading the table then throws that error.
   */
  readonly ended: Promise<Error | undefined>
  /** Stops updating the table, and ends all iterations of `changes()`. The last contents remain readable. */
  close(): Promise<void>
}

/** The settings of a topic. All peers share these settings. */
export interface TopicSettings {
  /**
   * The limits at which the oldest records are removed. A peer removes whole files (segments), so the limits are
   * approximate. Each peer can also have its own `retention` option, and applies whichever limit is stricter.
   */
  retention: { maxAgeMs?: number; maxBytes?: number; maxRecords?: number }
  /**
   * The replication factor: how many peers store the topic, whether or not they subscribe. If it is undefined, the
   * `keep` option of the peers applies.
   */
  keep: number | undefined
  /**
   * If set, the topic keeps the newest record of each key and removes the older records of that key. `retention` then
   * applies only to records without a key.
   */
  compact?: true
}

/** A change to the settings of a topic. Settings that you omit stay unchanged, and `null` removes a setting. */
export interface TopicChange {
  /** The minimum values are 1,000 for `maxAgeMs`, 2 MiB for `maxBytes` and 1 for `maxRecords`. */
  retention?: { maxAgeMs?: number | null; maxBytes?: number | null; maxRecords?: number | null } | null
  /** The replication factor, from 1 to 16. */
  keep?: number | null
  /**
   * Turns compaction on or off. Compaction removes a record that deletes a key (a tombstone) after one day. The form of
   * a tombstone depends on the codec (see `Topic.table`), so open the topic with the same codec as your publishers
   * before you set this.
   */
  compact?: boolean | null
}

/** A named stream of records. Every subscriber receives every record. Publishing or subscribing creates the topic. */
export interface Topic<T> {
  readonly name: TopicName
  /**
   * Publishes one record. Resolves when the record is on disk on this peer and on as many other peers as `confirm`
   * requires. If the call rejects with `ConfirmTimeout`, this peer has stored the record and continues to replicate it,
   * so publishing it again creates a duplicate.
   */
  publish(value: T, options?: PublishOptions): Promise<Receipt>
  /**
   * Publishes all records of an iterable, and applies back-pressure to it. This is the fast way to send many records.
   */
  publishMany(
    values: Iterable<Outgoing<T>> | AsyncIterable<Outgoing<T>>,
    options?: PublishManyOptions,
  ): Promise<PublishManyResult>
  /** Returns an async iterable of the topic's records. By default, the subscription starts with the next new record. */
  subscribe(options?: SubscribeOptions): Subscription<T>
  /**
   * Returns a live map with the newest value of each key. Resolves when the map contains all records that this peer and
   * its connected peers have. Rejects with `ReadTimeout` if peers that may have records do not send them.
   *
   * To delete a key, publish `null` with the `json` codec, or an empty value with the other codecs.
   */
  table(): Promise<Table<T>>
  /**
   * Returns the consumer group with this name. All callers on this peer together form one member of the group. Throws
   * `InvalidOption`, `InvalidTopic` or `GroupConflict`.
   */
  group(name: string, options?: GroupOptions): Group<T>
  /**
   * Starts a responder that replies to requests on this topic. If the topic has several responders, each request goes
   * to one of them. Throws `InvalidOption`.
   */
  respond(handler: RequestHandler<T>, options?: RespondOptions): Responder
  /** Changes the topic's settings on all peers, and creates the topic if necessary. Rejects with `InvalidOption`. */
  configure(change?: TopicChange): Promise<TopicSettings>
  /** Returns the topic's current settings. */
  settings(): Promise<TopicSettings>
  /**
   * Deletes the topic on all peers, together with its consumer groups, its durable subscriptions and any queue of the
   * same name. A peer that is offline deletes its copy when it returns.
   *
   * Open subscriptions and consumers fail with `TopicDeleted`. Publishing or subscribing after the deletion creates a
   * new, empty topic.
   */
  delete(): Promise<void>
  /**
   * Deletes the durable subscription with this name, and its acknowledgements, on all peers. If the subscription is
   * open, it fails with `SubscriptionDeleted`. Rejects with `InvalidOption`.
   */
  deleteSubscription(name: string): Promise<void>
}

/** The details of a request that a handler receives. `attempt` counts the deliveries of the request, from 1. */
export type RequestInfo = Pick<Message<unknown>, 'headers' | 'publisher' | 'time'> & { attempt: number }

/** Returns the reply, or a promise of the reply. If the handler throws, the request fails with `RequestFailed`. */
export type RequestHandler<T = unknown> = (value: T, request: RequestInfo) => unknown

/** The options of `topic.respond()`. */
export interface RespondOptions {
  /** The maximum number of requests that the responder handles at a time, from 1 to 1,000. Default: 32. */
  concurrency?: number
}

/** A running handler of a topic's requests. */
export interface Responder extends AsyncDisposable {
  /** Resolves when the responder can receive requests from every peer. Rejects if an error ends the responder first. */
  readonly ready: Promise<void>
  /** Resolves when the responder has been closed. If an error ends the responder, rejects with that error. */
  readonly ended: Promise<void>
  /** Stops accepting requests. Resolves when the responder has replied to the requests that it had accepted. */
  close(): Promise<void>
}

/** The options of `peer.request()`. */
export interface RequestOptions {
  /** How long to wait for the reply, in ms. Default: 10,000. */
  timeoutMs?: number
  headers?: Headers
  /** The codec for the request and its reply. The responders must use the same codec. Default: `json`. */
  codec?: CodecName
}

/** The type parameter is the codec. For example, declare options with `codec: 'bytes'` as `TopicOptions<'bytes'>`. */
export interface TopicOptions<C extends CodecName = 'json'> {
  codec?: C
}
