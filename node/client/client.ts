/**
 * Implements `Peer` as a client of a peer in another process. See docs/internals/gateways.md, "Local API and client".
 */

import type { Readable } from 'node:stream'
import { limits } from '../base/limits.ts'
import { NamespaceView } from '../base/namespace.ts'
import type {
  Applied,
  ApplyOptions,
  Balance,
  ClusterInventory,
  CodecName,
  CommitWork,
  Exchange,
  ExchangeOptions,
  ExchangeSummary,
  FriendStatus,
  GroupSummary,
  InventoryOptions,
  Log,
  LogOptions,
  LogSummary,
  Member,
  MeshPeer,
  Namespace,
  Namespaces,
  Peer,
  PeerEvent,
  PeerId,
  PeerStatus,
  Producer,
  ProducerOptions,
  Queue,
  QueueOptions,
  QueueSummary,
  RebalanceOptions,
  RecordSight,
  RemovePeerOptions,
  RequestOptions,
  Schedules,
  Schemas,
  SchemasOptions,
  Shortfall,
  Subjects,
  SubjectsOptions,
  Tenants,
  Topic,
  TopicOptions,
  TopicStatus,
  TransactionSummary,
  Users,
} from '../base/types.ts'
import { checkNames, checkObject, invalidArgument, invalidOption } from '../base/validate.ts'
import { parseRecordId } from '../base/wire/record-id.ts'
import { parseTopic } from '../base/wire/topic.ts'
import { lazySchemas } from '../broker/schemas.ts'
import type { Archiver } from '../cluster/backup/backup.ts'
import { base64Of } from '../gateway/http/value.ts'
import type { Imported, RemoteImporter } from '../gateway/rabbitmq/import.ts'
import { checkQueueOptions } from '../messaging/queue/settings.ts'
import { checkRequestOptions } from '../messaging/request/requests.ts'
import { PublicSubjects } from '../messaging/subject/public-subjects.ts'
import { codecOf } from '../messaging/topic/codec.ts'
import { patternIn } from '../messaging/topic/pattern.ts'
import { checkTransactionalId, PublicProducer } from '../messaging/transaction/producer.ts'
import { remoteLinks, remoteNamespaces, remoteSecret, remoteTenants, remoteUsers } from './access.ts'
import { remoteCommit, remoteSchedules } from './commits.ts'
import { type ApiEndpoint, type ClusterAccess, endpointsOf } from './endpoint.ts'
import { withEnvironment } from './environment.ts'
import { remoteEvents } from './events.ts'
import { remoteExchange } from './exchange.ts'
import { Link } from './link.ts'
import { checkLinkOptions, type LinkOptions } from './link-options.ts'
import { appending, RemoteLog } from './log.ts'
import type { RemoteOwner } from './owner.ts'
import { remoteProducerParts } from './producer.ts'
import { RemoteQueue } from './queue.ts'
import { remoteSchemas } from './schemas.ts'
import { SendChecks } from './send-checks.ts'
import { RemoteSender } from './sender.ts'
import { Session } from './session.ts'
import { askJson, connectionClosed, identifyPeer } from './socket.ts'
import { remoteSubjects } from './subjects.ts'
import { runTask } from './tasks.ts'
import { publishing, RemoteTopic } from './topic.ts'

/** The options of `connectPeer()`, for a login with the peer's token. */
export interface ConnectOptions extends LinkOptions, Pick<ClusterAccess, 'api' | 'ca'> {
  /** The content of the file `token` in the peer's data directory. Several peers need one token each. */
  token: string | readonly string[]
}

/** Logs in as a user of the cluster. Beyond loopback, an `api` without a scheme then means `https`. */
export interface LoginOptions extends Omit<ConnectOptions, 'token'> {
  user: string
  password: string
}

/**
 * Connects to a running peer. Rejects with `ApiFailed` if the peer refuses the connection or does not respond within 5
 * seconds. Also rejects with `InvalidOption`.
 */
export async function connectPeer(given: Partial<ConnectOptions> | LoginOptions = {}): Promise<Peer> {
  const options = await withEnvironment(given)
  const endpoints = endpointsOf(options)
  const { onConnection, find } = options
  checkLinkOptions(options)
  if (find !== undefined && endpoints.length > 1)
    throw invalidOption('find', 'cannot be combined with several addresses')
  const { endpoint, id } = await firstPeerOf(endpoints)
  const identify = (): void => runTask('identify the peer', peer.refreshId())
  const notify: typeof onConnection = (state, reason) => {
    if (state === 'connected') identify()
    onConnection?.(state, reason)
  }
  const peer = new RemotePeer(new Link(endpoint, { ...options, onConnection: notify }, endpoints, identify), id)
  return peer
}

/** If no peer answers, rejects with the error of the first. */
async function firstPeerOf(endpoints: readonly ApiEndpoint[]): Promise<{ endpoint: ApiEndpoint; id: PeerId }> {
  const errors: unknown[] = []
  for (const endpoint of endpoints) {
    const status = await identifyPeer(endpoint).catch((error) => void errors.push(error))
    if (status !== undefined) return { endpoint, id: status.id }
  }
  throw errors[0]
}

/** Returns a single-use login link for the web console. Rejects with `ApiFailed` in the same cases as `connectPeer`. */
export async function pageLink(options: ConnectOptions | LoginOptions): Promise<string> {
  const { endpoint } = await firstPeerOf(endpointsOf(options))
  const { path } = await askJson(endpoint, 'POST /v1/link')
  return `${endpoint.url}${path}`
}

class RemotePeer extends Session implements Peer, RemoteOwner, RemoteImporter, Archiver {
  readonly #sendChecks = new SendChecks()

  id: PeerId
  readonly publisher: RemoteOwner['publisher'] = new RemoteSender(this, publishing)
  readonly appender: RemoteOwner['appender'] = new RemoteSender(this, appending)
  readonly users: Users = remoteUsers(this)
  readonly schedules: Schedules = remoteSchedules(this)
  readonly namespaces: Namespaces = remoteNamespaces(this)
  readonly tenants: Tenants = remoteTenants(this)
  readonly secret: Peer['secret'] = remoteSecret(this)
  readonly links: Peer['links'] = remoteLinks(this)
  readonly producerParts = remoteProducerParts(this)

  constructor(link: Link, id: PeerId) {
    super(link)
    this.id = id
  }

  /** Fetches the peer's id again, because an in-memory peer has a new id after a restart. */
  async refreshId(): Promise<void> {
    this.id = (await identifyPeer(this.link.endpoint)).id
  }

  topic<T = unknown>(name: string, options: TopicOptions<CodecName> = {}): Topic<T> {
    checkNames('topic', options)
    return new RemoteTopic<T>(this, patternIn(name)?.name ?? parseTopic(name), codecOf(options.codec))
  }

  queue<T = unknown>(name: string, options: QueueOptions<CodecName> = {}): Queue<T> {
    const parsed = parseTopic(name)
    const { codec } = checkQueueOptions(parsed, options)
    return new RemoteQueue<T>({
      owner: this,
      checks: this.#sendChecks,
      name: parsed,
      codec: codecOf(codec),
      options: { ...options },
    })
  }

  exchange<T = unknown>(name: string, options?: ExchangeOptions): Promise<Exchange<T>> {
    return remoteExchange<T>(this, name, options)
  }

  subjects<T = unknown>(options: SubjectsOptions<CodecName> = {}): Subjects<T> {
    return new PublicSubjects<T>(options, (namespace) => remoteSubjects(this, namespace))
  }

  schemas(options: SchemasOptions = {}): Schemas {
    return lazySchemas(options, async (namespace) => remoteSchemas(this, namespace))
  }

  namespace(name: string): Namespace {
    return new NamespaceView(this, name)
  }

  exchanges(): Promise<ExchangeSummary[]> {
    return this.ask('GET /v1/exchanges')
  }

  log<T = unknown>(name: string, options: LogOptions<CodecName> = {}): Log<T> {
    return new RemoteLog<T>(this, name, options)
  }

  logs(): Promise<LogSummary[]> {
    return this.ask('GET /v1/logs')
  }

  producer(id: string, options?: ProducerOptions): Producer {
    return new PublicProducer(this.producerParts, id, options)
  }

  commit(work: CommitWork): Promise<void> {
    return remoteCommit(this, work)
  }

  transactions(): Promise<TransactionSummary[]> {
    return this.ask('GET /v1/transactions')
  }

  async abortTransaction(id: string): Promise<void> {
    checkTransactionalId(id)
    await this.ask('POST /v1/transactions/abort', { id })
  }

  /**
   * Used by the public `importDefinitions`. The import runs on the peer, because only the peer knows the AMQP settings
   * of its queues.
   */
  async importDefinitions(definitions: unknown): Promise<Imported> {
    return this.ask('POST /v1/exchanges/import', Object(definitions))
  }

  /** Used by the public `exportDefinitions`. */
  async exportDefinitions(): Promise<object> {
    return this.ask('POST /v1/exchanges/export', {})
  }

  /** Used by the public `applyDefinitions`. */
  async applyDefinitions(options: Omit<ApplyOptions, 'peer'>): Promise<Applied> {
    return this.ask('POST /v1/definitions/apply', options)
  }

  /** Used by `definitionsOf`. */
  async definitions(): Promise<object> {
    return this.ask('POST /v1/definitions/export', {})
  }

  /** Returns a stream with the bytes of a new backup. Used by `createBackup`. */
  async archive(isWhole = false): Promise<Readable> {
    this.assertConnected()
    const archive = await this.link.askStream(isWhole ? 'POST /v1/backup/cluster' : 'POST /v1/backup')
    const open = this.adopt({ close: () => void archive.destroy(connectionClosed()) })
    return archive.once('close', () => this.release(open))
  }

  async request<T = unknown>(topic: string, value: unknown, options: RequestOptions = {}): Promise<T> {
    this.assertOpen()
    const { codec: name, timeoutMs, headers } = checkRequestOptions(options)
    const codec = codecOf(name)
    const body = { topic: parseTopic(topic), value: base64Of(codec.encode(value)), timeoutMs, headers }
    const stop = new AbortController()
    const asking = this.link.ask('POST /v1/request', body, stop.signal)
    const open = this.adopt({ close: () => stop.abort(connectionClosed()), drain: () => Promise.allSettled([asking]) })
    try {
      return codec.decode(Buffer.from((await asking).value, 'base64')) as T
    } finally {
      this.release(open)
    }
  }

  status(): Promise<PeerStatus> {
    return this.ask('GET /v1/status')
  }

  friends(): Promise<FriendStatus[]> {
    return this.ask('GET /v1/friends')
  }

  peers(): Promise<Member[]> {
    return this.ask('GET /v1/peers')
  }

  async removePeer(name: string, options: RemovePeerOptions = {}): Promise<Member> {
    this.assertOpen()
    const stop = new AbortController()
    const open = this.adopt({ close: () => stop.abort(connectionClosed()) })
    try {
      return await this.link.ask('POST /v1/peers/remove', { ...options, peer: name }, stop.signal)
    } finally {
      this.release(open)
    }
  }

  balance(): Promise<Balance> {
    return this.ask('GET /v1/peers/balance')
  }

  async rebalance(options: RebalanceOptions = {}): Promise<Balance> {
    return this.ask('POST /v1/peers/rebalance', options)
  }

  shortfalls(): Promise<Shortfall[]> {
    return this.ask('GET /v1/shortfalls')
  }

  async inventory(options: InventoryOptions = {}): Promise<ClusterInventory> {
    checkNames('inventory', options)
    return this.ask('GET /v1/inventory', options)
  }

  topics(): Promise<TopicStatus[]> {
    return this.ask('GET /v1/topics')
  }

  async groups(topic?: string): Promise<GroupSummary[]> {
    return this.ask('GET /v1/groups', { topic: topic === undefined ? undefined : parseTopic(topic) })
  }

  queues(): Promise<QueueSummary[]> {
    return this.ask('GET /v1/queues', {})
  }

  async mesh(options: { timeoutMs?: number } = {}): Promise<MeshPeer[]> {
    return this.ask('GET /v1/mesh', meshQuery(options))
  }

  async why(id: string, options: { timeoutMs?: number } = {}): Promise<RecordSight[]> {
    parseRecordId(id)
    return this.ask('GET /v1/why', { id, ...meshQuery(options) })
  }

  async metrics(): Promise<string> {
    this.assertConnected()
    return this.link.askText('GET /metrics')
  }

  events(): AsyncIterable<PeerEvent> {
    return remoteEvents(this, '/v1/events')
  }
}

/** Builds the query for `mesh()` and `why()`. Throws `InvalidOption`. */
function meshQuery(options: { timeoutMs?: number }): { timeoutMs: number | undefined } {
  checkObject('options', options)
  const { timeoutMs } = options
  if (timeoutMs !== undefined && !(typeof timeoutMs === 'number' && timeoutMs > 0))
    throw invalidArgument('timeoutMs', timeoutMs, 'a time in ms above 0')
  return { timeoutMs: timeoutMs && Math.min(timeoutMs, limits.apiPollMs) }
}
