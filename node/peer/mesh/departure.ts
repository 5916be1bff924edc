/**
 * Runs on a peer that is being removed. The peer hands its votes and replicas to other members, called its heirs, and
 * then leaves permanently. On all other peers, this class answers whether they store the leaving peer's records. See
 * docs/internals/claims.md, "Removing a member".
 */
import { z } from 'zod'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import type { Subject } from '../../cluster/members/calls.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { MembershipOptions } from './membership.ts'

export interface DepartureOptions extends MembershipOptions {
  /** Counts the partitions on which this peer is a voter or the leader, plus 1 if it is on the council. */
  votes(): number
}

/** The sequence number of the last batch in each of some feeds of a topic. */
type Heads = [feed: string, last: number][]

const holdsCalls: Subject<{ topic: string; heads: Heads }, boolean> = {
  name: 'holds',
  request: z.object({ topic: z.string(), heads: z.array(z.tuple([z.string(), z.number()])) }),
  answer: z.boolean(),
}
export const progressCalls: Subject<null, { votes: number; topics: number }> = {
  name: 'departure',
  request: z.null(),
  answer: z.object({ votes: z.int().min(0), topics: z.int().min(0) }),
}

const lookMs = 500
/** The number of heads that fit into one call. */
const headsMax = 2_000
const topicsAtOnce = 50

export class Departure {
  readonly #options: DepartureOptions
  /**
   * The topics that remain to be handed over, with the heads that the heirs must reach. The heads are a snapshot, so
   * that the handover of a busy topic also finishes.
   */
  #open = new Map<TopicName, Heads>()
  #hasBegun = false
  #isClosed = false

  constructor(options: DepartureOptions) {
    this.#options = options
    options.calls.serve(holdsCalls, ({ topic, heads }) => this.#holds(topic as TopicName, heads))
    options.calls.serve(progressCalls, () => ({ votes: options.votes(), topics: this.#open.size }))
  }

  /** Starts the handover if this peer is being removed. Call it at start-up and after each removal entry. */
  look(): void {
    const { me, members } = this.#options
    if (this.#hasBegun || members.entries.removalOf(me) === undefined) return
    this.#hasBegun = true
    this.#leave().catch(this.#options.clock.tasks.reporting('leave the cluster'))
  }

  close(): void {
    this.#isClosed = true
  }

  async #leave(): Promise<void> {
    const { me, members, presence, drain, onRemoved } = this.#options
    presence.announceLeaving({ isForGood: true })
    await this.#handOver()
    // A cursor that cannot be saved only causes redeliveries, and must not keep a peer with a full disk from leaving.
    if (!this.#isClosed) await drain().catch(expecting(...diskErrors))
    await this.#handOver()
    if (this.#isClosed) return
    // If the disk is full, the write fails, but the entry still reaches the connected peers.
    await members.entries.setRemoval(me, 'done').catch(expecting(...diskErrors))
    // The command that removes this peer may use this peer's API, and must get its response before the peer stops.
    await this.#options.clock.tasks.sleep(2 * lookMs)
    if (!this.#isClosed) onRemoved()
  }

  async #handOver(): Promise<void> {
    const { placement, votes } = this.#options
    // Logs are left out, because a new voter fetches the partition itself before it votes.
    const held = [...placement.held()].filter(([topic, { log }]) => !isLogTopic(topic) && !log.isEmpty)
    this.#open = new Map(held.map(([topic, { log }]) => [topic, headsOf(log)]))
    while (!this.#isClosed && (this.#open.size > 0 || votes() > 0)) {
      const open = [...this.#open]
      for (let from = 0; from < open.length && !this.#isClosed; from += topicsAtOnce)
        await Promise.all(open.slice(from, from + topicsAtOnce).map(([topic, heads]) => this.#check(topic, heads)))
      await this.#options.clock.tasks.sleep(lookMs)
    }
  }

  async #check(topic: TopicName, heads: Heads): Promise<void> {
    const { placement, friends, sync } = this.#options
    const log = placement.openedLog(topic)
    // Placement releases a topic only after its replicas have all records, so a released topic is done.
    if (log === undefined || log.isEmpty) return void this.#open.delete(topic)
    const keepers = placement.keepersOf(topic)
    const heirs = this.#heirsOf(topic)
    // Retention may have removed a feed since the snapshot, both here and on the heirs.
    const left = heads.filter(([feed, last]) => (log.feeds.get(feed as FeedId)?.base ?? last + 1) <= last)
    const hasAll = async (peer: PeerId) => {
      if (placement.carriers(topic).includes(peer) && sync.level(topic).includes(peer)) return true
      if (await this.#ask(peer, topic, left)) return true
      friends.requestCarry(peer, topic, !keepers.includes(peer))
      return false
    }
    if (heirs.length > 0 && (await Promise.all(heirs.map(hasAll))).every(Boolean)) this.#open.delete(topic)
  }

  /** Returns the future replicas of the topic. If this peer has a disk, at least one of them must have a disk too. */
  #heirsOf(topic: TopicName): PeerId[] {
    const { members, presence, placement } = this.#options
    const staying = presence.keepersOf(topic, Number.POSITIVE_INFINITY).filter((peer) => !members.departureOf(peer))
    const heirs = staying.slice(0, Math.max(1, placement.keepOf(topic)))
    if (presence.self().storage === 'memory') return heirs
    const withDisk = staying.find((peer) => members.cardOf(peer)?.storage !== 'memory')
    return withDisk === undefined ? [] : [...new Set([...heirs, withDisk])]
  }

  async #ask(peer: PeerId, topic: TopicName, heads: Heads): Promise<boolean> {
    const { calls, clock, members } = this.#options
    if (members.cardOf(peer)?.storage === undefined) return false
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

function headsOf({ feeds }: TopicLog): Heads {
  return [...feeds].map(([feed, { last }]) => [feed, last])
}
