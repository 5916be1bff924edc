import type { Mutant } from './mutant.ts'

const faults: Omit<Mutant, 'breaks' | 'workload'>[] = [
  {
    name: 'release-a-parent-one-child-early',
    file: 'node/messaging/lending/leader/families.ts',
    find: 'endings.size - open.length < parent.count) continue',
    replace: 'endings.size - open.length < Math.max(1, parent.count - 1)) continue',
    why: 'a parent runs before its last child has ended',
  },
  {
    name: 'forget-the-rate-of-the-previous-leader',
    file: 'node/messaging/lending/leader/throttle.ts',
    find: 'count: rated.count }',
    replace: 'count: 0 }',
    why: 'a change of leader doubles the deliveries of a period',
  },
  {
    name: 'ignore-the-jobs-in-flight-of-a-tenant',
    file: 'node/messaging/lending/leader/throttle.ts',
    find: 'lentOf(tenant) >= maxInFlightPerTenant',
    replace: 'lentOf(tenant) > maxInFlightPerTenant',
    why: 'a tenant has one job too many in flight',
  },
  {
    name: 'skip-the-stored-endings',
    file: 'node/messaging/lending/leader/jobs.ts',
    find: 'if (encoded) this.#ended.set(',
    replace: 'if (encoded && !isFinished) this.#ended.set(',
    why: 'results are lost when the leader changes',
  },
]

export const jobMutants: readonly Mutant[] = faults.map((fault) => ({ ...fault, breaks: 'G7', workload: 'jobs' }))
