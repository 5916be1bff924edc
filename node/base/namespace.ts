/**
 * Implements `peer.namespace(name)` as a view of the peer that translates names. For example, `orders` in the namespace
 * `shop` is stored as `vhost-shop.orders`. The view uses only the public `Peer` interface, so it works on an embedded
 * peer and on a client from `connectPeer`.
 */

import { withOverrides } from './overrides.ts'
import type {
  CodecName,
  Exchange,
  ExchangeOptions,
  Group,
  GroupSettings,
  Log,
  LogOptions,
  Namespace,
  Peer,
  Producer,
  ProducerOptions,
  Queue,
  QueueOptions,
  QueueRules,
  RequestOptions,
  Schemas,
  SchemasOptions,
  Subjects,
  SubjectsOptions,
  Topic,
  TopicName,
  TopicOptions,
} from './types.ts'
import { checkNamespace, invalidArgument } from './validate.ts'
import { nameOf, namespaceOf, storedNameOf, storedPatternOf } from './wire/namespace.ts'
import { hasWildcard } from './wire/topic.ts'

export { storedNameOf }

export class NamespaceView implements Namespace {
  readonly name: string
  readonly #peer: Peer

  /** Throws `InvalidOption` if the name of the namespace is invalid. */
  constructor(peer: Peer, name: string) {
    checkNamespace(name)
    this.#peer = peer
    this.name = name
  }

  topic<T = unknown>(name: string, options?: TopicOptions<CodecName>): Topic<T> {
    const stored = hasWildcard(name) ? storedPatternOf(this.name, name) : this.#stored(name)
    const topic = this.#peer.topic(stored, options) as Topic<T>
    const group = (group: string, asked = {}): Group<T> =>
      withOverrides(topic.group(group, this.#withStored(asked, 'deadLetter')), { topic: name as TopicName })
    return withOverrides(topic, { name: name as TopicName, group })
  }

  queue<T = unknown>(name: string, options: QueueOptions<CodecName> = {}): Queue<T> {
    const queue = this.#peer.queue(this.#stored(name), this.#withStored(options, 'deadLetter')) as Queue<T>
    return withOverrides(queue, {
      ...this.#bindable(queue, name),
      redrive: async (asked = {}) => queue.redrive(this.#withStored(asked, 'to')),
      stats: async () => shown(await queue.stats()),
      configure: async (change = {}) =>
        shownRules(await queue.configure(this.#withStored(change, 'deadLetterExchange'))),
    })
  }

  async exchange<T = unknown>(name: string, options?: ExchangeOptions): Promise<Exchange<T>> {
    const exchange = await this.#peer.exchange<T>(this.#stored(name), options && this.#withStored(options, 'alternate'))
    return withOverrides(exchange, {
      ...this.#bindable(exchange, name),
      configure: async (change = {}) => {
        const { type, alternate } = await exchange.configure(this.#withStored(change, 'alternate'))
        return { type, ...(alternate !== undefined && { alternate: plain(alternate) }) }
      },
    })
  }

  subjects<T = unknown>(options: SubjectsOptions<CodecName> = {}): Subjects<T> {
    return this.#peer.subjects<T>({ ...options, namespace: this.name })
  }

  schemas(options: SchemasOptions = {}): Schemas {
    return this.#peer.schemas({ ...options, namespace: this.name })
  }

  log<T = unknown>(name: string, options?: LogOptions<CodecName>): Log<T> {
    const log = this.#peer.log(this.#stored(name), options) as Log<T>
    return withOverrides(log, {
      name,
      group: (group, asked = {}) => log.group(group, this.#withStored(asked, 'deadLetter')),
      bind: async (asked) => log.bind(this.#withStored(this.#withStored(asked, 'queue'), 'exchange')),
      unbind: async (asked) => log.unbind(this.#withStored(this.#withStored(asked, 'queue'), 'exchange')),
      status: async () => {
        const { bindings, ...status } = await log.status()
        return {
          ...status,
          ...(bindings && { bindings: bindings.map((each) => ({ ...each, name: plain(each.name) })) }),
        }
      },
    })
  }

  producer(id: string, options?: ProducerOptions): Producer {
    return withOverrides(this.#peer.producer(this.#storedId(id), options), { id })
  }

  async transactions(): ReturnType<Peer['transactions']> {
    const own = (await this.#peer.transactions()).filter(({ id }) => namespaceOf(id) === this.name)
    return own.map(({ id, partitions, ...others }) => ({
      id: nameOf(id),
      ...others,
      partitions: partitions.map(({ log, partition }) => ({ log: plain(log), partition })),
    }))
  }

  async abortTransaction(id: string): Promise<void> {
    await this.#peer.abortTransaction(this.#storedId(id))
  }

  async request<T = unknown>(topic: string, value: unknown, options?: RequestOptions): Promise<T> {
    return this.#peer.request<T>(this.#stored(topic), value, options)
  }

  async topics(): ReturnType<Peer['topics']> {
    return this.#own(await this.#peer.topics()).map((topic) => ({ ...topic, name: plain(topic.name) }))
  }

  async queues(): ReturnType<Peer['queues']> {
    return this.#own(await this.#peer.queues()).map(shown)
  }

  async logs(): ReturnType<Peer['logs']> {
    return this.#own(await this.#peer.logs()).map((log) => ({ ...log, name: plain(log.name) }))
  }

  async groups(topic?: string): ReturnType<Peer['groups']> {
    const groups = await this.#peer.groups(topic === undefined ? undefined : this.#stored(topic))
    return groups
      .filter((group) => namespaceOf(group.topic) === this.name)
      .map((group) => ({ ...group, topic: plain(group.topic), settings: shownSettings(group.settings) }))
  }

  async exchanges(): ReturnType<Peer['exchanges']> {
    return this.#own(await this.#peer.exchanges()).map(({ name, alternate, bindings, ...others }) => ({
      ...others,
      name: plain(name),
      ...(alternate !== undefined && { alternate: plain(alternate) }),
      bindings: bindings.map((binding) => ({ ...binding, name: plain(binding.name) })),
    }))
  }

  #bindable(
    target: Pick<Queue<unknown>, 'bind' | 'unbind'>,
    name: string,
  ): Pick<Exchange<unknown>, 'name' | 'bind' | 'unbind'> {
    return {
      name: name as TopicName,
      bind: async (exchange, options) => target.bind(this.#stored(exchange), options),
      unbind: async (exchange, options) => target.unbind(this.#stored(exchange), options),
    }
  }

  #own<T extends { name: string }>(all: T[]): T[] {
    return all.filter(({ name }) => namespaceOf(name) === this.name)
  }

  /**
   * Translates the name in one option to its stored name. A value that is not a string is passed on unchanged, so that
   * the peer's own validation rejects it.
   */
  #withStored<T extends object>(options: T, option: string): T {
    const name: unknown = Object(options)[option]
    return typeof name === 'string' ? { ...options, [option]: this.#stored(name) } : options
  }

  /** A transactional id is prefixed like a pattern, because it can be too long for a name. */
  #storedId(id: string): string {
    const stored = typeof id === 'string' ? storedPatternOf(this.name, id) : undefined
    if (stored === undefined || namespaceOf(stored) !== this.name)
      throw invalidArgument('id', id, 'a text without the prefix of another namespace')
    return stored
  }

  #stored(name: string): TopicName {
    const stored = typeof name === 'string' ? storedNameOf(this.name, name) : undefined
    if (stored === undefined) throw invalidArgument('name', name, 'a text of 1 to 255 bytes')
    return stored
  }
}

const plain = (stored: string) => nameOf(stored) as TopicName

function shown<T extends { name: TopicName; settings: GroupSettings }>(queue: T): T {
  return { ...queue, name: plain(queue.name), settings: shownSettings(queue.settings) }
}

function shownSettings(settings: GroupSettings): GroupSettings {
  return { ...settings, deadLetter: plain(settings.deadLetter) }
}

function shownRules(rules: QueueRules): QueueRules {
  const { deadLetterExchange } = rules
  return deadLetterExchange === undefined ? rules : { ...rules, deadLetterExchange: plain(deadLetterExchange) }
}
