/**
 * Finds out whether anybody besides its queue reads a topic, and tells other peers of subscriptions that are open here.
 * See docs/architecture/delivery.md, "Freeing the disk".
 */
import { limits } from '../../limits.ts'
import type { TopicName } from '../../types.ts'
import { passingKindOf, passingTopicOf } from '../../wire/topic.ts'
import { controlOf, controlPrefix, placeOf, readableTopicMax } from '../control-topic.ts'
import type { GroupState } from '../journal/group-state.ts'
import { encodeMessage } from '../journal/message.ts'
import type { MemberParts } from '../member.ts'
import { queueGroup } from '../settings.ts'

/** The control topics that a peer knows of, by the topics that they belong to. */
export class KnownControls {
  readonly #known: ReadonlySet<TopicName>
  readonly #queues = new Set<TopicName>()
  readonly #groups = new Map<TopicName, TopicName[]>()
  /** Their names are hashes, so they may belong to any topic with a long name. */
  readonly #unreadable = new Set<TopicName>()

  constructor(known: ReadonlySet<TopicName>) {
    this.#known = known
    for (const control of known) {
      const place = placeOf(control)
      if (place?.group === queueGroup) this.#queues.add(place.topic)
      else if (place !== undefined) this.#groups.set(place.topic, [...(this.#groups.get(place.topic) ?? []), control])
      else if (passingKindOf(control) === controlPrefix) this.#unreadable.add(control)
    }
    if (this.#unreadable.size === 0) return
    for (const topic of known)
      if (topic.length > readableTopicMax && this.#unreadable.delete(controlOf(topic, queueGroup)))
        this.#queues.add(topic)
  }

  get queues(): ReadonlySet<TopicName> {
    return this.#queues
  }

  /** The control topics of the other groups on a queue's topic, and of its named subscriptions. */
  othersOf(topic: TopicName): TopicName[] {
    const cursors = passingTopicOf('$cursors.', topic)
    return [
      ...(this.#groups.get(topic) ?? []),
      ...(topic.length > readableTopicMax ? this.#unreadable : []),
      ...(this.#known.has(cursors) ? [cursors] : []),
    ]
  }
}

const renewalSweeps = limits.queueReaderMs / 5 / limits.groupSweepMs

/** A subscription without a name leaves no other trace in the mesh, so its peer writes to the queue's control topic. */
export class OpenSubscriptions {
  readonly #parts: MemberParts
  /** For each queue that is subscribed to here, the sweeps since other peers were told. */
  readonly #told = new Map<TopicName, number>()

  constructor(parts: MemberParts) {
    this.#parts = parts
  }

  /** Call this in each sweep, with the queues whose topics have open subscriptions here. */
  tell(queues: ReadonlySet<TopicName>): void {
    for (const topic of this.#told.keys()) if (!queues.has(topic)) this.#write(topic, false)
    for (const topic of queues) {
      const sweeps = this.#told.get(topic) ?? renewalSweeps
      if (sweeps >= renewalSweeps) this.#write(topic, true)
      else this.#told.set(topic, sweeps + 1)
    }
  }

  /** Whether another peer has an open subscription, by the control log of the queue. */
  isAnyElsewhere({ subscribers }: GroupState): boolean {
    const { me, clock, topics } = this.#parts
    for (const [peer, { time, isOpen }] of subscribers) {
      const behindMs = topics.isHere(peer) ? topics.behindMs(peer) : 0
      if (peer !== me && isOpen && clock.now() - time - behindMs < limits.queueReaderMs) return true
    }
    return false
  }

  #write(topic: TopicName, isOpen: boolean): void {
    const { topics, registry, placement } = this.#parts
    const control = controlOf(topic, queueGroup)
    if (isOpen) this.#told.set(topic, 0)
    else this.#told.delete(topic)
    // A message would create a deleted queue again. Without members, no snapshot lets old messages go.
    if (registry.isDeleted(control) || (placement.openedLog(control)?.bytes ?? 0) > limits.groupNoticeBytesMax / 2)
      return
    const value = encodeMessage({ type: 'subscribed', isOpen })
    topics.append(control, { value }, { confirm: 0, timeoutMs: limits.groupConfirmMs }).catch(() => {
      if (isOpen) this.#told.delete(topic)
    })
  }
}
