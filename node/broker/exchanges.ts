/** Gives one client access to the exchanges of one namespace. Calls reject with `BrokerError`. */
import type { TypedBindOptions } from '../base/message/properties.ts'
import type { ExchangeBinding, ExchangeSettings, ExchangeType, TopicName } from '../base/types.ts'
import { nameOf, namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import type { Binding, ExchangeFlags } from '../messaging/routing/entries.ts'
import { type Guard, requireForwarding, requireRoutes } from './guard.ts'
import type { BrokerParts } from './parts.ts'

export type { Binding, ExchangeFlags, TypedBindOptions }

/** Describes an exchange. The names do not have the namespace's prefix. */
export interface ExchangeDescription extends ExchangeSettings {
  readonly name: string
  /** Undefined if the exchange was never declared through a gateway, for example because `peer.exchange` created it. */
  readonly flags: ExchangeFlags | undefined
}

export type BindingDescription = Omit<ExchangeBinding, 'name'> & TypedBindOptions & { name: string; source: string }

export class Exchanges {
  readonly #parts: BrokerParts
  readonly #guard: Guard

  constructor(parts: BrokerParts, guard: Guard) {
    this.#parts = parts
    this.#guard = guard
  }

  /** Converts an exchange's stored name, as found in the headers of a message, to the name that the client knows. */
  nameOf(stored: string): string {
    return this.#parts.routing.nameOf(stored)
  }

  /** Looks up an exchange in our copy of the registry. Unlike `find`, this does not ask other peers. */
  known(name: string): ExchangeDescription | undefined {
    const { routing } = this.#parts
    const stored = storedNameOf(this.#guard.namespace, name)
    const settings = stored && routing.settings(stored)
    if (stored === undefined || settings === undefined) return undefined
    const { type, alternate } = settings
    return { name, type, alternate: alternate && this.nameOf(alternate), flags: routing.flags(stored) }
  }

  async find(name: string): Promise<ExchangeDescription | undefined> {
    if (this.known(name) === undefined) await this.#parts.view.lookUp()
    return this.known(name)
  }

  async list(): Promise<{ exchanges: ExchangeDescription[]; bindings: BindingDescription[] }> {
    const all = (await this.#parts.routing.exchanges()).filter(
      ({ name }) => namespaceOf(name) === this.#guard.namespace,
    )
    return {
      exchanges: all.flatMap(({ name }) => this.known(this.nameOf(name)) ?? []),
      bindings: all.flatMap(({ name, bindings }) =>
        bindings.map((binding) => ({
          ...binding,
          name:
            binding.to === 'queue' ? this.#parts.queues.rules.catalog.nameOf(binding.name) : this.nameOf(binding.name),
          source: this.nameOf(name),
        })),
      ),
    }
  }

  /** Creates an exchange that the protocol predefines in every namespace. This requires no permission. */
  provide(name: string, type: ExchangeType): Promise<void> {
    return this.#parts.routing.declare(this.#guard.storedName('exchange', name), { type })
  }

  /**
   * Creates the exchange unless it exists, and resolves with its actual flags. Besides `BrokerError`, can reject with
   * `ExchangeConflict`.
   */
  async declare(name: string, { type, alternate }: ExchangeSettings, flags: ExchangeFlags): Promise<ExchangeFlags> {
    const guard = this.#guard
    const stored = guard.storedName('exchange', name)
    guard.require('configure', 'exchange', name)
    if (alternate !== undefined) {
      guard.require('read', 'exchange', name)
      requireForwarding(this.#parts, guard, alternate)
    }
    const settings = { type, ...(alternate !== undefined && { alternate: guard.storedName('exchange', alternate) }) }
    await this.#parts.routing.declare(stored, settings, { ...flags, ...(nameOf(stored) !== name && { name }) })
    return this.#parts.routing.flags(stored) ?? flags
  }

  /** Replaces `flags.about`. Concurrent changes of its other fields, and of other fields in its `maps`, stay. */
  describe(name: string, about: string, maps: readonly string[]): Promise<void> {
    this.#guard.require('configure', 'exchange', name)
    return this.#parts.routing.describe(this.#guard.storedName('exchange', name), about, maps)
  }

  /** Returns the bindings of one exchange, with the stored names of their destinations. */
  async bindingsFrom(name: string): Promise<Binding[]> {
    await this.#parts.view.loading
    return this.#parts.routing.bindingsFrom(this.#guard.storedName('exchange', name))
  }

  /** Deletes the exchange. Also succeeds if the exchange does not exist. */
  async delete(name: string, { ifUnused }: { ifUnused: boolean }): Promise<void> {
    const { routing } = this.#parts
    const stored = this.#guard.storedName('exchange', name)
    this.#guard.require('configure', 'exchange', name)
    await this.#parts.view.current()
    if ((await this.find(name)) === undefined) return
    if (ifUnused && routing.isBound(stored)) throw this.#guard.refusal('in-use', 'exchange', name)
    await routing.delete(stored)
    await routing.autoDeletion.done()
  }

  /** Binds one exchange to another, or removes that binding. */
  async link(change: 'bind' | 'unbind', destination: string, source: string, options: TypedBindOptions): Promise<void> {
    if (change === 'bind') requireForwarding(this.#parts, this.#guard, destination)
    else this.#guard.require('write', 'exchange', destination)
    const [to, from] = [await this.#existing(destination), await this.source(source, options)]
    await this.#parts.routing.links[change](to, from, options)
  }

  /** Binds a durable queue of this namespace, given by its stored name, or removes that binding. */
  async linkQueue(
    change: 'bind' | 'unbind',
    queue: TopicName,
    source: string,
    options: TypedBindOptions,
  ): Promise<void> {
    const name = this.#parts.queues.rules.catalog.nameOf(queue)
    if (namespaceOf(queue) !== this.#guard.namespace) throw this.#guard.refusal('forbidden', 'queue', name)
    this.#guard.require('write', 'queue', name)
    await this.#parts.routing.queues[change](queue, await this.source(source, options), options)
  }

  /** Returns the stored name of an exchange, after checking that it exists and that the client may bind from it. */
  async source(name: string, { route = '' }: TypedBindOptions): Promise<TopicName> {
    this.#guard.require('read', 'exchange', name)
    const exchange = await this.#existing(name)
    requireRoutes(this.#parts, this.#guard, 'read', { exchange, routes: [route] })
    return exchange
  }

  async #existing(name: string): Promise<TopicName> {
    if ((await this.find(name)) === undefined) throw this.#guard.refusal('not-found', 'exchange', name)
    return this.#guard.storedName('exchange', name)
  }
}
