/**
 * Lists, creates, configures and deletes the tenants of the cluster. Like a namespace, a tenant exists without being
 * created while it has contents. `tenancy.ts` looks tenants up. See docs/operate/security.md.
 */
import { z } from 'zod'
import { optionError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { TenantChange, TenantOptions, TenantSummary, Tenants } from '../base/types.ts'
import { checkObject, checkOptions, invalidArgument } from '../base/validate.ts'
import type { MeshNamespaces } from './namespaces.ts'
import { changedQuota, quotaChange } from './quotas.ts'
import { defaultTenant, type Tenancy, tenantOf, tenantPattern } from './tenancy.ts'
import type { MeshUsers } from './users.ts'

const tenantChange = quotaChange.extend({
  administrators: z
    .array(z.string().min(1).max(limits.userNameCharsMax))
    .max(limits.tenantAdministratorsMax)
    .optional()
    .describe(`takes a list of up to ${limits.tenantAdministratorsMax} user names`),
})
const deleteOptions = z.strictObject({ force: z.boolean().default(false).describe('takes true or false') })

export class MeshTenants implements Tenants {
  readonly #users: MeshUsers
  readonly #namespaces: MeshNamespaces
  readonly #tenancy: Tenancy

  constructor(users: MeshUsers, namespaces: MeshNamespaces) {
    this.#users = users
    this.#namespaces = namespaces
    this.#tenancy = users.accounts.tenancy
  }

  async list(): Promise<TenantSummary[]> {
    const namespaces = await this.#namespaces.names()
    const owned = Map.groupBy(namespaces, tenantOf)
    const { records } = this.#tenancy
    return [...new Set([...records.keys(), ...owned.keys()])].sort().map((name) => {
      const { administrators = [], quota = {} } = records.get(name) ?? {}
      return { name, administrators: [...administrators], quota: { ...quota }, namespaces: owned.get(name) ?? [] }
    })
  }

  async get(name: string): Promise<TenantSummary> {
    checkTenantName(name)
    const found = (await this.list()).find((each) => each.name === name)
    if (found !== undefined) return found
    throw optionError('name', `there is no tenant ${name}: \`grapevine tenant list\` shows the tenants`)
  }

  async create(name: string, options: TenantOptions = {}): Promise<TenantSummary> {
    checkTenantName(name)
    checkObject('options', options)
    const { administrators, ...change } = checkOptions(tenantChange, options)
    await this.#users.current()
    const known = this.#tenancy.records.get(name)
    await this.#users.putTenant(name, {
      administrators: [...new Set(administrators ?? known?.administrators)].sort(),
      quota: changedQuota(known?.quota ?? {}, change),
    })
    return this.get(name)
  }

  async configure(name: string, change: TenantChange): Promise<TenantSummary> {
    checkObject('change', change)
    await this.get(name)
    return this.create(name, change as TenantOptions)
  }

  async delete(name: string, options: z.input<typeof deleteOptions> = {}): Promise<void> {
    checkObject('options', options)
    const { force } = checkOptions(deleteOptions, options)
    if (name === defaultTenant) throw optionError('name', `the default tenant ${defaultTenant} cannot be deleted`)
    await this.#users.current()
    const { namespaces } = await this.get(name)
    if (namespaces.length > 0 && !force)
      throw optionError('force', `tenant ${name} has namespaces: set \`force\` to delete it with all their contents`)
    // Remove the administrators first, so that they cannot fill the namespaces again.
    await this.#users.putTenant(name, undefined)
    for (const namespace of namespaces) await this.#namespaces.delete(namespace, { force })
  }
}

export function checkTenantName(name: string): void {
  if (typeof name !== 'string' || !tenantPattern.test(name) || name.length > limits.tenantNameCharsMax)
    throw invalidArgument('name', name, `1 to ${limits.tenantNameCharsMax} letters, digits and the characters -_.=:`)
}
