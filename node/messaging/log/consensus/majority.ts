/** Quorum arithmetic for the voters of a partition. See docs/internals/logs.md, "Electing a leader". */
import type { ReplicaId } from './replica-id.ts'

export function isMajority(voters: readonly ReplicaId[], has: (voter: ReplicaId) => boolean): boolean {
  let count = 0
  for (const voter of voters) if (has(voter)) count++
  return 2 * count > voters.length
}

/** Returns the highest batch number that a majority of the voters has reached. */
export function reachedByMajority(voters: readonly ReplicaId[], reached: (voter: ReplicaId) => number): number {
  let highest = 0
  for (const voter of voters) {
    const seq = reached(voter)
    if (seq <= highest) continue
    let count = 0
    for (const other of voters) if (reached(other) >= seq) count++
    if (2 * count > voters.length) highest = seq
  }
  return highest
}
