/** The modules of a peer that the broker uses. */

import type { PeerEvents } from '../base/peer-events.ts'
import type { Clock, Random } from '../base/ports.ts'
import type { Joining } from '../cluster/members/joining.ts'
import type { SecondDisk } from '../cluster/members/second-disk.ts'
import type { QueueRegistry } from '../cluster/registry/queues.ts'
import type { View } from '../cluster/registry/view.ts'
import type { Commits } from '../messaging/commit/commits.ts'
import type { Groups } from '../messaging/group/groups.ts'
import type { Logs } from '../messaging/log-api/logs.ts'
import type { Pushes } from '../messaging/push/pushes.ts'
import type { HeldSends } from '../messaging/queue/held-sends.ts'
import type { Policies } from '../messaging/queue/policies.ts'
import type { Queues } from '../messaging/queue/queues.ts'
import type { TemporaryQueues } from '../messaging/queue/temporary/queues.ts'
import type { Routing } from '../messaging/routing/routing.ts'
import type { Subjects } from '../messaging/subject/subjects.ts'
import type { ReplicaPlacement } from '../messaging/topic/placement.ts'
import type { Topics } from '../messaging/topic/topics.ts'
import type { Connections } from './connections.ts'
import type { Endpoints } from './endpoints.ts'
import type { SubjectLogs } from './forward/subject-logs.ts'
import type { Inventory } from './inventory.ts'
import type { Links } from './link/links.ts'
import type { Parameters } from './parameters.ts'
import type { Pressure } from './pressure.ts'
import type { MeshSchemas } from './schemas.ts'
import type { Tenancy } from './tenancy.ts'
import type { UnmetOptions } from './unmet-options.ts'
import type { Usage } from './usage.ts'
import type { MeshUsers } from './users.ts'

export interface BrokerParts {
  readonly view: View
  readonly heldSends: HeldSends
  readonly pressure: Pressure
  readonly joining: Pick<Joining, 'refusal'>
  readonly secondDisk: Pick<SecondDisk, 'isMissing'>
  readonly clock: Clock
  readonly random: Random
  readonly topics: Topics
  readonly placement: Pick<ReplicaPlacement, 'known' | 'has'>
  readonly commits: Commits
  readonly logs: Logs
  readonly schemas: MeshSchemas
  readonly endpoints: Endpoints
  readonly groups: Groups
  readonly queues: Queues
  readonly policies: Policies
  readonly pushes: Pushes
  readonly temporary: TemporaryQueues
  readonly routing: Routing
  readonly subjects: Subjects
  readonly connections: Connections
  readonly inventory: Inventory
  readonly parameters: Parameters
  readonly users: MeshUsers
  readonly queueRegistry: QueueRegistry
  readonly events: Pick<PeerEvents, 'watch' | 'report'>
  readonly tenancy: Tenancy
  readonly usage: Usage
  readonly unmet: UnmetOptions
  hasNamespace(name: string): Promise<boolean>
  latestOutageAt(): number
  /** A function, because these modules are built on the broker. */
  forwarding(): { readonly subjectLogs: SubjectLogs; readonly links: Links }
}
