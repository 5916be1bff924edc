/**
 * Diagnoses a running peer and its cluster, for `grapevine doctor` and the web console. `gatherFacts` queries the peer
 * through its public API, and `findingsOf` is a pure function from those facts to findings with advice.
 */
import { clusterFindings } from './cluster.ts'
import { connectionFindings } from './connection.ts'
import { diskFindings } from './disk.ts'
import type { Facts } from './facts.ts'
import type { Finding } from './finding.ts'
import { logFindings, supersededFindings } from './log.ts'
import { routerFindings } from './routers.ts'
import { exclusionFindings, removalFindings, shortfallFindings, singleReplicaFindings } from './shortfall.ts'
import { troubleFinding } from './trouble.ts'
import { workFindings } from './work.ts'

export { type Facts, gatherFacts, logStatusesOf } from './facts.ts'
export { type Finding, wrong } from './finding.ts'

export function findingsOf(facts: Facts): Finding[] {
  return [
    ...diskFindings(facts),
    ...(facts.status?.troubles ?? []).flatMap((trouble) => troubleFinding(trouble) ?? []),
    ...connectionFindings(facts),
    ...routerFindings(facts),
    ...clusterFindings(facts),
    ...singleReplicaFindings(facts),
    ...workFindings(facts),
    ...logFindings(facts),
    ...shortfallFindings(facts),
    ...removalFindings(facts),
    ...exclusionFindings(facts),
    ...supersededFindings(facts),
  ]
}
