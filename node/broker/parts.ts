/** The modules of a peer that the broker uses, and the checks that all objects of one scope share. */

import type { PeerEvents } from '../base/peer-events.ts'
import type { Clock, Random } from '../base/ports.ts'
import type { TopicName } from '../base/types.ts'
import { namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import type { SecondDisk } from '../cluster/members/second-disk.ts'
import type { QueueRegistry } from '../cluster/registry/queues.ts'
import type { Commits } from '../messaging/commit/commits.ts'
import type { Groups } from '../messaging/group/groups.ts'
import type { Logs } from '../messaging/log/logs.ts'
import type { Policies } from '../messaging/queue/policies.ts'
import type { Queues } from '../messaging/queue/queues.ts'
import type { TemporaryQueues } from '../messaging/queue/temporary/queues.ts'
import type { Routing } from '../messaging/routing/routing.ts'
import type { Subjects } from '../messaging/subject/subjects.ts'
import type { Topics } from '../messaging/topic/topics.ts'
import type { Connections } from './connections.ts'
import type { ConsumerRanks } from './consumer-ranks.ts'
import type { Endpoints } from './endpoints.ts'
import { BrokerError, type Refusal, type Subject } from './errors.ts'
import type { Inventory } from './inventory.ts'
import type { Parameters } from './parameters.ts'
import type { Right, User } from './permissions.ts'
import type { Pressure } from './pressure.ts'
import type { MeshSchemas } from './schemas.ts'
import { includes, type Tenancy } from './tenancy.ts'
import type { UnmetOptions } from './unmet-options.ts'
import type { Usage } from './usage.ts'
import type { MeshUsers } from './users.ts'

export interface BrokerParts {
  readonly pressure: Pressure
  readonly secondDisk: Pick<SecondDisk, 'isMissing'>
  readonly clock: Clock
  readonly random: Random
  readonly topics: Topics
  readonly commits: Commits
  readonly logs: Logs
  readonly schemas: MeshSchemas
  readonly endpoints: Endpoints
  readonly groups: Groups
  readonly queues: Queues
  readonly policies: Policies
  readonly temporary: TemporaryQueues
  readonly routing: Routing
  readonly subjects: Subjects
  readonly connections: Connections
  readonly ranks: ConsumerRanks
  readonly inventory: Inventory
  readonly parameters: Parameters
  readonly users: MeshUsers
  readonly queueRegistry: QueueRegistry
  readonly events: Pick<PeerEvents, 'watch' | 'report'>
  readonly tenancy: Tenancy
  readonly usage: Usage
  readonly unmet: UnmetOptions
  hasNamespace(name: string): Promise<boolean>
  latestStartAt(): number
}

/** Validates names and checks permissions for one user in one namespace. A failed check throws `BrokerError`. */
export class Guard {
  readonly user: User
  readonly namespace: string
  readonly #usage: Usage | undefined

  /** Without `usage`, the quota of storage does not apply. */
  constructor(user: User, namespace: string, usage?: Usage) {
    this.#usage = usage
    this.user = user
    this.namespace = namespace
  }

  storedName(kind: Subject['kind'], name: string): TopicName {
    const stored = storedNameOf(this.namespace, name)
    if (stored === undefined) throw this.refusal('invalid-name', kind, name)
    return stored
  }

  may(right: Right, name: string): boolean {
    return this.user.may(right, this.namespace, name)
  }

  require(right: Right, kind: Subject['kind'], name: string): void {
    if (!this.may(right, name)) throw this.refusal('forbidden', kind, name)
  }

  /** Call this before storing a client's message. */
  requireStorage(): void {
    this.#usage?.requireStorage(this.namespace)
  }

  refusal(refusal: Refusal, kind: Subject['kind'], name: string): BrokerError {
    return new BrokerError(refusal, { kind, namespace: this.namespace, name })
  }
}

/**
 * Throws `BrokerError` if the namespace or its tenant has reached its quota of queues. `making` lists the queues that
 * are being created and are not in the catalog yet. They count towards the quota too.
 */
export function requireQueueQuota(parts: BrokerParts, guard: Guard, name: string, making: Iterable<string> = []): void {
  for (const allowance of parts.tenancy.allowances(guard.namespace, 'maxQueues')) {
    const names = new Set([...parts.queues.rules.catalog.counted(), ...parts.temporary.names(), ...making])
    const count = [...names].filter((stored) => includes(allowance, namespaceOf(stored))).length
    if (count >= allowance.max) throw guard.refusal('quota', 'queue', name)
  }
}

/** Throws `BrokerError` if the exchange is a topic exchange, and the user's topic permission forbids a routing key. */
export function requireRoutes(
  parts: BrokerParts,
  guard: Guard,
  right: 'write' | 'read',
  { exchange, routes }: { exchange: TopicName; routes: readonly string[] },
): void {
  const [{ routing, parameters }, { user, namespace }] = [parts, guard]
  if (user.isUnrestricted || routing.settings(exchange)?.type !== 'topic') return
  for (const route of routes)
    if (!parameters.mayRoute(right, [user.name, namespace, routing.nameOf(exchange)], route))
      throw guard.refusal('forbidden', 'topic', route)
}
