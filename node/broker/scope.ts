/** One client's access to one namespace. Every object that a scope returns validates names and checks permissions. */

import type { Clock } from '../base/ports.ts'
import type { Headers } from '../base/types.ts'
import type { Policy, PolicyTarget } from '../messaging/queue/policies.ts'
import { routingHeadersOf } from '../messaging/routing/dead-letters.ts'
import { ClientIds } from './client-ids.ts'
import { ScopeCoordinator } from './coordinator.ts'
import { Exchanges } from './exchanges.ts'
import { type Guard, requireForwarding } from './guard.ts'
import { ScopeLogs } from './logs.ts'
import type { BrokerParts } from './parts.ts'
import { Producer, type ProducerOptions } from './producer.ts'
import { QueueCatalog, type SharedCatalogState } from './queue-catalog.ts'
import type { ScopeSchemas } from './scope-schemas.ts'
import { ScopeSubjects } from './subjects.ts'
import { commit, type TransactionWork } from './transaction.ts'

export class Scope implements AsyncDisposable {
  readonly namespace: string
  readonly clock: Clock
  readonly unmet: BrokerParts['unmet']
  readonly queues: QueueCatalog
  readonly exchanges: Exchanges
  readonly logs: ScopeLogs
  readonly coordinator: ScopeCoordinator
  readonly subjects: ScopeSubjects
  readonly clientIds: ClientIds
  readonly #parts: BrokerParts
  readonly #guard: Guard

  constructor(parts: BrokerParts, guard: Guard, shared: SharedCatalogState) {
    this.namespace = guard.namespace
    this.clock = parts.clock
    this.unmet = parts.unmet
    this.queues = new QueueCatalog(parts, guard, shared)
    this.exchanges = new Exchanges(parts, guard)
    this.logs = new ScopeLogs(parts.logs, guard)
    this.coordinator = new ScopeCoordinator(parts.logs, guard)
    this.subjects = new ScopeSubjects(parts, guard)
    this.clientIds = new ClientIds(parts, guard)
    this.#parts = parts
    this.#guard = guard
  }

  /** Whether the namespace has ever had a schema or a setting for schemas, as far as this peer knows. */
  get hasSchemas(): boolean {
    return this.#parts.schemas.isUsed(this.namespace)
  }

  /** Returns the policy of a queue or an exchange, or the operator's policy. */
  policyOf(name: string, kind: PolicyTarget, isOperator?: boolean): Policy | undefined {
    return this.#parts.policies.find(this.namespace, name, kind, isOperator)
  }

  /** Returns a field of the namespace's metadata. */
  setting(field: string): unknown {
    return this.#parts.parameters.get('vhost', this.namespace, field)
  }

  schemas(): Promise<ScopeSchemas> {
    return this.#parts.schemas.scoped(this.#guard)
  }

  producer(options: ProducerOptions): Producer {
    return new Producer(this.#parts, this.#guard, options)
  }

  /**
   * Returns the headers with which a message that is sent to a queue by name appears to have passed an exchange. The
   * user must be allowed to configure the queue, and to publish the message to that exchange. Throws `BrokerError`.
   */
  headersOfMoved(queue: string, exchangeName: string, routes: readonly string[]): Headers {
    this.#guard.require('configure', 'queue', queue)
    if (exchangeName === '') return {}
    for (const route of routes) requireForwarding(this.#parts, this.#guard, exchangeName, route)
    return routingHeadersOf(this.#guard.storedName('exchange', exchangeName), routes)
  }

  /**
   * Sends and acknowledges the messages, either all or none. Rejects with `CommitUnknown` if the outcome is unknown.
   * After any other error nothing has happened, and the client still holds the messages in `acks`.
   */
  commit(work: TransactionWork): Promise<void> {
    return commit(this.#parts, this.#guard, work)
  }

  /** Deletes the client's exclusive queues, ends its subscriptions to subjects, and releases its client ids. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.queues.deleteOwn()
    this.subjects.closeAll()
    await Promise.all([this.#parts.routing.autoDeletion.done(), this.clientIds.releaseAll()])
  }
}
