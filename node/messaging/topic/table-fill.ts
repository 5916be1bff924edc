/**
 * Catches up with friends on a topic, for reads that must be complete. A timeout is an error, because the peer cannot
 * know which records it lacks. See docs/internals/topics.md, "Tables and patterns".
 */
import { GrapevineError } from '../../base/errors.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'

export interface TopicFillOptions {
  sync: Pick<Sync, 'friends' | 'holders' | 'settled' | 'targets' | 'unanswered' | 'until'>
  presence: Pick<Presence, 'carriersOf'>
  /** Resolves when this peer has a friend, or has stopped waiting for its first friend. */
  joined(ended: Promise<void>): Promise<void>
  /** Returns the addresses in the `join` option if this peer has never had a friend, and no addresses otherwise. */
  unreached(): string[]
}

export interface FillRequest {
  log: TopicLog
  /**
   * Whether this peer carried the topic before the read. If so, its own replica is used when no carrier is reachable.
   */
  wasCarried: boolean
  /** Resolves when the reader is closed. The fill then ends without an error. */
  ended: Promise<void>
}

/** How long to wait for a silent friend. This is longer than it takes to detect that a friend is dead. */
const silentMs = 20_000

export class TopicFill {
  readonly #options: TopicFillOptions
  /** Logs whose first fetch has not finished, and the peers they were fetched from. Such a log is not yet a replica. */
  readonly #unfinished = new WeakMap<TopicLog, readonly PeerId[]>()

  constructor(options: TopicFillOptions) {
    this.#options = options
  }

  /** Resolves when the log has everything that friends have now. Rejects with `ReadTimeout`. */
  async fill({ log, wasCarried, ended }: FillRequest): Promise<void> {
    let isOver = false
    const over = ended.then(() => {
      isOver = true
    })
    const hasCopy = wasCarried && log.records > 0 && !this.#unfinished.has(log)
    const fill = async () => {
      await this.#options.joined(ended)
      await this.#hear(log, hasCopy)
      if (!hasCopy) this.#unfinished.set(log, this.#options.sync.holders(log.topic))
      await this.#fetch(log, () => isOver)
      if (!isOver) this.#unfinished.delete(log)
    }
    await Promise.race([over, fill()])
  }

  /**
   * Waits until all friends have reported what they hold. If this peer has no replica and the topic has known carriers,
   * also waits until a friend holds the topic.
   */
  async #hear(log: TopicLog, hasCopy: boolean): Promise<void> {
    const { sync, presence, unreached } = this.#options
    const { topic } = log
    const carriers = [...presence.carriersOf(topic), ...(this.#unfinished.get(log) ?? [])]
    const asked = sync.friends()
    const isHeld = () => sync.holders(topic).length > 0
    if (!(await sync.settled(topic, silentMs, 'heard'))) throw timedOut(topic, sync.unanswered(topic))
    // A friend that disconnected during the wait, for example because it was silent, counts as not having answered.
    const friends = sync.friends()
    const dropped = asked.filter((peer) => !friends.includes(peer))
    if (isHeld()) return
    if (dropped.length > 0) throw timedOut(topic, dropped)
    if (hasCopy) return
    const awaited = () => [...new Set([...carriers, ...presence.carriersOf(topic)]), ...unreached()]
    if (awaited().length === 0) return
    await sync.until(() => isHeld() || awaited().length === 0, silentMs)
    if (!isHeld() && awaited().length > 0) throw timedOut(topic, awaited())
    await this.#hear(log, hasCopy)
  }

  async #fetch(log: TopicLog, isOver: () => boolean): Promise<void> {
    const { sync } = this.#options
    const { topic } = log
    const holders = sync.holders(topic)
    const targets = sync.targets(topic)
    const missing = () => missingOf(log, targets)
    for (let before = Number.POSITIVE_INFINITY; !isOver() && missing() > 0 && missing() < before; ) {
      before = missing()
      await sync.until(() => missing() === 0, silentMs)
    }
    if (missing() === 0) return
    // Missing batches are no error if the same friends are still here and have stopped offering them, because retention
    // or compaction has removed them in the meantime.
    const [present, offered] = [sync.holders(topic), sync.targets(topic)]
    const isOffered = missingOf(log, new Map([...targets].filter(([feed]) => offered.has(feed)))) > 0
    if (isOffered || holders.some((peer) => !present.includes(peer))) throw timedOut(topic, holders)
  }
}

/** Returns the number of batches that the log still lacks to reach these targets. */
function missingOf(log: TopicLog, targets: ReadonlyMap<FeedId, number>): number {
  let batches = 0
  for (const [feed, last] of targets) batches += Math.max(0, last - (log.feeds.get(feed)?.last ?? 0))
  return batches
}

function timedOut(topic: TopicName, waitingFor: (PeerId | string)[]): GrapevineError<'ReadTimeout'> {
  const who = waitingFor.slice(0, 3).join(', ') || 'its friends'
  const sentence = `this peer may lack records of ${topic}, because it could not get them from ${who}: try again later`
  return new GrapevineError('ReadTimeout', sentence, { topic, waitingFor })
}
