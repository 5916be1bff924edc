/**
 * Determines whether a queue's topic has readers other than the queue, and announces this peer's subscriptions to other
 * peers. See docs/internals/queues.md, "Freeing the disk".
 */
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { passingKindOf, passingTopicOf, readableTopicMax } from '../../../base/wire/topic.ts'
import { controlOf, controlPrefix, placeOf } from '../control-topic.ts'
import type { GroupState } from '../journal/group-state.ts'
import { encodeMessage } from '../journal/message.ts'
import type { MemberParts } from '../member.ts'
import { queueGroup } from '../settings.ts'

/**
 * An index of the control topics that this peer knows. It maps a topic to the control topics of that topic's groups.
 */
export class KnownControls {
  readonly #known: ReadonlySet<TopicName>
  readonly #queues = new Set<TopicName>()
  readonly #groups = new Map<TopicName, TopicName[]>()
  /**
   * The control topics whose names are hashes. A hash is used if the usual name would be too long. We cannot tell from
   * a hash which topic the group reads, so it may be any topic with a long name.
   */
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

  /**
   * Finds the consumer groups and named subscriptions that also read a queue's topic. Returns the internal topics in
   * which they store their progress.
   */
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

/**
 * A subscription can read the topic in which a queue stores its messages. If the subscription has no name, other peers
 * cannot see that it exists. This class therefore announces such subscriptions on the queue's control topic.
 */
export class OpenSubscriptions {
  readonly #parts: MemberParts
  /** For each queue whose topic has a subscription on this peer, the number of sweeps since the last announcement. */
  readonly #sweepsSinceAnnounced = new Map<TopicName, number>()

  constructor(parts: MemberParts) {
    this.#parts = parts
  }

  /**
   * Tells other peers which queues have a subscription on this peer. `queues` lists the topics of those queues. Call
   * this in each sweep, so that announcements are renewed, and are withdrawn when a subscription ends.
   */
  announce(queues: ReadonlySet<TopicName>): void {
    for (const topic of this.#sweepsSinceAnnounced.keys()) if (!queues.has(topic)) this.#write(topic, false)
    for (const topic of queues) {
      const sweeps = this.#sweepsSinceAnnounced.get(topic) ?? renewalSweeps
      if (sweeps >= renewalSweeps) this.#write(topic, true)
      else this.#sweepsSinceAnnounced.set(topic, sweeps + 1)
    }
  }

  /** Whether another peer has an open subscription, according to the queue's control topic. */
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
    if (isOpen) this.#sweepsSinceAnnounced.set(topic, 0)
    else this.#sweepsSinceAnnounced.delete(topic)
    // Skip the announcement in two cases:
    // - The queue is deleted. Writing to its control topic would create the queue again.
    // - The control topic is already large. It shrinks only after a member writes a snapshot, and the queue's group may
    //   have no members.
    if (registry.isDeleted(control) || (placement.openedLog(control)?.bytes ?? 0) > limits.groupNoticeBytesMax / 2)
      return
    const value = encodeMessage({ type: 'subscribed', isOpen })
    topics.append(control, { value }, { confirm: 0, timeoutMs: limits.groupConfirmMs }).catch((error) => {
      this.#parts.clock.tasks.report('announce a subscription', error, operatingErrors)
      if (isOpen) this.#sweepsSinceAnnounced.delete(topic)
    })
  }
}
