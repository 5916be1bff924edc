/** The state that the steps of a peer's start-up share, and the modules that those steps create. */

import { GrapevineError } from '../../base/errors.ts'
import type { PeerEvents } from '../../base/peer-events.ts'
import type { Ports, Timers } from '../../base/ports.ts'
import type { ClusterSecret, MeshPeer, Namespaces, Peer, Tenants } from '../../base/types.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import type { Application } from '../../broker/application.ts'
import type { Broker } from '../../broker/broker.ts'
import type { SubjectLogs } from '../../broker/forward/subject-logs.ts'
import type { Links } from '../../broker/link/links.ts'
import type { Scheduler } from '../../broker/schedules.ts'
import type { MeshSchemas } from '../../broker/schemas.ts'
import type { UnmetOptions } from '../../broker/unmet-options.ts'
import type { StateDamage } from '../../cluster/backup/damage.ts'
import type { PinningDisk } from '../../cluster/backup/pins.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Joining } from '../../cluster/members/joining.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { Pair } from '../../cluster/members/pair.ts'
import type { SecondDisk } from '../../cluster/members/second-disk.ts'
import type { RegistryExchange } from '../../cluster/registry/exchange.ts'
import type { QueueRegistry } from '../../cluster/registry/queues.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { View } from '../../cluster/registry/view.ts'
import type { Gate } from '../../cluster/secret/gate.ts'
import type { Commits } from '../../messaging/commit/commits.ts'
import type { Groups } from '../../messaging/group/groups.ts'
import type { PatternGroups } from '../../messaging/group/pattern/pattern-groups.ts'
import type { Logs } from '../../messaging/log-api/logs.ts'
import type { Pushes } from '../../messaging/push/pushes.ts'
import type { HeldSends } from '../../messaging/queue/held-sends.ts'
import type { Policies } from '../../messaging/queue/policies.ts'
import type { Queues } from '../../messaging/queue/queues.ts'
import type { Absences } from '../../messaging/queue/temporary/absences.ts'
import type { TemporaryQueues } from '../../messaging/queue/temporary/queues.ts'
import type { Requests } from '../../messaging/request/requests.ts'
import type { Routing } from '../../messaging/routing/routing.ts'
import type { Subjects } from '../../messaging/subject/subjects.ts'
import type { ReplicaPlacement } from '../../messaging/topic/placement.ts'
import type { Topics } from '../../messaging/topic/topics.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Discovery, Separation } from '../../network/host/discovery.ts'
import type { Host } from '../../network/host/host.ts'
import type { RoundTrips } from '../../network/host/round-trips.ts'
import type { advertiseRetention } from '../../network/presence/advertised-retention.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { HybridClock } from '../../storage/feed/hlc.ts'
import type { Store } from '../../storage/store/store.ts'
import type { Import } from '../../upgrade/import.ts'
import type { Membership } from '../mesh/membership.ts'
import type { Mesh } from '../mesh/mesh.ts'
import type { CheckedOptions } from '../options.ts'

export interface PeerParts {
  options: CheckedOptions
  ports: Ports<Timers>
  /** Returns the mechanisms that find peers in addition to the addresses in `join`. */
  discovery(host: Host, mesh: string, separation?: Separation): readonly Discovery[]
  /** Called with the founding secret that an invite has led to. Rejects if the peer may not join that cluster. */
  onInvited?(mesh: string): Promise<void>
}

export interface Assembly extends PeerParts {
  ports: Ports
  readonly events: PeerEvents
  readonly disk: PinningDisk
  /** The methods of the whole peer that a module may call. */
  readonly peer: Pick<Peer, 'drain' | 'close'> & { about(): Promise<MeshPeer> }
  /** Registers a cleanup step. The peer runs the steps in reverse order when it closes, even after a failed start. */
  onClose(undo: () => unknown): void
  /** The peer's modules. Undefined until all of them have been created. */
  modules: Modules | undefined
  /** Set earlier than `modules`, because `Members` must receive the registry entries that arrive during start-up. */
  members: Members | undefined
  discoveries: readonly Discovery[]
}

export interface NetworkModules {
  store: Store
  damage: StateDamage
  key: SigningKey
  hybrid: HybridClock
  /** The time since which the peer's retention limits have not been relaxed, in ms since 1970. */
  retainsSince: Awaited<ReturnType<typeof advertiseRetention>>['since']
  host: Host
  /** Undefined if the cluster has no secret. */
  gate: Gate | undefined
  presence: Presence
  absences: Absences
  entries: Registry
  exchange: RegistryExchange
  view: View
  secondDisk: SecondDisk
  pair: Pair
  registry: TopicRegistry
  queueRegistry: QueueRegistry
  calls: Calls
  joining: Joining
  members: Members
  claims: Claims
  roundTrips: RoundTrips
  friends: Friends
  sync: Sync
}

export interface MessagingModules {
  placement: ReplicaPlacement
  topics: Topics
  groups: Groups
  patternGroups: PatternGroups
  routing: Routing
  policies: Policies
  temporary: TemporaryQueues
  queues: Queues
  importer: Import
  heldSends: HeldSends
  unmet: UnmetOptions
  requests: Requests
  logs: Logs
  subjects: Subjects
  schemas: MeshSchemas
  commits: Commits
}

export interface Modules extends NetworkModules, MessagingModules {
  mesh: Mesh
  membership: Membership
  broker: Broker
  scheduler: Scheduler
  pushes: Pushes
  application: Application
  namespaces: Namespaces
  tenants: Tenants
  secret: ClusterSecret
  subjectLogs: SubjectLogs
  links: Links
}

export function modulesOf({ modules }: Assembly): Modules {
  if (modules === undefined) throw new GrapevineError('PeerClosed', 'the peer has not started', {})
  return modules
}
