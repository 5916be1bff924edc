/**
 * Tracks who uses a durable queue. Each peer counts its own consumers and remembers when it last used the queue. A
 * survey collects these figures from the other peers. Before a rule deletes a queue, the survey also places a hold:
 * each peer blocks new uses of the queue until the decision is made.
 * See docs/internals/queues.md, "Deleting by a rule".
 */
import { z } from 'zod'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import type { Subject } from '../../cluster/members/calls.ts'
import type { Rules } from '../lending/rules.ts'
import type { RuleKeepingOptions } from './rule-keeping.ts'

export interface UsageOptions extends Pick<RuleKeepingOptions, 'me' | 'calls' | 'members' | 'random'> {
  /** A monotonic clock. */
  clock: Clock
  /** Whether the peer is in the cluster. A peer that has been unreachable for only a few seconds still counts. */
  isHere(peer: PeerId): boolean
  rulesOf(queue: TopicName): Rules | undefined
  /** Resolves when the messages that were rejected on this peer have been dead-lettered. */
  settled(queue: TopicName): Promise<unknown>
  /** Called when the last consumer on this peer has left, or when a peer that had consumers has left the cluster. */
  onAbandoned(queue: TopicName): Promise<void>
}

export interface Survey {
  consumers: number
  /** The time since the most recent use on any peer that answered. */
  idleMs: number
  /**
   * True if the result is reliable. That requires two things:
   * - A majority of the cluster's members is present.
   * - Every peer that could still be using the queue has answered.
   */
  isComplete: boolean
}

interface Use {
  consumers: number
  /** The number of `receive` calls that are waiting. */
  receivers: number
  usedAt: number
  /** What this peer has told the other peers so far: nothing, that it uses the queue, or that it has a consumer. */
  announced: 'nothing' | 'use' | 'consumer'
  /** The other peers that have used the queue. A peer maps to true if it had a consumer. */
  readonly users: Map<PeerId, boolean>
}

const request = z.object({
  queue: z.string().refine(isTopicName),
  /**
   * `use` and `consumer` announce that the sender uses the queue. `hold` blocks new uses while the sender decides
   * whether to delete the queue, and `release` ends that block.
   */
  about: z.enum(['count', 'use', 'consumer', 'hold', 'release']),
  /** For `use` and `consumer`, the sender's peer id. For `hold` and `release`, the id of the hold. */
  id: z.string().max(64),
})
type Request = z.infer<typeof request>
const answer = z.object({ consumers: z.int().min(0), idleMs: z.number().min(0) })
const usageCalls: Subject<Request, z.infer<typeof answer>> = { name: 'queue-use', request, answer }

export class Usage {
  readonly #options: UsageOptions
  /**
   * The usage of each tracked queue. A queue is tracked if it has consumers on this peer, or if a rule may delete it.
   */
  readonly #uses = new Map<TopicName, Use>()
  readonly #holds = new Map<TopicName, Map<string, { ended: Promise<void>; end(): void }>>()
  readonly #startedAt: number
  #isClosed = false

  constructor(options: UsageOptions) {
    this.#options = options
    this.#startedAt = options.clock.now()
    options.calls.serve(usageCalls, (asked) => this.#answer(asked))
  }

  /** Yields the number of consumers on this peer for each tracked queue. */
  consumed(): Iterable<[TopicName, number]> {
    return this.#uses.entries().map(([queue, { consumers }]) => [queue, consumers])
  }

  consumersHere(queue: TopicName): number {
    return this.#uses.get(queue)?.consumers ?? 0
  }

  /**
   * Returns how long the queue has been unused, as far as this peer knows. If no use is known, returns the time since
   * this peer started.
   */
  idleMs(queue: TopicName): number {
    const { consumers = 0, receivers = 0, usedAt = this.#startedAt } = this.#uses.get(queue) ?? {}
    return consumers + receivers > 0 ? 0 : this.#options.clock.now() - usedAt
  }

  /**
   * If a peer is deciding whether to delete the queue, returns a promise that resolves when all such decisions are
   * made. Otherwise returns undefined.
   */
  decided(queue: TopicName): Promise<void> | undefined {
    const [hold] = this.#holds.get(queue)?.values() ?? []
    return hold?.ended.then(() => this.decided(queue))
  }

  /**
   * Registers a waiting `receive` call. The queue counts as in use until the returned function is called. Returns
   * undefined if the queue has no `unusedMs` rule.
   */
  addReceiver(queue: TopicName): (() => void) | undefined {
    if (this.#options.rulesOf(queue)?.unusedMs === undefined) return undefined
    this.touch(queue)
    const use = this.#recordOf(queue)
    use.receivers++
    return () => {
      use.receivers--
      use.usedAt = this.#options.clock.now()
    }
  }

  /** Marks the queue as used just now, for example by a declaration or a `basic.get`. */
  touch(queue: TopicName): void {
    if (this.#options.rulesOf(queue)?.unusedMs === undefined) return
    this.restartTime(queue)
    this.#announce(queue, 'use')
  }

  restartTime(queue: TopicName): void {
    this.#recordOf(queue).usedAt = this.#options.clock.now()
  }

  /**
   * Registers a consumer, and returns a function that unregisters the consumer. Unregistering may trigger a rule such
   * as `autoDelete`. The returned function resolves after that rule has been applied.
   */
  addConsumer(queue: TopicName): () => Promise<void> {
    const use = this.#recordOf(queue)
    use.consumers++
    if (this.#mayBeDeleted(queue)) this.#announce(queue, 'consumer')
    return async () => {
      use.usedAt = this.#options.clock.now()
      if (--use.consumers > 0 || this.#uses.get(queue) !== use) return
      if (this.#mayBeDeleted(queue)) await this.#options.onAbandoned(queue)
      else this.#uses.delete(queue)
    }
  }

  /** Asks the peers how they use the queue. */
  survey(queue: TopicName): Promise<Survey> {
    return this.#survey(this.#peersFor(queue), { queue, about: 'count', id: '' }, limits.queueCountMs)
  }

  /**
   * Blocks new uses of the queue on all peers, asks the peers how they use the queue, and passes the result to
   * `decide`. The block ends when `decide` has finished. Before a peer answers, it dead-letters the messages that its
   * consumers have rejected.
   */
  async whileHeld<T>(queue: TopicName, decide: (survey: Survey) => Promise<T>): Promise<T> {
    const { random, clock } = this.#options
    const id = Buffer.from(random.bytes(8)).toString('hex')
    const peers = this.#peersFor(queue)
    const began = clock.now()
    try {
      const survey = await this.#survey(peers, { queue, about: 'hold', id }, limits.queueSurveyMs)
      // Each peer's hold on the queue expires after `queueHoldMs`. If the survey took too long, for example because
      // this process was paused, the holds could expire before we decide. So treat a slow survey as incomplete.
      return await decide({ ...survey, isComplete: survey.isComplete && clock.now() - began < limits.queueHoldMs / 2 })
    } finally {
      this.#notify(peers, { queue, about: 'release', id })
    }
  }

  onDeleted(queue: TopicName): void {
    this.#uses.delete(queue)
  }

  /** Call this when a peer has joined or left the cluster. */
  onPeer(peer: PeerId): void {
    if (!this.#options.isHere(peer)) this.endUsesOf(peer)
  }

  /**
   * Call this when `peer` has left or restarted. That peer may have been using its queues until this moment. So the
   * idle time of those queues starts again from zero.
   */
  endUsesOf(peer: PeerId): void {
    for (const [queue, { users }] of this.#uses) {
      const hadConsumer = users.get(peer)
      if (!users.delete(peer)) continue
      this.restartTime(queue)
      if (hadConsumer)
        this.#options.onAbandoned(queue).catch(this.#options.clock.tasks.reporting('delete a queue', operatingErrors))
    }
  }

  close(): void {
    this.#isClosed = true
    for (const holds of this.#holds.values()) for (const { end } of holds.values()) end()
  }

  async #survey(peers: readonly PeerId[], asked: Request, timeoutMs: number): Promise<Survey> {
    const { calls, members, clock, isHere } = this.#options
    const queue = asked.queue as TopicName
    const answers = await within(clock, timeoutMs, (signal) =>
      Promise.all(peers.map((peer) => calls.call(peer, usageCalls, asked, signal))),
    )
    const given = answers.filter((each) => each !== undefined)
    const known = members.known()
    const absent = known.filter(({ isPresent }) => !isPresent)
    const isAnyMissed = [...absent.map(({ peer }) => peer), ...(this.#uses.get(queue)?.users.keys() ?? [])].some(
      (peer) => isHere(peer) && !peers.includes(peer),
    )
    return {
      consumers: given.reduce((sum, each) => sum + each.consumers, 0),
      idleMs: Math.min(...given.map(({ idleMs }) => idleMs)),
      isComplete: given.length === peers.length && !isAnyMissed && 2 * absent.length < Math.max(1, known.length),
    }
  }

  async #answer({ queue: name, about, id }: Request): Promise<z.infer<typeof answer>> {
    const queue = name as TopicName
    if (about === 'hold') this.#hold(queue, id)
    else if (about === 'release') this.#holds.get(queue)?.get(id)?.end()
    else if ((about === 'use' || about === 'consumer') && id !== this.#options.me && this.#mayBeDeleted(queue)) {
      const { users } = this.#recordOf(queue)
      users.set(id as PeerId, about === 'consumer' || users.get(id as PeerId) === true)
      this.restartTime(queue)
    }
    if (about === 'hold') await this.#options.settled(queue)
    return { consumers: this.consumersHere(queue), idleMs: this.idleMs(queue) }
  }

  #hold(queue: TopicName, id: string): void {
    const holds = this.#holds.get(queue) ?? new Map()
    if (holds.has(id) || this.#isClosed) return
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    const end = () => {
      timer.cancel()
      if (holds.delete(id) && holds.size === 0) this.#holds.delete(queue)
      resolve()
    }
    const timer = this.#options.clock.after(limits.queueHoldMs, end)
    this.#holds.set(queue, holds.set(id, { ended, end }))
  }

  #announce(queue: TopicName, about: 'use' | 'consumer'): void {
    const use = this.#recordOf(queue)
    if (use.announced === about || use.announced === 'consumer') return
    use.announced = about
    this.#notify(this.#peersFor(queue), { queue, about, id: this.#options.me })
  }

  #notify(peers: readonly PeerId[], notification: Request): void {
    const { calls, clock } = this.#options
    within(clock, limits.queueSurveyMs, (signal) =>
      Promise.all(peers.map((peer) => calls.call(peer, usageCalls, notification, signal))),
    ).catch(clock.tasks.reporting('announce the use of a queue'))
  }

  /**
   * Returns the peers that a survey of the queue must ask:
   * - Every peer that has announced its use of the queue.
   * - Up to `limits.queueSurveyedMax` members of the cluster, chosen by their rank for the queue's name.
   */
  #peersFor(queue: TopicName): PeerId[] {
    const { me, members } = this.#options
    const asked = members.ranked(queue).slice(0, limits.queueSurveyedMax)
    const users = this.#uses.get(queue)?.users.keys() ?? []
    return [...new Set([me, ...asked, ...users])].filter((peer) => members.cardOf(peer) !== undefined)
  }

  #mayBeDeleted(queue: TopicName): boolean {
    const { unusedMs, autoDelete = false } = this.#options.rulesOf(queue) ?? {}
    return autoDelete || unusedMs !== undefined
  }

  #recordOf(queue: TopicName): Use {
    const use = this.#uses.get(queue) ?? {
      consumers: 0,
      receivers: 0,
      usedAt: this.#startedAt,
      announced: 'nothing',
      users: new Map(),
    }
    this.#uses.set(queue, use)
    return use
  }
}
