/**
 * Wires together the parts that enforce the rules of durable queues outside their leaders:
 * - ../lending/rules.ts defines the rules, and catalog.ts stores them.
 * - intake.ts applies the rules to each incoming message.
 * - usage.ts tracks the use of each queue across all peers, and consumers.ts registers consumers there.
 * - duties.ts deletes unused queues, even if no client is connected.
 * See docs/internals/queues.md.
 */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random } from '../../base/ports.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types/common.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { type QueueRegistry, queueSettingOf } from '../../cluster/registry/queues.ts'
import { deletedQueueOf } from '../../cluster/registry/topics.ts'
import type { View } from '../../cluster/registry/view.ts'
import type { LogQueues } from '../lending/log-queues.ts'
import type { RuleDeriver } from '../lending/rules.ts'
import type { StoredQueues } from './catalog.ts'
import { Catalog } from './catalog.ts'
import { Consumers } from './consumers.ts'
import { Duties } from './duties.ts'
import type { IntakeOptions } from './intake.ts'
import { Intake } from './intake.ts'
import type { Policies, Policy } from './policies.ts'
import type { Queues } from './queues.ts'
import { Usage } from './usage.ts'

export interface RuleKeepingOptions {
  me: PeerId
  queues: Queues
  queueRegistry: QueueRegistry
  members: Members
  calls: Calls
  policies: Policies
  clock: Clock
  /** A monotonic clock. */
  steady: Clock
  random: Random
  view: View
  onDead: IntakeOptions['onDead']
  isHere(peer: PeerId): boolean
  logEngine(): LogQueues
  stored(): StoredQueues
  deriverOf(catalog: Catalog): RuleDeriver
}

export class RuleKeeping {
  readonly catalog: Catalog
  readonly deriver: RuleDeriver
  readonly intake: Intake
  readonly usage: Usage
  readonly consumers: Consumers
  readonly #duties: Duties
  readonly #options: RuleKeepingOptions

  constructor(options: RuleKeepingOptions) {
    this.#options = options
    const { queues, steady, logEngine } = options
    const rulesOf = (queue: TopicName) => catalog.rulesOf(queue)
    const countsOf = async (queue: TopicName) => logEngine().open(queue)?.counts()
    const catalog: Catalog = new Catalog({
      ...options,
      registry: options.queueRegistry,
      onRules: (queue) => this.onRules(queue),
    })
    const usage = new Usage({
      ...options,
      clock: steady,
      rulesOf,
      // A count waits for this peer's settlements, and for the dead letters that the leader is forwarding.
      settled: (queue) => waitAtMost(steady, limits.queueCountMs, countsOf(queue).catch(expecting(...operatingErrors))),
      onAbandoned: (queue) => this.#duties.onAbandoned(queue),
    })
    this.catalog = catalog
    this.deriver = options.deriverOf(catalog)
    this.usage = usage
    this.consumers = new Consumers({ ...options, usage, rulesOf })
    this.intake = new Intake({
      ...options,
      catalog,
      hasRoom: async (queue, bytes, count = 1) => (await queues.create(queue)).hasRoom(bytes, count),
      hasConsumers: async (queue) => usage.consumersHere(queue) > 0 || (await this.countConsumers(queue)) > 0,
    })
    this.#duties = new Duties({
      ...options,
      catalog,
      usage,
      clock: steady,
      hasExpired: async (queue) => ((await countsOf(queue))?.dying ?? 0) > 0,
      isConsumed: async (queue) => ((await countsOf(queue))?.consumers ?? 0) > 0,
      delete: (queue) => queues.delete(queue),
    })
  }

  /** Starts the background work for each queue. */
  start(): void {
    for (const queue of this.catalog.names()) this.#duties.onRules(queue)
  }

  /** The members know the consumers that ask for nothing now, and the leader knows those of guests. */
  async countConsumers(queue: TopicName, counts = this.#options.logEngine().open(queue)?.counts()): Promise<number> {
    const [survey, known] = await Promise.all([this.usage.survey(queue), counts])
    const { members } = this.#options
    const hasGuest = known?.members.some(({ peer }) => members.cardOf(peer)?.role !== 'peer' && peer !== members.me)
    return Math.max(survey.consumers, (hasGuest && known?.consumers) || 0)
  }

  /**
   * Stores a policy, which then applies to the existing queues. If `policy` is undefined, removes the policy instead.
   * Fails with `RegistryFull` if the registry has reached its size limit.
   */
  async setPolicy(
    namespace: string,
    name: string,
    policy: Policy | undefined,
    isOperator = policy?.isOperator,
  ): Promise<void> {
    const { policies, view } = this.#options
    await (view.current() ?? view.refresh())
    await policies.write({ namespace, name, isOperator }, policy)
  }

  /** Call this when the policies have changed. */
  onPolicies(): void {
    for (const queue of this.catalog.names()) this.onRules(queue)
  }

  /** Call this when a queue's rules have changed, and when it has got its log. */
  onRules(queue: TopicName): void {
    this.catalog.changes++
    this.#options.logEngine().wake(queue)
    this.#duties.onRules(queue)
  }

  onEntry(entry: Entry): void {
    const setting = queueSettingOf(entry)
    if (setting !== undefined) this.catalog.onSetting(setting.queue, setting.about)
    if (setting !== undefined) this.deriver.onSetting(setting.queue, setting.about)
    const deleted = deletedQueueOf(entry)
    if (deleted === undefined) return
    this.catalog.changes++
    if (this.catalog.rulesOf(deleted) !== undefined) return
    this.usage.onDeleted(deleted)
    this.#duties.onRules(deleted)
  }

  close(): void {
    this.#duties.close()
    this.usage.close()
  }
}
