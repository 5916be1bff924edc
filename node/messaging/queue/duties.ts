/** Deletes a durable queue when its rule `unusedMs` or `autoDelete` says so. See docs/internals/queues.md. */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Members } from '../../cluster/members/members.ts'
import { deadLetterRouteOf, type Rules } from '../lending/rules.ts'
import type { Catalog } from './catalog.ts'
import type { Usage } from './usage.ts'

export interface DutiesOptions {
  me: PeerId
  catalog: Catalog
  usage: Usage
  members: Members
  /** A monotonic clock. */
  clock: Clock
  /** Whether any message in the queue has expired but has not been dead-lettered yet. */
  hasExpired(queue: TopicName): Promise<boolean>
  /** Whether the queue's leader knows a consumer. Rejects with `NoMajority`. */
  isConsumed(queue: TopicName): Promise<boolean>
  delete(queue: TopicName): Promise<void>
}

/** The longest delay that Node's timers support. A timer with a longer delay fires immediately. */
const timerMsMax = 2 ** 31 - 1

export class Duties {
  readonly #options: DutiesOptions
  readonly #checks = new Map<TopicName, Timer>()
  /** The queues that have `autoDelete` and may have lost their last consumer. */
  readonly #abandoned = new Set<TopicName>()
  #isClosed = false

  constructor(options: DutiesOptions) {
    this.#options = options
  }

  /**
   * Call this at startup for each queue that has rules. Call it again when a queue's rules change, and when a queue is
   * deleted.
   */
  onRules(queue: TopicName): void {
    if (this.#isClosed) return
    const { catalog, usage } = this.#options
    const rules = catalog.rulesOf(queue)
    this.#abandoned.delete(queue)
    if (rules?.unusedMs !== undefined) usage.restartTime(queue)
    this.#checkAfter(queue, rules?.unusedMs)
  }

  /**
   * Called after a consumer has left. If the queue has the `autoDelete` rule and no consumer remains, deletes the
   * queue. Resolves when the queue has been deleted, or when we know that it must stay for now.
   */
  async onAbandoned(queue: TopicName): Promise<void> {
    if (this.#options.catalog.rulesOf(queue)?.autoDelete !== true) return
    this.#abandoned.add(queue)
    await this.#check(queue)
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#checks.values()) timer.cancel()
  }

  #checkAfter(queue: TopicName, ms: number | undefined): void {
    this.#checks.get(queue)?.cancel()
    this.#checks.delete(queue)
    if (ms === undefined || this.#isClosed) return
    const check = () => void this.#check(queue).catch(this.#options.clock.tasks.reporting('check a queue'))
    this.#checks.set(queue, this.#options.clock.after(Math.min(ms, timerMsMax), check))
  }

  async #check(queue: TopicName): Promise<void> {
    const { catalog } = this.#options
    const rules = catalog.rulesOf(queue)
    if (rules === undefined || this.#isClosed) return
    const nextMs = await this.#deleteIfUnused(queue, rules).catch((error) => {
      this.#options.clock.tasks.report('delete an unused queue', error, operatingErrors)
      return limits.queueRecheckMs
    })
    if (catalog.rulesOf(queue) === rules) this.#checkAfter(queue, nextMs)
  }

  /**
   * Deletes the queue if a rule requires it. Resolves with the delay until the next check, or with undefined if no
   * further check is needed.
   */
  async #deleteIfUnused(queue: TopicName, rules: Rules): Promise<number | undefined> {
    const { me, catalog, usage, members, hasExpired, isConsumed } = this.#options
    const { unusedMs } = rules
    const afterUse = (idleMs: number) => (unusedMs === undefined ? undefined : Math.max(1, unusedMs - idleMs))
    const isAbandoned = this.#abandoned.has(queue)
    if (!isAbandoned) {
      if (unusedMs === undefined || usage.idleMs(queue) < unusedMs) return afterUse(usage.idleMs(queue))
      await members.triedAll()
      if ((members.ranked(queue)[0] ?? me) !== me) return limits.queueRecheckMs
      // Ask the other peers whether they use the queue. `whileHeld` below checks this again, but it briefly blocks new
      // consumers on all peers. Asking first avoids that block for a queue that is in use.
      const { idleMs, consumers } = await usage.survey(queue)
      if (consumers > 0) return Math.max(unusedMs, limits.queueDutiesMs)
      if (idleMs < unusedMs) return afterUse(idleMs)
      if (deadLetterRouteOf(rules) !== undefined && (await hasExpired(queue))) return limits.queueDutiesMs
    }
    return usage.whileHeld(queue, async ({ consumers, idleMs, isComplete }) => {
      if (consumers > 0) this.#abandoned.delete(queue)
      if (consumers > 0 || (!isAbandoned && idleMs < (unusedMs ?? 0))) return afterUse(idleMs)
      // While a partition heals, the leader may reach a consumer's peer before this peer does.
      if (!isComplete || (await isConsumed(queue))) return limits.queueRecheckMs
      if (catalog.rulesOf(queue) === rules && !this.#isClosed) await this.#options.delete(queue)
      return undefined
    })
  }
}
