/**
 * Plans the import of a RabbitMQ definitions file. The whole file is validated before anything is created, so that an
 * invalid file has no effect.
 */

import { predeclared } from '../../base/wire/exchange.ts'
import { storedNameOf } from '../../base/wire/namespace.ts'
import type { Policy } from '../../broker/broker.ts'
import type { Scope } from '../../broker/scope.ts'
import { checkArguments, type QueueSettings } from '../amqp091/arguments.ts'
import { AmqpError } from '../amqp091/errors.ts'
import { type ExchangeDeclaration, headersIn, routingTypeOf } from '../amqp091/exchanges.ts'
import { checkQueueType } from '../amqp091/invalid.ts'
import { exchangeArguments } from '../amqp091/options.ts'
import { checkSame, isStoredOnDisk, settingsOf, withDefaultType } from '../amqp091/queues.ts'
import type { DefinedBinding, DefinedExchange, DefinedQueue, Definitions } from './definitions.ts'
import { type DefinedPolicy, policyOf } from './policies.ts'
import { type Skipped, skippedIn } from './skipped.ts'

interface Named {
  vhost: string
  name: string
}

export interface Plan {
  readonly exchanges: readonly (Named & { declaration: ExchangeDeclaration })[]
  readonly queues: readonly (Named & { settings: QueueSettings })[]
  readonly bindings: readonly DefinedBinding[]
  readonly policies: readonly Policy[]
  readonly skipped: readonly Skipped[]
}

export class Planner {
  readonly #scopeOf: (vhost: string) => Scope
  readonly #skipsConflicts: boolean
  /**
   * `#types` maps each exchange that the import will declare to its type. `#planned` lists the queues that the import
   * will declare. Both use the internal names from `storedNameOf`, which identify the namespace too.
   */
  readonly #types = new Map<string | undefined, string>()
  readonly #planned = new Set<string | undefined>()
  readonly #skipped: Skipped[] = []

  constructor(scopeOf: (vhost: string) => Scope, skipsConflicts = false) {
    this.#skipsConflicts = skipsConflicts
    this.#scopeOf = scopeOf
  }

  /** Rejects with `AmqpError` or `BrokerError` if an object is invalid, or already exists with different settings. */
  async plan(definitions: Definitions): Promise<Plan> {
    const exchanges: Plan['exchanges'][number][] = []
    for (const exchange of definitions.exchanges) exchanges.push(...(await this.#planExchange(exchange)))
    const queues: Plan['queues'][number][] = []
    for (const queue of definitions.queues) queues.push(...(await this.#planQueue(queue)))
    const bindings: DefinedBinding[] = []
    for (const binding of definitions.bindings) {
      // Skip bindings to the default exchange, because every queue has one implicitly.
      if (binding.source === '') continue
      const reason = await this.#skipReasonOf(binding)
      if (reason === undefined) bindings.push(binding)
      else this.#skip('binding', { ...binding, name: `${binding.source} to ${binding.destination}` }, reason)
    }
    const policies = definitions.policies.flatMap((policy) => this.#planPolicy(policy))
    return { exchanges, queues, bindings, policies, skipped: [...this.#skipped, ...skippedIn(definitions)] }
  }

  #skip(what: string, { name, vhost }: Named, reason: string): [] {
    this.#skipped.push({ what, name, vhost, reason })
    return []
  }

  #conflict(what: string, named: Named, error: unknown): [] {
    if (!this.#skipsConflicts || !(error instanceof AmqpError)) throw error
    return this.#skip(what, named, error.message)
  }

  async #planExchange(exchange: DefinedExchange): Promise<Plan['exchanges'][number][]> {
    const { vhost, name, durable, auto_delete: autoDelete, internal, arguments: given } = exchange
    const type = routingTypeOf(exchange)
    if (name === '' || predeclared.has(name)) return []
    if (name.startsWith('amq.')) return this.#skip('exchange', exchange, 'the prefix amq. is reserved for RabbitMQ')
    if (type === undefined)
      return this.#skip('exchange', exchange, `the exchange type ${exchange.type} is not supported`)
    const alternate = exchangeArguments.read(given, 'alternate-exchange')
    const stored = storedName(vhost, name)
    if (alternate !== undefined) storedName(vhost, alternate)
    const has = await this.#scopeOf(vhost).exchanges.find(name)
    const { isDurable = durable, isAutoDelete = autoDelete, isInternal = internal } = has?.flags ?? {}
    const hasOtherFlags = isDurable !== durable || isAutoDelete !== autoDelete || isInternal !== internal
    if (has !== undefined && (has.type !== type || has.alternate !== alternate || hasOtherFlags)) {
      const sentence = `exchange '${name}' in vhost '${vhost}' exists with other settings`
      return this.#conflict('exchange', exchange, new AmqpError('PRECONDITION_FAILED', sentence))
    }
    this.#types.set(stored, type)
    const lost = Object.keys(given).filter((argument) => exchangeArguments.find(argument) === undefined)
    if (lost.length > 0)
      this.#skip('exchange', exchange, `it is created without the unsupported settings ${lost.join(', ')}`)
    return [{ vhost, name, declaration: { type: exchange.type, durable, autoDelete, internal, arguments: given } }]
  }

  async #planQueue(queue: DefinedQueue): Promise<Plan['queues'][number][]> {
    const { vhost, name, durable, exclusive, auto_delete: autoDelete } = queue
    const type = queue.arguments['x-queue-type'] ?? 'classic'
    if (type !== 'classic' && type !== 'quorum' && type !== 'stream')
      return this.#skip('queue', queue, `the queue type ${String(type)} is not supported`)
    const { queues } = this.#scopeOf(vhost)
    if (type === 'stream' && (await queues.find(name))?.isStream === false)
      return this.#skip('queue', queue, 'it is a stream, but a queue of another type has its name')
    const settings = { durable, exclusive, autoDelete, arguments: queue.arguments }
    checkArguments(settings.arguments, name, this.#scopeOf(vhost))
    checkQueueType(name, settings)
    if (!isStoredOnDisk(vhost, name, settings))
      return this.#skip('queue', queue, 'it is not durable, so the applications that use it declare it')
    const found = await this.#scopeOf(vhost).queues.find(name)
    try {
      if (found !== undefined)
        await checkSame(found, await withDefaultType(this.#scopeOf(vhost), name, settings), vhost)
    } catch (error) {
      return this.#conflict('queue', queue, error)
    }
    this.#planned.add(storedName(vhost, name))
    return [{ vhost, name, settings }]
  }

  #planPolicy(defined: DefinedPolicy): Policy[] {
    const scope = this.#scopeOf(defined.vhost)
    try {
      const { policy, lost } = policyOf(defined, scope)
      if (lost.length > 0)
        this.#skip('policy', defined, `it is created without the unsupported settings ${lost.join(', ')}`)
      return [policy]
    } catch (error) {
      if (!(error instanceof AmqpError)) throw error
      return this.#skip('policy', defined, error.message)
    }
  }

  async #skipReasonOf(binding: DefinedBinding): Promise<string | undefined> {
    const { vhost, source, destination, destination_type: to, routing_key: key } = binding
    const missing = (what: string, name: string) => `there is no ${what} ${name} in the cluster or in the definitions`
    const type = await this.#typeOf(vhost, source)
    if (type === undefined) return missing('exchange', source)
    if (to === 'exchange' && (await this.#typeOf(vhost, destination)) === undefined)
      return missing('exchange', destination)
    if (to === 'queue' && !(await this.#isQueue(vhost, destination))) return missing('queue', destination)
    if (type === 'consistent-hash' && !/^[1-9]\d{0,3}$/.test(key)) return `${key} is not a weight from 1 to 9999`
    if (type === 'local-random' && key !== '') return 'the routing key must be empty'
    if (type === 'headers') headersIn(binding.arguments)
    return undefined
  }

  async #typeOf(vhost: string, name: string): Promise<string | undefined> {
    const planned = predeclared.get(name) ?? this.#types.get(storedNameOf(vhost, name))
    return planned ?? (await this.#scopeOf(vhost).exchanges.find(name))?.type
  }

  async #isQueue(vhost: string, name: string): Promise<boolean> {
    if (this.#planned.has(storedNameOf(vhost, name))) return true
    const found = await this.#scopeOf(vhost).queues.find(name)
    return found !== undefined && !found.isLocked && settingsOf(found)?.durable !== false
  }
}

function storedName(vhost: string, name: string): string {
  const stored = storedNameOf(vhost, name)
  if (stored !== undefined) return stored
  throw new AmqpError('PRECONDITION_FAILED', `the name ${JSON.stringify(name)} is too long or empty`)
}
