/** The `Group` object that applications use. Each call opens the group, so a call after a deletion creates it again. */

import { awaitedElsewhere } from '../../base/tasks.ts'
import type { Headers, TopicName } from '../../base/types/common.ts'
import type { ConsumeOptions, Group, GroupEvent, GroupPosition, GroupStatus } from '../../base/types/group.ts'
import type { Handler, Worker, WorkOptions } from '../../base/types/job.ts'
import type { Message } from '../../base/types/topic.ts'
import { RunningWorker } from '../job/worker.ts'
import { groupCountCall } from '../lending/calls.ts'
import type { LogConsumer } from '../lending/client/consumer.ts'
import { QueueEvents } from '../lending/client/events.ts'
import type { LogQueue } from '../lending/client/queue.ts'
import { browseMax, type PublicQueue } from '../queue/queue.ts'
import type { Target } from '../queue/redrive.ts'
import { groupTarget, isFrom, redrive } from '../queue/redrive.ts'
import type { RedriveOptions } from '../queue/settings.ts'
import { checkIds, checkMax } from '../queue/settings.ts'
import type { Codec } from '../topic/codec.ts'
import { codecOf } from '../topic/codec.ts'
import type { Groups } from './groups.ts'
import { queueNameOf } from './name.ts'
import type { CheckedGroupOptions } from './settings.ts'
import { checkPosition, notInFuture } from './settings.ts'

export interface GroupParts {
  readonly topic: TopicName
  readonly name: string
  readonly checked: CheckedGroupOptions
  readonly codec: Codec
}

export class PublicGroup<T> implements Group<T> {
  readonly topic: TopicName
  readonly name: string
  readonly #groups: Groups
  readonly #parts: GroupParts

  constructor(groups: Groups, parts: GroupParts) {
    this.topic = parts.topic
    this.name = parts.name
    this.#groups = groups
    this.#parts = parts
  }

  open(): Promise<LogQueue> {
    return this.#groups.open(this.topic, this.name, this.#parts.checked)
  }

  consume(options: ConsumeOptions = {}): LogConsumer<T> {
    const { queues, clock } = this.#groups.options
    const parts = { codec: this.#parts.codec, seat: { id: queues.logs.nextSeat() }, clock, open: () => this.open() }
    return queues.logs.consume<T>(queueNameOf(this.topic, this.name), parts, options)
  }

  work(handler: Handler<T>, options?: WorkOptions): Worker {
    return new RunningWorker(this, this.#groups.options.queues.logs.steady, handler, options)
  }

  async status(): Promise<GroupStatus> {
    const queue = await this.open()
    await queue.settler.done()
    const { isEstimate: _, oldestAt: __, ...counts } = await queue.ask(groupCountCall, {})
    return { topic: this.topic, name: this.name, settings: queue.settings, ...counts }
  }

  async seek(to: GroupPosition): Promise<void> {
    const position = notInFuture(checkPosition(to), this.#groups.options.clock.now())
    const finding = this.#groups.prepareStart(this.topic)(position)
    finding.catch(awaitedElsewhere)
    const queue = await this.open()
    await queue.seek(finding)
  }

  events(): AsyncIterable<GroupEvent> {
    return QueueEvents.of(() => this.open())
  }

  async deadLetters(options: { max?: number } = {}): Promise<Message<T>[]> {
    const max = checkMax('browse', options, browseMax)
    const dead = await this.#openDead()
    return dead?.backend.browse<T>({ codec: this.#parts.codec, max, isWanted: this.#isOurs }) ?? []
  }

  async redrive(options: RedriveOptions = {}): Promise<number> {
    const { topics, queues } = this.#groups.options
    const max = checkMax('redrive', options, Number.POSITIVE_INFINITY)
    const ids = checkIds(options)
    const dead = await this.#openDead()
    const target = groupTarget(topics.own<Uint8Array>(this.topic, codecOf('bytes')), this.name, await this.open())
    const targetOf = (headers: Headers): Target | undefined => (this.#isOurs(headers) ? target : undefined)
    return dead === undefined ? 0 : redrive({ dead, targetOf, original: queues.original }, max, ids)
  }

  delete(): Promise<void> {
    return this.#groups.delete(this.topic, this.name)
  }

  async drain(): Promise<void> {
    await this.#groups.options.queues.logs.drainOne(queueNameOf(this.topic, this.name))
  }

  /** By default, all groups of a topic share one dead-letter queue. */
  readonly #isOurs = (headers: Headers): boolean => isFrom({ name: this.topic, group: this.name }, headers)

  async #openDead(): Promise<PublicQueue<Uint8Array> | undefined> {
    const queue = await this.open()
    // A count waits for the dead letters that the leader is forwarding.
    await queue.counts()
    return this.#groups.options.queues.openIfThere(queue.settings.deadLetter as TopicName)
  }
}
