/** The public `Group` object for a topic pattern, such as `orders.*`. The group consumes every matching topic. */

import { isError } from '../../../base/errors.ts'
import type { TopicName } from '../../../base/types/common.ts'
import type {
  ConsumeOptions,
  Group,
  GroupEvent,
  GroupPosition,
  GroupSettings,
  GroupStatus,
} from '../../../base/types/group.ts'
import type { Handler, Worker, WorkOptions } from '../../../base/types/job.ts'
import type { Message } from '../../../base/types/topic.ts'
import { RunningWorker } from '../../job/worker.ts'
import { QueueEvents } from '../../lending/client/events.ts'
import { noRules, settingsOf } from '../../lending/rules.ts'
import { browseMax } from '../../queue/queue.ts'
import { changedRules } from '../../queue/rules-change.ts'
import type { RedriveOptions } from '../../queue/settings.ts'
import { checkMax } from '../../queue/settings.ts'
import type { GroupParts } from '../group.ts'
import { PublicGroup } from '../group.ts'
import type { Groups } from '../groups.ts'
import { checkPosition } from '../settings.ts'
import { PatternConsumer } from './consumer.ts'
import type { PatternMember } from './member.ts'

export class PatternGroup<T> implements Group<T> {
  readonly topic: TopicName
  readonly name: string
  readonly #groups: Groups
  readonly #member: PatternMember
  readonly #parts: GroupParts

  constructor(groups: Groups, member: PatternMember, parts: GroupParts) {
    this.topic = parts.topic
    this.name = parts.name
    this.#groups = groups
    this.#member = member
    this.#parts = parts
  }

  work(handler: Handler<T>, options?: WorkOptions): Worker {
    return new RunningWorker(this, this.#groups.options.queues.logs.steady, handler, options)
  }

  consume(options: ConsumeOptions = {}): PatternConsumer<T> {
    const member = this.#member
    const { queues, clock } = this.#groups.options
    const seat = { id: queues.logs.nextSeat() }
    let stopWatching: (() => void) | undefined
    const onEnd = (): void => {
      stopWatching?.()
      member.consumers.delete(consumer)
    }
    const consumer: PatternConsumer<T> = new PatternConsumer<T>(
      { codec: this.#parts.codec, seat, clock, onEnd },
      options,
    )
    consumer.endOn(options.signal)
    if (consumer.isOver) return consumer
    member.consumers.add(consumer)
    stopWatching = member.watch((topic) => consumer.join(() => this.#groupOn(topic).open()))
    member.topics().catch((error) => consumer.fail(error))
    return consumer
  }

  /** Adds up the groups on all matching topics. */
  async status(): Promise<GroupStatus> {
    const all = await this.#each((group) => group.status())
    const sum = (name: 'lag' | 'inFlight' | 'delayed' | 'redelivered' | 'skipped'): number =>
      all.reduce((total, status) => total + status[name], 0)
    const members = Map.groupBy(
      all.flatMap((status) => status.members),
      ({ peer }) => peer,
    )
    return {
      topic: this.topic,
      name: this.name,
      settings: this.#settings(all[0]?.settings),
      members: Array.from(members, ([peer, same]) => ({
        peer,
        inFlight: same.reduce((total, { inFlight }) => total + inFlight, 0),
        silentMs: Math.min(...same.map(({ silentMs }) => silentMs)),
      })),
      lag: sum('lag'),
      inFlight: sum('inFlight'),
      delayed: sum('delayed'),
      redelivered: sum('redelivered'),
      skipped: sum('skipped'),
    }
  }

  async seek(to: GroupPosition): Promise<void> {
    const position = checkPosition(to)
    await this.#each((group) => group.seek(position))
  }

  events(): AsyncIterable<GroupEvent> {
    const events = new QueueEvents()
    const follow = (topic: TopicName): void => {
      const following = events.follow(this.#groupOn(topic).open(), { topic })
      following.catch((error) => (isError(error, 'TopicDeleted') ? undefined : events.onFailed(error)))
    }
    events.onEnded = this.#member.watch(follow)
    this.#member.topics().catch((error) => events.onFailed(error))
    return events
  }

  /** Returns the dead letters of all matching topics, oldest first. */
  async deadLetters(options: { max?: number } = {}): Promise<Message<T>[]> {
    const max = checkMax('browse', options, browseMax)
    const found = await this.#each((group) => group.deadLetters({ max }))
    return found
      .flat()
      .sort((a, b) => a.time - b.time)
      .slice(0, max)
  }

  async redrive(options: RedriveOptions = {}): Promise<number> {
    const max = checkMax('redrive', options, Number.POSITIVE_INFINITY)
    let moved = 0
    for (const topic of await this.#member.topics())
      if (moved < max) moved += await this.#groupOn(topic).redrive({ max: max - moved, ids: options.ids })
    return moved
  }

  async delete(): Promise<void> {
    await this.#each((group) => group.delete())
  }

  async drain(): Promise<void> {
    this.#member.end()
    await this.#each((group) => group.drain())
  }

  #groupOn(topic: TopicName): PublicGroup<T> {
    const checked = { ...this.#parts.checked, from: this.#member.fromOf(topic) }
    return new PublicGroup<T>(this.#groups, { ...this.#parts, topic, checked })
  }

  async #each<R>(act: (group: PublicGroup<T>) => Promise<R>): Promise<R[]> {
    return Promise.all((await this.#member.topics()).map((topic) => act(this.#groupOn(topic))))
  }

  /** Each topic has its own dead-letter topic, unless the options name one. */
  #settings(found: GroupSettings | undefined): GroupSettings {
    const { type = 'shared', where, asked } = this.#parts.checked
    const group = { topic: this.topic, name: this.name, type, where }
    const given = settingsOf({ name: this.topic, group }, () => changedRules(noRules, asked))
    return { ...given, ...found, deadLetter: asked.deadLetter ?? `${this.topic}.dead` }
  }
}
