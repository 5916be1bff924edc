/** The public types for managing tenants. */
import type { Quota } from './users.ts'

/** A tenant with its quota and its namespaces. */
export interface TenantSummary {
  name: string
  /** The names of the users who administer the tenant, sorted. */
  administrators: string[]
  /** The limits for all namespaces of the tenant together. Empty if the tenant has no limits. */
  quota: Quota
  /** The complete names of the tenant's namespaces, such as `acme/orders`, sorted. */
  namespaces: string[]
}

/** The administrators and the quota of a tenant. */
export interface TenantOptions extends Quota {
  /** These users have all permissions in the tenant's namespaces, and can manage them through Pulsar's admin API. */
  administrators?: readonly string[] | undefined
}

/** A setting that you omit stays as it is. `null` removes a limit, and `administrators` replaces the whole list. */
export type TenantChange = Pick<TenantOptions, 'administrators'> & {
  [Limit in keyof Quota]?: number | null | undefined
}

/**
 * Manages the tenants of the cluster. A tenant is a group of namespaces: `acme/orders` belongs to the tenant `acme`. A
 * namespace without such a prefix belongs to the tenant `public`. These tenants have nothing to do with the option
 * `tenant` of `send`, which shares one queue fairly.
 *
 * A change resolves when the connected peers have received it. Methods reject with `InvalidOption` (also for an unknown
 * tenant), `RegistryFull`, `StorageFull`, `StorageFailed` or `PeerClosed`.
 */
export interface Tenants {
  /** Returns the tenants that were created or have a namespace, sorted by name. */
  list(): Promise<TenantSummary[]>
  get(name: string): Promise<TenantSummary>
  /** Creates the tenant unless it exists, and applies the options. */
  create(name: string, options?: TenantOptions): Promise<TenantSummary>
  configure(name: string, change: TenantChange): Promise<TenantSummary>
  /** Deletes the tenant. If it has namespaces, you must pass `force: true`, which deletes them with their contents. */
  delete(name: string, options?: { force?: boolean | undefined }): Promise<void>
}
