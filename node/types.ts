/** The public types. Times are milliseconds since 1970 unless a name says otherwise. */

declare const brand: unique symbol
type Branded<T, B extends string> = T & { readonly [brand]: B }

/** The id of a peer: its Ed25519 key in libp2p's text form, `12D3Koo…`. */
export type PeerId = Branded<string, 'PeerId'>
/** 1 to 249 characters of `A-Z a-z 0-9 . _ -`; dots separate levels. Names that begin with `$` are internal. */
export type TopicName = Branded<string, 'TopicName'>
/** The id of a feed, 32 hex digits: half the sha-256 of author, topic, start and nonce. */
export type FeedId = Branded<string, 'FeedId'>

export type Headers = Readonly<Record<string, string>>

/** How values become bytes: `json` (default), `text` (UTF-8) or `bytes` (unchanged). */
export type CodecName = 'json' | 'text' | 'bytes'

export interface PublishOptions {
  /** Groups can keep the order of records with the same key. Up to 4 KiB of UTF-8. */
  key?: string
  headers?: Headers
  /**
   * How many *other* peers must have the record on disk before `publish` resolves. `auto` (default) means one if
   * another peer can carry the topic, and none if this peer is alone.
   */
  confirm?: number | 'auto'
  /** How long to wait for them, ms. Default 30,000. Then `ConfirmTimeout`; the record is still sent. */
  timeoutMs?: number
}

/** The place of a published record: `index` counts the records of its feed from 0, `seq` its batches from 1. */
export interface Receipt {
  feed: FeedId
  seq: number
  index: number
  /** Other peers that had it on disk when `publish` resolved. */
  copies: number
}

/** One item of `publishMany`. */
export interface Outgoing<T> {
  value: T
  key?: string
  headers?: Headers
}

export interface PublishManyResult {
  published: number
  confirmed: number
  /** The number of other peers that have every batch on disk, at least. */
  copies: number
}

export interface PublishManyOptions extends Omit<PublishOptions, 'key' | 'headers'> {
  /** Called as batches are confirmed. */
  onProgress?: (progress: PublishManyResult) => void
}

/** Fields are decoded on access, so `{ ...message }` is empty: use `toJSON()` for a copy. */
export interface Message<T> {
  topic: TopicName
  /** With the codec `bytes`, a view of memory that the peer still uses: copy it before you change it. */
  value: T
  key: string | undefined
  headers: Headers
  /** When it was published, by the publisher's clock, ms. */
  time: number
  publisher: PeerId
  feed: FeedId
  seq: number
  /** Position in its feed, from 0. `feed` and `index` identify a record on every peer. */
  index: number
  /** `feed/index`. */
  id: string
  /** Position in *this peer's* log of the topic, from 0. To store it and continue there, see `from`. */
  offset: number
  /** Acknowledges the record; resolves when that survives a crash. Does nothing without a subscription name. */
  ack(): Promise<void>
  /** A plain copy of all fields; bytes become `{ base64 }`. Throws `CodecFailed`. */
  toJSON(): PlainMessage<unknown>
}

export type PlainMessage<T> = Omit<Message<T>, 'ack' | 'toJSON'>

export type StartPosition = 'earliest' | 'latest' | Date | number

export interface SubscribeOptions {
  /**
   * Makes the subscription durable: it continues after the last acknowledged record, after a restart and on any
   * peer. 1 to 249 characters, as in topic names.
   */
  name?: string
  /**
   * Where a subscription without acknowledgements begins. Default `latest`. A number is an offset: records then
   * arrive once they are on this peer's disk, so that a crash cannot give an offset to another record.
   */
  from?: StartPosition
  /** Ends the iteration. */
  signal?: AbortSignal
}

export interface Subscription<T> extends AsyncIterable<Message<T>>, AsyncDisposable {
  /** Resolves when the subscription is live: it misses nothing that is published after that. */
  readonly ready: Promise<void>
  /** Records in arrays of up to 1,000, as they arrive: quicker than one promise for each record. */
  batches(): AsyncIterable<Message<T>[]>
  /** Ends the iteration and saves the last acknowledgements. */
  close(): Promise<void>
}

/** A change of a table. `value` is undefined if the key was removed; reading it throws `CodecFailed`. */
export interface TableChange<T> {
  key: string
  readonly value: T | undefined
  /** The record that changed it. */
  message: Omit<PlainMessage<T>, 'value'>
}

/**
 * The newest value of each key of a topic, kept up to date. Newest by `time`, then by id, so every peer has the same
 * table. Reading a value that was published with another codec throws `CodecFailed`.
 */
export interface Table<T> extends ReadonlyMap<string, T>, AsyncDisposable {
  /** Changes from now on, until the iteration ends. A slow reader gets only the newest change of each key. */
  changes(): AsyncIterable<TableChange<T>>
  /** False once the table has ended, and while `connectPeer` connects again: the rows may then be out of date. */
  readonly isLive: boolean
  /**
   * Resolves when the table follows its topic no more, and never rejects. The value is undefined after `close()`, and
   * `PeerClosed` after the peer was closed; the last rows can then still be read. After any other error, such as
   * `TopicDeleted` or `ApiFailed`, reading the table throws that error.
   */
  readonly ended: Promise<Error | undefined>
  /** Keeps the table as it is, and ends all iterations over its changes. */
  close(): Promise<void>
}

/** Settings of a topic, which all peers share. */
export interface TopicSettings {
  /**
   * When the oldest records go, whole segments at a time. A stricter `retention` of a peer applies there. Empty: only
   * that of the peers applies.
   */
  retention: { maxAgeMs?: number; maxBytes?: number; maxRecords?: number }
  /** How many peers keep the topic, whether or not they subscribe. Undefined: as many as their `keep` says. */
  keep: number | undefined
  /** Keeps the newest record of each key, whatever `retention` says, and removes older ones. */
  compact?: true
}

/** Fields that are left out stay as they are; `null` removes a limit. */
export interface TopicChange {
  /** `maxAgeMs` from 1,000, `maxBytes` from 2 MiB, `maxRecords` from 1. */
  retention?: { maxAgeMs?: number | null; maxBytes?: number | null; maxRecords?: number | null } | null
  /** 1 to 16. */
  keep?: number | null
  /**
   * A record without a value, as in `Topic.table`, goes after a day: the topic must be opened with its usual codec.
   */
  compact?: boolean | null
}

export interface Topic<T> {
  readonly name: TopicName
  publish(value: T, options?: PublishOptions): Promise<Receipt>
  publishMany(
    values: Iterable<Outgoing<T>> | AsyncIterable<Outgoing<T>>,
    options?: PublishManyOptions,
  ): Promise<PublishManyResult>
  subscribe(options?: SubscribeOptions): Subscription<T>
  /**
   * The newest value of each key, as a live map. Resolves when it has everything that this peer and its friends have.
   * A record without a value removes its key: `null` with the codec `json`, and an empty one with the others.
   * Rejects with `ReadTimeout` if peers that may have records do not send them.
   */
  table(): Promise<Table<T>>
  /**
   * The consumer group with this name, shared by all callers on this peer. Throws `InvalidOption`, `InvalidTopic`,
   * `GroupConflict`.
   */
  group(name: string, options?: GroupOptions): Group<T>
  /** Answers requests on this topic, together with all other responders. Throws `InvalidOption`. */
  respond(handler: RequestHandler<T>, options?: RespondOptions): Responder
  /** Creates the topic if there is none, and changes its settings on all peers. Rejects with `InvalidOption`. */
  configure(change?: TopicChange): Promise<TopicSettings>
  settings(): Promise<TopicSettings>
  /**
   * Deletes the topic on all peers, with its groups, its queue and its named subscriptions. Peers that are away
   * delete it when they come back. What reads it at that moment ends with `TopicDeleted`. Publishing or subscribing
   * afterwards makes it anew, and empty.
   */
  delete(): Promise<void>
  /**
   * Deletes the subscription with this name on all peers, with what it has acknowledged. If it is open, it ends with
   * `SubscriptionDeleted`. Rejects with `InvalidOption`.
   */
  deleteSubscription(name: string): Promise<void>
}

/** A request as its responder sees it; `attempt` counts how often it was handed out. */
export type RequestInfo = Pick<Message<unknown>, 'headers' | 'publisher' | 'time'> & { attempt: number }

/** Returns the answer, or a promise of it. An error reaches the caller as `RequestFailed`. */
export type RequestHandler<T = unknown> = (value: T, request: RequestInfo) => unknown

export interface RespondOptions {
  /** Requests handled at one time. 1 to 1,000, default 32. */
  concurrency?: number
}

export interface Responder extends AsyncDisposable {
  /** Resolves when requests of any peer are answered. Rejects with the error that ended the responder. */
  readonly ready: Promise<void>
  /** Resolves when the responder was closed; rejects with the error that ended it. */
  readonly ended: Promise<void>
  /** Accepts no more requests; resolves when the accepted ones are answered. */
  close(): Promise<void>
}

export interface RequestOptions {
  /** How long to wait for the answer, ms. Default 10,000. */
  timeoutMs?: number
  headers?: Headers
  /** For the request and its answer. Responders must use the same. Default `json`. */
  codec?: CodecName
}

/**
 * `shared` (default): any member, any order. `key-shared`: records with the same key one at a time and in order.
 * `exclusive`: one member, others are refused. `failover`: one active member, the others stand by.
 */
export type GroupType = 'shared' | 'key-shared' | 'exclusive' | 'failover'

/** A Date is compared with the time at which a record was published, by its publisher's clock. */
export type GroupPosition = 'earliest' | 'latest' | Date

/** All members must agree on `type`, `leaseMs` and `quorum`; the latest `maxReceives` and `deadLetter` apply. */
export interface GroupOptions {
  type?: GroupType
  /**
   * How long a member may be silent before others take over, and how long a consumer may work on a record, ms.
   * 1,000 to 12 hours, default 5,000.
   */
  leaseMs?: number
  /**
   * After this many deliveries without an acknowledgement, a record becomes a dead letter. 1 to 1,000, default 5.
   * With 0 it never does.
   */
  maxReceives?: number
  /** Topic for dead letters. Default `<topic>.dead`. */
  deadLetter?: string
  /** Lets only a majority of the members deliver. Default false: in a partition, both sides go on. */
  quorum?: boolean
  /** Where a new group begins; a Date leaves out records published before it. Default `latest`. */
  from?: GroupPosition
}

/** The settings that all members of a group share. */
export interface GroupSettings {
  type: GroupType
  leaseMs: number
  /** How long a consumer may work on a record, ms. In a group this is the lease. */
  visibilityMs: number
  maxReceives: number
  deadLetter: string
  quorum: boolean
  /** These are as in `QueueOptions`, and undefined if nobody has asked for them. */
  keepInFlight?: boolean
  keepPlace?: boolean
  dropDead?: boolean
  keepDropped?: boolean
  strictPriority?: boolean
  maxLength?: number
  maxBytes?: number
  overflow?: 'drop-head' | 'reject-publish'
}

export interface ConsumeOptions {
  /**
   * Records that this consumer may have at one time, unsettled or waiting to be iterated. 1 to 1,000, default 1.
   * All of them count as delivered, even if the process dies before it looks at them. From 32 on, a quick consumer
   * prefetches up to three times as many, which count too. `Infinity`: any number, for a single topic.
   */
  concurrency?: number
  /** Ends the iteration. */
  signal?: AbortSignal
}

/** A record delivered by a group. `ack`, `nack` and `extend` reject with `LeaseLost` once others may have it. */
export interface GroupRecord<T> extends Omit<Message<T>, 'ack'> {
  /** How often it was delivered, this time included. */
  readonly attempt: number
  /**
   * Never decreases for a key (`key-shared`) or for the group (`exclusive`, `failover`): a database that remembers
   * the highest can refuse late writes.
   */
  readonly fencingToken: number
  /** Finishes the record. Resolves when a friend knows too, or after 5 s; with `quorum`, when a majority knows. */
  ack(): Promise<void>
  /**
   * Refuses the record: it is delivered again after `delayMs` (default 0), to any consumer, or becomes a dead letter.
   * In an `exclusive` or `failover` group, the records after it wait.
   */
  nack(options?: { delayMs?: number }): Promise<void>
  /** Makes the record a dead letter at once, however many deliveries are left. */
  reject(): Promise<void>
  /** Keeps the record for `ms` from now, up to 12 hours. */
  extend(ms: number): Promise<void>
}

export interface GroupMember {
  peer: PeerId
  /** Slots it holds. */
  slots: number
  /** Time since its last heartbeat, ms; 0 for this peer. */
  silentMs: number
}

export interface GroupSlot {
  slot: number
  holder: PeerId | undefined
  /** The fencing token of its present or last holder. */
  term: number
  /** Unfinished records. */
  lag: number
}

export interface GroupStatus {
  topic: TopicName
  name: string
  settings: GroupSettings
  /** Live members, with this peer if it consumes. */
  members: GroupMember[]
  slots: GroupSlot[]
  /** Unfinished records that are stored here. */
  lag: number
  /** The latest records that two members worked on, as `feed/index`. See the event `delivered-twice`. */
  deliveredTwice: string[]
}

/** A group as its members describe it. Reading this does not join the group. */
export interface GroupSummary extends Pick<GroupStatus, 'topic' | 'name' | 'settings'> {
  /** `inFlight`: the unsettled records that a member's consumers have, by its last heartbeat. */
  members: (GroupMember & { inFlight: number })[]
  /** How many slots the group has; `members` says how many each holds. */
  slots: number
  /** Unfinished records that are stored here; undefined if this peer does not carry the topic. */
  lag: number | undefined
  /** How many of them consumers have, and how many are delayed, by the members' last heartbeats. */
  inFlight: number
  delayed: number
  /** How many of them were delivered more than once. */
  redelivered: number
}

/** `topic`: only of a group on a pattern. */
export type GroupEvent = { topic?: TopicName } & (
  | { type: 'joined' | 'left'; peer: PeerId; time: number }
  | { type: 'slot-taken'; slot: number; term: number; time: number }
  | { type: 'slot-lost'; slot: number; term: number; to: PeerId | undefined; time: number }
  | { type: 'dead-letter'; id: string; reason: DeadReason; time: number }
  /**
   * Two members had one record. A partition causes this without `quorum`; with it, only a member that stops right
   * after an `ack` that failed as unheard (`LeaseLost`). Reported when the members hear of each other.
   */
  | { type: 'delivered-twice'; id: string; peers: [PeerId, PeerId]; time: number }
)

/**
 * Why a record is a dead letter: it was delivered `maxReceives` times, the topic's codec cannot decode it, its
 * consumer rejected it, it has expired, or the queue was too long.
 */
export type DeadReason = 'max-receives' | 'undecodable' | 'rejected' | 'expired' | 'maxlen'

export interface Group<T> {
  readonly topic: TopicName
  readonly name: string
  /** Consumes records until the iteration ends. Rejects with `GroupConflict`, `GroupInUse`. */
  consume(options?: ConsumeOptions): AsyncIterable<GroupRecord<T>>
  status(): Promise<GroupStatus>
  /**
   * Moves the whole group: it delivers all records from there on again, and none before. Consumers keep the records
   * they have. If several members seek, the latest seek wins. Resolves when it is on disk here and at a friend, also
   * with `quorum`. Rejects with `InvalidOption`, `GroupConflict`, `PeerClosed`.
   */
  seek(to: GroupPosition): Promise<void>
  /** Reads the group's dead letters without removing them, oldest first; at most `max` (default 100). */
  deadLetters(options?: { max?: number }): Promise<Message<T>[]>
  /**
   * Sends dead letters to this group again, and to nobody else on the topic; at most `max` (default all). Resolves
   * with their number. Unconfirmed ones stay dead letters.
   */
  redrive(options?: { max?: number }): Promise<number>
  /**
   * Deletes the group on all peers, with all that it knows of what is done. Its consumers end with `GroupDeleted`.
   * Consuming again begins a new group.
   */
  delete(): Promise<void>
  /** Events from now on, until the iteration ends. */
  events(): AsyncIterable<GroupEvent>
  /** Delivers nothing more here, waits for records in work, hands the slots over, and ends all iterations. */
  drain(): Promise<void>
}

/**
 * Options of a queue, which uses the topic of the same name. All programs must agree on `fifo` and `quorum`; the
 * latest value of the others counts for all, apart from `codec`. Declare a variable with another codec as
 * `QueueOptions<'bytes'>`.
 */
export interface QueueOptions<C extends CodecName = 'json'> {
  codec?: C
  /** How long a receiver may work on a record before others get it, ms. 100 to 12 hours, default 30,000. */
  visibilityMs?: number
  /**
   * After this many deliveries without an acknowledgement, a record becomes a dead letter. 1 to 1,000, default 5.
   * With 0 it never does.
   */
  maxReceives?: number
  /** The queue for dead letters. Default `<name>.dead`. */
  deadLetter?: string
  /** Removes records instead of making them dead letters. Default false. */
  dropDead?: boolean
  /** Makes dead letters of records that expire, or for which there is no room. Default false: they are removed. */
  keepDropped?: boolean
  /**
   * Delivers no record before all more urgent ones, so that these can starve it. Default false: one record in ten is
   * the oldest one.
   */
  strictPriority?: boolean
  /** The most records that may wait. 0: no limit, the default. Peers that send at the same moment may exceed it. */
  maxLength?: number
  /** As `maxLength`, for the bytes of their values. */
  maxBytes?: number
  /** If the queue is too long, it drops the oldest records (default), or `send` rejects with `QueueTooLong`. */
  overflow?: 'drop-head' | 'reject-publish'
  /**
   * Keeps a record from others for the whole `visibilityMs`, even if the peer that received it dies. Default false:
   * others get it within seconds.
   */
  keepInFlight?: boolean
  /**
   * Puts a record back to its place when it is refused or released, before all that were sent after it. Whoever
   * refuses it again and again then keeps these waiting. Default false: it goes behind those that wait.
   */
  keepPlace?: boolean
  /** Delivers records with the same `groupId` one at a time, and those of each sender in order. Default false. */
  fifo?: boolean
  /** As in `GroupOptions`. Default false. */
  quorum?: boolean
}

/** Rules of a queue that hold for every sender and consumer, on every peer and through every protocol. */
export interface QueueRules {
  /** The longest time that a record waits, ms. With 0, only a consumer that is waiting gets the record. */
  expiresMs?: number | undefined
  /** The delay of records that are sent without `delayMs`. */
  delayMs?: number | undefined
  /** The exchange that routes dead letters, including records that expired or exceeded the length limit. */
  deadLetterExchange?: string | undefined
  /** Their route there. Default: each keeps its own. */
  deadLetterRoute?: string | undefined
  /** Deletes the queue with its records when no peer has had a consumer, received or declared it for so long, ms. */
  unusedMs?: number | undefined
  /** Deletes the queue with its records when its last consumer leaves. */
  autoDelete?: boolean | undefined
  /** Only one `consume()` in the whole mesh gets records. The others stand by. */
  singleActive?: boolean | undefined
}

/** `null` removes a rule. */
export type QueueRulesChange = { [Rule in keyof QueueRules]?: QueueRules[Rule] | null }

export interface SendOptions {
  /** Delays the delivery, ms. Up to a year, default 0. A clock that is ahead adds up to a minute. */
  delayMs?: number
  /** 0 to 9, 9 being the most urgent; default 4. One record in ten is the oldest one, so none waits for ever. */
  priority?: number
  /**
   * Whose record it is. Tenants take turns, so that one with many records does not delay the others. 1 to 1,024
   * characters. Default: the record takes turns by itself.
   */
  tenant?: string
  /** The message group: required with `fifo`, refused without. 1 to 1,024 characters. */
  groupId?: string
  /**
   * Only one of the records with the same id within 5 minutes of the first is received; with `fifo`, within a message
   * group. 1 to 1,024 characters.
   */
  dedupId?: string
  /** With `fifo`, whether `dedupId` counts within the message group or in the whole queue. Default `group`. */
  dedupScope?: 'group' | 'queue'
  /** Removes the record if nobody received it after this time, ms. Default never. */
  expiresMs?: number
  /** Removes the record as a dead letter: when `expiresMs` is over (true), or so many ms from now. Default never. */
  expiresDead?: boolean | number
  headers?: Headers
  /** As in `PublishOptions`. */
  confirm?: number | 'auto'
  timeoutMs?: number
}

export interface ReceiveOptions {
  /** The largest number of records. 1 to 1,000, default 1. */
  max?: number
  /**
   * With `fifo`, also returns several records of a message group, in order. Nobody gets others of the group before
   * all of these are settled. Default false: one record of each group.
   */
  runs?: boolean
  /** How long to wait for the first record, ms. Default 0, and at least until this peer knows that there is none. */
  waitMs?: number
  /** Ends the wait: `receive` rejects with its reason. */
  signal?: AbortSignal
}

/** Settles a received record. Each method rejects with `LeaseLost` once somebody else has received the record. */
export interface Settling extends Pick<GroupRecord<unknown>, 'ack' | 'nack' | 'reject' | 'extend'> {
  /** Returns the record unprocessed, for any receiver. This delivery still counts. */
  release(): Promise<void>
}

export interface QueueRecord<T> extends GroupRecord<T>, Settling {
  /** The id of this delivery, for `byReceipt`. */
  readonly receipt: string
  /** When it was received for the first time, ms since 1970. Undefined if nobody remembers. */
  readonly firstReceivedAt?: number | undefined
}

export interface QueueStats {
  name: TopicName
  settings: GroupSettings
  /** Unfinished records stored here: the sum of `ready`, `inFlight` and `delayed`. */
  records: number
  ready: number
  inFlight: number
  delayed: number
  /** Records in the queue of dead letters. */
  dead: number
}

/** A queue as its members describe it. Reading this does not open the queue. */
export interface QueueSummary extends Pick<QueueStats, 'name' | 'settings' | 'inFlight' | 'delayed'> {
  /** Peers with receivers, as in `GroupSummary`. */
  members: GroupSummary['members']
  /** Undefined if this peer does not carry the queue. */
  records: number | undefined
  ready: number | undefined
  /** Undefined if this peer does not carry the queue of dead letters. */
  dead: number | undefined
}

export interface Queue<T> {
  readonly name: TopicName
  /** Resolves and rejects as `Topic.publish` does. Throws `InvalidOption`. */
  send(value: T, options?: SendOptions): Promise<Receipt>
  /** Receives records, each for `visibilityMs`; none after `waitMs`. Rejects with `GroupConflict`, `PeerClosed`. */
  receive(options?: ReceiveOptions): Promise<QueueRecord<T>[]>
  /**
   * Settles a record that any program received through any peer. This also works after the visibility timeout, and
   * after a restart of that peer, as long as nobody has received the record since.
   */
  byReceipt(receipt: string): Settling
  /** As in `Group`. */
  consume(options?: ConsumeOptions): AsyncIterable<QueueRecord<T>>
  /** Reads records without receiving them, oldest first; at most `max` (default 100). */
  browse(options?: { max?: number }): Promise<Message<T>[]>
  /**
   * Removes all records, also received ones, unless `keepInFlight` leaves these with their receivers. Resolves with
   * their number.
   */
  purge(options?: { keepInFlight?: boolean }): Promise<number>
  /**
   * Sends this queue's dead letters to it again, or to the queue `to`; at most `max` (default all). Resolves with
   * their number.
   */
  redrive(options?: { max?: number; to?: string }): Promise<number>
  stats(): Promise<QueueStats>
  /** Changes the rules that are named, for all peers, and resolves with all rules. Rejects with `InvalidOption`. */
  configure(change?: QueueRulesChange): Promise<QueueRules>
  /** Deletes the queue and its records on all peers, as `Topic.delete` does. Its dead letters stay. */
  delete(): Promise<void>
  events(): AsyncIterable<GroupEvent>
  /** As in `Group`. */
  drain(): Promise<void>
  /**
   * From now on, the queue gets what matches of what is published to this exchange. Resolves when friends know it.
   * Rejects with `NoExchange`, `InvalidOption`.
   */
  bind(exchange: string, options?: BindOptions): Promise<void>
  /** Removes the binding with these options, if there is one. */
  unbind(exchange: string, options?: BindOptions): Promise<void>
}

/** Which bindings a message matches: see docs/routing.md. */
export type ExchangeType = 'direct' | 'fanout' | 'topic' | 'headers' | 'consistent-hash'

export interface ExchangeSettings {
  type: ExchangeType
  /** The exchange that gets what has no binding here. */
  alternate?: string | undefined
}

/** Without `type`, the exchange must exist. */
export interface ExchangeOptions extends Partial<ExchangeSettings> {
  /** Default `json`. */
  codec?: CodecName
}

export interface BindOptions {
  /**
   * Which routes match, up to 255 bytes; default the empty one. `direct`: this one. `topic`: a pattern, in which `*`
   * is one word and `#` any number. `consistent-hash`: the weight, 1 to 9,999.
   */
  route?: string
  /** For `headers`: which headers a message has. `true`: with any value. */
  headers?: Readonly<Record<string, string | true>>
  /**
   * Whether all of these headers must match, or any. Names with `x-` in front only count `-with-x`. Default `all`.
   */
  match?: 'all' | 'any' | 'all-with-x' | 'any-with-x'
}

/** A binding of an exchange: what matches goes to the queue or exchange `name`. */
export interface ExchangeBinding extends BindOptions {
  to: 'queue' | 'exchange'
  name: TopicName
  route: string
}

export interface ExchangeSummary extends ExchangeSettings {
  name: TopicName
  bindings: ExchangeBinding[]
}

export interface RouteOptions extends SendOptions {
  /** Where the message goes, such as `eu.created`. Up to 255 bytes, default the empty route. */
  route?: string
  /** Rejects with `NoRoute` if no queue gets the message. Default false. */
  mandatory?: boolean
  /** A `consistent-hash` exchange sends all with one key to the same queue. Default the route. */
  key?: string
}

export interface Routed {
  /** How many queues have the message. */
  queues: number
  /** Peers that have it apart from this one, in the queue with the fewest. */
  copies: number
}

export interface Exchange<T> extends Pick<Queue<T>, 'name' | 'bind' | 'unbind'> {
  /**
   * Sends a value to all queues whose bindings match, once to each, and resolves when all have it. Rejects with
   * `NoRoute`, `NoExchange`, `PartlyPublished` if only some queues have it, and as `Topic.publish` does.
   */
  publish(value: T, options?: RouteOptions): Promise<Routed>
  /** Deletes the exchange and its bindings on all peers. The queues stay. */
  delete(): Promise<void>
}

export interface LogSettings {
  /** Each partition has an order of its own. 1 to 1,000, default 1. */
  partitions: number
  /** How many peers vote on each partition, once there are so many. Any minority of them may fail. Default 3. */
  replicas: 1 | 3 | 5
}

export interface LogOptions<C extends CodecName = 'json'>
  extends Partial<LogSettings>,
    Pick<TopicChange, 'retention' | 'compact'> {
  codec?: C
}

/** The place of a record in a log, which is the same on every peer and never changes. */
export interface LogPlace {
  partition: number
  /** Counts the records of the partition from 0. */
  offset: number
}

export interface AppendOptions {
  key?: string
  headers?: Headers
  /** Default: by the key; without a key, all records of this handle go to one partition. */
  partition?: number
  /**
   * Appends only if this is the offset of the key's newest record, or without a key of the partition's last one.
   * `null`: only if there is none. Else `Conflict`.
   */
  expect?: number | null
  /**
   * How long to wait for a majority, ms. Default 30,000. Then `ConfirmTimeout`; the record may still be committed.
   */
  timeoutMs?: number
}

/** A record for `appendMany`. `expect` takes the records before it in the same call into account. */
export type OutgoingLogRecord<T> = Outgoing<T> & Pick<AppendOptions, 'expect'>

/** `expect` is that of the first record. */
export type AppendManyOptions = Pick<AppendOptions, 'partition' | 'expect' | 'timeoutMs'>

export interface LatestOptions {
  /**
   * Asks a majority of the voters, so that the answer includes every append that had resolved on any peer before this
   * call. Default false: the answer comes from the copy on this peer.
   */
  linearizable?: boolean
  /** How long to wait for other peers, ms. Default 30,000. Then `ReadTimeout`. */
  timeoutMs?: number
}

export interface RecoverOptions {
  /** Only says which partitions would be recovered. Default false. */
  dryRun?: boolean
}

export interface RecoveredPartition {
  partition: number
  /** The offset at which the partition goes on. Records from here on that only the missing voters had are lost. */
  end: number
  missing: PeerId[]
}

export interface LogRecord<T> extends LogPlace {
  value: T
  key: string | undefined
  headers: Headers
  /** When it was appended, by the clock of the partition's leader, ms. */
  time: number
}

export interface LogReadOptions {
  /** Default `latest`. An offset needs a `partition`, unless the log has only one. */
  from?: StartPosition
  /** Default: all, each in its order. */
  partition?: number
  /** Ends the iteration. */
  signal?: AbortSignal
}

/** Each member has its own, as if it was alone. */
export interface LogGroupOptions extends Pick<GroupOptions, 'maxReceives' | 'deadLetter'> {
  /**
   * How long the member may be silent before others take over, and how long a consumer may work on a record, ms.
   * 1,000 to 12 hours, default 5,000.
   */
  leaseMs?: number
  /** Where a new group begins. Default `latest`. */
  from?: GroupPosition
}

/** A record of a log, delivered by a group. Its methods are those of `GroupRecord`. */
export interface LogGroupRecord<T>
  extends LogRecord<T>,
    Pick<GroupRecord<T>, 'attempt' | 'ack' | 'nack' | 'reject' | 'extend'> {
  /** The name of the log. */
  topic: TopicName
  /** `partition/offset`. */
  id: string
  /** Never decreases for a partition, nor for a key: a database that remembers the highest can refuse late writes. */
  readonly fencingToken: number
}

export interface LogGroupPartition {
  partition: number
  /** The peer that hands out its records. Undefined while it changes hands. */
  holder: PeerId | undefined
  /** The first unfinished offset. Undefined until a group that begins at a Date has looked for it. */
  next: number | undefined
  /** The offset after the last record. */
  end: number
  /** Unfinished records. */
  lag: number
  /** Records that were removed from the log before the group had them. */
  missed: number
}

export interface LogGroupStatus {
  log: string
  name: string
  /** One for each program that consumes. */
  members: { peer: PeerId; partitions: number[] }[]
  partitions: LogGroupPartition[]
  lag: number
}

/** A consumer group on a log: its members share the partitions. */
export interface LogGroup<T> {
  readonly log: string
  readonly name: string
  /** Consumes records until the iteration ends. Rejects with `NoLog`, `NoMajority`, `GroupDeleted`. */
  consume(options?: ConsumeOptions): AsyncIterable<LogGroupRecord<T>>
  /** As the leaders tell it. Rejects with `NoMajority`. */
  status(): Promise<LogGroupStatus>
  /**
   * Moves the group in one partition, or in all. An offset needs a `partition`, unless the log has only one. Records
   * that consumers have at that time cannot be acknowledged any more. Rejects with `InvalidOption`, `NoMajority`.
   */
  seek(to: StartPosition, options?: { partition?: number }): Promise<void>
  /** Reads the group's dead letters without removing them, oldest first; at most `max` (default 100). */
  deadLetters(options?: { max?: number }): Promise<Message<T>[]>
  /**
   * Lets the group have its dead letters again, at their old offsets; at most `max` (default all). The log does not
   * change. Resolves with their number. Rejects with `OffsetRemoved` after that, if others were removed from the log:
   * these stay dead letters.
   */
  redrive(options?: { max?: number }): Promise<number>
  /**
   * Events from now on, until the iteration ends. `slot` is a partition, and `term` its fencing token. Who joins and
   * leaves is told on all peers, the rest where the member is. Rejects with `NoLog`.
   */
  events(): AsyncIterable<GroupEvent>
  /** Deletes the group with its progress. Its consumers end with `GroupDeleted`. */
  delete(): Promise<void>
  /** Delivers nothing more here, waits for records in work, and hands the partitions over. */
  drain(): Promise<void>
}

export interface LogPartition {
  partition: number
  /** The peer that appends; undefined while none is elected, as far as is known here. */
  leader: PeerId | undefined
  /** Counts the elections. */
  term: number
  /** Peers whose majority commits records; `isThere`: heard of lately. */
  voters: { peer: PeerId; isThere: boolean }[]
  /** The offset up to which each peer with a copy has the partition. Empty while none leads. */
  copies: { peer: PeerId; end: number }[]
  /** The offset after the last committed record, as far as is known here. */
  end: number
}

export interface LogSummary extends LogSettings {
  /** `NAME@ID` if another log has the name, from another part of the mesh: then this one can only be read. */
  name: string
  isReadOnly: boolean
}

export interface LogStatus extends LogSummary {
  state: LogPartition[]
  /** The names of its groups, at most 500. */
  groups: string[]
}

/**
 * An ordered log: all peers read its records in the same order and with the same offsets. When `append` resolves, a
 * majority of the voters has the record on disk.
 */
export interface Log<T> {
  readonly name: string
  /**
   * Creates the log on all peers, or takes the one that there is. Rejects with `LogConflict` if that has other
   * settings, and with `NoMajority` if most of the peers that decide names cannot be reached.
   */
  create(): Promise<void>
  /**
   * Rejects with `Conflict`, `NoMajority`, `ConfirmTimeout`, `NoLog`, `InvalidOption`, `RecordTooLarge`,
   * `CodecFailed`, `LogSuperseded`.
   */
  append(value: T, options?: AppendOptions): Promise<LogPlace>
  /**
   * Appends in order, and resolves when all records are committed. The records of each partition are appended all
   * together or not at all, for up to 19,999 records and 15 MiB. More records, and those of an async iterable, are
   * appended as a stream. Rejects as `append` does.
   */
  appendMany(
    values: Iterable<OutgoingLogRecord<T>> | AsyncIterable<OutgoingLogRecord<T>>,
    options?: AppendManyOptions,
  ): Promise<{ appended: number }>
  /** Committed records, until the iteration ends. Rejects with `OffsetRemoved` when the next one was removed. */
  read(options?: LogReadOptions): AsyncIterable<LogRecord<T>>
  /**
   * The newest committed record with this key that is known here, which includes all appends through this peer.
   * Rejects with `ReadTimeout` rather than answer from a copy that is known to be behind.
   */
  latest(key: string, options?: LatestOptions): Promise<LogRecord<T> | undefined>
  /** The consumer group with this name. Throws `InvalidOption`. */
  group(name: string, options?: LogGroupOptions): LogGroup<T>
  /** Changes how long records stay, on all peers. */
  configure(change?: Pick<TopicChange, 'retention' | 'compact'>): Promise<Pick<TopicSettings, 'retention' | 'compact'>>
  settings(): Promise<Pick<TopicSettings, 'retention' | 'compact'>>
  /** As the leaders tell it. Needs no copy. */
  status(): Promise<LogStatus>
  /**
   * Continues the partitions whose voters are mostly gone for good from the best surviving copy, which can lose
   * confirmed records. Resolves with these partitions.
   */
  recover(options?: RecoverOptions): Promise<RecoveredPartition[]>
  /** Deletes the log on all peers. Peers that are away delete it when they come back. */
  delete(): Promise<void>
}

/** Declare a variable with another codec as `TopicOptions<'bytes'>`. */
export interface TopicOptions<C extends CodecName = 'json'> {
  codec?: C
}

export interface FriendStatus {
  id: PeerId
  /** What people call it. Undefined for peers of release a641435. */
  name: string | undefined
  addresses: string[]
  /** Round-trip time in ms; undefined until measured. */
  rttMs: number | undefined
  since: number
  /** Topics that both peers carry. */
  sharedTopics: number
  direction: 'inbound' | 'outbound'
}

export interface TopicStatus {
  name: TopicName
  /** `carry`: this peer stores the topic; `own`: only its own records; `none`: only other peers have it. */
  held: 'carry' | 'own' | 'none'
  /** Why this peer carries it. */
  because: ('subscribed' | 'carried' | 'keeper')[]
  feeds: number
  batches: number
  records: number
  bytes: number
  /** Offsets of the oldest record here and of the next one. */
  startOffset: number
  endOffset: number
  /** Live peers that carry it, with this one. */
  carriers: number
}

/** An address in `join`. */
export interface JoinStatus {
  address: string
  /** `friend`: connected; `failing`: the last try failed, and more follow. */
  state: 'friend' | 'trying' | 'failing'
  failure?: string
}

/** A peer's options, apart from addresses. */
export interface PeerSettings {
  keep: number
  role: 'peer' | 'guest'
  discover: boolean
  confirmTimeoutMs: number
  /** 0: every write is synced to disk before it counts as stored. */
  syncEveryMs: number
  retention: { maxAgeMs?: number; maxBytes?: number }
}

export interface PeerStatus {
  id: PeerId
  name: string | undefined
  version: string
  addresses: string[]
  data: string | null
  mesh: string
  since: number
  /** `draining`: refuses publishes; `full`, `failing`: a write failed within the last minute. */
  state: 'open' | 'draining' | 'full' | 'failing'
  settings: PeerSettings
  joins: JoinStatus[]
  /** The last 50 problems since the start, oldest first. */
  troubles: PeerEvent[]
  peersKnown: number
  friends: number
  topics: number
  bytes: { sent: number; received: number; stored: number }
  /** The protocols that it serves to programs, if any. */
  serves?: ServedProtocol[]
}

export interface ServedProtocol {
  /** As behind `grapevine up --serve`. */
  protocol: string
  /** The address to configure in programs. */
  endpoint: string
  since: number
  /** Open connections. */
  connections: number
  /** At most 200, with those of the last 5 minutes. */
  clients: ServedClient[]
}

/** A program that uses a protocol: all connections with one name, address and user. */
export interface ServedClient {
  address: string
  /** As the program calls itself, such as `aws-sdk-js/3.971.0`. */
  name: string
  user?: string
  connections: number
  /** When it connected first. */
  since: number
  /** Since then. */
  requests: number
  /** Over the last 10 seconds. */
  requestsPerSecond: number
  lastAction: string
  lastAt: number
  /** Requests and consumers that wait for messages. */
  waiting: number
  /** Messages that it has received and not settled. */
  inFlight: number
}

/** A peer of the mesh as it describes itself. */
export interface MeshPeer {
  id: PeerId
  name?: string | undefined
  version: string
  /** A guest is short-lived, such as the peer of a command, and never keeps topics for others. */
  role: 'peer' | 'guest'
  addresses: string[]
  /** When it started, and its clock when it answered. */
  since: number
  time: number
  /** At most 100 friends, with the batches and records that each was the first to send since it connected. */
  friends: { id: PeerId; rttMs?: number; batches: number; records: number }[]
  /** The largest of its `topicCount` topics, at most 100. */
  topics: Pick<TopicStatus, 'name' | 'held' | 'feeds' | 'batches' | 'records' | 'bytes'>[]
  topicCount: number
  bytes: { sent: number; received: number; stored: number }
}

/** The state of a record in a group, or in a queue (`_queue`), as one member knows it. */
export interface RecordStanding {
  group: string
  slot: number
  /** The member that holds the slot. */
  holder?: PeerId
  /** How often an unfinished record was delivered. */
  attempts: number
  done: boolean
}

/** A record as one peer knows it. */
export interface RecordSight {
  peer: PeerId
  topic: TopicName
  publisher: PeerId
  /** `removed`: by retention, by its queue, or by damage. */
  held: 'here' | 'removed'
  seq?: number
  offset?: number
  /** When it was published, by the publisher's clock. */
  time?: number
  /** For recent records: the friend that sent it first, and when it was on disk, by this peer's clock. */
  from?: PeerId
  at?: number
  /** Groups in which this peer is a member. */
  groups: RecordStanding[]
}

/** The events of `Peer.events()`. */
export type PeerEvent =
  | { type: 'friend-joined'; peer: PeerId; time: number }
  | { type: 'friend-left'; peer: PeerId; time: number; reason: string }
  | { type: 'refused'; address: string; time: number; reason: string }
  | { type: 'carrying'; topic: TopicName; time: number; because: 'subscribed' | 'carried' | 'keeper' | 'stored' }
  | { type: 'released'; topic: TopicName; time: number }
  /** `by` deleted the topic, and with it `records` here, of which this peer had published `own`. */
  | { type: 'topic-deleted'; topic: TopicName; by: PeerId; records: number; own: number; time: number }
  | {
      type: 'damage-found'
      topic: TopicName
      time: number
      file: string
      position: number
      bytes: number
      /** `misplaced`: the folder belongs to another topic, was copied or renamed, and stays unchanged. */
      kind: 'torn-end' | 'damaged' | 'misplaced'
      /** With `torn-end`: nothing says how far the log was synced, so stored records may have been there. */
      isUnsure?: true
    }
  | { type: 'damage-repaired'; topic: TopicName; time: number; feed: FeedId; seq: number }
  | { type: 'damage-lost'; topic: TopicName; time: number; file: string; bytes: number }
  | { type: 'fork'; topic: TopicName; time: number; feed: FeedId; publisher: PeerId; seq: number }
  | { type: 'misbehaved'; peer: PeerId; time: number; reason: string }
  /** Another process uses this peer's key, perhaps from a copied data folder: both do the same work. */
  | { type: 'identity-shared'; time: number }
  /** The data folder had topics but no key, so this peer has a new id. */
  | { type: 'identity-new'; time: number }
  /** This peer was removed from the mesh and has handed over its data. It closes next. */
  | { type: 'removed'; time: number }
  /** The disk refuses writes. Reported every few seconds, for one topic. */
  | { type: 'storage-full'; topic: TopicName; time: number }
  | { type: 'storage-failed'; topic: TopicName; time: number; reason: string }
  /** The topic had too many publishers and accepts no new ones until retention removes old records. */
  | { type: 'topic-full'; topic: TopicName; time: number }
  /**
   * Work stopped at a limit, or records were lost to one. `limit` is its name in `node/limits.ts`, or `retention`;
   * `reason` says what happened and what to do. It stays in `PeerStatus.troubles` until work goes on.
   */
  | { type: 'limit-reached'; limit: string; topic?: TopicName; reason: string; time: number }
  /** A client of a protocol, such as AMQP, was refused. `user` is the name that it gave. */
  | { type: 'login-refused'; protocol: string; user: string; address: string; reason: string; time: number }
  /** Changed users or certificates are of no use. Protocols go on with the old ones. */
  | { type: 'file-refused'; reason: string; time: number }
  /** An entry of the registry, such as a binding or the settings of a topic, is malformed and has no effect. */
  | { type: 'entry-skipped'; entry: string; author?: PeerId; reason: string; time: number }

/**
 * The rights of a user in one namespace, as regular expressions over the names of queues and exchanges. As in RabbitMQ,
 * a pattern matches anywhere in a name unless it has `^` and `$`, and the empty pattern matches no name.
 */
export interface Rights {
  /** Declare and delete. */
  configure: string
  /** Send. */
  write: string
  /** Receive and purge. */
  read: string
}

export interface PasswordOptions {
  /**
   * Keeps the password itself on all peers, beside its hash, so that it also works as a secret key of SQS. Default:
   * false for a new user, and otherwise as before.
   */
  sqs?: boolean | undefined
}

export interface UserOptions extends PasswordOptions {
  /** Without a password, the user can only log in with a certificate. */
  password?: string | undefined
  /** Lets the user into the management API of RabbitMQ, and so manage all namespaces. Default false. */
  administrator?: boolean | undefined
}

export interface UserSummary {
  name: string
  administrator: boolean
  hasPassword: boolean
  sqs: boolean
  rights: (Rights & { namespace: string })[]
}

/**
 * The users of the protocols, for the whole mesh. A change resolves when the connected peers know of it. Rejects with
 * `InvalidOption` (also for an unknown user), `RegistryFull`, `StorageFull`, `StorageFailed`, `PeerClosed`.
 */
export interface Users {
  /** Sorted by name. Users of `--users` are not among them. */
  list(): Promise<UserSummary[]>
  /** Adds a user without rights. Once the mesh has had a user, every client of a protocol has to log in. */
  add(name: string, options?: UserOptions): Promise<void>
  /** Also closes the user's connections on all peers. */
  remove(name: string): Promise<void>
  /** Open connections stay. */
  setPassword(name: string, password: string, options?: PasswordOptions): Promise<void>
  /** Replaces the user's rights in a namespace, such as `/`. A right that is left out matches no name. */
  setRights(name: string, namespace: string, rights: Partial<Rights>): Promise<void>
  /** Also closes the user's connections to that namespace. */
  clearRights(name: string, namespace: string): Promise<void>
  /** By namespace. Namespaces without limits are left out. */
  quotas(): Promise<Record<string, Quota>>
  /** Replaces the limits of a namespace; `{}` removes them. Queues and connections that exist stay. */
  setQuota(namespace: string, quota: Quota): Promise<void>
}

/** The most that the clients of protocols may have in one namespace. */
export interface Quota {
  maxQueues?: number | undefined
  /** Of AMQP, on all peers together. */
  maxConnections?: number | undefined
}

/**
 * The topics, queues, exchanges and logs of one namespace, by their names inside it. Lists, patterns and dead letters
 * stay inside the namespace. Records, events and errors have the stored name, such as `vhost-shop.orders`.
 */
export interface Namespace
  extends Pick<
    Peer,
    'topic' | 'topics' | 'groups' | 'request' | 'queue' | 'queues' | 'exchange' | 'exchanges' | 'log' | 'logs'
  > {
  readonly name: string
}

/** A long-lived peer of the mesh. Guests are no members, and a peer in memory is a member only while it runs. */
export interface Member {
  id: PeerId
  name: string | undefined
  /** `stopped`: the peer ended in order. `absent`: the peer crashed, or cannot be reached. */
  state: 'running' | 'stopped' | 'absent'
  isRemoving: boolean
  isInMemory: boolean
  /** The peer is one of those that decide names. */
  isArbiter: boolean
  /** The topics and queues of which the peer keeps a copy. For a peer that is not running, as it last told. */
  topics: TopicName[]
  votes: { log: string; partition: number }[]
  /** While the peer is being removed: what it still has to hand over. */
  left?: { votes: number; topics: number }
}

export interface RemovePeerOptions {
  /** Removes a peer that is not running even if data is lost with it. Default false. */
  force?: boolean
  /** How long to wait for its votes and copies to move, ms. Default: an hour. */
  timeoutMs?: number
}

/** Something that has fewer running copies or voters than its settings and the number of members call for. */
export interface Shortfall {
  /** `topic` also stands for queues. `council`: the peers that decide names. */
  kind: 'topic' | 'log' | 'council'
  name: string
  partition?: number
  has: number
  wanted: number
}

export interface BackupOptions {
  peer: Peer
  /** Replaced only when the new backup is whole. */
  file: string
  signal?: AbortSignal
}

export interface RestoreOptions {
  file: string
  /** The data folder to make. It must be empty or missing. */
  data: string
  /** Gives the peer an identity of its own, as is needed if the original still runs or was removed. Default false. */
  newId?: boolean
  signal?: AbortSignal
}

export interface BackupInfo {
  /** The peer that was backed up. */
  peer: PeerId
  name?: string | undefined
  /** Of Grapevine. */
  version: string
  /** The backup has everything that the peer had stored by this time, ms. */
  time: number
  /** The size of the file. */
  bytes: number
}

export interface DrainOptions {
  /** The longest time, ms. Default 8,000, since containers are killed after 10 s. */
  timeoutMs?: number
}

export interface Peer extends AsyncDisposable {
  readonly id: PeerId
  /**
   * A topic, or with a pattern such as `orders.*` all topics that match, which can only be read: by `subscribe` and
   * `group`. Throws `InvalidOption`, `InvalidTopic`.
   */
  topic<T = unknown>(name: string, options?: TopicOptions): Topic<T>
  topic<T extends string = string>(name: string, options: TopicOptions<'text'>): Topic<T>
  topic<T extends Uint8Array = Uint8Array>(name: string, options: TopicOptions<'bytes'>): Topic<T>
  topic(name: string, options?: TopicOptions<CodecName>): Topic<unknown>
  /** The work queue with this name. Throws `InvalidOption`, `InvalidTopic`, `GroupConflict`. */
  queue<T = unknown>(name: string, options?: QueueOptions): Queue<T>
  queue<T extends string = string>(name: string, options: QueueOptions<'text'>): Queue<T>
  queue<T extends Uint8Array = Uint8Array>(name: string, options: QueueOptions<'bytes'>): Queue<T>
  queue(name: string, options?: QueueOptions<CodecName>): Queue<unknown>
  /**
   * Creates the exchange with this name, or takes the one that there is. Resolves when friends know it. Rejects with
   * `ExchangeConflict` if it has other settings, `NoExchange` if there is none and `type` is missing,
   * `InvalidOption`, `InvalidTopic`.
   */
  exchange<T = unknown>(name: string, options?: ExchangeOptions): Promise<Exchange<T>>
  /** All exchanges by name, with their bindings. */
  exchanges(): Promise<ExchangeSummary[]>
  /** The ordered log with this name; `create()` makes it. Throws `InvalidOption`, `InvalidTopic`. */
  log<T = unknown>(name: string, options?: LogOptions): Log<T>
  log<T extends string = string>(name: string, options: LogOptions<'text'>): Log<T>
  log<T extends Uint8Array = Uint8Array>(name: string, options: LogOptions<'bytes'>): Log<T>
  log(name: string, options?: LogOptions<CodecName>): Log<unknown>
  /** All known logs by name. */
  logs(): Promise<LogSummary[]>
  /**
   * Sends a request to one responder of the topic and resolves with its answer. Rejects with `NoResponders` (at
   * once), `RequestTimeout`, `RequestFailed`, `InvalidTopic`, `InvalidOption`, `CodecFailed`, and as `publish` does.
   */
  request<T = unknown>(topic: string, value: unknown, options?: RequestOptions): Promise<T>
  status(): Promise<PeerStatus>
  friends(): Promise<FriendStatus[]>
  /** The members of the mesh, also absent ones, with what each holds. */
  peers(): Promise<Member[]>
  /**
   * Decommissions the member with this name or id: moves its votes and copies to other members, and then forgets it.
   * A running member closes itself. Rejects with `RemovalRefused` if data would be lost, `RemovalTimeout`,
   * `InvalidOption`.
   */
  removePeer(name: string, options?: RemovePeerOptions): Promise<Member>
  /** A vhost of AMQP or an account of SQS. It need not be created. Throws `InvalidOption`. */
  namespace(name: string): Namespace
  /** The users of protocols such as AMQP and SQS, and their rights. */
  readonly users: Users
  /** Everything that has fewer copies or voters than it should. */
  shortfalls(): Promise<Shortfall[]>
  topics(): Promise<TopicStatus[]>
  /**
   * The groups of one topic, or all known ones; at most 1,000. Groups whose name and topic have more than 240
   * characters together are known only to their members. Throws `InvalidTopic`.
   */
  groups(topic?: string): Promise<GroupSummary[]>
  /** All known work queues by name, at most 1,000. Names over 240 characters are known only where they are used. */
  queues(): Promise<QueueSummary[]>
  /** All peers of the mesh that answer within `timeoutMs` (default 2,000), this one first. Answers are signed. */
  mesh(options?: { timeoutMs?: number }): Promise<MeshPeer[]>
  /**
   * Asks all peers about a record (`feed/index`): who has it, who sent it, who works on it. Returns the answers that
   * come within `timeoutMs` (default 2,000), none if nobody knows it. Throws `InvalidOption` for an invalid id.
   */
  why(id: string, options?: { timeoutMs?: number }): Promise<RecordSight[]>
  /** Metrics in the text format of Prometheus; empty in the simulator. */
  metrics(): Promise<string>
  /** Events from now on, until the iteration ends. */
  events(): AsyncIterable<PeerEvent>
  /**
   * Ends the work in order: refuses new publishes, waits for confirmations and acknowledgements, and gives records in
   * work up to 5 s. Hands over the leadership and the votes of logs. Resolves after `timeoutMs` at the latest;
   * publishes that are unconfirmed then reject with `PeerClosed`, and are still sent. Throws `InvalidOption`.
   */
  drain(options?: DrainOptions): Promise<void>
  /** Stops at once. Records that are not on disk are lost, as in a crash. */
  close(): Promise<void>
}
