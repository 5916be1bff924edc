/** Describes what can run out on this peer, and its share of each quota. */

import { limits } from '../../base/limits.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { countedNames } from '../guard.ts'
import { storedSizes } from '../namespace-contents.ts'
import { quotasIn } from '../quotas.ts'
import { type Holder, includes } from '../tenancy.ts'
import type { InventoryParts } from './parts.ts'
import type { Row } from './rows.ts'

export async function peerRow(parts: InventoryParts): Promise<Row<'peers'>> {
  const { connections, entries, placement, subjects } = parts
  const described = await parts.describePeer()
  const spaces = [...subjects.spaces()]
  const most = (counts: Iterable<number>) => Math.max(0, ...counts)
  // The limit applies to each listener.
  const byListener = Map.groupBy(connections.open, ({ name }) => name.slice(name.lastIndexOf(':'))).values()
  const resources: [name: string, used: number, max: number][] = [
    ['connections', most(byListener.map(({ length }) => length)), limits.clientConnectionsMax],
    ['registry-entries', entries.used.entries, limits.registryEntriesMax],
    ['registry-bytes', entries.used.bytes, limits.registryBytesMax],
    ['topics', [...placement.held()].length, limits.topicsMax],
    ['sessions', most(spaces.map(({ openSessions }) => openSessions?.table.rows.size ?? 0)), limits.sessionsMax],
    ['retained-values', most(spaces.map(({ retainedCount }) => retainedCount)), limits.retainedMax],
  ]
  return {
    ...described,
    connections: connections.open.size,
    resources: [...described.resources, ...resources.map(([name, used, max]) => ({ name, used, max }))],
  }
}

export function* quotaRows(parts: InventoryParts): Generator<Row<'quotas'>> {
  const { entries, tenancy, connections } = parts
  const holders = [
    ...Object.entries(quotasIn(entries)).map(([name, quota]) => ({ kind: 'namespace' as const, name, quota })),
    ...Array.from(tenancy.records, ([name, { quota }]) => ({ kind: 'tenant' as const, name, quota })),
  ]
  if (holders.length === 0) return
  const names = countedNames(parts)
  const [queued, stored] = [Map.groupBy(names, namespaceOf), Map.groupBy(storedSizes(parts), (each) => each.namespace)]
  const within = <T>(holder: Holder, all: Map<string, T[]>) =>
    [...all].flatMap(([namespace, items]) => (includes(holder, namespace) ? items : []))
  for (const { quota, ...holder } of holders) {
    const measures = {
      maxQueues: () => within(holder, queued).length,
      maxConnections: () => connections.countHere(holder),
      maxStorageBytes: () => within(holder, stored).reduce((sum, { bytes }) => sum + bytes, 0),
    }
    for (const limit of Object.keys(measures) as (keyof typeof measures)[]) {
      const max = quota[limit]
      if (max !== undefined) yield { ...holder, limit, used: measures[limit](), max }
    }
  }
}
