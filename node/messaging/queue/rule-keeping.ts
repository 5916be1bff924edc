/**
 * Wires together the parts that enforce the rules of durable queues across the cluster. The logic is in these files:
 * - rules.ts defines the rules.
 * - catalog.ts tracks the existing queues and their rules.
 * - intake.ts applies the rules to each incoming message.
 * - usage.ts tracks the use of each queue across all peers.
 * - consumers.ts enforces exclusive consumers and the single active consumer.
 * - duties.ts expires messages and deletes unused queues, even if no client is connected.
 * See docs/internals/queues.md.
 */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random } from '../../base/ports.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { type QueueRegistry, queueSettingOf } from '../../cluster/registry/queues.ts'
import type { Registry, RegistrySync } from '../../cluster/registry/registry.ts'
import { deletionOf } from '../../cluster/registry/topics.ts'
import type { View } from '../../cluster/registry/view.ts'
import { controlOf } from '../group/control-topic.ts'
import type { Groups } from '../group/groups.ts'
import type { Member } from '../group/member.ts'
import { queueGroup } from '../group/settings.ts'
import { recordsOf } from '../topic/message.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import { Catalog } from './catalog.ts'
import { HolderCalls } from './classic/holder-calls.ts'
import { Consumers } from './consumers.ts'
import { Duties } from './duties.ts'
import { Intake, type IntakeOptions } from './intake.ts'
import type { NameRace } from './name-race.ts'
import type { Policies, Policy } from './policies.ts'
import type { Queues } from './queues.ts'
import { Reach } from './reach.ts'
import { noRules, type RuleDeriver } from './rules.ts'
import { Usage } from './usage.ts'

export interface RuleKeepingOptions extends Pick<RegistrySync, 'tell'> {
  me: PeerId
  queues: Queues
  groups: Groups
  placement: ReplicaPlacement
  registry: Registry
  queueRegistry: QueueRegistry
  members: Members
  calls: Calls
  race: NameRace
  policies: Policies
  clock: Clock
  /** A monotonic clock. */
  steady: Clock
  random: Random
  isHere(peer: PeerId): boolean
  refreshRegistry(): Promise<void>
  view: View
  onDead: IntakeOptions['onDead']
  /** Called with each sweep of the queues' duties. */
  onSweep(): void
  deriverOf(catalog: Catalog): RuleDeriver
}

export class RuleKeeping {
  readonly catalog: Catalog
  readonly deriver: RuleDeriver
  readonly intake: Intake
  readonly usage: Usage
  readonly holders: HolderCalls
  readonly consumers: Consumers
  readonly #duties: Duties
  readonly #reach: Reach
  readonly #options: RuleKeepingOptions

  constructor(options: RuleKeepingOptions) {
    this.#options = options
    this.holders = new HolderCalls(options)
    const { queues, groups, placement, steady } = options
    const rulesOf = (queue: TopicName) => catalog.rulesOf(queue)
    const isOnLog = (queue: TopicName) => queues.engines.logs.has(queue)
    const peers = () => options.members.entries.peers()
    this.#reach = new Reach({ ...options, clock: steady, peers, onChange: () => this.#onReach() })
    const catalog: Catalog = new Catalog({
      ...options,
      registry: options.queueRegistry,
      isOpened: (queue) => this.isOpened(queue),
      known: () => ({ topics: placement.known(), open: queues.openNames() }),
      isInformed: () => this.#reach.isInformed,
      onRules: (queue) => this.#onRules(queue),
      onResumed: (queue) => queues.memberOf(queue)?.queue.onResumed(),
    })
    const usage = new Usage({
      ...options,
      clock: steady,
      rulesOf,
      carriersOf: (queue) => placement.carriers(controlOf(queue, queueGroup)),
      deadLettersSent: async (queue) => {
        // A count waits for this peer's settlements, and for the dead letters that the leader is forwarding.
        const counting = queues.engines.logs
          .open(queue)
          ?.counts()
          .catch(expecting(...operatingErrors))
        if (counting !== undefined) await waitAtMost(steady, limits.queueCountMs, counting)
        await queues.memberOf(queue)?.queue.deadLettersSent()
      },
      unsettledHere: async (queue) => (await queues.memberOf(queue)?.queue.unsettledHere()) ?? 0,
      onAbandoned: (queue) => this.#duties.onAbandoned(queue),
    })
    this.catalog = catalog
    this.deriver = options.deriverOf(catalog)
    this.usage = usage
    this.consumers = new Consumers({ ...options, usage, rulesOf, isOnLog })
    this.intake = new Intake({
      ...options,
      catalog,
      hasRoom: async (queue, ...more) =>
        !options.placement.isFull(queue) && (await queues.openWithCurrentSettings(queue)).hasRoom(...more),
      isOnLog,
      needsLog: (queue) => queues.engines.needsLog(queue, {}),
      mayRefuse: (queue) => {
        if (options.placement.isFull(queue)) return true
        const member = queues.memberOf(queue)
        return member?.isOpen ? member.options.settings.overflow === 'reject-publish' : !catalog.isDeclared(queue)
      },
      hasConsumers: async (queue) => usage.consumersHere(queue) > 0 || (await usage.survey(queue)).consumers > 0,
    })
    this.#duties = new Duties({
      ...options,
      catalog,
      usage,
      clock: steady,
      attend: (queues) => this.#attend(queues),
      hasExpired: (queue) => this.#hasExpired(queue),
      delete: (queue) => groups.deleteQueue(queue),
    })
  }

  /**
   * Removes the registry entries that this peer's consumers left behind before a restart. Then starts the background
   * work for each declared queue.
   */
  start(): void {
    this.#reach.look()
    this.consumers.sole.withdrawLeftovers()
    for (const queue of this.catalog.declared()) this.#duties.onRules(queue)
  }

  /** Whether any peer, including this one, has opened the queue. */
  isOpened(queue: TopicName): boolean {
    const { queues, placement } = this.#options
    if (queues.memberOf(queue) !== undefined) return true
    const control = controlOf(queue, queueGroup)
    return (
      (placement.openedLog(control) !== undefined || placement.carriers(control).length > 0) &&
      !placement.isDeleted(control)
    )
  }

  /**
   * Stores a policy and applies it to the existing queues. If `policy` is undefined, removes the policy instead. Fails
   * with `RegistryFull` if the registry has reached its size limit.
   */
  async setPolicy(
    namespace: string,
    name: string,
    policy: Policy | undefined,
    isOperator = policy?.isOperator,
  ): Promise<void> {
    const { policies, queues, view } = this.#options
    await (view.current() ?? view.refresh())
    const before = new Map(this.catalog.declared().map((queue) => [queue, this.catalog.rulesOf(queue)]))
    await policies.write({ namespace, name, isOperator }, policy)
    for (const queue of this.catalog.names().filter((each) => !before.has(each))) {
      await this.applyPolicyTo(queue)
      before.set(queue, undefined)
    }
    // Open each queue whose rules have changed. New rules reach the queue's group only when a member announces them,
    // and the queue may not be open on any peer.
    for (const [queue, rules] of before) {
      const isChanged = JSON.stringify(rules) !== JSON.stringify(this.catalog.rulesOf(queue))
      if (!isChanged || queues.memberOf(queue) !== undefined || !this.isOpened(queue)) continue
      await this.#memberOf(queue)
      queues.onRules(queue, rules)
    }
  }

  /**
   * Declares the queue if a policy matches it. This is necessary because policies apply only to declared queues.
   * Rejects with `RegistryFull` if the registry has reached its size limit.
   */
  async applyPolicyTo(queue: TopicName): Promise<void> {
    const isMatched = this.#options.policies.applyTo(queue, noRules) !== noRules
    if (isMatched) await this.catalog.changeRules(queue, () => (this.catalog.isDeclared(queue) ? undefined : noRules))
  }

  /** Call this when the policies have changed. */
  onPolicies(): void {
    for (const queue of this.catalog.declared()) this.#onRules(queue)
  }

  #onRules(queue: TopicName): void {
    this.#options.queues.engines.onChanged(queue)
    this.#options.queues.onRules(queue)
    this.#duties.onRules(queue)
  }

  #onReach(): void {
    const { queues } = this.#options
    this.catalog.changes++
    for (const queue of queues.openNames())
      if (this.catalog.settingsOf(queue, 'sqs') !== undefined) queues.memberOf(queue)?.queue.onRetention()
  }

  onEntry(entry: Entry): void {
    if (!this.#reach.isInformed) this.#reach.look()
    this.consumers.sole.onEntry(entry)
    const setting = queueSettingOf(entry)
    if (setting !== undefined) this.#options.queues.engines.onChanged(setting.queue)
    if (setting !== undefined) this.catalog.onSetting(setting.queue, setting.about)
    if (setting !== undefined) this.deriver.onSetting(setting.queue, setting.about)
    const deletion = deletionOf(entry)
    if (deletion === undefined || deletion.subscription !== undefined) return
    this.#options.queues.engines.onChanged(deletion.topic)
    if (this.catalog.rulesOf(deletion.topic) !== undefined) return
    this.usage.onDeleted(deletion.topic)
    this.#duties.onRules(deletion.topic)
  }

  /** Only a member frees the space of expired messages, so a queue that has no space left is opened. */
  onFull(queue: TopicName): void {
    if (this.catalog.isDeclared(queue) || this.isOpened(queue)) this.#attend([queue])
  }

  /** Call this when a peer has joined or left the cluster. */
  onPeer(peer: PeerId): void {
    this.#reach.look()
    this.usage.onPeer(peer)
    this.consumers.onPeer()
  }

  close(): void {
    this.#reach.close()
    this.#duties.close()
    this.usage.close()
  }

  /** Whether this peer has records of a classic queue, and is a replica or the only peer with them. */
  isKeptHere(queue: TopicName): boolean {
    const { queues, placement } = this.#options
    return (
      (placement.openedLog(queue)?.records ?? 0) > 0 &&
      !queues.engines.logs.has(queue) &&
      (placement.isCarried(queue) || placement.carriers(queue).length === 0)
    )
  }

  #attend(attended: Iterable<TopicName>): void {
    const { queues, onSweep } = this.#options
    // Ignore a failure to open a queue, because the next sweep tries again.
    for (const queue of attended)
      if (queues.memberOf(queue) === undefined && this.isKeptHere(queue))
        this.#memberOf(queue).catch(this.#options.clock.tasks.reporting('attend a queue', operatingErrors))
    onSweep()
  }

  async #hasExpired(queue: TopicName): Promise<boolean> {
    const onLog = this.#options.queues.engines.logs.open(queue)
    if (onLog !== undefined) return (await onLog.counts()).dying > 0
    const member = await this.#memberOf(queue)
    await member.caughtUp()
    const [now, attributesOf] = [this.#options.clock.now(), this.catalog.attributesFor(queue)]
    for await (const { at, open } of member.openRecords()) {
      const [records, { time }] = [recordsOf(at.batch), at.batch.head.fields]
      if (records !== undefined && open.some((i) => (attributesOf(records, i, time).expires ?? now) < now)) return true
    }
    return false
  }

  async #memberOf(queue: TopicName): Promise<Member> {
    return this.#options.queues.openClassic(queue)
  }
}
