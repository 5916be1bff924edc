/** Creates, changes and deletes the users of the cluster. `accounts.ts` looks them up. See docs/operate/security.md. */
import { z } from 'zod'
import { closedError, type GrapevineError, optionError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Clock, Random } from '../base/ports.ts'
import type { PasswordOptions, Quota, Rights, UserOptions, UserSummary, Users } from '../base/types.ts'
import { checkNamespace, checkObject, checkOptions, invalidArgument, invalidOption } from '../base/validate.ts'
import { NamePattern } from '../base/wire/name-pattern.ts'
import type { RegistrySync, WriteOptions } from '../cluster/registry/registry.ts'
import type { View } from '../cluster/registry/view.ts'
import { type Account, Accounts, type AccountsOptions } from './accounts.ts'
import { type Acl, aclEntryNameOf } from './acls.ts'
import { type PasswordHash, PasswordHasher, type ScramHash, type ScramKeys, scramHashes } from './passwords.ts'
import { changedQuota, type quotaChange, quotaEntries, quotaOf, quotaOptions, quotasIn } from './quotas.ts'
import { type TenantRecord, tenantEntries } from './tenancy.ts'
import {
  administratorEntries,
  entryNameOf,
  type PasswordRecord,
  passwordEntries,
  type Role,
  rightsEntries,
  scramEntries,
  userEntries,
} from './user-entries.ts'

export interface MeshUsersOptions
  extends Pick<RegistrySync, 'tell'>,
    Pick<AccountsOptions, 'registry' | 'registryFetched' | 'mayHaveHadUsers'> {
  view: Pick<View, 'current'>
  random: Random
  clock: Clock
}

interface Credentials {
  hash?: PasswordHash | undefined
  secret?: string | undefined
  scram?: Partial<Record<ScramHash, ScramKeys | undefined>> | undefined
}

const flag = z.boolean().optional().describe('takes true or false')
const password = z.string().min(1).max(limits.passwordCharsMax)
const takesPassword = `takes a text of 1 to ${limits.passwordCharsMax} characters`
const userOptions = z.strictObject({
  password: password.optional().describe(takesPassword),
  administrator: flag,
  readOnly: flag,
  sqs: flag,
})
const passwordOptions = z.strictObject({ password: password.describe(takesPassword), sqs: flag })
const pattern = z.string().default('').describe('takes a regular expression as a text')
const rightsOptions = z.strictObject({ configure: pattern, write: pattern, read: pattern })

export class MeshUsers implements Users {
  readonly #options: MeshUsersOptions
  readonly #hasher: PasswordHasher
  readonly accounts: Accounts
  #isClosed = false

  constructor(options: MeshUsersOptions) {
    this.#options = options
    this.#hasher = new PasswordHasher(options)
    this.accounts = new Accounts({ ...options, hasher: this.#hasher })
  }

  async list(): Promise<UserSummary[]> {
    await this.#ready()
    return this.accounts.all().map((account) => account.summary())
  }

  async add(name: string, options: UserOptions = {}): Promise<void> {
    checkUserName(name)
    checkObject('options', options)
    const checked = checkOptions(userOptions, options, { hidesValues: true })
    const { password, administrator = false, readOnly = false, sqs = false } = checked
    if (readOnly && administrator) throw invalidOption('readOnly', 'cannot be combined with `administrator`')
    if (sqs && password === undefined) throw invalidOption('sqs', 'needs a password, which is the secret key')
    const role = { isAdministrator: administrator, ...(readOnly && { isReadOnly: true }) }
    await this.#add(name, role, password === undefined ? undefined : await this.#recordOf(name, password, sqs))
  }

  /** Like `add`, but takes the hash of the password. Used for importing users whose passwords are unknown. */
  async addHashed(name: string, isAdministrator: boolean, hash: PasswordHash | undefined): Promise<void> {
    checkUserName(name)
    await this.#add(name, { isAdministrator }, hash && { hash })
  }

  /** Creates the user without a password, unless it exists. */
  async ensure(name: string, isAdministrator: boolean): Promise<void> {
    await this.current()
    const account = this.accounts.find(name)
    if (account === undefined) await this.#create(name, { isAdministrator }, undefined)
    else if (account.isAdministrator !== isAdministrator) await this.setAdministrator(name, isAdministrator)
  }

  /** Replaces everything by which the user's logins are checked. */
  async setCredentials(name: string, { hash, secret, scram = {} }: Credentials): Promise<void> {
    await this.#find(name)
    const { sha256, sha512 } = scram
    // The password's entry has both SCRAM keys or none.
    const record = hash && { hash, secret, scram: sha256 && sha512 && { sha256, sha512 } }
    await this.#put(entryNameOf(passwordEntries, name), record, this.accounts.changedAt(name))
    if (record?.scram === undefined && (sha256 ?? sha512) !== undefined)
      await this.setScramKeys(name, new Map(scramHashes.map((each) => [each, scram[each]])))
  }

  async remove(name: string): Promise<void> {
    const account = await this.#find(name)
    const entries = [this.#put(entryNameOf(userEntries, name), undefined, account.since)]
    // Also clear the password entry, so that no peer keeps the hash or the plain password.
    if (account.password !== undefined) entries.push(this.#put(entryNameOf(passwordEntries, name), undefined, 0))
    for (const hash of scramHashes) {
      const entry = entryNameOf(scramEntries, name, hash)
      if (this.#options.registry.get(entry)?.value) entries.push(this.#put(entry, undefined, 0))
    }
    // A later user with the same name must not inherit the ACLs or the tenants.
    entries.push(this.removeAcls(this.#grantsTo(name)))
    for (const [tenant, { administrators, quota }] of [...this.accounts.tenancy.records])
      if (administrators.includes(name))
        entries.push(this.putTenant(tenant, { administrators: administrators.filter((each) => each !== name), quota }))
    await Promise.all(entries)
  }

  async setPassword(name: string, given: string, options: PasswordOptions = {}): Promise<void> {
    checkObject('options', options)
    const { password, sqs } = checkOptions(passwordOptions, { ...options, password: given }, { hidesValues: true })
    const account = await this.#find(name)
    const record = await this.#recordOf(name, password, sqs ?? account.password?.secret !== undefined)
    if (account.isRemoved) throw noUser(name)
    await this.#put(entryNameOf(passwordEntries, name), record, this.accounts.changedAt(name))
  }

  /** Sets or removes SCRAM keys, and leaves the password as it is. Creates the user if necessary. */
  async setScramKeys(name: string, keys: ReadonlyMap<ScramHash, ScramKeys | undefined>): Promise<void> {
    checkUserName(name)
    await this.current()
    if (this.accounts.find(name) === undefined) await this.#add(name, { isAdministrator: false }, undefined)
    const after = this.accounts.changedAt(name)
    await Promise.all([...keys].map(([hash, its]) => this.#put(entryNameOf(scramEntries, name, hash), its, after)))
  }

  /** Rejects with `InvalidOption` at the limit of ACLs, and for a denial that a member would ignore. */
  async addAcl(acl: Acl): Promise<void> {
    await this.#options.view.current()
    const { acls } = this.accounts
    if (acls.count >= limits.kafkaAclsMax && !acls.has(acl))
      throw invalidOption('acl', `exceeds the limit of ${limits.kafkaAclsMax} ACLs: use prefixes, or delete some`)
    await this.#put(aclEntryNameOf(acl), acl, 0)
  }

  async removeAcls(acls: readonly Acl[]): Promise<void> {
    const waiting = acls.length > 0 ? this.#options.view.current() : undefined
    if (waiting !== undefined) await waiting
    await Promise.all(acls.map((acl) => this.#put(aclEntryNameOf(acl), undefined, 0)))
  }

  /** Like `setPassword`, with the hash of the password. Without a hash, the user has no password. */
  async setPasswordHash(name: string, hash: PasswordHash | undefined): Promise<void> {
    const { password, since } = await this.#find(name)
    if (password?.hash?.salted !== hash?.salted)
      await this.#put(entryNameOf(passwordEntries, name), hash && { hash }, since)
  }

  async setAdministrator(name: string, administrator: boolean): Promise<void> {
    if (typeof administrator !== 'boolean') throw invalidArgument('administrator', administrator, 'true or false')
    const account = await this.#find(name)
    if (account.isReadOnly && !administrator) return
    await this.#putRole(account, { isAdministrator: administrator })
  }

  /** The role never hides permissions. */
  async setReadOnly(name: string, readOnly: boolean): Promise<void> {
    if (typeof readOnly !== 'boolean') throw invalidArgument('readOnly', readOnly, 'true or false')
    const account = await this.#find(name)
    if (readOnly === account.isReadOnly) return
    if (readOnly && (account.isAdministrator || this.#hasGrants(account)))
      throw invalidOption(
        'readOnly',
        `needs a user without other rights: first revoke those of ${JSON.stringify(name)}`,
      )
    await this.#putRole(account, { isAdministrator: false, isReadOnly: readOnly })
  }

  async setRole(name: string, role: Parameters<Users['setRole']>[1]): Promise<void> {
    if (!['administrator', 'read-only', 'none'].includes(role))
      throw invalidArgument('role', role, 'administrator, read-only or none')
    const account = await this.#find(name)
    const isReadOnly = role === 'read-only'
    if (isReadOnly && !account.isReadOnly && this.#hasGrants(account))
      throw invalidOption('role', `cannot be read-only: first revoke the permissions of ${JSON.stringify(name)}`)
    await this.#putRole(account, { isAdministrator: role === 'administrator', isReadOnly })
  }

  async setRights(name: string, namespace: string, rights: Partial<Rights>): Promise<void> {
    const checked = checkRights(namespace, rights)
    const { since, isReadOnly } = await this.#find(name)
    if (isReadOnly) throw invalidOption('name', `is the read-only user ${JSON.stringify(name)}: first revoke that role`)
    await this.#put(entryNameOf(rightsEntries, name, namespace), checked, since)
  }

  async clearRights(name: string, namespace: string): Promise<void> {
    checkNamespace(namespace)
    // Write the removal even if we know of no permissions, because a grant from another peer may not have arrived yet.
    await this.#put(entryNameOf(rightsEntries, name, namespace), undefined, (await this.#find(name)).since)
    await this.removeAcls(this.#grantsTo(name).filter((acl) => acl.namespace === namespace))
  }

  async quotas(): Promise<Record<string, Quota>> {
    await this.#ready()
    return quotasIn(this.#options.registry)
  }

  async setQuota(namespace: string, quota: Quota): Promise<void> {
    checkNamespace(namespace)
    checkObject('quota', quota)
    const checked = checkOptions(quotaOptions, quota)
    await this.current()
    const hasLimits = Object.values(checked).some((limit) => limit !== undefined)
    await this.#put(entryNameOf(quotaEntries, namespace), hasLimits ? checked : undefined, 0)
  }

  /** Changes some limits of a namespace. `MeshNamespaces` validates the change. */
  async changeQuota(namespace: string, change: z.output<typeof quotaChange>): Promise<void> {
    await this.current()
    const quota = changedQuota(quotaOf(this.#options.registry, namespace), change)
    await this.#put(entryNameOf(quotaEntries, namespace), quota, 0, {})
  }

  /** Replaces the record of a tenant, or deletes it. `MeshTenants` validates the record. */
  putTenant(name: string, record: TenantRecord | undefined): Promise<void> {
    return this.#put(entryNameOf(tenantEntries, name), record, 0, { maps: ['quota'] })
  }

  /** Derives the SCRAM keys for a password that is not stored in the registry. */
  scramKeysOf(password: string, hash: ScramHash): ScramKeys {
    return this.#hasher.scramKeysOf(password, hash)
  }

  /** Call this before reading the entries on which a change depends. */
  async current(): Promise<void> {
    await this.#ready()
    await this.#options.view.current()
  }

  close(): void {
    this.#isClosed = true
  }

  #putRole({ name, since }: Account, role: Role): Promise<void> {
    return this.#put(entryNameOf(administratorEntries, name), role, since)
  }

  #hasGrants({ name, namespaces }: Account): boolean {
    return [namespaces, this.#grantsTo(name), this.accounts.tenancy.administeredBy(name)].flat().length > 0
  }

  #grantsTo(name: string): Acl[] {
    return name === '*' ? [] : this.accounts.acls.of(name).filter(({ isAllowed }) => isAllowed)
  }

  async #add(name: string, role: Role, password: PasswordRecord | undefined): Promise<void> {
    await this.current()
    if (this.accounts.find(name) !== undefined)
      throw optionError('name', `the user ${JSON.stringify(name)} already exists`)
    await this.#create(name, role, password)
  }

  async #create(name: string, role: Role, password: PasswordRecord | undefined): Promise<void> {
    const { registry, tell } = this.#options
    // Date the new user after all entries of any earlier user with this name, so that the old password and permissions
    // do not apply to the new user.
    const after = this.accounts.changedAt(name)
    const user = await registry.put(entryNameOf(userEntries, name), JSON.stringify(role), after)
    await Promise.all([tell(user), password && this.#put(entryNameOf(passwordEntries, name), password, user.time)])
  }

  async #recordOf(name: string, password: string, sqs: boolean): Promise<PasswordRecord> {
    if (sqs) checkSqsName(name)
    const scram = {
      sha256: this.#hasher.scramKeysOf(password, 'sha256'),
      sha512: this.#hasher.scramKeysOf(password, 'sha512'),
    }
    return { hash: await this.#hasher.hash(password), scram, ...(sqs && { secret: password }) }
  }

  async #find(name: string): Promise<Account> {
    checkUserName(name)
    await this.current()
    const account = this.accounts.find(name)
    if (account === undefined) throw noUser(name)
    return account
  }

  async #ready(): Promise<void> {
    if (!this.#isClosed) await this.accounts.ready()
    if (this.#isClosed) throw closedError()
  }

  /**
   * Writes an entry with a timestamp later than `after`. If `record` is undefined, writes a removal, which succeeds
   * even if the registry is full.
   */
  async #put(name: string, record: object | undefined, after: number, fields?: WriteOptions['fields']): Promise<void> {
    const { registry, tell } = this.#options
    const value = record === undefined ? '' : JSON.stringify(record)
    await tell(await registry.put(name, value, after, { mayOverfill: record === undefined, fields }))
  }
}

function noUser(name: string): GrapevineError<'InvalidOption'> {
  return optionError('name', `there is no user ${JSON.stringify(name)}: \`grapevine user list\` shows the users`)
}

/** Throws `InvalidOption` if the string is not a valid user name. */
export function checkUserName(name: string): void {
  if (typeof name !== 'string' || !/^\P{C}+$/u.test(name) || name.length > limits.userNameCharsMax)
    throw invalidArgument('name', name, `a text of 1 to ${limits.userNameCharsMax} printable characters`)
}

/** SQS clients send the user name inside a header in which these characters are separators. */
export function checkSqsName(name: string): void {
  if (/[\s:,=]/.test(name)) throw invalidOption('sqs', 'needs a user name without spaces, `:`, `,` and `=`')
}

/** Validates permissions and returns all three patterns. An omitted pattern is empty. Throws `InvalidOption`. */
export function checkRights(namespace: string, rights: Partial<Rights>): Rights {
  checkNamespace(namespace)
  checkObject('rights', rights)
  const checked = checkOptions(rightsOptions, rights)
  for (const [right, text] of Object.entries(checked)) {
    try {
      new NamePattern(text, limits.permissionCharsMax)
    } catch (error) {
      throw invalidOption(right, `is not a supported regular expression: ${(error as Error).message}`)
    }
  }
  return checked
}
