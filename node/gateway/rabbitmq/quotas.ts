/**
 * Converts between RabbitMQ's vhost limits and Grapevine's namespace quotas. Importing RabbitMQ definitions never
 * changes an existing quota.
 */
import type { Quota, Users } from '../../base/types.ts'
import type { Definitions } from './definitions.ts'
import type { Skipped } from './skipped.ts'
import type { Undo } from './undo.ts'

export const limitsComponent = 'vhost-limits'

export interface QuotasPlan {
  readonly skipped: readonly Skipped[]
  apply(undo: Undo): Promise<void>
}

export async function planQuotas(users: Users, { others }: Definitions): Promise<QuotasPlan> {
  const known = new Map(Object.entries(await users.quotas()))
  const planned = new Map<string, Quota>()
  const skipped: Skipped[] = []
  for (const { list, entry } of others) {
    const isParameter = list === 'parameters' && entry.component === limitsComponent
    if (!isParameter && list !== 'vhosts') continue
    const vhost = String((isParameter ? entry.vhost : entry.name) ?? '/')
    const quota = quotaIn(isParameter ? entry.value : entry.limits)
    if (Object.keys(quota).length === 0 || JSON.stringify(known.get(vhost)) === JSON.stringify(quota)) continue
    if (known.has(vhost))
      skipped.push({
        what: 'vhost limits',
        name: vhost,
        reason: 'the vhost already has different limits, which are kept',
      })
    else planned.set(vhost, quota)
  }
  const apply = async (undo: Undo) => {
    for (const [vhost, quota] of planned) {
      await users.setQuota(vhost, quota)
      undo.add(() => users.setQuota(vhost, {}))
    }
  }
  return { skipped, apply }
}

/** Reads vhost limits. In RabbitMQ, a negative number means no limit. */
export function quotaIn(given: unknown): Quota {
  const { 'max-queues': maxQueues, 'max-connections': maxConnections } = Object(given)
  return Object.fromEntries(
    Object.entries({ maxQueues, maxConnections }).filter(([, most]) => Number.isInteger(most) && most >= 0),
  )
}

export function parametersOf(
  quotas: Readonly<Record<string, Quota>>,
): { component: string; vhost: string; value: object }[] {
  return Object.entries(quotas).map(([vhost, { maxQueues, maxConnections }]) => ({
    component: limitsComponent,
    name: 'limits',
    vhost,
    value: { 'max-queues': maxQueues, 'max-connections': maxConnections },
  }))
}
