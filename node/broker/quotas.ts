/**
 * The quota of each namespace, which is stored in the registry entry `quota/NAMESPACE`. See docs/operate/security.md.
 */
import { z } from 'zod'
import type { Quota } from '../base/types.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../cluster/registry/kind.ts'
import type { Registry } from '../cluster/registry/registry.ts'
import { entryNameOf, namesIn } from './user-entries.ts'

export const quotaEntries = 'quota/'

const most = z.int().min(0).optional().describe('takes a whole number from 0')
export const quotaOptions = z.strictObject({
  maxQueues: most,
  maxConnections: most,
  maxStorageBytes: most,
  maxBytesPerSecond: z.int().min(1).optional().describe('takes a whole number from 1'),
})
const changed = (min: number) =>
  z.int().min(min).nullish().describe(`takes a whole number from ${min}, or null for no limit`)
export const quotaChange = z.strictObject({
  maxQueues: changed(0),
  maxConnections: changed(0),
  maxStorageBytes: changed(0),
  maxBytesPerSecond: changed(1),
})
/** Unlike `quotaOptions`, this schema tolerates unknown fields, because later versions may add limits. */
export const storedQuota = z.object(quotaOptions.shape)

export const quotaKind: EntryKind = {
  prefix: quotaEntries,
  isRemoval: (value) => value === '',
  problemOf(path, value) {
    if (namesIn(path).length !== 1) return invalidName
    return value === '' || parseValue(storedQuota, value) !== undefined ? undefined : invalidValue
  },
}

/** Returns the namespace's quota, or an empty object if it has no limits. */
export function quotaOf(registry: Registry, namespace: string): Quota {
  const value = registry.get(entryNameOf(quotaEntries, namespace))?.value
  return (value && parseValue(storedQuota, value)) || {}
}

/** Applies a change, in which `null` removes a limit. */
export function changedQuota(quota: Quota, change: z.output<typeof quotaChange>): Quota {
  const given = Object.entries(change).filter(([, limit]) => limit !== undefined)
  const all = Object.entries({ ...quota, ...Object.fromEntries(given) })
  return Object.fromEntries(all.filter(([, limit]) => limit !== null))
}

export function quotasIn(registry: Registry): Record<string, Quota> {
  const namespaces = [...registry.names(quotaEntries)].flatMap((name) => namesIn(name.slice(quotaEntries.length)))
  const quotas = namespaces.sort().map((namespace) => [namespace, quotaOf(registry, namespace)] as const)
  return Object.fromEntries(quotas.filter(([, quota]) => Object.keys(quota).length > 0))
}
