/** The modules of a peer that subjects use, and the names of the topics in which subjects are stored. */

import type { Clock, Random } from '../../base/ports.ts'
import type { Headers, PeerId, TopicName } from '../../base/types.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { SecondDisk } from '../../cluster/members/second-disk.ts'
import type { Registry, RegistrySync } from '../../cluster/registry/registry.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { View } from '../../cluster/registry/view.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import type { NameRace } from '../queue/name-race.ts'
import type { Absences } from '../queue/temporary/absences.ts'
import { printOf } from '../routing/entries.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { OnLimit } from '../topic/stall-alerts.ts'
import type { Topics } from '../topic/topics.ts'
import type { SubjectAddress } from './address.ts'

export interface Publication {
  readonly subject: SubjectAddress
  readonly headers: Headers
  readonly expiresMs?: number | undefined
  readonly dedupId?: string | undefined
}

export interface SubjectParts extends RegistrySync {
  view: View
  readonly me: PeerId
  readonly clock: Clock
  readonly random: Random
  readonly hybrid: HybridClock
  readonly entries: Registry
  readonly registry: TopicRegistry
  readonly placement: ReplicaPlacement
  readonly topics: Topics
  readonly sync: Sync
  readonly presence: Presence
  readonly absences: Absences
  readonly members: Members
  readonly secondDisk: SecondDisk
  readonly calls: Calls
  readonly race: NameRace
  /** The memory that an in-memory peer may use for records. Undefined for a peer with a disk. */
  readonly bytesMax: number | undefined
  readonly onLimit: OnLimit
  /** Publishes a message, and resolves when it is confirmed. A callback, because the broker is built on this module. */
  publish(namespace: string, publication: Publication, body: Uint8Array): Promise<void>
  /** Whether the user's account is known, and lacks the permission to publish to the subject. */
  isForbidden(user: string, namespace: string, subject: string): boolean
  deleteQueue(queue: TopicName): Promise<void>
}

/** The three topics of a namespace. Their names end in the namespace's id. */
export const topicPrefixes = { messages: '$subjects.', retained: '$retained.', sessions: '$sessions.' } as const

export function spaceIdOf(namespace: string): string {
  return printOf(namespace)
}

export function topicOf(kind: keyof typeof topicPrefixes, spaceId: string): TopicName {
  return `${topicPrefixes[kind]}${spaceId}` as TopicName
}
