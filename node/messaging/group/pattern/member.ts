/**
 * This peer's membership in a consumer group on a wildcard pattern. Finds the matching topics, and opens a group of the
 * same name on each topic.
 */
import { closedError } from '../../../base/errors.ts'
import { EventStream } from '../../../base/events.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type {
  ConsumeOptions,
  GroupEvent,
  GroupOptions,
  GroupPosition,
  GroupSettings,
  TopicName,
} from '../../../base/types.ts'
import type { Codec } from '../../topic/codec.ts'
import type { TopicPattern } from '../../topic/pattern.ts'
import type { PatternStart } from '../../topic/pattern-start.ts'
import type { DeadLetters, Member } from '../member.ts'
import { type CheckedGroupOptions, checkGroupOptions } from '../settings.ts'
import { PatternConsumer } from './consumer.ts'
import type { PatternGroupsParts } from './pattern-groups.ts'

export interface PatternMemberOptions {
  pattern: TopicPattern
  name: string
  options: GroupOptions
  checked: CheckedGroupOptions
  onFailed(): void
}

const deadLevel = '.dead'

export class PatternMember {
  readonly topic: TopicName
  readonly name: string
  readonly events = new EventStream<GroupEvent>()
  readonly #parts: PatternGroupsParts
  readonly #options: PatternMemberOptions
  readonly #members = new Map<TopicName, Member>()
  readonly #consumers = new Set<Pick<PatternConsumer<unknown>, 'join' | 'fail' | 'end'>>()
  readonly #ended = Promise.withResolvers<void>()
  #begun: PatternStart | undefined
  #opening: Promise<void> | undefined
  #stopWatching: (() => void) | undefined
  #isListened = false
  #failure: { error: unknown } | undefined

  constructor(parts: PatternGroupsParts, options: PatternMemberOptions) {
    this.#parts = parts
    this.#options = options
    this.topic = options.pattern.name
    this.name = options.name
    this.events.forget()
  }

  get settings(): GroupSettings {
    return this.#options.checked.settings
  }

  consume<T>(codec: Codec, options: ConsumeOptions): PatternConsumer<T> {
    const consumer = new PatternConsumer<T>({ codec, clock: this.#parts.clock }, options, (error) => {
      this.#consumers.delete(consumer)
      if (error !== undefined) this.#giveUp(error)
    })
    consumer.endOn(options.signal)
    if (consumer.isOver) return consumer
    this.#consumers.add(consumer)
    for (const member of this.#openMembers()) consumer.join(member)
    this.open().catch((error) => consumer.fail(error))
    return consumer
  }

  /**
   * Opens the group on each matching topic that is known so far. Resolves with this peer's members of those groups.
   * Rejects with `GroupConflict` or `PeerClosed`.
   */
  async open(): Promise<Member[]> {
    this.#opening ??= this.#start()
    await this.#opening
    if (this.#failure !== undefined) throw this.#failure.error
    return this.#openMembers()
  }

  /**
   * Opens the group on each matching topic, and resolves with the dead letters of those groups. A group is left out if
   * its dead-letter topic does not exist.
   */
  async deadLetters(): Promise<DeadLetters[]> {
    const { placement, deadLettersOf } = this.#parts
    const members = await this.open()
    const known = placement.known()
    return members
      .filter(({ options }) => known.has(options.settings.deadLetter as TopicName))
      .map((member) => deadLettersOf(member))
  }

  async delete(): Promise<void> {
    const members = await this.open()
    await Promise.all(members.map(({ options }) => this.#parts.groups.delete(options.topic, this.name)))
  }

  listen(): AsyncIterable<GroupEvent> {
    if (!this.#isListened)
      for (const member of this.#members.values())
        this.#passOnEvents(member).catch(this.#parts.clock.tasks.reporting('pass on events'))
    this.#isListened = true
    this.open().catch(this.#parts.clock.tasks.reporting('open a group', operatingErrors))
    return this.events.listen()
  }

  async drain(): Promise<void> {
    this.end()
    await Promise.all(this.#openMembers().map((member) => member.drain()))
  }

  end(): void {
    for (const consumer of [...this.#consumers]) consumer.end()
  }

  async close(): Promise<void> {
    this.#failure ??= { error: closedError() }
    this.end()
    this.#stopWatching?.()
    this.#ended.resolve()
    this.events.close()
    await this.#begun?.close()
  }

  #openMembers(): Member[] {
    return [...this.#members.values()].filter(({ isClosed }) => !isClosed)
  }

  async #start(): Promise<void> {
    const { topics } = this.#parts
    const { pattern, name, options } = this.#options
    const { from = 'latest' } = options
    const start = topics.patterns.groupStart(pattern, name, from)
    this.#begun = start
    let isLate = false
    this.#stopWatching = topics.patterns.watch.watch((topic) => {
      const wasKnown = !isLate
      if (this.#isRead(topic)) this.#join(topic, async () => (await start.position(!wasKnown)) ?? from)
    })
    isLate = true
    await start.open(this.#ended.promise)
  }

  /**
   * Whether the group consumes the topic. The group's own dead-letter topics are excluded, because dead letters would
   * otherwise circulate for ever.
   */
  #isRead(topic: TopicName): boolean {
    const { pattern, options } = this.#options
    if (this.#failure !== undefined || !pattern.matches(topic) || topic === options.deadLetter) return false
    if (!topic.endsWith(deadLevel)) return true
    return pattern.name.endsWith(deadLevel) && !pattern.matches(topic.slice(0, -deadLevel.length) as TopicName)
  }

  #join(topic: TopicName, from: () => Promise<GroupPosition>): void {
    // Do nothing if we already have an open member for this topic. A closed member belongs to a topic that was deleted,
    // and is replaced below.
    if (this.#members.get(topic)?.isClosed === false) return
    const { name, options } = this.#options
    try {
      const member = this.#parts.groups.member(topic, name, { ...checkGroupOptions(topic, name, options), from })
      this.#members.set(topic, member)
      member.onGone(() => this.#members.delete(topic))
      if (this.#isListened) this.#passOnEvents(member).catch(this.#parts.clock.tasks.reporting('pass on events'))
      for (const consumer of this.#consumers) consumer.join(member)
    } catch (error) {
      this.#giveUp(error)
    }
  }

  /**
   * Stops consuming all topics of the pattern, and passes `error` to the consumers. Called when the group fails on any
   * one topic. The application may then open the group again, for example with other settings.
   */
  #giveUp(error: unknown): void {
    if (this.#failure !== undefined) return
    this.#failure = { error }
    this.#options.onFailed()
    for (const consumer of [...this.#consumers]) consumer.fail(error)
    this.close().catch(this.#parts.clock.tasks.reporting('close a group', operatingErrors))
  }

  async #passOnEvents(member: Member): Promise<void> {
    const { topic } = member.options
    for await (const event of member.events.listen()) this.events.emit({ ...event, topic })
  }
}
