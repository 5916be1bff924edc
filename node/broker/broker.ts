/**
 * The interface between the gateways and the rest of the peer (the core). A gateway translates bytes, names and errors,
 * and the core decides what happens to a message. See docs/internals/gateways.md, "The contract with the core".
 *
 * - `scope.ts` gives one client access to one namespace, and `guard.ts` checks names, permissions and quotas.
 * - `queue-catalog.ts` finds and declares queues, and `queue.ts` has the operations on one queue.
 * - `exchanges.ts` manages exchanges and their bindings.
 * - `logs.ts` has the ordered logs, and `coordinator.ts` has their transactions and Kafka's groups.
 * - `subjects.ts` subscribes to subjects and binds them to queues, and `client-ids.ts` claims client ids.
 * - `producer.ts` sends messages and applies the rules of each queue.
 * - `consumer.ts` defines deliveries, and the credit that limits a consumer's unacknowledged messages.
 */

import type { z } from 'zod'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Clock } from '../base/ports.ts'
import { expecting, operatingErrors } from '../base/tasks.ts'
import type {
  ApplyOptions,
  DefinitionChange,
  PeerEvent,
  PeerId,
  QueueSummary,
  Schemas,
  ServedProtocol,
  TopicName,
} from '../base/types.ts'
import { recordSize } from '../base/wire/body.ts'
import { defaultNamespace, nameOf, namespaceOf } from '../base/wire/namespace.ts'
import { logTopicOf } from '../base/wire/topic.ts'
import type { QueueRegistry } from '../cluster/registry/queues.ts'
import type { Rules } from '../messaging/lending/rules.ts'
import { peerOf } from '../messaging/log/consensus/replica-id.ts'
import type { Catalog } from '../messaging/queue/catalog.ts'
import type { Intake } from '../messaging/queue/intake.ts'
import type { Policy } from '../messaging/queue/policies.ts'
import type { Bindings } from '../messaging/queue/queue.ts'
import type { DeclaredKind } from '../messaging/queue/queues.ts'
import { changedRules, settingsShape } from '../messaging/queue/rules-change.ts'
import { Rerouting } from '../messaging/routing/rerouting.ts'
import type { PassedMessage, SubjectCopy } from '../messaging/routing/subject-copies.ts'
import type { Publication } from '../messaging/subject/parts.ts'
import type { Connections } from './connections.ts'
import type { DefinitionParts } from './definitions/kind.ts'
import { Destinations } from './destinations.ts'
import type { Endpoints } from './endpoints.ts'
import { BrokerError, namespaceRefusal } from './errors.ts'
import { type Reader, requireUnowned } from './forward/owners.ts'
import { Guard, requireQueueQuota } from './guard.ts'
import { LocalSubjects } from './local-subjects.ts'
import type { BrokerParts } from './parts.ts'
import { anybody, type User } from './permissions.ts'
import { ProviderKeys } from './provider-keys.ts'
import type { SharedCatalogState } from './queue-catalog.ts'
import { Scope } from './scope.ts'
import { SnsKeys } from './sns-keys.ts'
import { type Tenancy, tenantOf } from './tenancy.ts'
import { subjectsFedBy } from './topic-exchange.ts'
import type { Usage } from './usage.ts'
import type { MeshUsers } from './users.ts'

export { policyTargets } from '../messaging/queue/policies.ts'
export type { Policy }

export interface QueueVoters {
  leader: PeerId | undefined
  members: PeerId[]
  online: PeerId[]
}

export class Broker {
  readonly clock: Clock
  readonly unmet: BrokerParts['unmet']
  /** Applies the rules of queues for the local API, whose clients send to a queue by publishing to its topic. */
  readonly intake: Pick<Intake, 'withRules' | 'isRefusing' | 'requireRoom'>
  /** Direct access to the queue catalog for the SQS gateway, which uses stored names and no scopes. */
  readonly catalog: Catalog
  readonly view: BrokerParts['view']
  readonly secondDisk: BrokerParts['secondDisk']
  readonly pressure: BrokerParts['pressure']
  /** Stores the protocol-specific settings of queues, and shares them with all peers. */
  readonly queueRegistry: QueueRegistry
  readonly users: MeshUsers
  readonly tenancy: Tenancy
  /** Applies the quotas on rate and storage. */
  readonly usage: Usage
  /** The client connections on all peers. */
  readonly connections: Connections
  readonly inventory: BrokerParts['inventory']
  readonly parameters: BrokerParts['parameters']
  readonly endpoints: Endpoints
  readonly pushes: BrokerParts['pushes']
  readonly snsKeys: SnsKeys
  readonly providerKeys: ProviderKeys
  /** One function for each served protocol, which describes it for `status()`. See `gateway/served.ts`. */
  readonly serving: Set<() => ServedProtocol> = new Set()
  readonly #parts: DefinitionParts
  readonly #rerouting: Rerouting
  readonly #shared: SharedCatalogState = { declaring: new Map(), making: new Set(), owners: new WeakMap() }
  /** Called before the peer stops taking messages, so that clients move to another peer instead of being refused. */
  readonly dismissals = new Set<() => void>()

  constructor(parts: DefinitionParts) {
    parts.subjects.onClose(() => this.dismissClients())
    this.clock = parts.clock
    this.unmet = parts.unmet
    this.view = parts.view
    this.intake = parts.queues.rules.intake
    this.catalog = parts.queues.rules.catalog
    this.secondDisk = parts.secondDisk
    this.pressure = parts.pressure
    this.queueRegistry = parts.queueRegistry
    this.users = parts.users
    this.tenancy = parts.tenancy
    this.usage = parts.usage
    this.connections = parts.connections
    this.inventory = parts.inventory
    this.parameters = parts.parameters
    this.endpoints = parts.endpoints
    this.pushes = parts.pushes
    this.snsKeys = new SnsKeys(parts.entries, parts.view)
    this.providerKeys = new ProviderKeys(parts.entries, parts.view)
    this.#parts = parts
    this.#rerouting = new Rerouting(parts.view)
  }

  /** Returns when a peer of the cluster last started, fell silent or returned, in ms since the epoch. */
  latestOutageAt(): number {
    return this.#parts.latestOutageAt()
  }

  /** Returns 32 random hex digits. */
  randomId(): string {
    return Buffer.from(this.#parts.random.bytes(16)).toString('hex')
  }

  /** Yields all events of the peer. The buffered start-up events also remain available to the application. */
  watch(): AsyncIterable<PeerEvent> {
    return this.#parts.events.watch()
  }

  /** Tells the listeners to close their connections. */
  dismissClients(): void {
    for (const dismiss of this.dismissals) dismiss()
  }

  /** Reports a problem as an event, in the log and in `status()`. Call the returned function when the problem ends. */
  readonly report = (event: PeerEvent): (() => void) => this.#parts.events.report(event)

  /** Returns the number of in-flight records for each `holder` object that was passed to a queue's `receive`. */
  held(): ReadonlyMap<object, number> {
    return this.#parts.queues.held()
  }

  /** Lists the namespaces for which `hasNamespace` is true. */
  listNamespaces(): Promise<{ name: string }[]> {
    return this.#parts.namespaces.quotas()
  }

  /** Whether the namespace was created, or has contents, a quota or a user with permissions. */
  hasNamespace(name: string): Promise<boolean> {
    return this.#parts.hasNamespace(name)
  }

  /**
   * Returns the user's namespace in protocols that cannot name a namespace. Throws `BrokerError` if the user belongs to
   * several tenants, because an administrator could otherwise use a grant to divert another tenant's messages.
   */
  namespaceFor(user: User): string {
    const [first] = user.namespaces
    if (first === undefined || user.mayEnter(defaultNamespace)) return defaultNamespace
    const tenants = new Set([...user.namespaces.map(tenantOf), ...this.tenancy.administeredBy(user.name)])
    if (tenants.size === 1) return first
    const sentence = `user ${user.name} belongs to several tenants, and this protocol cannot choose between them: use one user for each tenant`
    throw new BrokerError('forbidden', { kind: 'namespace', namespace: first, name: first }, sentence)
  }

  /** Returns the stored name of the log with this id. */
  logNameOf(id: string): string | undefined {
    return this.#parts.logs.entries.ofTopic(logTopicOf(id, 0))?.name
  }

  /** Opens a scope for the user. Throws `BrokerError` if the user has no permissions in the namespace. */
  enter(user: User, namespace: string): Scope {
    // Quotas limit only clients. The peer itself must still deliver what it has accepted, such as a will.
    const guard = new Guard(user, namespace, user === anybody ? undefined : this.usage)
    if (!user.mayEnter(namespace)) throw namespaceRefusal(namespace)
    return new Scope(this.#parts, guard, this.#shared)
  }

  /**
   * Call this after adding a new connection to `connections`. Rejects with `BrokerError` if the namespace or its
   * tenant now exceeds its quota of connections. Returns undefined instead of a promise if there is no such quota.
   */
  checkConnectionQuota(namespace: string): Promise<void> | undefined {
    const allowances = this.tenancy.allowances(namespace, 'maxConnections')
    if (allowances.length === 0) return undefined
    const excesses = allowances.map(async (each) => (await this.connections.count(each)) - each.max)
    return Promise.all(excesses).then((all) => {
      if (Math.max(...all) > 0) throw new Guard(anybody, namespace).refusal('quota', 'namespace', namespace)
    })
  }

  async definitions(): Promise<object> {
    return (await import('./definitions/definitions.ts')).exportAll(this.#parts)
  }

  async applyDefinitions(options: Omit<ApplyOptions, 'peer'>): Promise<DefinitionChange[]> {
    return (await import('./definitions/definitions.ts')).applyAll(this.#parts, options)
  }

  /** Returns the backend of `peer.schemas()`. */
  async schemasIn(namespace: string): Promise<Schemas> {
    return (await this.#parts.schemas.scoped(new Guard(anybody, namespace))).forApplication
  }

  /** Returns the backend of `peer.subjects()`. */
  subjectsIn(namespace: string): LocalSubjects {
    return new LocalSubjects(this, this.#parts, namespace)
  }

  /** For dead letters and the messages of `peer.exchange()`, which no `Producer` sends. */
  subjectCopies(message: PassedMessage): SubjectCopy[] {
    const names = subjectsFedBy(this.#parts.parameters, message.namespace, message.passed, message.routes)
    if (names.length === 0) return []
    return new Destinations(this.#parts, new Guard(anybody, message.namespace)).copiesFor(names, message)
  }

  /** Publishes one message to a subject for the peer itself, as for a will. Rejects like a topic's publish. */
  async publishToSubject(
    namespace: string,
    publication: Publication,
    body: Uint8Array,
    { isExempt = false } = {},
  ): Promise<void> {
    // Throws `RecordTooLarge`. The producer would report a failure without its cause.
    recordSize({ value: body, key: publication.subject.name, headers: publication.headers })
    const { heldSends } = this.#parts
    const publish = () => this.#publishToSubject(namespace, { ...publication, isExempt }, body)
    if (isExempt || heldSends.isFetching || !heldSends.mustHold({})) return publish()
    return heldSends.hold(body.length, { confirm: 'auto', timeoutMs: undefined }, publish)
  }

  async #publishToSubject(
    namespace: string,
    publication: Publication & { isExempt: boolean },
    body: Uint8Array,
  ): Promise<void> {
    const failures: boolean[] = []
    const onFailed = (_: number, isFull = false) => void failures.push(isFull)
    const outcomes = { isConfirmed: true, onRouted: () => 0, onStored() {}, onFailed }
    const producer = this.enter(anybody, namespace).producer({ outcomes, hold() {}, rerouting: this.#rerouting })
    await producer.send({ exchange: undefined, routes: [], rank: 0, expiresMs: undefined, ...publication }, body)
    await producer.stored()
    if (failures.length === 0) return
    const { refusal } = this.#parts.joining
    if (refusal !== undefined) throw refusal
    if (failures.every(Boolean)) {
      const { name } = publication.subject
      const sentence = `the subscribers of ${name} have no space left: publish again when they have caught up`
      throw new GrapevineError('QueueTooLong', sentence, { queue: name })
    }
    const sentence = `the message for ${publication.subject.name} was not confirmed: it may still be delivered`
    const data = { wanted: 1, copies: 0, timeoutMs: limits.confirmTimeoutMs, feed: '', seq: 0 }
    throw new GrapevineError('ConfirmTimeout', sentence, data)
  }

  /** Returns the stored names of the queues that would have no majority if this peer stopped. */
  criticalQueues(): TopicName[] {
    const { logs } = this.#parts
    return [...logs.queues.catalog.byTopic].flatMap(([topic, { name }]) => {
      const voters = logs.votersOf(topic)
      const others = voters.filter((voter) => voter !== logs.me && logs.isThere(voter))
      return voters.includes(logs.me) && 2 * others.length <= voters.length ? name : []
    })
  }

  /** Returns the peers that vote on each queue, by the queue's stored name. */
  queueVoters(): Map<TopicName, QueueVoters> {
    const { logs } = this.#parts
    return new Map(
      Array.from(logs.queues.catalog.byTopic, ([topic, { name }]) => {
        const voters = logs.votersOf(topic)
        const online = voters.filter((voter) => logs.isThere(voter))
        return [name, { leader: logs.leaderOf(topic), members: voters.map(peerOf), online: online.map(peerOf) }]
      }),
    )
  }

  /** Creates the durable queue with this stored name, unless it exists. Rejects with `NoMajority`. */
  async createQueue(queue: TopicName, isFifo: boolean): Promise<void> {
    await this.#parts.queues.create(queue, { isFifo })
  }

  /** Creates a durable queue and stores its settings. Resolves with false if another declaration has won. */
  createDeclared(queue: TopicName, kind: DeclaredKind, storeSettings: () => Promise<void>): Promise<boolean> {
    return this.#parts.queues.declare(queue, kind, storeSettings)
  }

  /** Makes a queue count towards the quota before its first message. */
  declareQueue(queue: TopicName): void {
    if (this.catalog.has(queue)) return
    const { queues } = this.#parts
    // The log must come first, because the import moves a topic's records into a queue that has only settings.
    const hasTopic = queues.topicEndOf(queue) !== undefined
    const declaring = hasTopic ? queues.create(queue) : this.catalog.changeRules(queue, (own) => own ?? {})
    this.clock.tasks.run('declare a queue', declaring, operatingErrors)
  }

  /** `settings` come from a request, and need not be valid. */
  wouldChange(queue: TopicName, settings: object): boolean {
    const own = this.catalog.ownRulesOf(queue)
    const { data } = settingsShape.safeParse(settings)
    return own === undefined || data === undefined || changedRules(own, data) !== undefined
  }

  /** Whether a link has a flow for the queue with this stored name, and so creates the queue if it is missing. */
  isLinked(queue: string): boolean {
    return this.#parts.forwarding().links.hasQueue(queue)
  }

  /** Rejects with `InvalidOption` if a link or a binding uses the session, subscription or group. */
  requireUnowned(reader: Reader): Promise<void> {
    return requireUnowned(this.#parts, reader)
  }

  /** Rejects with `InvalidOption` if a queue has the name, or a topic that is in use. */
  requireUnusedName(queue: TopicName): Promise<void> {
    return this.#parts.queues.requireUnused(queue)
  }

  /** Binds exchanges to other exchanges. */
  get exchangeBindings(): Bindings {
    return this.#parts.routing.links
  }

  /** Resolves with undefined unless a temporary queue has this stored name, and its peer answers. */
  async temporarySummary(name: TopicName): Promise<QueueSummary | undefined> {
    const { temporary, queues } = this.#parts
    const count = async () => temporary.open(name)?.counts()
    const counts = await count().catch(expecting('TopicDeleted', 'RequestTimeout'))
    if (counts === undefined) return undefined
    const { ready, inFlight } = counts
    const unused = { settings: queues.settingsNamed(name), members: [], delayed: 0, dead: 0 }
    return { name, ...unused, records: ready + inFlight, ready, inFlight, isTemporary: true }
  }

  /** Whether a temporary queue has this stored name (the name with the namespace's prefix). */
  isTemporary(queue: string): boolean {
    return this.#parts.temporary.has(queue)
  }

  /**
   * For gateways that create queues without a scope. Counts a new queue towards the quota until the returned function
   * is called, so that concurrent requests cannot share the last place. Throws `BrokerError` at the quota.
   */
  reserveQueue(queue: TopicName): () => void {
    const { making } = this.#shared
    requireQueueQuota(this.#parts, new Guard(anybody, namespaceOf(queue)), nameOf(queue), making)
    making.add(queue)
    return () => void making.delete(queue)
  }

  /** Whether a request that uses this name would create a topic that counts towards a quota. */
  isNewTopic(name: TopicName): boolean {
    const { tenancy, placement, temporary, logs } = this.#parts
    if (tenancy.allowances(namespaceOf(name), 'maxQueues').length === 0) return false
    const isOther = this.catalog.has(name) || temporary.has(name) || logs.entries.find(name) !== undefined
    return !isOther && !placement.known().has(name)
  }

  exchangeTypeOf(exchange: TopicName): string | undefined {
    return this.#parts.routing.settings(exchange)?.type
  }

  /** Whether clients may not publish to the exchange with this stored name. */
  isInternal(exchange: TopicName): boolean {
    return this.#parts.routing.flags(exchange)?.isInternal === true
  }

  /** Lists the policies of all namespaces. Gateways must offer this method and `setPolicy` only to administrators. */
  async policies(): Promise<Policy[]> {
    await this.view.refresh()
    return this.#parts.policies.list()
  }

  /** Sets a policy, or removes it if `policy` is undefined. Rejects with `RegistryFull`. */
  setPolicy(namespace: string, name: string, policy: Policy | undefined, isOperator?: boolean): Promise<void> {
    return this.#parts.queues.rules.setPolicy(namespace, name, policy, isOperator)
  }

  /** Registers the schema of a protocol's queue settings, and a function that derives queue rules from the settings. */
  adopt<S>(protocol: string, shape: z.ZodType<S>, rulesOf: (namespace: string, settings: S) => Rules): void {
    const reader = (queue: TopicName, text: string) => rulesOf(namespaceOf(queue), shape.parse(JSON.parse(text)))
    this.queueRegistry.expect(protocol, shape)
    this.#parts.queues.rules.deriver.addReader(protocol, reader)
  }

  /** Resolves when a queue that has only a protocol's settings has got its rules. */
  deriveRules(queue: TopicName): Promise<void> {
    return this.#parts.queues.rules.deriver.derive(queue)
  }
}
