/**
 * Implements exchanges. A publisher sends a message to an exchange, and the exchange's bindings select the queues.
 *
 * Every peer has all exchanges and bindings in its registry, so the publisher's own peer routes each message. The
 * routing table is built on first use, so it costs nothing on a peer that uses no exchanges.
 * Topic and direct exchanges use a trie and a map. The other types examine every binding.
 */

import { optionError } from '../../base/errors.ts'
import type { TypedBindOptions } from '../../base/message/properties.ts'
import type { Random } from '../../base/ports.ts'
import type {
  Exchange,
  ExchangeOptions,
  ExchangeSettings,
  ExchangeSummary,
  Headers,
  PeerId,
  PublishOptions,
  TopicName,
} from '../../base/types.ts'
import { invalidOption } from '../../base/validate.ts'
import { predeclared } from '../../base/wire/exchange.ts'
import { nameOf, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { Work } from '../../base/wire/work.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import type { Registry, RegistrySync } from '../../cluster/registry/registry.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import { deadLetterRouteOf, noRules } from '../lending/rules.ts'
import type { HeldSends } from '../queue/held-sends.ts'
import type { Letter } from '../queue/intake.ts'
import type { Bindings } from '../queue/queue.ts'
import type { RuleKeeping, RuleKeepingOptions } from '../queue/rule-keeping.ts'
import type { TemporaryQueue } from '../queue/temporary/queue.ts'
import { refusedError, type TemporaryQueues } from '../queue/temporary/queues.ts'
import type { TemporarySendOptions } from '../queue/temporary/shared-queue.ts'
import { codecOf } from '../topic/codec.ts'
import type { Sender } from '../topic/sender.ts'
import type { Topics } from '../topic/topics.ts'
import { AutoDeletion } from './auto-deletion.ts'
import {
  type Binding,
  bindingEntryOf,
  type Destination,
  type ExchangeFlags,
  type Existence,
  exchangeEntries,
  exchangeValueOf,
  existenceIn,
  goneExchangeEntries,
  hasSameTexts,
  isLasting,
  type PeerDestination,
  picksOne,
  printOf,
} from './entries.ts'
import { Publishing } from './publishing.ts'
import { checkBinding, checkExchangeChange, checkExchangeOptions, exchangeConflict, noExchange } from './settings.ts'
import type { SubjectCopies } from './subject-copies.ts'
import { type Reached, RoutingTable } from './table.ts'
import { TemporaryBindings } from './temporary-bindings.ts'

export interface RoutingOptions
  extends RegistrySync,
    Pick<RuleKeepingOptions, 'me' | 'policies' | 'clock' | 'isHere' | 'view'> {
  registry: Registry
  random: Random
  heldSends: HeldSends
  topicRegistry: TopicRegistry
  topics: Topics
  senderTo(queue: TopicName): Sender<Uint8Array>
  subjectCopies: SubjectCopies
  temporary(): TemporaryQueues
  rules(): Pick<RuleKeeping, 'catalog' | 'intake'>
}

const stored = ['stored'] as const

export class Routing {
  /** Caches the routes to this peer's temporary queues, because request-reply clients need one for every message. */
  readonly #localRoutes = new WeakMap<TemporaryQueue, { route: Route; changes: number }>()
  readonly #options: RoutingOptions
  /** Binds queues to exchanges. */
  readonly queues: Bindings = {
    bind: (name, ...binding) => this.#bind({ to: 'queue', name }, ...binding),
    unbind: (name, ...binding) => this.#unbind({ to: 'queue', name }, ...binding),
  }
  /** Binds exchanges to other exchanges. */
  readonly links: Bindings = {
    bind: (name, ...binding) => this.#bind({ to: 'exchange', name }, ...binding),
    unbind: (name, ...binding) => this.#unbind({ to: 'exchange', name }, ...binding),
  }
  readonly temporary: TemporaryBindings
  readonly autoDeletion: AutoDeletion
  readonly #existence: Existence
  readonly #publishing: Publishing
  #known: RoutingTable | undefined
  #registryFetched: Promise<void> | undefined

  constructor(options: RoutingOptions) {
    this.#options = options
    this.#existence = existenceIn(options.registry, options.topicRegistry, options.isHere)
    this.autoDeletion = new AutoDeletion({
      ...options,
      unboundEntryOf: (name) =>
        this.flags(name)?.isAutoDelete && !this.isBound(name)
          ? options.registry.get(`${exchangeEntries}${name}`)
          : undefined,
      delete: (name) => this.delete(name),
    })
    this.temporary = new TemporaryBindings({
      me: options.me,
      registry: options.registry,
      entryOf: (queue, source, asked) => this.#temporaryEntry(queue, source, asked),
      binding: (entry) => this.#table.binding(entry),
      withdraw: (entry) => this.#put(entry, undefined, 0),
      queues: options.temporary,
    })
    this.#publishing = new Publishing({ ...options, table: () => this.#table, temporary: this.temporary })
  }

  get #table(): RoutingTable {
    this.#known ??= new RoutingTable(this.#options.registry, this.#existence, {
      me: this.#options.me,
      random: this.#options.random,
      onUnbound: (name) => this.autoDeletion.onUnbound(name),
      alternateOf: (name) => this.#options.policies.find(namespaceOf(name), this.nameOf(name), 'exchanges')?.alternate,
    })
    return this.#known
  }

  onEntry(entry: Entry): void {
    this.#known?.onChange(entry.name)
    this.autoDeletion.onEntry(entry)
    if (entry.name.startsWith(goneExchangeEntries))
      this.#options.topics.traffic.flows.exchange.delete(entry.name.slice(goneExchangeEntries.length))
    this.temporary.onEntry(entry)
  }

  onDropped(entry: string): void {
    this.#known?.onChange(entry)
  }

  /** Call this when a peer has become present or absent. */
  onPeer(peer: PeerId): void {
    this.#known?.onPeer(peer)
  }

  /**
   * Returns the timestamp of the queue's newest binding, in ms. A deletion of the queue must be dated after this time,
   * so that it removes all bindings.
   */
  newestTime(queue: TopicName): number {
    return this.#table.newestTime({ to: 'queue', name: queue })
  }

  /** Returns the exchange's settings, or undefined if this peer knows of no such exchange. */
  settings(exchange: TopicName): ExchangeSettings | undefined {
    return this.#table.settings(exchange)
  }

  /** Asks the cluster before it denies. A predeclared exchange exists even before its first use. */
  async has(exchange: TopicName): Promise<boolean> {
    if (predeclared.has(nameOf(exchange))) return true
    await this.#meet()
    if (this.settings(exchange) === undefined) await this.#options.view.barrier()
    return this.settings(exchange) !== undefined
  }

  flags(exchange: TopicName): ExchangeFlags | undefined {
    return this.#table.flags(exchange)
  }

  /** Converts an exchange's stored name to its name without the namespace's prefix. */
  nameOf(exchange: string): string {
    return this.#table.flags(exchange as TopicName)?.name ?? nameOf(exchange)
  }

  isBound(exchange: TopicName): boolean {
    return this.#table.isBound(exchange)
  }

  /**
   * Returns the queues that receive a message, without duplicates. Pass the headers in the form in which they are
   * stored.
   */
  route({ exchange, namespace, routes, work, earlier }: Address, headers: Headers, hasDelay = false): Route {
    if (exchange === undefined) return this.#routeByName(namespace, routes)
    const routables = routes.map((route) => ({ route, key: route, headers, work }))
    const reached = this.#table.route(exchange, routables, hasDelay, earlier)
    const { queues, temporary, delayed } = reached
    if (temporary.length === 0) return { queues, delayed, reached }
    const sendToOthers: Route['sendToOthers'] = (...sent) =>
      Array.from(this.temporary.send(reached, ...sent), ({ copies }) => copies)
    return { queues, delayed, reached, sendToOthers }
  }

  #routeByName(namespace: string, routes: readonly string[]): Route {
    const { catalog } = this.#options.rules()
    const temporary = this.#options.temporary()
    const only = routes.length === 1 ? storedNameOf(namespace, routes[0] as string) : undefined
    const here = only && temporary.get(only)
    const known = here && this.#localRoutes.get(here)
    if (known?.changes === catalog.changes) return known.route
    const [queues, others] = [new Set<TopicName>(), new Set<TopicName>()]
    for (const name of routes.flatMap((route) => storedNameOf(namespace, route) ?? [])) {
      if (!catalog.isDeclared(name) && temporary.has(name)) others.add(name)
      else if (catalog.has(name)) queues.add(name)
    }
    if (others.size === 0) return { queues }
    if (here !== undefined) {
      const route: Route = {
        queues,
        sendToOthers: (value, options) =>
          here.send(value, options) ? stored : [Promise.reject(refusedError(here.name))],
      }
      this.#localRoutes.set(here, { route, changes: catalog.changes })
      return route
    }
    const send = async (name: TopicName, ...sent: Parameters<NonNullable<Route['sendToOthers']>>) => {
      if ((await temporary.send(name, ...sent)) === false) throw refusedError(name)
      return 0
    }
    return { queues, sendToOthers: (...sent) => [...others].map((name) => send(name, ...sent)) }
  }

  /**
   * Creates the exchange unless it exists. `flags` are stored only if the exchange has no flags yet. Rejects with
   * `ExchangeConflict`.
   */
  async declare(name: TopicName, settings: ExchangeSettings, flags?: ExchangeFlags): Promise<void> {
    await this.#current()
    const has = this.#table.settings(name)
    const conflict = has && exchangeConflict(name, settings, has)
    if (conflict !== undefined) throw conflict
    const known = this.#table.flags(name)
    // An exchange that is stored without its arguments gets them now.
    const isNews =
      known === undefined
        ? flags !== undefined
        : known.about === undefined && (flags?.hashHeader ?? flags?.hashProperty)
    if (has === undefined || isNews)
      await this.#put(
        `${exchangeEntries}${name}`,
        exchangeValueOf(settings, flags && { ...flags, ...known }),
        this.#existence.exchange(name),
      )
  }

  async exchange<T>(text: string, options: ExchangeOptions = {}): Promise<Exchange<T>> {
    const name = parseTopic(text)
    const { codec, settings } = checkExchangeOptions(options)
    await (settings === undefined ? this.#meet() : this.declare(name, settings))
    if (settings === undefined && this.#table.settings(name) === undefined) await this.#options.view.barrier()
    if (settings === undefined && this.#table.settings(name) === undefined) throw noExchange(name)
    const itself: Destination = { to: 'exchange', name }
    return {
      name,
      publish: (value, asked) => this.#publishing.publish(name, codecOf(codec), value, asked),
      bind: (source, asked) => this.#bind(itself, source, asked),
      unbind: async (source, asked) => {
        await this.#unbind(itself, source, asked)
      },
      configure: async (change = {}) => this.#setAlternate(name, checkExchangeChange(change).alternate),
      delete: () => this.#deleteUnlessNeeded(name),
    }
  }

  /** AMQP clients use `delete`, because RabbitMQ lets them delete a dead-letter exchange. */
  async #deleteUnlessNeeded(name: TopicName): Promise<void> {
    const refusal = (why: string) => optionError('exchange', `exchange ${nameOf(name)} ${why}`)
    if (predeclared.has(nameOf(name)))
      throw refusal('is predeclared by AMQP, and cannot be deleted: remove its bindings instead')
    await this.#options.view.lookUp()
    const { catalog } = this.#options.rules()
    const isSource = (queue: TopicName) => deadLetterRouteOf(catalog.rulesOf(queue) ?? noRules)?.exchange === name
    const sources = catalog.names().filter(isSource).length
    if (sources === 0) return this.delete(name)
    const queues = sources === 1 ? 'a queue' : `${sources} queues`
    throw refusal(`gets the dead letters of ${queues}, which would be lost: change the dead-letter exchange first`)
  }

  /** Sets the alternate exchange. `null` removes it, and undefined leaves it unchanged. */
  async #setAlternate(name: TopicName, alternate: string | null | undefined): Promise<ExchangeSettings> {
    if (alternate !== undefined) await this.#options.view.current()
    const has = this.#table.settings(name)
    if (has === undefined) throw noExchange(name)
    if (alternate === undefined) return { ...has }
    const settings = { type: has.type, ...(alternate !== null && { alternate }) }
    await this.#put(`${exchangeEntries}${name}`, exchangeValueOf(settings, this.flags(name)), 0)
    return settings
  }

  /**
   * Replaces the gateway's description of an exchange, which is a JSON object. Concurrent changes of other fields of
   * the description stay. `maps` names the fields that hold further such settings.
   */
  async describe(name: TopicName, about: string, maps: readonly string[]): Promise<void> {
    const { registry, tell } = this.#options
    const [settings, flags] = [this.settings(name), this.flags(name)]
    if (settings === undefined || flags === undefined) throw noExchange(name)
    const value = JSON.stringify(exchangeValueOf(settings, { ...flags, about }))
    await tell(
      await registry.put(`${exchangeEntries}${name}`, value, 0, { fields: { maps: ['flags', 'about', ...maps] } }),
    )
  }

  /** Returns an exchange's bindings. A binding is the same object for as long as its entry is unchanged. */
  async bindingsFrom(exchange: TopicName): Promise<Binding[]> {
    await this.#meet()
    return this.#table.bindingsFrom(exchange)
  }

  async exchanges(): Promise<ExchangeSummary[]> {
    await this.#meet()
    const hasDestination = (binding: Binding) =>
      binding.to !== 'queue' || !isLasting(binding) || this.#options.rules().catalog.has(binding.name)
    return [...this.#table.exchanges()]
      .map(([name, settings, bindings]) => ({
        name,
        ...settings,
        // Temporary queues that share a binding are shown as one queue, whose name is the id of their peer.
        bindings: [...bindings]
          .filter(hasDestination)
          .map(({ entry: _, source: __, time: ___, to, name, label, ...binding }) => ({
            to: to === 'peer' ? 'queue' : to,
            name: name as TopicName,
            ...binding,
            ...(label && { label }),
          })),
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  async #bind(destination: Destination, source: string, options: TypedBindOptions = {}): Promise<void> {
    const { topicRegistry } = this.#options
    const { entry, binding } = await this.#bindingOf(destination, source, options)
    const { to, name } = destination
    parseTopic(name)
    if (to === 'exchange' && this.#table.settings(name) === undefined) throw noExchange(name)
    const known = this.#table.binding(entry)
    const adds = (field: 'types' | 'label') => known?.[field] === undefined && binding[field] !== undefined
    if (known !== undefined && !adds('types') && !adds('label')) return
    if (to === 'queue' && !isLasting(binding)) await topicRegistry.use(name)
    const after = Math.max(this.#existence[to](name), this.#existence.exchange(parseTopic(source)))
    await this.#put(entry, binding, after)
  }

  async #unbind(destination: Destination, source: string, options: TypedBindOptions = {}): Promise<boolean> {
    const { entry, binding } = await this.#bindingOf(destination, source, options)
    const [table, { route, label }] = [this.#table, binding]
    const alike = (lacks: 'types' | 'label') => {
      const found = table.binding(bindingEntryOf(parseTopic(source), destination, { ...binding, [lacks]: undefined }))
      return found?.[lacks] === undefined ? found : undefined
    }
    // A stored binding may lack its label, or the types of its header values.
    const found = new Set([table.binding(entry) ?? alike('types'), alike('label')].filter((each) => each !== undefined))
    if (label === undefined && found.size === 0)
      for (const each of table.bindingsTo(destination))
        if (each.label && each.source === source && each.route === route) found.add(each)
    // Only AMQP gives header values a type, so other callers name a typed binding by its texts.
    if (binding.types === undefined && binding.headers !== undefined && found.size === 0)
      for (const each of table.bindingsTo(destination))
        if (each.source === source && hasSameTexts(each, binding)) found.add(each)
    for (const each of found) await this.#put(each.entry, undefined, 0)
    await this.autoDeletion.done()
    return found.size > 0
  }

  async #temporaryEntry({ name }: TemporaryQueue, source: string, options: TypedBindOptions = {}) {
    const to: PeerDestination = { to: 'peer', name: this.#options.me }
    const { entry: shared, binding, type } = await this.#bindingOf(to, source, options)
    // If an exchange picks one queue for each message, its queues cannot share a binding.
    const entry = picksOne(type) ? `${shared}-${printOf(name)}` : shared
    return { entry, write: () => this.#put(entry, binding, this.#existence.exchange(parseTopic(source))) }
  }

  async #bindingOf(destination: Destination | PeerDestination, source: string, options: TypedBindOptions) {
    const exchange = parseTopic(source)
    await this.#current()
    const settings = this.#table.settings(exchange)
    if (settings === undefined) throw noExchange(exchange)
    const binding = checkBinding(settings.type, options)
    return { entry: bindingEntryOf(exchange, destination, binding), binding, type: settings.type }
  }

  async delete(name: TopicName): Promise<void> {
    const waiting = this.#options.view.current()
    if (waiting !== undefined) await waiting
    const settings = this.#options.registry.get(`${exchangeEntries}${name}`)
    const newest = Math.max(settings?.time ?? 0, this.#table.newestTime({ to: 'exchange', name }))
    if (this.#table.settings(name) !== undefined) await this.#put(`${goneExchangeEntries}${name}`, undefined, newest)
  }

  /** Prepares a destination for the records of a log: creates the queue, or checks that the exchange exists. */
  async prepare({ to, name }: Destination): Promise<void> {
    await this.#current()
    if (to === 'exchange' && this.#table.settings(name) === undefined) throw noExchange(name)
    if (to === 'exchange') return
    if (this.#options.temporary().has(name)) throw invalidOption('queue', `is ${name}, which is not a durable queue`)
    await this.#options.topicRegistry.use(name)
  }

  /** Returns the time at which a queue or an exchange was last deleted, or 0. */
  deletedAt({ to, name }: Destination): number {
    return this.#existence[to](name)
  }

  /** Sends a record of a log. Rejects with `QueueTooLong` if the destination is a queue that refuses messages. */
  sendTo(destination: Destination, letter: Letter, route: string): Promise<void> {
    return this.#publishing.sendTo(destination, letter, route)
  }

  /** Call this before reading the entries on which a change depends. */
  #current(): Promise<unknown> {
    const [meeting, { view }] = [this.#meet(), this.#options]
    return meeting.then(() => view.current())
  }

  #meet(): Promise<void> {
    this.#registryFetched ??= this.#options.registryFetched()
    return this.#registryFetched
  }

  async #put(name: string, value: object | undefined, after: number): Promise<void> {
    const { registry, tell } = this.#options
    await tell(await registry.put(name, value === undefined ? '' : JSON.stringify(value), after))
  }
}

/**
 * The address of a message. Without an exchange, each routing key in `routes` is the name of a queue in the namespace.
 */
export interface Address {
  readonly exchange: TopicName | undefined
  readonly namespace: string
  readonly routes: readonly string[]
  /** Set while the message can still be refused. */
  readonly work?: Work | undefined
  /** Set to route a message again. The result then leaves out the destinations that the message has reached. */
  readonly earlier?: Reached | undefined
}

export interface Route {
  queues: ReadonlySet<TopicName>
  /** See `Address.earlier`. Undefined without an exchange. */
  reached?: Reached
  /** The exchanges that must get the message after its delay. */
  delayed?: readonly TopicName[]
  /**
   * Sends the message to the temporary queues. They keep `value` without copying it. The result has one item for each
   * queue or remote peer: a promise, or `'stored'` if the queue has already accepted the message.
   */
  sendToOthers?(
    value: Uint8Array,
    options: PublishOptions & TemporarySendOptions,
  ): readonly (Promise<number> | 'stored')[]
}
