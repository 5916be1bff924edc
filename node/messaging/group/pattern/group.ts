/** The public `Group` object for a topic pattern, such as `orders.*`. The group consumes every matching topic. */

import type {
  ConsumeOptions,
  Group,
  GroupEvent,
  GroupMember,
  GroupPosition,
  GroupRecord,
  GroupStatus,
  Message,
  TopicName,
} from '../../../base/types.ts'
import type { Codec } from '../../topic/codec.ts'
import { checkPosition } from '../settings.ts'
import type { PatternMember } from './member.ts'

/** The default number of dead letters to list, the same as for a group on a single topic. */
const deadLettersMax = 100

export class PatternGroup<T> implements Group<T> {
  readonly topic: TopicName
  readonly name: string
  readonly #member: PatternMember
  readonly #codec: Codec

  constructor(member: PatternMember, codec: Codec) {
    this.topic = member.topic
    this.name = member.name
    this.#member = member
    this.#codec = codec
  }

  consume(options: ConsumeOptions = {}): AsyncIterable<GroupRecord<T>> {
    return this.#member.consume<T>(this.#codec, options)
  }

  /**
   * Combines the status of the groups on all matching topics. `slots` has all slots of the first topic, then all slots
   * of the second, and so on.
   */
  async status(): Promise<GroupStatus> {
    const members = await this.#member.open()
    const all = await Promise.all(members.map((member) => member.status()))
    return {
      topic: this.topic,
      name: this.name,
      settings: this.#member.settings,
      members: sumUp(all.flatMap((status) => status.members)),
      slots: all.flatMap(({ slots }) => slots),
      lag: all.reduce((sum, { lag }) => sum + lag, 0),
      deliveredTwice: all.flatMap(({ deliveredTwice }) => deliveredTwice),
    }
  }

  async seek(to: GroupPosition): Promise<void> {
    const position = checkPosition(to)
    const members = await this.#member.open()
    await Promise.all(members.map((member) => member.seek(position)))
  }

  events(): AsyncIterable<GroupEvent> {
    return this.#member.listen()
  }

  /** Returns the dead letters of all matching topics, oldest first. */
  async deadLetters(options: { max?: number } = {}): Promise<Message<T>[]> {
    const all = await this.#member.deadLetters()
    const found = await Promise.all(all.map((dead) => dead.browse(this.#codec, options)))
    const letters = found.flat() as Message<T>[]
    return letters.sort((a, b) => a.time - b.time).slice(0, options.max ?? deadLettersMax)
  }

  async redrive({
    max = Number.POSITIVE_INFINITY,
    ids,
  }: {
    max?: number
    ids?: readonly string[] | undefined
  } = {}): Promise<number> {
    let moved = 0
    for (const dead of await this.#member.deadLetters())
      if (moved < max)
        moved += await dead.redrive(max === Number.POSITIVE_INFINITY ? { ids } : { max: max - moved, ids })
    return moved
  }

  delete(): Promise<void> {
    return this.#member.delete()
  }

  drain(): Promise<void> {
    return this.#member.drain()
  }
}

/** Merges the entries that one peer has for different topics into a single entry, and adds up their slots. */
function sumUp(members: readonly GroupMember[]): GroupMember[] {
  const all = new Map<string, GroupMember>()
  for (const { peer, slots, silentMs } of members) {
    const known = all.get(peer) ?? { peer, slots: 0, silentMs }
    all.set(peer, { peer, slots: known.slots + slots, silentMs: Math.min(known.silentMs, silentMs) })
  }
  return [...all.values()]
}
