import type { Clock, Random } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { SecondDisk } from '../../cluster/members/second-disk.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Host } from '../../network/host/host.ts'
import type { RoundTrips } from '../../network/host/round-trips.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import type { Store } from '../../storage/store/store.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { Topics } from '../topic/topics.ts'

export interface LogsOptions {
  host: Host
  key: SigningKey
  store: Store
  isMemory: boolean
  /** The interval between disk syncs. If it is above 0, a power failure can lose acknowledged batches. */
  syncEveryMs: number
  registry: Registry
  topicRegistry: TopicRegistry
  placement: ReplicaPlacement
  topics: Topics
  sync: Sync
  presence: Presence
  members: Members
  secondDisk: SecondDisk
  claims: Claims
  calls: Calls
  friends: Pick<Friends, 'reach' | 'keep' | 'isUnreachable'>
  roundTrips: RoundTrips
  hybrid: HybridClock
  clock: Clock
  random: Random
  /** Sends a registry entry to the friends (directly connected peers), and resolves when they have it. */
  tell(entry: Entry): Promise<void>
  /** Resolves when this peer has learned about the logs that its directly connected peers know. */
  registryFetched(): Promise<void>
  /** Returns the friends whose registries this peer is still fetching after start-up. */
  awaited(): readonly PeerId[]
  onStorageError(topic: TopicName, error: unknown): void
  onMisbehaved(peer: PeerId, reason: string): void
}
