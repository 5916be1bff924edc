/** The modules that the inventory reads, and the way in which it counts many objects. */
import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { ConnectionsOptions } from '../connections.ts'
import type { ContentParts } from '../namespace-contents.ts'
import type { BrokerParts } from '../parts.ts'
import type { Row } from './rows.ts'

export interface InventoryParts
  extends ConnectionsOptions,
    Omit<ContentParts, 'users' | 'policies'>,
    Pick<BrokerParts, 'connections' | 'pushes' | 'subjects' | 'tenancy'> {
  readonly members: Members
  readonly presence: Presence
  readonly entries: Registry
  /** Returns what only the process knows. `peer.ts` adds the rest. */
  describePeer(): Promise<Omit<Row<'peers'>, 'connections'>>
}

/**
 * Counts the items, a few at a time, and resolves with the rows that are ready within `limits.inventoryCountMs`. The
 * other counts go on afterwards, so that the next reading finds their results.
 */
export async function countAll<T, R>(
  clock: Clock,
  items: Iterable<T>,
  count: (item: T) => Promise<R | R[]>,
): Promise<R[]> {
  const [rows, remaining] = [[] as (R | R[])[], [...items].values()]
  const onFailed = clock.tasks.reporting('count a backlog', operatingErrors)
  const work = async () => {
    for (const item of remaining) {
      rows.push((await count(item).catch(onFailed)) ?? [])
      await clock.breathe()
    }
  }
  await waitAtMost(clock, limits.inventoryCountMs, Promise.all(Array.from({ length: limits.inventoryCountsMax }, work)))
  return rows.flat() as R[]
}
