/**
 * This peer's in-memory view of the tenants and of all quotas. The registry entry `tenant/NAME` has the administrators
 * and the quota of a tenant. `tenants.ts` changes tenants. See docs/operate/security.md.
 */
import { z } from 'zod'
import type { Quota } from '../base/types.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../cluster/registry/kind.ts'
import type { Registry } from '../cluster/registry/registry.ts'
import { quotaEntries, storedQuota } from './quotas.ts'
import { namesIn } from './user-entries.ts'

export const tenantEntries = 'tenant/'
/** The tenant of every namespace whose name does not begin with `TENANT/`. */
export const defaultTenant = 'public'
export const tenantPattern = /^[-=:.\w]+$/

const tenantRecord = z.object({ administrators: z.array(z.string()), quota: storedQuota })
export type TenantRecord = z.infer<typeof tenantRecord>

export const tenantKind: EntryKind = {
  prefix: tenantEntries,
  isRemoval: (value) => value === '',
  problemOf(path, value) {
    if (namesIn(path).length !== 1) return invalidName
    return value === '' || parseValue(tenantRecord, value) !== undefined ? undefined : invalidValue
  },
}

export function tenantOf(namespace: string): string {
  return /^([-=:.\w]+)\/./s.exec(namespace)?.[1] ?? defaultTenant
}

/** A namespace, or all namespaces of a tenant. */
export interface Holder {
  readonly kind: 'namespace' | 'tenant'
  readonly name: string
}

export function includes({ kind, name }: Holder, namespace: string): boolean {
  return name === (kind === 'tenant' ? tenantOf(namespace) : namespace)
}

/** One limit of a namespace or of a tenant. */
export interface Allowance extends Holder {
  readonly max: number
}

const unlimited: readonly Allowance[] = []

export class Tenancy {
  readonly #registry: Registry
  readonly #tenants = new Map<string, TenantRecord>()
  readonly #quotas = new Map<string, Quota>()

  constructor(registry: Registry) {
    this.#registry = registry
    for (const prefix of [tenantEntries, quotaEntries]) for (const name of registry.names(prefix)) this.onEntry(name)
  }

  /** The tenants that were created or configured. */
  get records(): ReadonlyMap<string, TenantRecord> {
    return this.#tenants
  }

  administers(user: string, namespace: string): boolean {
    return this.#tenants.size > 0 && this.#tenants.get(tenantOf(namespace))?.administrators.includes(user) === true
  }

  administeredBy(user: string): string[] {
    return [...this.#tenants].flatMap(([name, { administrators }]) => (administrators.includes(user) ? name : []))
  }

  /** Returns the limits of one kind that apply in a namespace: its own limit, and the limit of its tenant. */
  allowances(namespace: string, limit: keyof Quota): readonly Allowance[] {
    if (this.#tenants.size + this.#quotas.size === 0) return unlimited
    const tenant = tenantOf(namespace)
    const all = [
      { kind: 'namespace', name: namespace, max: this.#quotas.get(namespace)?.[limit] },
      { kind: 'tenant', name: tenant, max: this.#tenants.get(tenant)?.quota[limit] },
    ]
    return all.filter((each): each is Allowance => each.max !== undefined)
  }

  /** Call this with the name of each registry entry that was written or dropped. Returns true for a tenant's entry. */
  onEntry(entryName: string): boolean {
    const isTenant = entryName.startsWith(tenantEntries)
    if (isTenant) this.#read(this.#tenants, tenantRecord, entryName)
    else if (entryName.startsWith(quotaEntries)) this.#read(this.#quotas, storedQuota, entryName)
    return isTenant
  }

  #read<T>(into: Map<string, T>, shape: z.ZodType<T>, entryName: string): void {
    const [name = ''] = namesIn(entryName.slice(entryName.indexOf('/') + 1))
    const record = parseValue(shape, this.#registry.get(entryName)?.value ?? '')
    if (record === undefined) into.delete(name)
    else into.set(name, record)
  }
}
