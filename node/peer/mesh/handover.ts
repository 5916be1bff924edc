/**
 * Finds out whether other peers, the heirs, have the records of a peer that stops or leaves, and asks them to fetch
 * what they lack. See docs/internals/topics.md, "Unsent records".
 */
import { z } from 'zod'
import { sleep, waitAtMost, within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { isLogTopic, isRequestTopic, passingKindOf } from '../../base/wire/topic.ts'
import type { Subject } from '../../cluster/members/calls.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { MembershipOptions } from './membership.ts'

/** The sequence number of the last batch in each of some feeds of a topic. */
export type Heads = [feed: string, last: number][]

const holdsCalls: Subject<{ topic: string; heads: Heads }, boolean> = {
  name: 'holds',
  request: z.object({ topic: z.string(), heads: z.array(z.tuple([z.string(), z.number()])) }),
  answer: z.boolean(),
}

/** The number of heads that fit into one call. */
const headsMax = 2_000
const lookMs = 50
const redialMs = 1_000
const namedMax = 100
export const topicsAtOnce = 50

export class Handover {
  readonly #options: MembershipOptions
  #dialledAt = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(options: MembershipOptions) {
    this.#options = options
    options.calls.serve(holdsCalls, ({ topic, heads }) => this.#holds(topic as TopicName, heads))
  }

  /** Resolves when another replica has what only this peer held, or with a warning when `late` resolves. */
  async drain(late: Promise<void>): Promise<void> {
    const { placement } = this.#options
    const open = new Map<TopicLog, Heads>()
    for (const [topic, { log }] of placement.held()) {
      if (isLogTopic(topic) || isRequestTopic(topic) || log.isEmpty) continue
      // A sole replica with a disk returns with its records.
      if (!this.#isMemory && !placement.unsent.expectsCopy(topic)) continue
      const heads = this.#doubtfulHeads(log)
      if (heads.length > 0) open.set(log, heads)
    }
    await Promise.race([this.#handOver(open), late])
    const left = [...open.keys()].filter((log) => this.#isAtRisk(log)).map(({ topic }) => topic)
    open.clear()
    if (left.length > 0) this.#warn(left)
  }

  /** Returns the future replicas of the topic. If the cluster has members with disks, only they qualify. */
  heirsOf(topic: TopicName): PeerId[] {
    const { me, members, presence, placement } = this.#options
    return presence
      .keepersOf(topic, Number.POSITIVE_INFINITY)
      .filter((peer) => peer !== me && members.disks.counts(peer) && !members.departureOf(peer))
      .slice(0, Math.max(1, placement.keepOf(topic)))
  }

  /** Whether the peer has the batches up to the heads. If not, the peer is asked to carry the topic. */
  async isHeldBy(peer: PeerId, log: TopicLog, heads: Heads): Promise<boolean> {
    const { placement, friends, sync } = this.#options
    const { topic } = log
    if (placement.carriers(topic).includes(peer) && sync.level(topic).includes(peer)) return true
    // Retention may have removed a feed since the snapshot, both here and on the heirs.
    const left = heads.filter(([feed, last]) => (log.feeds.get(feed as FeedId)?.base ?? last + 1) <= last)
    if (await this.#ask(peer, topic, left)) return true
    friends.requestCarry(peer, topic, placement.keepOf(topic) === 0)
    return false
  }

  close(): void {
    this.#isClosed = true
  }

  /** Returns the heads of the feeds that no other member is known to have on disk. */
  #doubtfulHeads({ topic, feeds }: TopicLog): Heads {
    const { me, members, placement } = this.#options
    return [...feeds].flatMap(([feed, range]): Heads => {
      const isOnDisk =
        range.author === me ? placement.unsent.isCopied(topic, feed, range) : members.disks.has(range.author)
      return range.forked || range.base > range.last || (isOnDisk && members.disks.exist) ? [] : [[feed, range.last]]
    })
  }

  /** Deletes each log from `open` when it is handed over. Ends when waiting is of no use. */
  async #handOver(open: Map<TopicLog, Heads>): Promise<void> {
    const check = async ([log, heads]: [TopicLog, Heads]) => {
      if (await this.#isHeldByAny(log, heads)) open.delete(log)
    }
    for (let round = 0; !this.#isClosed; round++) {
      const hopeful = [...open].filter(([log]) => round === 0 || this.#isWorthWaiting(log))
      if (hopeful.length === 0) return
      if (round > 0) await this.#pause()
      for (let from = 0; from < hopeful.length && open.size > 0 && !this.#isClosed; from += topicsAtOnce)
        await Promise.all(hopeful.slice(from, from + topicsAtOnce).map(check))
    }
  }

  /** Dials the members despite their back-off, which can outlast the drain. */
  async #pause(): Promise<void> {
    const { clock, members, friends } = this.#options
    if (clock.now() - this.#dialledAt >= redialMs) {
      this.#dialledAt = clock.now()
      friends.retry(members.entries.peers())
    }
    await sleep(clock, lookMs)
  }

  /** Resolves with the first good answer, so that a paused heir does not delay the stop. */
  async #isHeldByAny(log: TopicLog, heads: Heads): Promise<boolean> {
    const { placement, sync, members } = this.#options
    const lasts = (peer: PeerId) =>
      members.disks.isEligible(peer) && (members.disks.exist || !members.departureOf(peer))
    if (placement.openedLog(log.topic) !== log || sync.level(log.topic).some(lasts)) return true
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const asking = this.#reachableHeirs(log).map(
      async (peer) => (await this.isHeldBy(peer, log, heads)) && resolve(true),
    )
    return (await waitAtMost(this.#options.clock, redialMs, Promise.race([promise, Promise.all(asking)]))) === true
  }

  #reachableHeirs({ topic }: TopicLog): PeerId[] {
    return this.heirsOf(topic).filter((peer) => !this.#options.members.isUnreachable(peer))
  }

  /** Unsent records in memory are worth waiting for a connection. Control messages on a disk are worth no wait. */
  #isWorthWaiting(log: TopicLog): boolean {
    const { placement, joining } = this.#options
    if (this.#reachableHeirs(log).length > 0) return this.#isMemory || passingKindOf(log.topic) === undefined
    const mayReturn = this.#options.members.disks.exist || joining.state === 'waiting' || joining.state === 'trying'
    return this.#isMemory && mayReturn && placement.unsent.isIn(log)
  }

  #isAtRisk(log: TopicLog): boolean {
    return this.#options.placement.unsent.isIn(log) || (this.#isMemory && this.#reachableHeirs(log).length > 0)
  }

  get #isMemory(): boolean {
    return this.#options.presence.self().storage === 'memory'
  }

  #warn(topics: TopicName[]): void {
    const names = `${topics.slice(0, 3).join(', ')}${topics.length > 3 ? ` and ${topics.length - 3} more` : ''}`
    const effect = this.#isMemory
      ? 'Records that only this peer has are lost when it closes.'
      : 'Keep its data directory, and start it again to send them.'
    const reason = `This peer could not hand over all records of ${names} to another replica. ${effect}`
    this.#options.events.warn({ type: 'not-handed-over', topics: topics.slice(0, namedMax), reason })
  }

  async #ask(peer: PeerId, topic: TopicName, heads: Heads): Promise<boolean> {
    const { calls, clock, members } = this.#options
    if (members.cardOf(peer) === undefined) return false
    for (let from = 0; from === 0 || from < heads.length; from += headsMax) {
      const request = { topic, heads: heads.slice(from, from + headsMax) }
      if (!(await within(clock, limits.dialTimeoutMs, (signal) => calls.call(peer, holdsCalls, request, signal))))
        return false
    }
    return true
  }

  #holds(topic: TopicName, heads: Heads): boolean {
    const { me, members, placement } = this.#options
    const log = placement.openedLog(topic)
    // Two peers that leave at the same time must not count each other as heirs.
    if (log === undefined || !placement.isCarried(topic) || members.departureOf(me) !== undefined) return false
    return log.holes().length === 0 && heads.every(([feed, last]) => (log.feeds.get(feed as FeedId)?.last ?? 0) >= last)
  }
}
