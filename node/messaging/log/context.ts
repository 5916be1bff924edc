/** The contract of the replicated log, together with the services that its users share. */

import type { TopicName } from '../../base/types.ts'
import type { LogEntry } from './catalog/entries.ts'
import type { Replica, ReplicatedLog } from './contract.ts'
import type { ReplicatedLogs } from './replicated-logs.ts'

type Ports = 'me' | 'run' | 'clock' | 'steady' | 'random' | 'topics' | 'friends' | 'isClosed'
type Liveness = 'authority' | 'hearsMajority' | 'isThere' | 'hasLost' | 'runOf' | 'silentMs'
type Lookups = 'hooks' | 'entries' | 'naming' | 'backlogs' | 'view' | 'leaderOf' | 'votersOf'
type Access = 'blocks' | 'copies' | 'registers'

export interface LogContext<R extends Replica = Replica>
  extends ReplicatedLog<R>,
    Pick<ReplicatedLogs, Ports | Liveness | Lookups | Access> {
  readonly replicas: { open(topic: TopicName, entry: LogEntry): Promise<unknown> }
  readonly reads: Pick<ReplicatedLogs['reads'], 'onCommitted'> & {
    catchUp(replica: R, timeoutMs: number): Promise<void>
    failure(replica: R): Error
  }
}
