/**
 * The interface through which the local API uses a peer. That peer usually runs in this process, but it can also be a
 * client object from `connectPeer`, which forwards calls to a peer in another process. Such a client object lacks some
 * internal methods, so those methods are optional here.
 */

import { GrapevineError } from '../../base/errors.ts'
import type {
  AddressedMessage,
  CodecName,
  ConsumeOptions,
  Group,
  GroupOptions,
  GroupSettings,
  GroupSummary,
  Log,
  LogGroup,
  LogGroupOptions,
  LogGroupRecord,
  LogOptions,
  LogRecord,
  Message,
  Outgoing,
  Peer,
  PeerEvent,
  PublishOptions,
  Queue,
  QueueOptions,
  QueueRecord,
  QueueSummary,
  RawLogRecord,
  ReceiveOptions,
  Schedule,
  ServedProtocol,
  Subscription,
  Topic,
  TopicChange,
  TopicName,
  TopicSettings,
} from '../../base/types.ts'
import type { Broker as LocalBroker } from '../../broker/broker.ts'
import type { Reader } from '../../broker/forward/owners.ts'
import type { DeadSummary, JobsPage } from '../../messaging/lending/calls.ts'
import type { LogChange, LogKeeping } from '../../messaging/log/access/settings.ts'
import type { InternalReadOptions } from '../../messaging/log-api/log.ts'
import { type Moved, movedBy } from '../../messaging/queue/moves.ts'
import {
  type Bindings,
  browseMax,
  type PublicQueue,
  type QueuePart,
  type QueuePushes,
} from '../../messaging/queue/queue.ts'
import type { SubscriptionSummary } from '../../messaging/topic/cursor-overview.ts'
import type { Outcomes } from '../../messaging/topic/sender.ts'
import type { InternalSubscribeOptions } from '../../messaging/topic/topic.ts'
import type { LogShape, ProducerCalls, ProducerParts, TransactionTarget } from '../../messaging/transaction/calls.ts'
import { apiErrors, warning } from './failures.ts'
import type { GroupOpening } from './frame.ts'

export type { DeadSummary, JobsPage, LogShape, Moved, ProducerCalls, SubscriptionSummary }
export { browseMax, movedBy }

export interface BrokerRecord<T = Uint8Array> extends QueueRecord<T> {
  /** The visibility timeout in ms. Undefined if the peer runs in another process. */
  readonly visibilityMs: number | undefined
  /** Whether the record is of an `exclusive` or `failover` group on a topic. */
  readonly isOrdered?: boolean
  readonly keepsResults?: boolean | undefined
  /** See `WorkRecord.complete`. */
  complete?(options?: { result?: unknown }): Promise<void>
  /** Requeues a record that no application has seen. The delivery does not count as an attempt. */
  returnUnused(): void
}

export interface BrokerTopic extends Topic<Uint8Array> {
  subscribe(options?: InternalSubscribeOptions): Subscription<Uint8Array>
  /**
   * A faster equivalent of calling `publish` for each record. This method exists only if the peer runs in this process.
   */
  publishEach?(records: readonly Outgoing<Uint8Array>[], options: PublishOptions, outcomes: Outcomes): void
  /** `codec` is the codec that the topic's publishers use. Compaction needs it to recognise tombstones. */
  configure(change?: TopicChange, codec?: CodecName): Promise<TopicSettings>
}

export interface Deliveries<T = Uint8Array> extends AsyncIterator<BrokerRecord<T>> {
  /**
   * Returns the next record if one is available without waiting. This method exists only if the peer runs in this
   * process.
   */
  nextReady?(): BrokerRecord<T> | undefined
}

export interface BrokerGroup<T = Uint8Array> extends Group<T> {
  /** `concurrency` is the maximum number of unacknowledged records that the consumer holds. */
  consume(options?: ConsumeOptions): AsyncIterable<BrokerRecord<T>>
}

export interface BrokerQueue<T = Uint8Array> extends Queue<T> {
  /**
   * `holder` is any object that identifies the receiving client. `ApiBroker.held()` uses it to report how many records
   * each client has in flight.
   */
  receive(options?: ReceiveOptions, client?: { holder?: object }): Promise<BrokerRecord<T>[]>
  consume(options?: ConsumeOptions): AsyncIterable<BrokerRecord<T>>
  /** `isWanted` has an effect only if the peer runs in this process. */
  purge: PublicQueue<T>['purge']
  readonly jobs: PublicQueue<T>['jobs']
  listJobs: PublicQueue<T>['listJobs']
  deadSummary: PublicQueue<T>['deadSummary']
  /** `recheck` and `mayWrite` have an effect only if the peer runs in this process. */
  move: PublicQueue<T>['move']
  redriveToSources: PublicQueue<T>['redriveToSources']
  browsePart(part: QueuePart): Promise<Message<T>[]>
  /**
   * Resolves with false if the queue is full and is configured to reject new messages. `send` already includes this
   * check. Publishing directly to the queue's topic does not include it.
   */
  hasRoom(): Promise<boolean>
  /** Creates the queue unless it exists. */
  open(): Promise<{ settings: Pick<GroupSettings, 'type'> }>
  /** `user` has an effect only if the peer runs in this process. */
  push: PublicQueue<T>['push']
  /**
   * Like `stats`, but omits the number of dead letters, because counting them would open the dead-letter queue. This
   * method exists only if the peer runs in this process.
   */
  counts?: PublicQueue<T>['counts']
}

export interface BrokerLog extends Log<Uint8Array> {
  readonly transactionTarget: TransactionTarget
  /** `codec` is the codec that the log's writers use. */
  create(codec?: CodecName): Promise<void>
  configure(change?: LogChange, codec?: CodecName): Promise<LogKeeping>
  read(options?: InternalReadOptions): AsyncIterable<LogRecord<Uint8Array>>
  readRaw(options?: InternalReadOptions): AsyncIterable<RawLogRecord>
  group(name: string, options?: LogGroupOptions): BrokerLogGroup
}

export interface BrokerLogGroup extends LogGroup<Uint8Array> {
  consume(options?: ConsumeOptions): AsyncIterable<BrokerRecord & LogGroupRecord<Uint8Array>>
}

/** The methods and fields that a peer in this process has in addition to the public `Peer` interface. */
interface LocalPeer extends Peer {
  queues(isWanted?: (name: string) => boolean): Promise<QueueSummary[]>
  kept(): Promise<Kept>
  subscriptions(topic: string): Promise<SubscriptionSummary[]>
  readonly bindings: Bindings
  readonly broker: LocalBroker
  readonly producerParts: ProducerParts
}

export interface Kept {
  groups: GroupSummary[]
  queues: QueueSummary[]
  /** The end offset of each queue of which this peer has a replica. */
  queueEnds?: ReadonlyMap<string, number>
}

/**
 * The interface through which the HTTP routes of the local API use the peer. The value of every record is raw bytes.
 */
export interface ApiBroker {
  /** The peer itself, for calls that involve no record values, such as status, friends, events and metrics. */
  readonly peer: Peer
  /** Returns a handler for `catch` on work whose failure the client need not hear of. */
  reporting(task: string): (error: unknown) => undefined
  topic(name: string): BrokerTopic
  group(topic: string, name: string, options: GroupOptions): BrokerGroup
  queue(name: string, options: Omit<QueueOptions, 'codec'>): BrokerQueue
  log(name: string, options?: Omit<LogOptions, 'codec'>): BrokerLog
  /** Lists queues. The limit on the length of the list applies after `isWanted`. */
  queues(isWanted: (name: string) => boolean): Promise<QueueSummary[]>
  /** These three have an effect only if the peer runs in this process. See `Broker`. */
  temporarySummary(name: TopicName): Promise<QueueSummary | undefined>
  requireUnusedName(queue: TopicName): Promise<void>
  requireUnowned(reader: Reader): Promise<void>
  /** Returns the steps of a transaction. Throws `ApiFailed` if the peer has none. */
  producerCalls(): ProducerCalls
  /**
   * Lists only the groups and queues that this peer can describe without asking other peers. The call is therefore
   * cheap enough for polling.
   */
  kept(): Promise<Kept>
  /**
   * Yields all events of the peer, including the events that were buffered during start-up. The buffered events are not
   * consumed, so the application still receives them too.
   */
  watch(): AsyncIterable<PeerEvent>
  /** Lists the named subscriptions of a topic. */
  subscriptions(topic: string): Promise<SubscriptionSummary[]>
  /** Binds queues to exchanges. The queues are not opened, so the caller need not know their settings. */
  readonly bindings: Bindings
  /** Binds exchanges to other exchanges. */
  readonly exchangeBindings: Bindings
  /** Like `bindings`, these calls do not open the queue. */
  readonly pushes: Pick<QueuePushes, 'status' | 'stop'>
  /** The schedule ends when `user` may no longer send the message. */
  addSchedule(message: AddressedMessage, schedule: Schedule, user: string | undefined): Promise<string>
  /** With a `user`, only that user's schedules count. */
  cancelSchedule(idOrName: string, user: string | undefined): Promise<boolean>
  isQueue(topic: TopicName): boolean
  /** Applies a queue's default delay and time to live to the records. Changes nothing if the topic is not a queue. */
  withRules(topic: TopicName, records: Outgoing<Uint8Array>[]): Outgoing<Uint8Array>[]
  /**
   * Returns a capacity check to call before each publish to a queue's topic. The check rejects with `QueueTooLong` if
   * the queue is full. Returns undefined unless the queue is configured to reject new messages when it is full.
   */
  roomCheckOf(topic: TopicName): ((record: Outgoing<Uint8Array>) => Promise<void>) | undefined
  /**
   * One function for each protocol that the peer serves. `status()` calls each function to get a description of that
   * protocol's server. The class `Served` in `served.ts` maintains this set.
   */
  readonly serving: Set<() => ServedProtocol>
  /**
   * Returns the number of in-flight records for each client. The map's keys are the `holder` objects that were passed
   * to `BrokerQueue.receive`.
   */
  held(): ReadonlyMap<object, number>
  /** The consumers of queues that the inventory lists with their clients. */
  readonly consumers: LocalBroker['connections']['consumers']
  /** Undefined unless publishers must wait for memory. */
  memoryLifted(): Promise<void> | undefined
  /** Waits for memory, or rejects with `StorageFull`. For a route that only sometimes publishes. */
  admitRequest(): Promise<void> | undefined
}

export function apiBrokerOf(peer: Peer): ApiBroker {
  const local = peer as Partial<LocalPeer> & Peer
  const topic = (name: string) => peer.topic<Uint8Array>(name, { codec: 'bytes' })
  return {
    peer,
    topic,
    reporting: (task) => local.broker?.clock.tasks.reporting(task, apiErrors) ?? warning(task),
    // These casts are safe. Both an embedded peer and a client from `connectPeer` have the extra methods, although the
    // public types omit them.
    group: (on, name, options) => topic(on).group(name, options) as BrokerGroup,
    queue: (name, options) => peer.queue<Uint8Array>(name, { ...options, codec: 'bytes' }) as PublicQueue<Uint8Array>,
    log: (name, options) => peer.log<Uint8Array>(name, { ...options, codec: 'bytes' }) as BrokerLog,
    // An application can pass its own implementation of `Peer`, which may lack the internal methods used below. Each of
    // the following properties therefore has a fallback.
    producerCalls: () => {
      const calls = local.producerParts?.calls
      if (calls === undefined) throw new GrapevineError('ApiFailed', 'this peer has no transactions', { status: 404 })
      return calls
    },
    queues: async (isWanted) => (await (peer as LocalPeer).queues(isWanted)).filter(({ name }) => isWanted(name)),
    temporarySummary: async (name) => local.broker?.temporarySummary(name),
    requireUnusedName: async (queue) => local.broker?.requireUnusedName(queue),
    requireUnowned: async (reader) => local.broker?.requireUnowned(reader),
    kept: async () => local.kept?.() ?? { groups: [], queues: [] },
    subscriptions: async (on) => local.subscriptions?.(on) ?? [],
    watch: () => local.broker?.watch() ?? peer.events(),
    bindings: local.bindings ?? bindingsOf(peer, async (name) => peer.queue(name)),
    exchangeBindings: local.broker?.exchangeBindings ?? bindingsOf(peer, (name) => peer.exchange(name)),
    pushes: local.broker?.pushes ?? {
      status: (name) => peer.queue(name).pushStatus(),
      stop: (name) => peer.queue(name).stopPush(),
    },
    addSchedule: (...given) => (peer.schedules as { add: ApiBroker['addSchedule'] }).add(...given),
    cancelSchedule: (...given) => (peer.schedules as { cancel: ApiBroker['cancelSchedule'] }).cancel(...given),
    isQueue: (on) => local.broker?.catalog.has(on) ?? true,
    withRules: (on, records) => local.broker?.intake.withRules(on, records) ?? records,
    roomCheckOf: (on) => {
      const intake = local.broker?.intake
      return intake?.isRefusing(on)
        ? ({ headers = {}, ...rest }) => intake.requireRoom(on, { ...rest, headers })
        : undefined
    },
    serving: local.broker?.serving ?? new Set(),
    consumers: local.broker?.connections.consumers ?? new Set(),
    memoryLifted: () => local.broker?.pressure.memoryLifted,
    admitRequest: () => local.broker?.pressure.admitRequest(),
    held: () => local.broker?.held() ?? new Map(),
  }
}

/** Binds through the public interface, which does not say whether a binding was removed. */
function bindingsOf(peer: Peer, open: (name: string) => Promise<Pick<Queue<unknown>, 'bind' | 'unbind'>>): Bindings {
  const countOf = async (exchange: string): Promise<number> =>
    (await peer.exchanges()).find(({ name }) => name === exchange)?.bindings.length ?? 0
  return {
    bind: async (name, ...binding) => (await open(name)).bind(...binding),
    async unbind(name, exchange, options) {
      const before = await countOf(exchange)
      await (await open(name)).unbind(exchange, options)
      return (await countOf(exchange)) < before
    },
  }
}

/**
 * Requeues a record that no application has seen. Falls back to `nack`, because an application's own implementation of
 * `Peer` may lack `returnUnused`.
 */
export function returnUnused(record: QueueRecord<Uint8Array> & Partial<BrokerRecord>): void {
  if (record.returnUnused !== undefined) record.returnUnused()
  else record.nack().catch(warning('return a record'))
}

export function groupOf(broker: ApiBroker, { topic, group, options, queue }: GroupOpening): BrokerGroup | BrokerQueue {
  return queue ? broker.queue(topic, options) : broker.group(topic, group, options)
}
