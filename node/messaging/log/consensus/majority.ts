/** Quorum arithmetic for the voters of a partition. See docs/internals/logs.md, "Electing a leader". */
import type { ReplicaId } from './replica-id.ts'

export function isMajority(voters: readonly ReplicaId[], has: (voter: ReplicaId) => boolean): boolean {
  return 2 * voters.filter(has).length > voters.length
}

/** Returns the highest batch number that a majority of the voters has reached. */
export function reachedByMajority(voters: readonly ReplicaId[], reached: (voter: ReplicaId) => number): number {
  const sorted = voters.map(reached).sort((a, b) => b - a)
  return sorted[Math.floor(voters.length / 2)] ?? 0
}
