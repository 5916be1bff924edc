/**
 * Diagnoses a running peer and its cluster, for `grapevine doctor` and the web console. `gatherFacts` queries the peer
 * through its public API, and `findingsOf` is a pure function from those facts to findings with advice.
 */
import { backlogFindings } from './backlog.ts'
import { balanceFindings } from './balance.ts'
import { clusterFindings } from './cluster.ts'
import { connectionFindings } from './connection.ts'
import { diskFindings } from './disk.ts'
import type { Facts } from './facts.ts'
import type { Finding } from './finding.ts'
import { linkFindings } from './link.ts'
import { logFindings, supersededFindings } from './log.ts'
import { resourceFindings } from './resources.ts'
import { routerFindings } from './routers.ts'
import { exclusionFindings, removalFindings, shortfallFindings, singleReplicaFindings } from './shortfall.ts'
import { troubleFinding } from './trouble.ts'
import { workFindings } from './work.ts'

export { consumerText } from './backlog.ts'
export { type Facts, gatherFacts, logStatusesOf } from './facts.ts'
export { durationText, type Finding, wrong } from './finding.ts'
export { problemOf, totalsOf } from './link-backlog.ts'
export { kindOf, LogLimit } from './log-limit.ts'

export function findingsOf(facts: Facts): Finding[] {
  return [
    ...diskFindings(facts),
    ...resourceFindings(facts),
    ...(facts.status?.troubles ?? []).flatMap((trouble) => troubleFinding(trouble) ?? []),
    ...connectionFindings(facts),
    ...routerFindings(facts),
    ...clusterFindings(facts),
    ...singleReplicaFindings(facts),
    ...workFindings(facts),
    ...backlogFindings(facts),
    ...linkFindings(facts),
    ...logFindings(facts),
    ...shortfallFindings(facts),
    ...balanceFindings(facts),
    ...removalFindings(facts),
    ...exclusionFindings(facts),
    ...supersededFindings(facts),
  ]
}
