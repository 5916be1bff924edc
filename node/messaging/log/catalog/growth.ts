/**
 * Adds partitions to a log. The new partitions need one founder, who writes their first feeds. A claim decides the
 * founder, and the registry entry `log-partitions/ID/FROM` then tells all peers about the partitions from `FROM` on.
 */

import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import { invalidOption } from '../../../base/validate.ts'
import type { Claims } from '../../../cluster/claim/claims.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import { growthNameOf, type LogEntries, type LogEntry } from './entries.ts'
import { whyUndecided } from './naming.ts'

export interface GrowthParts {
  readonly entries: LogEntries
  readonly claims: Claims
  me(): ReplicaId
  /** Whether a connected peer runs a version that does not know added partitions. */
  hasOutdatedPeers(): boolean
}

/** Resolves with the log when it has at least `partitions` partitions. Rejects with `InvalidOption` or `NoMajority`. */
export async function grow(parts: GrowthParts, log: LogEntry, partitions: number): Promise<LogEntry> {
  const { entries, claims, me, hasOutdatedPeers } = parts
  if (!Number.isInteger(partitions) || partitions < log.partitions || partitions > limits.logPartitionsMax)
    throw invalidOption(
      'partitions',
      `takes a whole number from ${log.partitions} to ${limits.logPartitionsMax}: partitions cannot be removed`,
    )
  if (partitions > log.partitions && hasOutdatedPeers())
    throw invalidOption('partitions', 'cannot change while a peer runs an earlier version: upgrade all peers first')
  for (let current = log; ; ) {
    if (current.partitions >= partitions) return current
    const name = growthNameOf(log.id, current.partitions)
    const value = JSON.stringify({ partitions, creator: me() })
    const result = await claims.claim(name, { value, timeoutMs: limits.confirmTimeoutMs })
    if (result.outcome !== 'won' && result.outcome !== 'lost') {
      const missing = result.outcome === 'unknown' ? [...result.missing] : []
      const message = `partitions cannot be added to log ${log.name} ${whyUndecided(missing)}`
      throw new GrapevineError('NoMajority', message, { log: log.name, partition: current.partitions, missing })
    }
    await entries.put(name, result.owner.value)
    const grown = entries.find(`${log.name}@${log.id}`)
    if (grown === undefined) throw new GrapevineError('NoLog', `log ${log.name} was deleted`, { log: log.name })
    current = grown
  }
}

/** Removes the entries and the claims of a deleted log's added partitions. */
export async function forgetGrowth({ entries, claims }: GrowthParts, { id, founders = [] }: LogEntry): Promise<void> {
  for (const { from } of founders) {
    await entries.put(growthNameOf(id, from), '')
    claims.release(growthNameOf(id, from), () => true).catch(claims.tasks.reporting('release a claim', operatingErrors))
  }
}
