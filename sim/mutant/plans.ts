/** The plans of the short runs that hunt planted bugs. */
import { drawPlan } from '../draw.ts'
import type { Flags } from '../fault/fault.ts'
import { type FaultKind, kindsWith } from '../fault/kinds.ts'
import type { LinkedKind } from '../linked/run.ts'
import { type Focus, focuses, type Plan, type Wish, type WorkloadKind } from '../plan.ts'
import type { RunKind } from './mutant.ts'

/**
 * The order of these faults must not change, because it determines which fault a seed selects. `withNewer` appends any
 * other faults that pass the given test.
 */
const disks = withNewer(
  ['power', 'wipe', 'rollback', 'bitflip', 'truncate', 'fulldisk', 'slowdisk', 'kill'],
  ({ losesData, disturbs }) => losesData || disturbs === 'disk',
)
const links = withNewer(
  ['partition', 'halfopen', 'reset', 'delay', 'pause', 'churn', 'kill'],
  ({ disturbs }) => disturbs === 'links',
)
const processes: FaultKind[] = ['kill', 'power', 'pause']
const kinds: WorkloadKind[] = ['hostile', 'durable', 'amnesia', 'latecomer', 'large', 'bulk']

export function shortPlanOf(seed: number, runKind: Exclude<RunKind, LinkedKind>): Plan {
  const wish = runKind === 'usual' ? wishOf(seed) : sharedWishOf(seed, runKind)
  // The atlas would withhold the damage that exposes a missing copy.
  return drawPlan(seed, { ...wish, shape: 'equal', damage: 'any' })
}

/**
 * Returns the plan for a short run. Depending on the seed, the run has all faults, only disk faults, only network
 * faults, or no faults. In a run without faults, slow progress also counts as a violation.
 */
function wishOf(seed: number): Wish {
  const wish: Wish = { peers: 3 + (seed % 4), seconds: 40 }
  if (seed % 12 === 6) return { ...wish, faults: 'none', workload: ['pubsub', 'latecomer'] }
  if (seed % 12 === 0) return { peers: 7, seconds: 120, faults: 'none', workload: ['large'] }
  if (seed % 3 === 0) return wish
  const kind = kinds[Math.floor(seed / 3) % kinds.length] as WorkloadKind
  return { ...wish, faults: seed % 3 === 1 ? disks : links, workload: ['pubsub', kind] }
}

/**
 * Returns the plan for a run with a specific workload. For groups, queues and requests, the seed selects between
 * process failures, network failures, all faults and no faults.
 */
function sharedWishOf(seed: number, runKind: Exclude<RunKind, 'usual' | LinkedKind>): Wish {
  const small = { peers: 3 + (seed % 4), seconds: 50 }
  if (isFocus(runKind)) return { ...small, workload: [runKind === 'loan' ? 'queue' : 'group'], focus: runKind }
  if (runKind === 'deletion' || runKind === 'log') return { peers: 3, seconds: 20, workload: [runKind] }
  if (runKind === 'metadata') return { seconds: 20, faults: links, workload: [runKind] }
  if (runKind === 'jobs') return { peers: 4, seconds: 20, workload: [runKind] }
  if (runKind === 'names') return { ...small, seconds: 20, workload: [runKind] }
  if (['gateways', 'kafka', 'shares', 'sharing', 'mqtt', 'selectors', 'commits', 'pulsar'].includes(runKind))
    return { seconds: 20, workload: [runKind] }
  const wish: Wish = { ...small, workload: [runKind] }
  if (seed % 5 === 0) return wish
  if (seed % 5 === 4) return { ...wish, faults: 'none' }
  return { ...wish, faults: seed % 5 === 1 ? processes : seed % 5 === 2 ? ['partition'] : links }
}

function withNewer(known: FaultKind[], test: (flags: Flags) => boolean): FaultKind[] {
  return [...new Set([...known, ...kindsWith(test)])]
}

const isFocus = (runKind: string): runKind is Focus => (focuses as readonly string[]).includes(runKind)
