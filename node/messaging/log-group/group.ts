/** The public API of a consumer group on an ordered log. */

import { GrapevineError } from '../../base/errors.ts'
import { endable } from '../../base/inbox.ts'
import { limits } from '../../base/limits.ts'
import { deadLetterHeaders } from '../../base/message/headers.ts'
import type { Handler, Worker, WorkOptions } from '../../base/types/job.ts'
import type {
  ConsumeOptions,
  FeedId,
  GroupEvent,
  Headers,
  LogGroup,
  LogGroupOptions,
  LogGroupPartition,
  LogGroupStatus,
  Message,
  StartPosition,
  TopicName,
} from '../../base/types.ts'
import { invalidOption } from '../../base/validate.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import { notInFuture } from '../group/settings.ts'
import { RunningWorker } from '../job/worker.ts'
import { moveToDeadLetters } from '../lending/dead-letter.ts'
import { type LogEntry, topicsOf } from '../log/catalog/entries.ts'
import type { Replica } from '../log/contract.ts'
import { decodeMembers, memberPrefix, peerOfMember, sharePrefix } from '../log-progress/members.ts'
import { Progress, progressPrefix, type Start } from '../log-progress/progress.ts'
import {
  decodeRedriveList,
  type RedriveList,
  Redriven,
  redrivenAfter,
  redrivenPrefix,
} from '../log-progress/redriven.ts'
import { SharingRefused } from '../log-progress/refusal.ts'
import type { SharingMode } from '../log-sharing/calls.ts'
import { browseMax } from '../queue/queue.ts'
import { redrive } from '../queue/redrive.ts'
import { checkIds, checkMax, type RedriveOptions } from '../queue/settings.ts'
import type { Codec } from '../topic/codec.ts'
import { LogConsumer } from './consumer.ts'
import { CoordinatedGroups } from './coordinated.ts'
import { watchMembers } from './events.ts'
import type { GroupContext } from './groups.ts'
import { LogMember, type LogMemberOptions } from './member.ts'
import { Redriver } from './redrive.ts'
import { checkLogGroupOptions, checkSeek, coordinatedPrefix, isOfKafka } from './settings.ts'
import { positionOf, publicErrorOf, SharedGroup } from './shared-group.ts'
import { SharedMember } from './shared-member.ts'

export interface LogGroupParts {
  readonly logs: GroupContext
  readonly codec: Codec
  /** Looks up the log. Rejects with `NoLog` if the log does not exist. */
  find(): Promise<LogEntry>
  startOf(copy: Replica, time: Date): Promise<number>
}

const nothing = new Uint8Array(0)

export class PublicLogGroup<T> implements LogGroup<T> {
  readonly log: TopicName
  readonly name: string
  readonly #parts: LogGroupParts
  readonly #settings: ReturnType<typeof checkLogGroupOptions>
  #joining: Promise<LogMember> | undefined
  #isForwarded = false
  /** The group members that this object has started, including members that are still leaving. */
  readonly #members = new Set<LogMember | SharedMember>()

  /** Throws `InvalidOption` if the group's name or options are invalid. */
  constructor(log: TopicName, name: string, options: LogGroupOptions, parts: LogGroupParts) {
    this.#settings = checkLogGroupOptions(log, name, options)
    this.log = log
    this.name = name
    this.#parts = parts
  }

  consume(options: ConsumeOptions = {}): LogConsumer<T> {
    const { mode } = this.#settings
    if (mode !== 'partitions') return this.#consumeShared(mode, options)
    let member: LogMember | undefined
    const consumer: LogConsumer<T> = new LogConsumer<T>(
      {
        log: this.log,
        codec: this.#parts.codec,
        leaseMs: this.#settings.leaseMs,
        tasks: this.#parts.logs.clock.tasks,
        take: (onEnd) => member?.take(onEnd),
        onEnd: () => member?.remove(consumer),
      },
      options,
    )
    const join = async () => {
      do member = await this.#join()
      while (member.isLeaving)
      member.add(consumer)
      if (consumer.isOver) member.remove(consumer)
      else consumer.serve()
    }
    if (!consumer.isOver) join().catch((error) => consumer.fail(error))
    return consumer
  }

  work(handler: Handler<T>, options?: WorkOptions): Worker {
    return new RunningWorker(this, this.#parts.logs.steady, handler, options)
  }

  /** Like `consume`, for the forwarder. See `HoldingOptions.isForwarded`. */
  forward(): LogConsumer<T> {
    this.#isForwarded = true
    return this.consume({ concurrency: Number.POSITIVE_INFINITY })
  }

  #consumeShared(mode: SharingMode, options: ConsumeOptions): LogConsumer<T> {
    const { logs, codec, find } = this.#parts
    const { leaseMs, maxReceives, from } = this.#settings
    let member: SharedMember | undefined
    const { tasks } = logs.clock
    const onEnd = () => {
      member?.leave().catch(tasks.reporting('leave a group'))
    }
    const parts = { log: this.log, codec, leaseMs, tasks, onEnd }
    const consumer = new LogConsumer<T>({ ...parts, take: (onEnd) => member?.take(onEnd) }, options)
    const join = async () => {
      this.#refuseCoordinated()
      const entry = await find()
      if (consumer.isOver) return
      const joined: SharedMember = new SharedMember({
        ...{ logs, group: this.name, mode, leaseMs, maxReceives },
        start: positionOf(from),
        concurrency: options.concurrency ?? 1,
        topics: () => topicsOf(logs.entries.ofTopic(logTopicOf(entry.id, 0)) ?? entry),
        sendToDeadLetters: async (partition, record, reason, attempts) => {
          await this.#deadLetterSender(entry)(partition, record, reason, attempts)
          const event = { type: 'dead-letter', id: `${partition}/${record.offset}`, reason } as const
          logs.groups.events.emit(this.log, this.name, { ...event, time: logs.clock.now() })
        },
        onReady: () => consumer.serve(),
        onFailed: (error) => consumer.fail(publicErrorOf(error, this.log, this.name)),
        onLeaving: () => consumer.end(),
        onLeft: () => {
          logs.groups.members.delete(joined)
          this.#members.delete(joined)
        },
      })
      member = joined
      logs.groups.members.add(joined)
      this.#members.add(joined)
    }
    if (!consumer.isOver) join().catch((error) => consumer.fail(error))
    return consumer
  }

  async status(): Promise<LogGroupStatus> {
    const entry = await this.#parts.find()
    const { logs } = this.#parts
    if (this.#isCoordinated) return new CoordinatedGroups(logs, entry).status(this.name)
    const topics = topicsOf(entry)
    const members = decodeMembers(await this.#readRegister(topics[0] as TopicName, `${memberPrefix}${this.name}`))
    const shared = await SharedGroup.find(logs, entry, this.name)
    if (shared !== undefined) return shared.status()
    const partitions = await Promise.all(
      topics.map(async (topic, partition): Promise<LogGroupPartition> => {
        const [register, list, view] = await Promise.all([
          this.#readRegister(topic, this.#register),
          this.#redriveList(topic),
          logs.view(topic),
        ])
        const progress = register && Progress.decode(register)
        const end = view?.end ?? 0
        const next = progress === undefined || progress.time !== undefined ? undefined : progress.next
        const holder = progress?.holder && peerOfMember(progress.holder.member)
        const { size = 0, taken = 0 } = progress?.redriven ?? {}
        const again = size + redrivenAfter(list, taken).length
        const open = next === undefined ? 0 : Math.max(0, end - next - (progress?.doneAfterNext ?? 0))
        const hasRecords = open > 0 && (await logs.blocks.lagBetween(topic, next ?? end, end)) > 0
        const lag = next === undefined ? 0 : (hasRecords ? open : 0) + again
        return { partition, holder, next, end, lag, missed: progress?.missed ?? 0 }
      }),
    )
    return {
      log: entry.name,
      name: this.name,
      members: members.members.map(({ id, partitions }) => ({ peer: peerOfMember(id), partitions: [...partitions] })),
      partitions,
      lag: partitions.reduce((sum, { lag }) => sum + lag, 0),
    }
  }

  async seek(to: StartPosition, options: { partition?: number } = {}): Promise<void> {
    const { to: position, partition } = checkSeek(to, options)
    await this.startAt(notInFuture(position, this.#parts.logs.clock.now()), partition)
  }

  /** Like `seek`, but also takes a future time. */
  async startAt(position: StartPosition, partition?: number): Promise<void> {
    const entry = await this.#parts.find()
    const topics = topicsOf(entry)
    if (typeof position === 'number' && partition === undefined && topics.length > 1)
      throw invalidOption(
        'to',
        `is an offset, but each partition has its own offsets. Choose a partition with \`partition\``,
      )
    if (partition !== undefined && partition >= topics.length)
      throw invalidOption('partition', `is ${partition}: the log has partitions 0 to ${topics.length - 1}`)
    const moved = partition === undefined ? [...topics.keys()] : [partition]
    const shared = this.#isCoordinated ? undefined : await SharedGroup.find(this.#parts.logs, entry, this.name)
    const moveShared = () =>
      (shared ?? new SharedGroup(this.#parts.logs, entry, this.name)).seek(moved, positionOf(position))
    if (this.name.startsWith(sharePrefix))
      await new CoordinatedGroups(this.#parts.logs, entry).seekShared(this.name, moveShared)
    else if (shared !== undefined || this.#settings.mode !== 'partitions') await moveShared()
    else if (this.#isCoordinated) {
      const offsetOf = async (number: number) =>
        [number, await this.#offsetAt(topics[number] as TopicName, position)] as const
      await new CoordinatedGroups(this.#parts.logs, entry).seek(this.name, await Promise.all(moved.map(offsetOf)))
    } else await Promise.all(moved.map((number) => this.#move(topics[number] as TopicName, number, position)))
  }

  /** Whether this is a group of Kafka clients. */
  get #isCoordinated(): boolean {
    return this.name.startsWith(coordinatedPrefix)
  }

  async #offsetAt(topic: TopicName, position: StartPosition): Promise<number> {
    const { blocks } = this.#parts.logs
    if (typeof position === 'number') return position
    if (!(position instanceof Date))
      return (await blocks.bounds(topic, limits.confirmTimeoutMs))[position === 'latest' ? 'end' : 'start']
    const { found, end } = await blocks.findByTime(topic, position.getTime(), limits.confirmTimeoutMs)
    return found?.offset ?? end
  }

  async deadLetters(options: { max?: number } = {}): Promise<Message<T>[]> {
    const max = checkMax('browse', options, browseMax)
    const dead = await this.#parts.logs.groups.dead.deadLettersIn(this.#settings.deadLetter)
    const isWanted = (headers: Headers) => this.#isOurs(headers)
    return dead?.backend.browse<T>({ codec: this.#parts.codec, max, isWanted }) ?? []
  }

  async redrive(options: RedriveOptions = {}): Promise<number> {
    const max = checkMax('redrive', options, Number.POSITIVE_INFINITY)
    const { logs, find } = this.#parts
    const { deadLetter } = this.#settings
    const redriver = new Redriver({ logs, log: this.log, group: this.name, topics: topicsOf(await find()), deadLetter })
    const ids = checkIds(options)
    const dead = await logs.groups.dead.deadLettersIn(deadLetter)
    if (dead === undefined) return 0
    const targetOf = (headers: Headers) => (this.#isOurs(headers) ? redriver.send : undefined)
    return redrive({ dead, targetOf, original: async () => undefined, lostError: redriver.lostError }, max, ids)
  }

  events(): AsyncIterable<GroupEvent> {
    const { logs, find } = this.#parts
    const { inbox, end } = logs.groups.events.listen(this.log, this.name)
    const watch = async () => {
      const first = topicsOf(await find())[0] as TopicName
      const look = async () => decodeMembers(await this.#readRegister(first, `${memberPrefix}${this.name}`)).members
      await watchMembers({ inbox, clock: logs.clock, look })
    }
    watch().catch((error) => inbox.fail(error))
    return endable(inbox[Symbol.asyncIterator](), end)
  }

  #isOurs(headers: Headers): boolean {
    return headers[deadLetterHeaders.log] === this.log && headers[deadLetterHeaders.group] === this.name
  }

  async delete(): Promise<void> {
    const entry = await this.#parts.find()
    if (this.#isCoordinated) return new CoordinatedGroups(this.#parts.logs, entry).delete(this.name)
    const shared = await SharedGroup.find(this.#parts.logs, entry, this.name)
    if (this.name.startsWith(sharePrefix))
      return new CoordinatedGroups(this.#parts.logs, entry).deleteShared(this.name, () => shared?.delete())
    if (shared !== undefined) return shared.delete()
    const topics = topicsOf(entry)
    const registers = [this.#register, `${redrivenPrefix}${this.name}`]
    // Delete the member list first, so that running members notice the deletion and do not recreate the group.
    await this.#change(topics[0] as TopicName, `${memberPrefix}${this.name}`, () => nothing)
    await Promise.all(topics.flatMap((topic) => registers.map((name) => this.#change(topic, name, () => nothing))))
  }

  async drain(): Promise<void> {
    await this.#joining
    await Promise.all([...this.#members].map((member) => member.leave()))
  }

  get #register(): string {
    return `${progressPrefix}${this.name}`
  }

  #join(): Promise<LogMember> {
    this.#joining ??= this.#begin().catch((error) => {
      this.#joining = undefined
      throw error
    })
    return this.#joining
  }

  async #begin(): Promise<LogMember> {
    const { logs, find, startOf } = this.#parts
    const { leaseMs, maxReceives, from } = this.#settings
    this.#refuseCoordinated()
    const entry = await find()
    const topics = topicsOf(entry)
    const members = await this.#readRegister(topics[0] as TopicName, `${memberPrefix}${this.name}`)
    if (decodeMembers(members).mode !== undefined)
      throw publicErrorOf(new SharingRefused('other-mode'), this.log, this.name)
    // The group is new. Set its start position in all partitions now, so that it receives every record that is appended
    // from now on.
    if (members === undefined)
      await Promise.all(
        topics.map(async (topic, partition) => {
          const value = (await this.#progressFrom(topic, partition, from)).encode(0, undefined)
          await logs.setRegister(topic, { name: this.#register, expect: 0, value, isNews: true })
        }),
      )
    const member: LogMember = new LogMember({
      logs,
      log: this.log,
      group: this.name,
      topicOf: (partition) => logTopicOf(entry.id, partition),
      leaseMs,
      maxReceives,
      isForwarded: this.#isForwarded,
      startOf,
      sendToDeadLetters: this.#deadLetterSender(entry),
      onLeaving: () => {
        this.#joining = undefined
      },
      onLeft: () => {
        logs.groups.members.delete(member)
        this.#members.delete(member)
      },
    })
    logs.groups.members.add(member)
    this.#members.add(member)
    return member
  }

  /** Makes a new group count what it misses. Unlike a seek, this changes nothing for a member that has begun. */
  async begin(topics: readonly TopicName[], offsets: readonly number[] = []): Promise<void> {
    for (const [partition, topic] of topics.entries()) {
      const value = (await this.#progressFrom(topic, partition, offsets[partition] ?? 'earliest')).encode(0, undefined)
      await this.#parts.logs.setRegister(topic, { name: this.#register, value, expect: 0 })
    }
  }

  #refuseCoordinated(): void {
    if (isOfKafka(this.name)) throw invalidOption('name', `is ${this.name}: only Kafka clients can join this group`)
  }

  #deadLetterSender({ id }: LogEntry): LogMemberOptions['sendToDeadLetters'] {
    return (partition, { batch, at, offset, error }, reason, attempts) => {
      const delivery = { feed: logTopicOf(id, partition) as string as FeedId, index: offset }
      const cause = { topic: this.log, isLog: true, group: this.name, reason, attempts, error }
      const send = (letter: RecordInput) =>
        this.#parts.logs.groups.dead.sendDeadLetter(this.#settings.deadLetter, letter)
      return moveToDeadLetters({ delivery, batch, at }, { send, ...cause })
    }
  }

  async #readRegister(topic: TopicName, name: string) {
    return (await this.#parts.logs.setRegister(topic, { name, value: nothing })).register
  }

  async #startIn(topic: TopicName, partition: number, position: StartPosition): Promise<Start> {
    if (position instanceof Date) return { time: position.getTime() }
    if (typeof position === 'number') return { offset: position }
    if (position === 'earliest') return { offset: 0 }
    const view = await this.#parts.logs.view(topic)
    if (view !== undefined) return { offset: view.end }
    const message = `cannot find the end of partition ${partition} of log ${this.log}, because the partition has no reachable leader: try again when a majority of its voters is running`
    throw new GrapevineError('NoMajority', message, { log: this.log, partition, missing: [] })
  }

  async #move(topic: TopicName, partition: number, to: StartPosition): Promise<void> {
    const progress = await this.#progressFrom(topic, partition, to)
    await this.#change(topic, this.#register, (version) => {
      progress.seek = version || undefined
      return progress.encode(version, undefined)
    })
  }

  /**
   * Creates the initial progress for a group that starts at `position`. The progress marks all previously redriven dead
   * letters as finished, so that the group does not receive them.
   */
  async #progressFrom(topic: TopicName, partition: number, position: StartPosition): Promise<Progress> {
    const [start, { last }] = await Promise.all([this.#startIn(topic, partition, position), this.#redriveList(topic)])
    return new Progress(start, undefined, new Redriven({ taken: last, open: [] }))
  }

  async #redriveList(topic: TopicName): Promise<RedriveList> {
    return decodeRedriveList(await this.#readRegister(topic, `${redrivenPrefix}${this.name}`))
  }

  /**
   * Overwrites a register of the partition, whatever its current value is. Registers support only compare-and-set, so
   * this method retries until the write succeeds.
   */
  async #change(topic: TopicName, name: string, valueFor: (version: number) => Uint8Array): Promise<void> {
    let register = await this.#readRegister(topic, name)
    for (;;) {
      const expect = register?.version ?? 0
      const value = valueFor(expect)
      if (value.length === 0 && register === undefined) return
      const answer = await this.#parts.logs.setRegister(topic, { name, expect, value, isNews: true })
      if (answer.isSet) return
      register = answer.register
    }
  }
}
