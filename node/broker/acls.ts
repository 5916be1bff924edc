/**
 * Kafka's access control lists. Each ACL is the registry entry `acl/HASH`, and applies only to Kafka's connections.
 * An ACL that denies overrides both the ACLs that allow and the user's permissions. See docs/protocols/kafka.md,
 * "ACLs".
 */
import { createHash } from 'node:crypto'
import { isIPv6, SocketAddress } from 'node:net'
import { z } from 'zod'
import { getOrAdd } from '../base/wire/maps.ts'
import { parseValue } from '../cluster/registry/kind.ts'
import type { Registry } from '../cluster/registry/registry.ts'

/** As for users, a removal is never forgotten, so a peer that was long away cannot bring an ACL back. */
const aclEntries = 'acl/'

const resources = ['topic', 'group', 'cluster', 'transaction'] as const
const operations = [
  'all',
  'read',
  'write',
  'create',
  'delete',
  'alter',
  'describe',
  'clusterAction',
  'describeConfigs',
  'alterConfigs',
  'idempotentWrite',
  'twoPhaseCommit',
] as const

export const aclRecord = z.object({
  namespace: z.string(),
  /** A user's name, or `*` for all users. */
  user: z.string(),
  /** An IP address, or `*`. */
  host: z.string(),
  resource: z.enum(resources),
  /** Without `isPrefix`, `*` stands for all names. */
  name: z.string(),
  isPrefix: z.boolean(),
  operation: z.enum(operations),
  isAllowed: z.boolean(),
})
export type Acl = z.infer<typeof aclRecord>
// The package's declarations have these two types, and so they must not depend on zod.
export type AclOperation = (typeof operations)[number]
export type AclResource = (typeof resources)[number]

/** The only name of the resource `cluster`. */
export const clusterName = 'kafka-cluster'

/** An ACL that allows one of the listed operations also allows the operation in the key. */
const implying: Partial<Record<AclOperation, readonly AclOperation[]>> = {
  describe: ['read', 'write', 'delete', 'alter'],
  describeConfigs: ['alterConfigs'],
}

/** Decides for one connection. */
export interface Rulings {
  /** Returns undefined if no ACL applies. */
  on(namespace: string, operation: AclOperation, resource: AclResource, name: string): boolean | undefined
  /** Lists the topics that ACLs allow or deny to read. A name that ends with `*` is a prefix. */
  readable(namespace: string): { allowed: string[]; denied: string[] }
}

export function aclEntryNameOf({ namespace, user, host, resource, name, isPrefix, operation, isAllowed }: Acl): string {
  const fields = [namespace, user, host, resource, name, isPrefix, operation, isAllowed]
  return aclEntries + createHash('sha256').update(JSON.stringify(fields)).digest('hex').slice(0, 32)
}

export class Acls {
  readonly #registry: Registry
  readonly #byEntry = new Map<string, Acl>()
  /** By user, and then by the name of the resource. Prefixes are under `*`. */
  readonly #byUser = new Map<string, Map<string, Set<Acl>>>()

  constructor(registry: Registry) {
    this.#registry = registry
    for (const name of registry.names(aclEntries)) this.onEntry(name)
  }

  get count(): number {
    return this.#byEntry.size
  }

  all(): Acl[] {
    return [...this.#byEntry.values()]
  }

  has(acl: Acl): boolean {
    return this.#byEntry.has(aclEntryNameOf(acl))
  }

  /** Lists the ACLs that name exactly this user, which may be `*`. */
  of(user: string): Acl[] {
    return [...(this.#byUser.get(user)?.values() ?? [])].flatMap((acls) => [...acls])
  }

  /** Only the denying ACLs of `alias` apply. It is a token's subject, which looks like a user's name. */
  rulingsFor(user: string, host: string, alias?: string): Rulings {
    const names = alias === undefined ? [user, '*'] : [user, '*', alias]
    const address = addressOf(host)
    const applies = (acl: Acl, namespace: string, operation: AclOperation, resource: AclResource) =>
      (!acl.isAllowed || acl.user === user || acl.user === '*') &&
      acl.namespace === namespace &&
      acl.resource === resource &&
      (acl.host === '*' || addressOf(acl.host) === address) &&
      (acl.operation === 'all' ||
        acl.operation === operation ||
        (acl.isAllowed && implying[operation]?.includes(acl.operation) === true))
    return {
      on: (namespace, operation, resource, name) => {
        const acls = names.flatMap((who) => [...this.#covering(who, name)])
        const applying = acls.filter((acl) => applies(acl, namespace, operation, resource))
        return applying.length === 0 ? undefined : applying.every(({ isAllowed }) => isAllowed)
      },
      readable: (namespace) => {
        const acls = names.flatMap((who) => this.of(who)).filter((acl) => applies(acl, namespace, 'read', 'topic'))
        const namesOf = (isAllowed: boolean) =>
          acls.flatMap((acl) => (acl.isAllowed === isAllowed ? acl.name + (acl.isPrefix ? '*' : '') : []))
        return { allowed: namesOf(true), denied: namesOf(false) }
      },
    }
  }

  /** Returns whether the entry is an ACL. */
  onEntry(entryName: string): boolean {
    if (!entryName.startsWith(aclEntries)) return false
    const old = this.#byEntry.get(entryName)
    if (old !== undefined) this.#remove(old)
    this.#byEntry.delete(entryName)
    const acl = parseValue(aclRecord, this.#registry.get(entryName)?.value ?? '')
    if (acl === undefined) return true
    this.#byEntry.set(entryName, acl)
    const byName = getOrAdd(this.#byUser, acl.user, () => new Map<string, Set<Acl>>())
    getOrAdd(byName, keyOf(acl), () => new Set()).add(acl)
    return true
  }

  #remove(acl: Acl): void {
    const byName = this.#byUser.get(acl.user)
    const acls = byName?.get(keyOf(acl))
    if (acls?.delete(acl) && acls.size === 0) byName?.delete(keyOf(acl))
    if (byName?.size === 0) this.#byUser.delete(acl.user)
  }

  *#covering(user: string, name: string): Generator<Acl> {
    const byName = this.#byUser.get(user)
    if (name !== '*') yield* byName?.get(name) ?? []
    for (const acl of byName?.get('*') ?? []) if (!acl.isPrefix || name.startsWith(acl.name)) yield acl
  }
}

function keyOf({ name, isPrefix }: Acl): string {
  return isPrefix ? '*' : name
}

/** An IPv6 address has several spellings, and can stand for an IPv4 address. */
function addressOf(host: string): string {
  return isIPv6(host) ? (SocketAddress.parse(`[${host}]`)?.address ?? host).replace(/^::ffff:/, '') : host
}
