/**
 * Runs on a member that is being removed, or has restarted as a guest. The member hands its votes and replicas to other
 * members, and then ends its membership. See docs/internals/claims.md, "Removing a member".
 */
import { z } from 'zod'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { isLogTopic } from '../../base/wire/topic.ts'
import type { Subject } from '../../cluster/members/calls.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { type Handover, type Heads, topicsAtOnce } from './handover.ts'
import type { MembershipOptions } from './membership.ts'

export interface DepartureOptions extends MembershipOptions {
  /** Counts the partitions on which this peer is a voter or the leader, plus 1 if it is on the council. */
  votes(): number
  readonly handover: Handover
}

export const progressCalls: Subject<null, { votes: number; topics: number }> = {
  name: 'departure',
  request: z.null(),
  answer: z.object({ votes: z.int().min(0), topics: z.int().min(0) }),
}

const lookMs = 500

export class Departure {
  readonly #options: DepartureOptions
  /**
   * The topics that remain to be handed over, with the heads that the heirs must reach. The heads are a snapshot, so
   * that the handover of a busy topic also finishes.
   */
  #open = new Map<TopicName, Heads>()
  #hasBegun = false
  #resigning: Promise<void> | undefined
  #isClosed = false

  constructor(options: DepartureOptions) {
    this.#options = options
    options.calls.serve(progressCalls, () => ({ votes: options.votes(), topics: this.#open.size }))
  }

  /** Starts the handover if this peer's membership is to end. Call it at start-up and after each member's entry. */
  look(): void {
    const { me, members, clock } = this.#options
    if (members.isResigning) this.#resigning ??= this.#resign().catch(clock.tasks.reporting('become a guest'))
    if (this.#hasBegun || members.entries.removalOf(me) === undefined) return
    this.#hasBegun = true
    this.#leave().catch(this.#options.clock.tasks.reporting('leave the cluster'))
  }

  close(): void {
    this.#isClosed = true
  }

  async #resign(): Promise<void> {
    const { members, level, clock } = this.#options
    // The last member with a disk has no heir, and a member that has met no other member may not know all its votes.
    do await clock.tasks.sleep(lookMs)
    while (members.disks.reachable().every((peer) => members.departureOf(peer) !== undefined))
    await level()
    await this.#handOver()
    if (!this.#isClosed) await members.resign()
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
    const { placement, handover } = this.#options
    const log = placement.openedLog(topic)
    // Placement releases a topic only after its replicas have all records, so a released topic is done.
    if (log === undefined || log.isEmpty) return void this.#open.delete(topic)
    const answers = await Promise.all(handover.heirsOf(topic).map((peer) => handover.isHeldBy(peer, log, heads)))
    if (answers.length > 0 && answers.every(Boolean)) this.#open.delete(topic)
  }
}

function headsOf({ feeds }: TopicLog): Heads {
  return [...feeds].map(([feed, { last }]) => [feed, last])
}
