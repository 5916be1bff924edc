/**
 * This peer's member of a consumer group on a log. The member sends heartbeats to the coordinator, and takes the
 * partitions that the member list assigns to it. The code calls a heartbeat a report.
 *
 * The member stops delivering records if the coordinator has not responded for most of the lease duration. So a member
 * that is cut off by a network partition stops before another member takes over. See docs/internals/logs.md.
 */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { awaitedElsewhere, expecting, operatingErrors } from '../../base/tasks.ts'
import type { DeadReason, GroupEvent, TopicName } from '../../base/types.ts'
import { peerOf } from '../log/consensus/replica-id.ts'
import type { Replica } from '../log/contract.ts'
import { decodeMembers, type MemberList, memberIdOf, memberPrefix, peerOfMember } from '../log-progress/members.ts'
import { Progress, progressPrefix } from '../log-progress/progress.ts'
import { Redriven, redrivenPrefix } from '../log-progress/redriven.ts'
import type { GroupContext } from './groups.ts'
import { Holding, type HoldingOptions, type LogDelivery } from './holding.ts'
import type { OpenRecord } from './window.ts'

export interface LogMemberOptions extends Pick<HoldingOptions, 'group' | 'leaseMs' | 'maxReceives' | 'isForwarded'> {
  readonly logs: GroupContext
  readonly log: TopicName
  /** Returns the topic that stores a partition of the log. */
  topicOf(partition: number): TopicName
  /** Returns the offset of the first record that was appended at or after `time`. */
  startOf(copy: Replica, time: Date): Promise<number>
  sendToDeadLetters(partition: number, record: OpenRecord, reason: DeadReason, attempts: number): Promise<void>
  /** Called when the member starts to leave. From then on, the member accepts no more consumers. */
  onLeaving(): void
  onLeft(): void
}

/** The operations that a member calls on its consumers. */
interface MemberConsumer {
  /** Signals that records may be available. */
  serve(): void
  end(): void
  fail(error: unknown): void
}

interface Copy {
  readonly partition: Replica
  off(): void
}

export class LogMember {
  readonly id: string
  readonly #options: LogMemberOptions
  readonly #clock: Clock
  readonly #consumers = new Set<MemberConsumer>()
  readonly #copies = new Map<number, Promise<Copy>>()
  readonly #holdings = new Map<number, Holding>()
  /** The operations in progress that acquire or give up a partition, keyed by partition number. */
  readonly #changing = new Map<number, Promise<void>>()
  /**
   * The partitions whose stored progress may name this member as the holder. We cannot be sure, because a write can
   * succeed although its response is lost.
   */
  readonly #possiblyHeld = new Set<number>()
  readonly #releasing = new Set<Promise<void>>()
  readonly #ticking: Timer
  #list: MemberList = { version: 0, members: [] }
  /** The time at which we sent the last heartbeat that the coordinator answered. */
  #heardAt = Number.NEGATIVE_INFINITY
  #reportAt = 0
  #reporting: Promise<void> | undefined
  #turn = 0
  #leaving: Promise<void> | undefined
  #isOver = false

  constructor(options: LogMemberOptions) {
    this.#options = options
    const { logs } = options
    this.#clock = logs.steady
    this.id = memberIdOf(peerOf(logs.me), logs.random.bytes(8))
    this.#ticking = this.#clock.every(limits.logTickMs, () => this.#tick())
    this.#report()
  }

  get isLeaving(): boolean {
    return this.#leaving !== undefined || this.#isOver
  }

  /** Adds a consumer. The member leaves the group when its last consumer is removed. */
  add(consumer: MemberConsumer): void {
    this.#consumers.add(consumer)
  }

  remove(consumer: MemberConsumer): void {
    this.#consumers.delete(consumer)
    if (this.#consumers.size === 0) this.leave().catch(this.#clock.tasks.reporting('leave a group'))
  }

  /** Returns the next deliverable record. The member's partitions take turns. */
  readonly take = (onEnd: () => void): LogDelivery | undefined => {
    if (this.#isOver || this.#clock.now() - this.#heardAt >= this.#options.leaseMs * deliveryLeaseShare)
      return undefined
    const holdings = [...this.#holdings.values()]
    for (let i = 0; i < holdings.length; i++) {
      const delivery = holdings[(this.#turn + i) % holdings.length]?.take(onEnd)
      if (delivery === undefined) continue
      this.#turn = (this.#turn + i + 1) % holdings.length
      return delivery
    }
    return undefined
  }

  /**
   * Fetches the new member list by sending a heartbeat immediately. The coordinator's response contains the list. Only
   * the first partition stores the list, so a call for any other partition is ignored.
   */
  onMembersChanged(topic: TopicName): void {
    if (topic !== this.#options.topicOf(0) || this.isLeaving) return
    // `#report` sends the heartbeat, unless another heartbeat is still in flight. For that case, reset `#reportAt` so
    // that the next tick tries again.
    this.#reportAt = Number.NEGATIVE_INFINITY
    this.#report()
  }

  /**
   * Ends all consumers, and waits for the records in flight to be settled. Then hands the partitions over to other
   * members.
   */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  fail(error: unknown): void {
    for (const consumer of this.#consumers) consumer.fail(error)
    this.close()
  }

  /** Stops immediately without a handover, as if the process had been killed. */
  close(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#options.onLeaving()
    this.#ticking.cancel()
    for (const consumer of this.#consumers) consumer.end()
    for (const holding of this.#holdings.values()) holding.close()
    for (const copy of this.#copies.values()) copy.then(({ off }) => off(), awaitedElsewhere)
    this.#options.onLeft()
  }

  async #leave(): Promise<void> {
    this.#options.onLeaving()
    // Yield first, so that `#leaving` is set before the consumers end. The last consumer to end calls `leave` again.
    await null
    for (const consumer of this.#consumers) consumer.end()
    await Promise.all(this.#changing.values())
    for (const number of this.#holdings.keys()) this.#release(number)
    await Promise.all(this.#releasing)
    this.#ticking.cancel()
    // Wait for any heartbeat in flight. If that heartbeat reached the coordinator after our request to leave, the
    // coordinator would add this member again.
    await this.#reporting
    if (!this.#isOver) await this.#ask(true).catch(expecting(...operatingErrors))
    this.close()
  }

  #tick(): void {
    for (const holding of this.#holdings.values()) holding.tick()
    const everyMs = Math.min(limits.logGroupReportMs, this.#options.leaseMs / 5)
    if (this.#clock.now() - this.#reportAt >= everyMs) this.#report()
  }

  #report(): void {
    this.#reporting ??= this.#reportOnce().finally(() => {
      this.#reporting = undefined
    })
  }

  async #reportOnce(): Promise<void> {
    const now = this.#clock.now()
    this.#reportAt = now
    const { logs, log, topicOf } = this.#options
    const entry = logs.entries.ofTopic(topicOf(0))
    try {
      if (entry !== undefined) logs.naming.check(log, entry.id)
    } catch (error) {
      this.fail(error as GrapevineError)
      return
    }
    try {
      const { register } = await this.#ask(false)
      if (register === undefined && this.#list.version > 0) {
        this.fail(this.#deleted())
        return
      }
      const list = decodeMembers(register)
      if (list.version > this.#list.version) this.#list = list
      if (now - this.#heardAt >= this.#options.leaseMs * deliveryLeaseShare)
        for (const holding of this.#holdings.values()) holding.confirm()
      this.#heardAt = now
      this.#evaluate()
    } catch (error) {
      this.#clock.tasks.report('report to a coordinator', error, operatingErrors)
      // If the log still exists, assume that the coordinator is temporarily unavailable. The next heartbeat tries
      // again.
      if (logs.entries.ofTopic(topicOf(0)) !== undefined) return
      this.fail(new GrapevineError('NoLog', `log ${log} was deleted`, { log }))
    }
  }

  #ask(isLeaving: boolean) {
    const { logs, group, topicOf, leaseMs } = this.#options
    const member = { id: this.id, leaseMs, isNew: this.#list.version === 0, isLeaving }
    const request = { name: `${memberPrefix}${group}`, value: new Uint8Array(0), member }
    // Use a short timeout, because a late response cannot be trusted. By the time it arrives, the coordinator may have
    // removed this member from the group.
    return logs.setRegister(topicOf(0), request, Math.min(limits.logVoteMs, leaseMs * (1 - deliveryLeaseShare)))
  }

  #deleted(): GrapevineError<'GroupDeleted'> {
    const { log, group } = this.#options
    return new GrapevineError('GroupDeleted', `group ${group} on log ${log} was deleted`, { topic: log, group })
  }

  /** Acquires and releases partitions until they match this member's assignment in the member list. */
  #evaluate(): void {
    if (this.#isOver || this.isLeaving) return
    const assigned = this.#list.members.find(({ id }) => id === this.id)?.partitions ?? []
    for (const number of this.#holdings.keys()) if (!assigned.includes(number)) this.#release(number)
    for (const number of new Set([...assigned, ...this.#possiblyHeld])) {
      if (this.#holdings.has(number) || this.#changing.has(number)) continue
      const change = this.#change(number, assigned.includes(number)).finally(() => this.#changing.delete(number))
      this.#changing.set(number, change)
    }
  }

  #release(number: number): void {
    const holding = this.#holdings.get(number)
    const released = holding?.release()
    if (released === undefined) return
    this.#releasing.add(released)
    released.finally(() => this.#releasing.delete(released)).catch(this.#clock.tasks.reporting('release a partition'))
  }

  async #change(number: number, isAssigned: boolean): Promise<void> {
    try {
      const { partition } = await this.#copyOf(number)
      await (isAssigned ? this.#take(number, partition) : this.#clearHolder(number, partition))
    } catch (error) {
      // The change is retried after the next heartbeat.
      this.#clock.tasks.report('take a partition', error, operatingErrors)
    }
  }

  /**
   * Clears the holder in the group's stored progress for a partition, if that holder is this member. Other members can
   * then take over the partition.
   */
  async #clearHolder(number: number, { topic }: Replica): Promise<void> {
    const { logs, group } = this.#options
    const name = `${progressPrefix}${group}`
    const { register } = await logs.setRegister(topic, { name, value: new Uint8Array(0) })
    const progress = register && Progress.decode(register)
    if (register !== undefined && progress?.holder?.member === this.id) {
      const value = progress.encode(register.version, undefined)
      const { isSet } = await logs.setRegister(topic, { name, expect: register.version, value, isNews: true })
      if (!isSet) return
    }
    this.#possiblyHeld.delete(number)
  }

  async #take(number: number, copy: Replica): Promise<void> {
    const { logs, group, startOf } = this.#options
    const name = `${progressPrefix}${group}`
    const here = copy.registers.committed(name)
    if (here !== undefined && this.#isHeld(Progress.decode(here))) return
    // Read the stored progress from the leader, because the local replica may be out of date. Despite its name,
    // `setRegister` only reads the register if the request has no `expect` field.
    let { register } = await logs.setRegister(copy.topic, { name, value: new Uint8Array(0) })
    // A group reads a partition that was added after the group began from its start.
    if (register === undefined && (logs.entries.ofTopic(copy.topic)?.founders?.[0]?.from ?? number + 1) <= number) {
      const value = new Progress({ offset: 0 }, undefined, new Redriven({ taken: 0, open: [] })).encode(0, undefined)
      ;({ register } = await logs.setRegister(copy.topic, { name, expect: 0, value }))
    }
    while (register !== undefined && !this.isLeaving) {
      const progress = Progress.decode(register)
      if (this.#isHeld(progress)) return
      const isFree = progress.holder === undefined || progress.holder.member === this.id
      if (progress.time !== undefined) progress.begin(await startOf(copy, new Date(progress.time)))
      if (!isFree) progress.countFailure(copy.committedEnd)
      const holder = { member: this.id, list: this.#list.version }
      const value = progress.encode(register.version, holder)
      this.#possiblyHeld.add(number)
      const answer = await logs.setRegister(copy.topic, { name, expect: register.version, value })
      register = answer.register
      if (!answer.isSet || register === undefined) continue
      this.#hold(number, { copy, progress, holder, version: register.version, isAfterFailure: !isFree })
      return
    }
  }

  #hold(
    number: number,
    taken: Pick<
      ConstructorParameters<typeof Holding>[0],
      'copy' | 'progress' | 'holder' | 'version' | 'isAfterFailure'
    >,
  ): void {
    const { logs, group, leaseMs, maxReceives, isForwarded, sendToDeadLetters } = this.#options
    const name = `${progressPrefix}${group}`
    const holding = new Holding({
      ...taken,
      number,
      group,
      register: name,
      redrivenRegister: `${redrivenPrefix}${group}`,
      clock: this.#clock,
      leaseMs,
      maxReceives,
      isForwarded,
      write: (value, expect, isNews) => logs.setRegister(taken.copy.topic, { name, expect, value, isNews }),
      sendToDeadLetters: async (record, reason, attempts) => {
        await sendToDeadLetters(number, record, reason, attempts)
        this.#emit({ type: 'dead-letter', id: `${number}/${record.offset}`, reason, time: logs.clock.now() })
      },
      onReady: () => this.#serve(),
      onReleased: () => this.#possiblyHeld.delete(number),
      onOver: () => {
        this.#holdings.delete(number)
        const register = taken.copy.registers.committed(name)
        const next = register && Progress.decode(register).holder?.member
        const to = next === undefined || next === this.id ? undefined : peerOfMember(next)
        this.#emit({ type: 'slot-lost', slot: number, term: taken.version, to, time: logs.clock.now() })
        this.#evaluate()
      },
    })
    this.#holdings.set(number, holding)
    this.#emit({ type: 'slot-taken', slot: number, term: taken.version, time: logs.clock.now() })
    // The assignment may have changed while the member was acquiring the partition.
    this.#evaluate()
  }

  /**
   * Whether another member still holds the partition. A holder that is missing from our member list has normally left
   * the group. But if the holder got the partition from a newer version of the list (`holder.list`), our list is out of
   * date. We then assume that the holder is still a member.
   */
  #isHeld({ holder }: Progress): boolean {
    if (holder === undefined || holder.member === this.id) return false
    const { version, members } = this.#list
    return holder.list > version || members.some(({ id }) => id === holder.member)
  }

  #copyOf(number: number): Promise<Copy> {
    const known = this.#copies.get(number)
    if (known !== undefined) return known
    const { logs, topicOf } = this.#options
    const topic = topicOf(number)
    const opening = logs.copyOf(topic).then((partition) => {
      const onCommitted = () => {
        const holding = this.#holdings.get(number)
        if (holding !== undefined) holding.onCommitted()
        else this.#evaluate()
      }
      return { partition, off: logs.onChange(topic, onCommitted) }
    })
    this.#copies.set(number, opening)
    // The caller gets the error, and the next call tries again.
    opening.catch(() => this.#copies.delete(number))
    return opening
  }

  #emit(event: GroupEvent): void {
    const { logs, log, group } = this.#options
    logs.groups.events.emit(log, group, event)
  }

  #serve(): void {
    for (const consumer of this.#consumers) consumer.serve()
  }
}

/** A member stops delivering records when the coordinator has not responded for this fraction of the lease. */
const deliveryLeaseShare = 0.8
