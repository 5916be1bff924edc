/**
 * Implements consumer groups on wildcard patterns. Such a group consists of one group of the same name on each matching
 * topic, including topics that are created later. The start position is stored once for all of these topics.
 */

import type { Group, GroupOptions, TopicName } from '../../../base/types.ts'
import type { Codec } from '../../topic/codec.ts'
import { patternIn, type TopicPattern } from '../../topic/pattern.ts'
import type { Groups } from '../groups.ts'
import type { MemberParts } from '../member.ts'
import { checkGroupOptions, conflictOf } from '../settings.ts'
import { PatternGroup } from './group.ts'
import { PatternMember } from './member.ts'

export interface PatternGroupsParts extends Pick<MemberParts, 'topics' | 'placement' | 'clock' | 'deadLettersOf'> {
  groups: Pick<Groups, 'member' | 'delete'>
}

export class PatternGroups {
  readonly #parts: PatternGroupsParts
  readonly #members = new Map<string, PatternMember>()

  constructor(parts: PatternGroupsParts) {
    this.#parts = parts
  }

  /**
   * Returns the group `name` on the wildcard pattern `topic`. Throws `InvalidOption`, `InvalidTopic` or
   * `GroupConflict`.
   */
  group(topic: TopicName, name: string, options: GroupOptions, codec: Codec): Group<unknown> {
    const pattern = patternIn(topic) as TopicPattern
    const checked = checkGroupOptions(topic, name, options)
    const key = `${topic}/${name}`
    const known = this.#members.get(key)
    const conflict = known && conflictOf({ topic, group: name }, checked.settings, known.settings)
    if (conflict !== undefined) throw conflict
    const onFailed = () => this.#members.delete(key)
    const member = known ?? new PatternMember(this.#parts, { pattern, name, options, checked, onFailed })
    this.#members.set(key, member)
    return new PatternGroup(member, codec)
  }

  /**
   * Ends the consumers of all groups on patterns. Each such group consists of one ordinary group for each matching
   * topic. This method does not drain those ordinary groups, because the peer drains them separately.
   */
  end(): void {
    for (const member of this.#members.values()) member.end()
  }

  async close(): Promise<void> {
    await Promise.all([...this.#members.values()].map((member) => member.close()))
  }
}
