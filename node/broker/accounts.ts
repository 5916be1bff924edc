/** This peer's in-memory view of the cluster's users, for logins and permission checks. `users.ts` changes users. */

import type { UserSummary } from '../base/types.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import { alternativesIn, type NamePattern } from '../base/wire/name-pattern.ts'
import type { Entry } from '../cluster/registry/entry.ts'
import { parseValue } from '../cluster/registry/kind.ts'
import type { Registry } from '../cluster/registry/registry.ts'
import { Acls } from './acls.ts'
import { type PasswordHasher, type ScramHash, type ScramKeys, scramKeys } from './passwords.ts'
import type { Right, User } from './permissions.ts'
import { Tenancy } from './tenancy.ts'
import { TokenUser } from './token-user.ts'
import {
  administratorEntries,
  namesIn,
  type PasswordRecord,
  passwordEntries,
  passwordRecord,
  type Role,
  rightsEntries,
  rightsRecord,
  scramEntries,
  userEntries,
  userRecord,
} from './user-entries.ts'

/** The data from all registry entries about one user name. The entries can arrive in any order. */
interface Known {
  account?: Account | undefined
  administrator?: { readonly time: number; readonly role: Role | undefined }
  password?: { readonly time: number; readonly record: PasswordRecord | undefined }
  readonly scram: Map<string, { readonly time: number; readonly keys: ScramKeys | undefined }>
  readonly rights: Map<string, { readonly time: number; readonly patterns: Record<Right, NamePattern> }>
  /** The timestamp of the newest of these entries. */
  latest: number
}

const prefixes = [userEntries, passwordEntries, scramEntries, rightsEntries, administratorEntries]
const alternatives = new WeakMap<NamePattern, ReadonlySet<string>>()

/** One user, from its creation until its deletion. A user that is recreated with the same name gets a new `Account`. */
export class Account implements User {
  readonly name: string
  /** When the user was created. Passwords and permissions apply only if they were written after this time. */
  readonly since: number
  readonly #known: Known
  readonly #tenancy: Tenancy
  readonly #firstRole: Role | undefined

  constructor(name: string, { time, value }: Entry, known: Known, tenancy: Tenancy) {
    this.name = name
    this.#tenancy = tenancy
    this.#firstRole = parseValue(userRecord, value)
    this.since = time
    this.#known = known
  }

  get isAdministrator(): boolean {
    return this.#role?.isAdministrator === true
  }

  /** Whether the user may see the state of the whole cluster. The role gives no permission. */
  get isReadOnly(): boolean {
    return this.#role?.isReadOnly === true
  }

  get #role(): Role | undefined {
    const changed = this.#known.administrator
    return changed !== undefined && changed.time > this.since ? changed.role : this.#firstRole
  }

  get isRemoved(): boolean {
    return this.#known.account !== this
  }

  /** The password record. Undefined if the user can log in only with a client certificate. */
  get password(): PasswordRecord | undefined {
    const { password } = this.#known
    return password !== undefined && password.time > this.since ? password.record : undefined
  }

  scramKeys(hash: ScramHash): ScramKeys | undefined {
    const own = this.#known.scram.get(hash)
    const isNewer = own !== undefined && own.time > Math.max(this.since, this.#known.password?.time ?? 0)
    return isNewer ? own.keys : this.password?.scram?.[hash]
  }

  get namespaces(): string[] {
    return [...this.#known.rights.keys()].filter((namespace) => this.#patternsIn(namespace)).sort()
  }

  mayEnter(namespace: string): boolean {
    return this.#patternsIn(namespace) !== undefined || this.administers(namespace)
  }

  /** Whether the user is an administrator of the namespace's tenant, and therefore has all permissions there. */
  administers(namespace: string): boolean {
    return !this.isRemoved && this.#tenancy.administers(this.name, namespace)
  }

  may(right: Right, namespace: string, name: string): boolean {
    return this.#patternsIn(namespace)?.[right].matches(name) === true || this.administers(namespace)
  }

  hasGrant(right: Right, namespace: string, grant: string): boolean {
    const pattern = this.#patternsIn(namespace)?.[right]
    return (
      pattern !== undefined && getOrAdd(alternatives, pattern, () => new Set(alternativesIn(pattern.text))).has(grant)
    )
  }

  readPattern(namespace: string): string | undefined {
    return this.administers(namespace) ? undefined : (this.#patternsIn(namespace)?.read.text ?? '')
  }

  summary(): UserSummary {
    const { name, isAdministrator, password } = this
    const rights = [...this.#known.rights.keys()].sort().flatMap((namespace) => {
      const patterns = this.#patternsIn(namespace)
      if (patterns === undefined) return []
      return [{ namespace, configure: patterns.configure.text, write: patterns.write.text, read: patterns.read.text }]
    })
    return {
      name,
      administrator: isAdministrator,
      ...(this.isReadOnly && { readOnly: true }),
      hasPassword: password !== undefined,
      sqs: password?.secret !== undefined,
      rights,
    }
  }

  #patternsIn(namespace: string): Record<Right, NamePattern> | undefined {
    const rights = this.#known.rights.get(namespace)
    return rights !== undefined && rights.time > this.since && !this.isRemoved ? rights.patterns : undefined
  }
}

export function isReadOnly(user: User): boolean {
  return (user instanceof Account || user instanceof TokenUser) && user.isReadOnly
}

export interface AccountsOptions {
  registry: Registry
  hasher: PasswordHasher
  /** Resolves when this peer has fetched the registry from the cluster that it is joining. */
  registryFetched(): Promise<void>
  /** Whether users may be missing from the registry, because it was damaged. */
  mayHaveHadUsers?(): boolean
}

export class Accounts {
  readonly #options: AccountsOptions
  readonly #known = new Map<string, Known>()
  readonly #listeners = new Set<() => void>()
  readonly tenancy: Tenancy
  readonly acls: Acls

  constructor(options: AccountsOptions) {
    this.#options = options
    this.tenancy = new Tenancy(options.registry)
    this.acls = new Acls(options.registry)
    for (const prefix of prefixes) for (const name of options.registry.names(prefix)) this.onEntry(name)
  }

  /**
   * Whether the cluster has ever had a user. This stays true after the last user is deleted, or lost, because
   * that must not open the ports to everyone.
   */
  get areUsed(): boolean {
    return this.areKnown || this.#options.mayHaveHadUsers?.() === true
  }

  /** Whether the registry has a user, or remembers a deleted user. */
  get areKnown(): boolean {
    return this.#known.size > 0
  }

  /** Resolves when this peer has fetched the users from the cluster that it is joining. */
  ready(): Promise<void> {
    return this.#options.registryFetched()
  }

  find(name: string): Account | undefined {
    return this.#known.get(name)?.account
  }

  all(): Account[] {
    return [...this.#known.keys()].sort().flatMap((name) => this.find(name) ?? [])
  }

  /** Returns the user of a Kafka connection from the address `host`. ACLs do not apply to the users of a file. */
  withAcls(user: User, host: string): User {
    if (!(user instanceof Account || user instanceof TokenUser)) return user
    const { name } = user
    const allowedIn = (who: string) => this.acls.of(who).flatMap((acl) => (acl.isAllowed ? acl.namespace : []))
    const namespaces = () => [...new Set([...user.namespaces, ...allowedIn(name)])].sort()
    return {
      name,
      get namespaces() {
        return namespaces()
      },
      // An ACL for all users must not draw a user away from the user's own namespace.
      mayEnter: (namespace) =>
        user.mayEnter(namespace) || (namespaces().length > 0 ? namespaces() : allowedIn('*')).includes(namespace),
      may: (right, namespace, resource) => user.may(right, namespace, resource),
      hasGrant: (right, namespace, grant) => user instanceof Account && user.hasGrant(right, namespace, grant),
      readPattern: (namespace) => user.readPattern(namespace),
      get tags() {
        return user instanceof TokenUser ? user.tags : undefined
      },
      acls: this.acls.rulingsFor(name, host, user instanceof TokenUser ? user.subject : undefined),
    }
  }

  /** Returns the timestamp of the newest registry entry about this user name, in ms. */
  changedAt(name: string): number {
    return this.#known.get(name)?.latest ?? 0
  }

  async hasPassword(account: Account, password: string): Promise<boolean> {
    const record = account.password
    const isRight = record !== undefined && (await this.#options.hasher.matches(password, record.hash))
    // Check the account again, because the password may have changed or the user been deleted during the hashing.
    return isRight && account.password === record && !account.isRemoved
  }

  /** Calls `listener` after each change to a user. Returns a function that removes the listener. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Call this when a user has changed, or when a connection has a new token. */
  announce(): void {
    for (const listener of this.#listeners) listener()
  }

  /** Call this with the name of each registry entry that was written or dropped. */
  onEntry(entryName: string): void {
    if (this.tenancy.onEntry(entryName) || this.acls.onEntry(entryName)) this.announce()
    const prefix = prefixes.find((each) => entryName.startsWith(each))
    if (prefix === undefined) return
    const [name, part = ''] = namesIn(entryName.slice(prefix.length))
    if (name === undefined) return
    const entry = this.#options.registry.get(entryName)
    const { time = 0, value = '' } = entry ?? {}
    const known: Known = this.#known.get(name) ?? { rights: new Map(), scram: new Map(), latest: 0 }
    this.#known.set(name, known)
    known.latest = Math.max(known.latest, time)
    if (prefix === userEntries)
      known.account = entry && value !== '' ? new Account(name, entry, known, this.tenancy) : undefined
    else if (prefix === passwordEntries) known.password = { time, record: parseValue(passwordRecord, value) }
    else if (prefix === scramEntries) known.scram.set(part, { time, keys: parseValue(scramKeys, value) })
    else if (prefix === administratorEntries) known.administrator = { time, role: parseValue(userRecord, value) }
    else {
      const patterns = parseValue(rightsRecord, value)
      if (patterns === undefined) known.rights.delete(part)
      else known.rights.set(part, { time, patterns })
    }
    this.announce()
  }
}
