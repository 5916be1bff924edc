/** The contract of the replicated log, together with the services that its users share. */

import type { Replica, ReplicatedLog } from './contract.ts'
import type { ReplicatedLogs } from './replicated-logs.ts'

type Ports = 'me' | 'run' | 'clock' | 'steady' | 'random' | 'topics' | 'friends' | 'isClosed'
type Liveness = 'authority' | 'hearsMajority' | 'isThere' | 'hasLost' | 'runOf' | 'silentMs'
type Lookups = 'entries' | 'naming' | 'backlogs' | 'view' | 'leaderOf' | 'votersOf'
type Access = 'blocks' | 'reads' | 'copies' | 'registers'

export type LogContext<R extends Replica = Replica> = ReplicatedLog<R> &
  Pick<ReplicatedLogs, Ports | Liveness | Lookups | Access>
