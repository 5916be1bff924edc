/** Follows the topics that match a pattern, and has a group of the same name for each of them. */

import type { TopicName } from '../../../base/types/common.ts'
import type { GroupOptions } from '../../../base/types/group.ts'
import type { TopicPattern } from '../../topic/pattern.ts'
import type { PatternStart } from '../../topic/pattern-start.ts'
import type { Groups } from '../groups.ts'
import type { CheckedGroupOptions } from '../settings.ts'
import type { PatternConsumer } from './consumer.ts'

export interface PatternMemberOptions {
  pattern: TopicPattern
  name: string
  options: GroupOptions
}

const deadLevel = '.dead'

export class PatternMember {
  readonly #groups: Groups
  readonly #options: PatternMemberOptions
  readonly #members = new Map<TopicName, CheckedGroupOptions['from']>()
  readonly #watchers = new Set<(topic: TopicName) => void>()
  readonly #ended = Promise.withResolvers<void>()
  readonly consumers = new Set<Pick<PatternConsumer<unknown>, 'end'>>()
  #begun: PatternStart | undefined
  #opening: Promise<void> | undefined
  #stopWatching: (() => void) | undefined

  constructor(groups: Groups, options: PatternMemberOptions) {
    this.#groups = groups
    this.#options = options
  }

  /** Resolves with the matching topics that are known so far. */
  async topics(): Promise<TopicName[]> {
    this.#opening ??= this.#start()
    await this.#opening
    return [...this.#members.keys()]
  }

  /** Calls `act` for each matching topic, now and later. Returns a function that stops this. */
  watch(act: (topic: TopicName) => void): () => void {
    for (const topic of this.#members.keys()) act(topic)
    this.#watchers.add(act)
    return () => this.#watchers.delete(act)
  }

  /** Returns where a new group on one of the topics starts. */
  fromOf(topic: TopicName): CheckedGroupOptions['from'] {
    return this.#members.get(topic) ?? 'latest'
  }

  onDeleted(topic: TopicName): void {
    this.#members.delete(topic)
  }

  end(): void {
    for (const consumer of [...this.consumers]) consumer.end()
  }

  async close(): Promise<void> {
    this.end()
    this.#stopWatching?.()
    this.#ended.resolve()
    await this.#begun?.close()
  }

  async #start(): Promise<void> {
    const { topics } = this.#groups.options
    const { pattern, name, options } = this.#options
    const { from = 'latest' } = options
    const start = topics.patterns.groupStart(pattern, name, from)
    this.#begun = start
    let isLate = false
    this.#stopWatching = topics.patterns.watch.watch((topic) => {
      const wasKnown = !isLate
      if (this.#members.has(topic) || !this.#isRead(topic)) return
      this.#members.set(topic, async () => (await start.position(!wasKnown)) ?? from)
      for (const act of this.#watchers) act(topic)
    })
    isLate = true
    await start.open(this.#ended.promise)
  }

  /** The group's own dead-letter topics are excluded, because dead letters would otherwise circulate for ever. */
  #isRead(topic: TopicName): boolean {
    const { pattern, options } = this.#options
    if (!pattern.matches(topic) || topic === options.deadLetter) return false
    if (!topic.endsWith(deadLevel)) return true
    return pattern.name.endsWith(deadLevel) && !pattern.matches(topic.slice(0, -deadLevel.length) as TopicName)
  }
}
