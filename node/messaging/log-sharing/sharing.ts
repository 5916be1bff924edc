/**
 * Lets consumers on several peers share one partition. The partition's leader holds the group, and lends its records.
 * See docs/internals/logs.md.
 *
 * - On a consumer's peer, `borrower.ts` makes the calls that `calls.ts` lists, and this file serves them on the leader.
 * - `leadership.ts` creates, moves and deletes groups. `lender.ts` runs one group on a `ProgressStore`.
 * - `supply.ts` reads the records, and `seating.ts` chooses their consumers.
 * - `writers.ts` and `registration.ts` give producers unique names and exclusive access.
 */

import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import type { BlockReplica } from '../log/access/block-reads.ts'
import { peerOf } from '../log/consensus/replica-id.ts'
import type { LogContext } from '../log/context.ts'
import { memberIdOf } from '../log-progress/members.ts'
import { refuse, SharingRefused, sharingErrors } from '../log-progress/refusal.ts'
import type { Call, Extent } from './calls.ts'
import * as calls from './calls.ts'
import { Leadership } from './leadership.ts'
import { extentAt, lastExtent } from './units.ts'
import { UnusedGroups } from './unused-groups.ts'
import { registerCall, unregisterCall, writersCall } from './writers.ts'

type Handler<R, A> = (
  leadership: Leadership,
  request: R,
  partition: BlockReplica,
) => Promise<A | undefined> | A | undefined

const mustJoin = { mustJoin: true } as const

export type SharingContext = LogContext & { readonly sharing: Sharing }

export class Sharing {
  readonly #logs: LogContext<BlockReplica>
  readonly #leaderships = new Map<TopicName, Leadership>()
  /** The partitions that have a new leader, whose groups may have consumers that must expire. */
  readonly #unvisited = new Set<TopicName>()
  #tickedAt = 0
  readonly #unused: UnusedGroups

  constructor(logs: LogContext<BlockReplica>) {
    this.#logs = logs
    this.#unused = new UnusedGroups(logs)
    this.#serveConsumers()
    this.#serveGroups()
    this.#serve(registerCall, ({ writers }, { id, isRenewal, ...terms }, { topic, voters }) => {
      // A new leader defers a producer that could take a name or fence others, so that existing ones can renew first.
      const mayDisplace = !isRenewal && (!terms.replaces || terms.access !== 'shared')
      if (mayDisplace && voters.length > 1 && this.#unvisited.has(topic)) return undefined
      return writers.register(id, terms, isRenewal)
    })
    this.#serve(unregisterCall, ({ writers }, { id }) => writers.unregister(id) ?? {})
    this.#serve(writersCall, ({ writers }) => ({ writers: writers.list() }))
    this.#serve(calls.locateCall, async (_, { offsets }, partition) => {
      const extents: (Extent | null)[] = []
      for (const offset of offsets) {
        const extent = await (offset === 'last' ? lastExtent(partition) : extentAt(partition, offset))
        if (extent === undefined) return undefined
        extents.push(extent)
      }
      return { extents }
    })
  }

  /** Returns a new id for a consumer or a producer on this peer. */
  newId(): string {
    return memberIdOf(peerOf(this.#logs.me), this.#logs.random.bytes(8))
  }

  /** Rejects with `SharingRefused`, `NoLog` or `NoMajority`. After `NoMajority`, the outcome is unknown. */
  async ask<R, A extends object>(
    topic: TopicName,
    call: Call<R, A>,
    request: R,
    timeoutMs: number = limits.coordinatorCallMs,
  ): Promise<A> {
    const answer = await this.#logs.calls.ask(topic, call, request, timeoutMs)
    return 'refusal' in answer ? refuse(answer.refusal) : answer
  }

  /**
   * Creates the durable groups of a log's first partition in its partitions from `from` on. A consumer that finds an
   * added partition later would otherwise start at its end, and miss records.
   */
  async extend(topics: readonly TopicName[], from: number): Promise<void> {
    const [first] = topics
    if (first === undefined || from >= topics.length) return
    for (const group of (await this.ask(first, calls.listCall, {})).groups) {
      const described = await this.#logs.calls.ask(first, calls.describeCall, { group }, limits.coordinatorCallMs)
      if ('refusal' in described || described.isTemporary) continue
      const { properties } = described
      await Promise.all(
        topics.slice(from).map((topic) => this.ask(topic, calls.createCall, { group, start: 'earliest', properties })),
      )
    }
  }

  onLeader(topic: TopicName): void {
    this.#unused.onLeader(topic)
    if (this.#logs.partition(topic)?.isLeading) this.#unvisited.add(topic)
    else this.#end(topic)
  }

  /** Call this every `limits.logTickMs`. */
  tick(): void {
    const now = this.#logs.steady.now()
    const pausedMs = now - this.#tickedAt > limits.logGroupReportMs ? now - this.#tickedAt : 0
    this.#tickedAt = now
    for (const topic of this.#unvisited) {
      const partition = this.#logs.partition(topic)
      if (partition?.isOpeningCommitted) this.#leadershipOf(partition)
      if (!partition?.isLeading || partition.isOpeningCommitted) this.#unvisited.delete(topic)
    }
    for (const [partition, group] of this.#unused.due(now)) {
      const leadership = this.#leadershipOf(partition)
      if (leadership.find(group)?.roster.isEmpty)
        this.#logs.clock.tasks.run('delete an unused group', leadership.delete(group), sharingErrors)
    }
    for (const [topic, leadership] of this.#leaderships) {
      if (!leadership.isCurrent || leadership.isIdle) this.#end(topic)
      else leadership.tick(pausedMs)
    }
  }

  #serveConsumers(): void {
    const { steady } = this.#logs
    this.#serve(calls.joinCall, (leadership, request) => leadership.join(request))
    this.#serve(calls.leaveCall, (leadership, { group, consumer }) => leadership.leave(group, consumer))
    this.#serve(calls.borrowCall, async (leadership, request) => {
      const lender = leadership.require(request.group)
      const seat = lender.seatOf(request)
      seat?.onGranted(request.granted, steady.now(), request.pace)
      const borrowing = seat?.borrow(request.turn, steady.now())
      lender.lendSoon()
      return (await borrowing) ?? mustJoin
    })
    this.#serve(calls.grantCall, (leadership, request) => {
      const lender = leadership.require(request.group)
      const seat = lender.seatOf(request)
      seat?.onGranted(request.granted, steady.now(), request.pace)
      lender.lendSoon()
      return seat === undefined ? mustJoin : {}
    })
    this.#serve(calls.settleCall, async (leadership, request) => {
      const lender = leadership.require(request.group)
      if (request.generation !== lender.store.shared.generation) refuse('moved')
      const seat = lender.seatOf(request)
      const hasLease = lender.roster.has(request.consumer)
      lender.settle(seat, request, request.number)
      await lender.store.saved()
      // The acknowledgements count, but they are not confirmed, because another consumer may have the same records.
      if (!hasLease) refuse('expired')
      return seat === undefined ? mustJoin : {}
    })
  }

  #serveGroups(): void {
    this.#serve(calls.createCall, async (leadership, { group, ...options }) => {
      const opened = await leadership.open(group, { ...options, isTemporary: false })
      await opened?.lender.store.saved()
      return opened && { isNew: opened.isNew }
    })
    this.#serve(calls.labelCall, (leadership, { group, properties }) => leadership.relabel(group, properties))
    this.#serve(calls.seekCall, (leadership, { group, to, by }) => leadership.seek(group, to, by))
    this.#serve(calls.skipCall, (leadership, { group, to, id }) => leadership.skip(group, to, id))
    this.#serve(calls.deleteCall, (leadership, { group, isForced, except }) => {
      const { roster } = leadership.require(group)
      leadership.requireMember(group, except)
      if (!isForced && !roster.isComplete) return undefined
      return isForced || roster.ids.every((id) => id === except) ? leadership.delete(group) : refuse('in-use')
    })
    this.#serve(calls.describeCall, (leadership, { group }) => {
      const lender = leadership.require(group)
      lender.skipRemoved()
      return lender.describe()
    })
    this.#serve(calls.listCall, (leadership) => ({ groups: leadership.list() }))
  }

  #serve<R extends object, A extends object>(call: Call<R, A>, handler: Handler<R, A>): void {
    this.#logs.calls.serve(call, async (partition, request) => {
      // A new leader does not know which registers are committed until its own first batch is.
      if (!partition.isOpeningCommitted || !this.#logs.authority.holds(partition))
        await new Promise<void>((resolve) => partition.confirm(resolve))
      const leadership = this.#leadershipOf(partition)
      leadership.calls++
      try {
        if ('group' in request) await leadership.replaced(request.group as string)
        if (this.#leaderships.get(partition.topic) !== leadership) return undefined
        return await handler(leadership, request, partition)
      } catch (error) {
        if (!(error instanceof SharingRefused)) throw error
        return { refusal: error.refusal }
      } finally {
        leadership.calls--
      }
    })
  }

  #leadershipOf(partition: BlockReplica): Leadership {
    const known = this.#leaderships.get(partition.topic)
    if (known?.isCurrent) return known
    known?.close()
    const leadership = new Leadership(this.#logs, partition)
    this.#leaderships.set(partition.topic, leadership)
    return leadership
  }

  #end(topic: TopicName): void {
    this.#leaderships.get(topic)?.close()
    this.#leaderships.delete(topic)
  }
}
