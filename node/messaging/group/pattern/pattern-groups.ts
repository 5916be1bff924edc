/**
 * Implements consumer groups on wildcard patterns. Such a group consists of one group of the same name on each matching
 * topic, including topics that are created later. The start position is stored once for all of these topics.
 */

import type { TopicName } from '../../../base/types/common.ts'
import type { Group, GroupOptions } from '../../../base/types/group.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { Codec } from '../../topic/codec.ts'
import { patternIn, type TopicPattern } from '../../topic/pattern.ts'
import type { Groups } from '../groups.ts'
import { checkGroupOptions } from '../settings.ts'
import { PatternGroup } from './group.ts'
import { PatternMember } from './member.ts'

export class PatternGroups {
  readonly #groups: Groups
  readonly #members = new Map<string, PatternMember>()

  constructor(groups: Groups) {
    this.#groups = groups
  }

  /** Returns the group `name` on the wildcard pattern `topic`. Throws `InvalidOption` or `InvalidTopic`. */
  group(topic: TopicName, name: string, options: GroupOptions, codec: Codec): Group<unknown> {
    const pattern = patternIn(topic) as TopicPattern
    const checked = checkGroupOptions(topic, name, options)
    const create = (): PatternMember => new PatternMember(this.#groups, { pattern, name, options })
    const member = getOrAdd(this.#members, `${topic}/${name}`, create)
    return new PatternGroup(this.#groups, member, { topic, name, checked, codec })
  }

  onDeleted(topic: TopicName): void {
    for (const member of this.#members.values()) member.onDeleted(topic)
  }

  /** Ends the consumers of all groups on patterns. The peer drains the groups on their topics separately. */
  end(): void {
    for (const member of this.#members.values()) member.end()
  }

  async close(): Promise<void> {
    await Promise.all([...this.#members.values()].map((member) => member.close()))
  }
}
