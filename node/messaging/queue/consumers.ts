/**
 * Admits the consumers of applications and gateways to durable queues. Each consumer gets a `Seat`, an object that
 * represents the consumer's registration and says when the consumer may receive messages. Seats enforce exclusive
 * consumers and the single active consumer.
 */
import { GrapevineError } from '../../base/errors.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Seat } from '../group/delivery/consumer.ts'
import { queueGroup } from '../group/settings.ts'
import type { Rules } from './rules.ts'
import { SoleConsumers, type SoleConsumersOptions } from './sole-consumers.ts'
import type { Usage } from './usage.ts'

export interface ConsumersOptions extends Omit<SoleConsumersOptions, 'onLost' | 'onFree'> {
  usage: Usage
  /** The leader of such a queue enforces both rules itself. */
  isOnLog(queue: TopicName): boolean
  rulesOf(queue: TopicName): Rules | undefined
}

export interface QueueSeat extends Seat {
  /** Unique within this process. */
  readonly id: number
  readonly isExclusive: boolean
  /**
   * Resolves when the consumer is admitted, or rejects with `GroupInUse` if it conflicts with an exclusive consumer.
   * Undefined if the consumer was admitted immediately.
   */
  readonly admitted: Promise<void> | undefined
}

/**
 * A consumer that wants to be the queue's only active consumer. Either it is exclusive, or the queue has the
 * `singleActive` rule.
 */
interface Candidate {
  readonly isExclusive: boolean
  isActive: boolean
  activate(): void
  evict(error: unknown): void
}

export class Consumers {
  readonly sole: SoleConsumers
  readonly #options: ConsumersOptions
  /**
   * For each queue, the consumers that are competing to be the only active consumer, in arrival order. Only the first
   * consumer in a list can be active.
   */
  readonly #candidates = new Map<TopicName, Candidate[]>()
  readonly #acquiring = new Set<TopicName>()
  #entered = 0

  constructor(options: ConsumersOptions) {
    this.#options = options
    this.sole = new SoleConsumers({
      ...options,
      onLost: (queue) => this.#candidates.get(queue)?.[0]?.evict(this.#inUse(queue)),
      onFree: (queue) => this.#advance(queue),
    })
  }

  enter(queue: TopicName, isExclusive: boolean): QueueSeat {
    const { usage, rulesOf } = this.#options
    const isOnLog = this.#options.isOnLog(queue)
    const isSingleActive = rulesOf(queue)?.singleActive === true
    let endCount: (() => Promise<void>) | undefined
    let hasLeft = false
    // The consumer may be evicted before it has registered its `onEvicted` callback. This promise stores the eviction
    // error until the callback is registered.
    const evicted = Promise.withResolvers<unknown>()
    const turn = Promise.withResolvers<void>()
    const candidate: Candidate = { isExclusive, isActive: false, activate: turn.resolve, evict: evicted.resolve }
    const leave = async () => {
      hasLeft = true
      const counted = endCount
      endCount = undefined
      await Promise.all([this.#withdraw(queue, candidate), counted?.()])
    }
    const count = () => {
      if (!hasLeft) endCount = usage.addConsumer(queue)
    }
    const admit = async () => {
      await usage.decided(queue)
      if (isSingleActive ? isExclusive : !isOnLog && this.#isTaken(queue)) throw this.#inUse(queue)
      if (isExclusive && !isOnLog) return this.#admitExclusive(queue, candidate, count)
      // Wait while any peer is deciding whether to delete the queue. Check in a loop, because a peer may start a new
      // decision during each `await`.
      for (let deciding = usage.decided(queue); deciding; deciding = usage.decided(queue)) await deciding
      count()
      if (!isSingleActive || isOnLog || hasLeft) return
      this.#candidates.set(queue, [...(this.#candidates.get(queue) ?? []), candidate])
      this.#advance(queue)
    }
    const isPlain = !isExclusive && !isSingleActive && !this.#isTaken(queue) && usage.decided(queue) === undefined
    if (isPlain) count()
    const admitted = isPlain ? undefined : admit()
    const active = isSingleActive ? admitted?.then(() => turn.promise) : admitted
    // Avoid an unhandled rejection if the caller awaits only `admitted`.
    active?.catch(() => undefined)
    return {
      id: ++this.#entered,
      isExclusive,
      admitted,
      active,
      leave,
      onEvicted: (act) => {
        evicted.promise.then(act).catch(this.#options.registry.tasks.reporting('evict a consumer'))
      },
    }
  }

  /** Call this when a peer has joined or left the cluster. */
  onPeer(): void {
    for (const queue of this.#candidates.keys()) this.#advance(queue)
  }

  async #admitExclusive(queue: TopicName, candidate: Candidate, count: () => void): Promise<void> {
    const { usage } = this.#options
    if (usage.consumersHere(queue) > 0) throw this.#inUse(queue)
    this.#candidates.set(queue, [candidate])
    try {
      if (!(await this.sole.acquire(queue))) throw this.#inUse(queue)
      await usage.decided(queue)
      // This peer now has the exclusive right to the queue, so other peers accept no new consumers. Check that they
      // have no consumers from before.
      if ((await usage.survey(queue)).consumers > 0) throw this.#inUse(queue)
      count()
    } catch (error) {
      await this.#withdraw(queue, candidate)
      throw error
    }
  }

  #isTaken(queue: TopicName): boolean {
    return this.#candidates.has(queue) || this.sole.otherOwnerOf(queue) !== undefined
  }

  /**
   * Acquires the exclusive right to consume from a queue that has the `singleActive` rule. Then activates the first
   * consumer that is waiting on this peer.
   */
  #advance(queue: TopicName): void {
    const [first] = this.#candidates.get(queue) ?? []
    if (first === undefined || first.isActive || first.isExclusive) return
    if (this.#acquiring.has(queue) || this.sole.otherOwnerOf(queue) !== undefined) return
    this.#acquiring.add(queue)
    this.sole
      .acquire(queue)
      .catch(expecting('NoMajority'))
      .finally(() => this.#acquiring.delete(queue))
      .then((isOurs) => (isOurs ? this.#activateFirst(queue) : this.#advance(queue)))
      .catch(this.#options.registry.tasks.reporting('activate a consumer', operatingErrors))
  }

  async #activateFirst(queue: TopicName): Promise<void> {
    const [first] = this.#candidates.get(queue) ?? []
    if (first === undefined) return this.sole.release(queue)
    first.isActive = true
    first.activate()
  }

  async #withdraw(queue: TopicName, candidate: Candidate): Promise<void> {
    const all = this.#candidates.get(queue) ?? []
    if (!all.includes(candidate)) return
    const others = all.filter((each) => each !== candidate)
    if (others.length > 0) this.#candidates.set(queue, others)
    else this.#candidates.delete(queue)
    if (!candidate.isActive && !candidate.isExclusive) return
    if (this.sole.otherOwnerOf(queue) === undefined) await this.#activateFirst(queue)
  }

  #inUse(queue: TopicName): GrapevineError<'GroupInUse'> {
    const holder: PeerId = this.sole.otherOwnerOf(queue) ?? this.#options.me
    const message = `queue ${queue} is in exclusive use: wait until its consumers have left`
    return new GrapevineError('GroupInUse', message, { topic: queue, group: queueGroup, holder })
  }
}
