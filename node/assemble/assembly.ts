/** The state that the steps of a peer's start-up share, and the modules (`Rooms`) that those steps create. */

import type { PinningDisk } from '../backup/pins.ts'
import type { Application } from '../broker/application.ts'
import type { Broker } from '../broker/broker.ts'
import type { Scheduler } from '../broker/schedules.ts'
import type { MeshSchemas } from '../broker/schemas.ts'
import type { Claims } from '../claim/claims.ts'
import type { Commits } from '../commit/commits.ts'
import type { HybridClock } from '../feed/hlc.ts'
import type { Friends } from '../friends/friends.ts'
import type { Groups } from '../group/groups.ts'
import type { Pulses } from '../group/membership/pulses.ts'
import type { PatternGroups } from '../group/pattern/pattern-groups.ts'
import type { Discovery } from '../host/discovery.ts'
import type { Host } from '../host/host.ts'
import type { RoundTrips } from '../host/round-trips.ts'
import type { Logs } from '../log/logs.ts'
import type { Calls } from '../members/calls.ts'
import type { Members } from '../members/members.ts'
import type { Membership } from '../mesh/membership.ts'
import type { Mesh } from '../mesh/mesh.ts'
import type { CheckedOptions } from '../options.ts'
import type { PeerEvents } from '../peer-events.ts'
import type { Ports } from '../ports.ts'
import type { advertiseRetention } from '../presence/advertised-retention.ts'
import type { Presence } from '../presence/presence.ts'
import type { EarlySends } from '../queue/early-sends.ts'
import type { Policies } from '../queue/policies.ts'
import type { Queues } from '../queue/queues.ts'
import type { Requests } from '../queue/requests.ts'
import type { Absences } from '../queue/temporary/absences.ts'
import type { TemporaryQueues } from '../queue/temporary/queues.ts'
import type { RegistryExchange } from '../registry/exchange.ts'
import type { QueueRegistry } from '../registry/queues.ts'
import type { Registry } from '../registry/registry.ts'
import type { TopicRegistry } from '../registry/topics.ts'
import type { Routing } from '../routing/routing.ts'
import type { Gate } from '../secret/gate.ts'
import type { Store } from '../store/store.ts'
import type { Subjects } from '../subject/subjects.ts'
import type { Sync } from '../sync/sync.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { Topics } from '../topic/topics.ts'
import type { ClusterSecret, MeshPeer, Namespaces, Peer, Tenants } from '../types.ts'
import type { SigningKey } from '../wire/key.ts'

export interface PeerParts {
  options: CheckedOptions
  ports: Ports
  /** Returns the mechanisms that find peers in addition to the addresses in `join`. */
  discovery(host: Host, mesh: string): readonly Discovery[]
  /** Called with the founding secret that an invite has led to. Rejects if the peer may not join that cluster. */
  onInvited?(mesh: string): Promise<void>
}

export interface Assembly extends PeerParts {
  readonly events: PeerEvents
  readonly disk: PinningDisk
  /** The methods of the whole peer that a module may call. */
  readonly peer: Pick<Peer, 'drain' | 'close'> & { about(): Promise<MeshPeer> }
  /** Registers a cleanup step. The peer runs the steps in reverse order when it closes, even after a failed start. */
  onClose(undo: () => unknown): void
  /** The peer's modules. Undefined until all of them have been created. */
  rooms: Rooms | undefined
  /** Set earlier than `rooms`, because `Members` must receive the registry entries that arrive during start-up. */
  members: Members | undefined
  discoveries: readonly Discovery[]
}

export interface NetworkRooms {
  store: Store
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
  registry: TopicRegistry
  queueRegistry: QueueRegistry
  pulses: Pulses
  calls: Calls
  members: Members
  claims: Claims
  roundTrips: RoundTrips
  friends: Friends
  sync: Sync
}

export interface MessagingRooms {
  placement: ReplicaPlacement
  topics: Topics
  groups: Groups
  patternGroups: PatternGroups
  routing: Routing
  policies: Policies
  temporary: TemporaryQueues
  queues: Queues
  earlySends: EarlySends
  requests: Requests
  logs: Logs
  subjects: Subjects
  schemas: MeshSchemas
  commits: Commits
}

export interface Rooms extends NetworkRooms, MessagingRooms {
  mesh: Mesh
  membership: Membership
  broker: Broker
  scheduler: Scheduler
  application: Application
  namespaces: Namespaces
  tenants: Tenants
  secret: ClusterSecret
}

export function roomsOf({ rooms }: Assembly): Rooms {
  if (rooms === undefined) throw new Error('the peer has not started')
  return rooms
}
