import type { PeerId, TopicName } from '../../base/types.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Registry, RegistrySync } from '../../cluster/registry/registry.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { View } from '../../cluster/registry/view.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Host } from '../../network/host/host.ts'
import type { RoundTrips } from '../../network/host/round-trips.ts'
import type { Store } from '../../storage/store/store.ts'
import type { Topics, TopicsOptions } from '../topic/topics.ts'

export interface LogsOptions
  extends RegistrySync,
    Pick<
      TopicsOptions,
      'key' | 'placement' | 'sync' | 'presence' | 'members' | 'secondDisk' | 'hybrid' | 'clock' | 'random'
    > {
  host: Host
  store: Store
  /** While settings may be missing, their defaults must remove no records. */
  damage: { readonly lacksSettings: boolean }
  isMemory: boolean
  /** The interval between disk syncs. If it is above 0, a power failure can lose acknowledged batches. */
  syncEveryMs: number
  registry: Registry
  view: View
  topicRegistry: TopicRegistry
  topics: Topics
  claims: Claims
  calls: Calls
  friends: Pick<Friends, 'reach' | 'keep' | 'isUnreachable'>
  roundTrips: RoundTrips
  /** Returns the friends whose registries this peer is still fetching after start-up. */
  awaited(): readonly PeerId[]
  onStorageError(topic: TopicName, error: unknown): void
  onMisbehaved(peer: PeerId, reason: string): void
}
