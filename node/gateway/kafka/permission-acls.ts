/**
 * Presents the permissions of users as ACLs, so that Kafka's tools can list and revoke them. Each alternative in a
 * permission's regular expression is one ACL: `^orders$` for a name, or `^orders` for a prefix.
 */
import { alternativesIn } from '../../base/wire/name-pattern.ts'
import type { Acl, AclOperation, AclResource } from '../../broker/acls.ts'
import type { Right } from '../../broker/permissions.ts'
import type { Session } from './session.ts'

interface Grant {
  readonly namespace: string
  readonly user: string
  readonly right: Right
  readonly alternative: string
}

/** No topic name has a colon. */
const everyName = { topic: '^[^:]*$', group: '^group:', transaction: '^transaction:' } as const
type Resource = keyof typeof everyName
/** Replaces the `$` of an alternative for topics. The configure permission then allows only creating those topics. */
const createOnly = ':create$'
const rightOperations: Record<Right, readonly AclOperation[]> = {
  read: ['read'],
  write: ['write'],
  configure: ['create', 'delete', 'alter', 'alterConfigs'],
}
const rights = Object.keys(rightOperations) as Right[]
/** The permissions that have an effect on each type of resource. */
const rightsOn: Record<Resource, readonly Right[]> = { topic: rights, group: ['read'], transaction: ['write'] }

export function permissionAclsOf(session: Session): Acl[] {
  return grantsOf(session).flatMap(aclsOf)
}

/** Removes each alternative that stands for a matching ACL, and returns the ACLs that no longer exist. */
export async function revokePermissions(session: Session, isRemoved: (acl: Acl) => boolean): Promise<Acl[]> {
  const removed: Acl[] = []
  for (const grant of grantsOf(session)) {
    const acls = aclsOf(grant)
    const revoked = new Set<AclResource>(acls.filter(isRemoved).map(({ resource }) => resource))
    if (revoked.size === 0) continue
    // Only `.*` stands for several types of resource. The user keeps the types that do not match.
    const kept = acls.flatMap(({ resource }) => (revoked.has(resource) ? [] : everyName[resource as Resource]))
    await replace(session, grant, kept)
    removed.push(...acls.filter(({ resource }) => revoked.has(resource)))
  }
  return removed
}

/** Lists the alternatives in the permissions of all users, for the session's namespace. */
function grantsOf({ broker, scope: { namespace } }: Session): Grant[] {
  return broker.users.accounts.all().flatMap((account) => {
    const patterns = account.summary().rights.find((each) => each.namespace === namespace)
    return rights.flatMap((right) =>
      alternativesIn(patterns?.[right] ?? '').map((alternative) => ({
        namespace,
        user: account.name,
        right,
        alternative,
      })),
    )
  })
}

async function replace({ broker }: Session, grant: Grant, added: readonly string[]): Promise<void> {
  const { namespace, user, right, alternative } = grant
  const all = broker.users.accounts.find(user)?.summary().rights
  const { configure = '', write = '', read = '' } = all?.find((each) => each.namespace === namespace) ?? {}
  const patterns = { configure, write, read }
  const others = alternativesIn(patterns[right]).filter((each) => each !== alternative)
  await broker.users.setRights(user, namespace, { ...patterns, [right]: [...new Set([...others, ...added])].join('|') })
}

/** Returns the ACLs that an alternative stands for. An alternative that no ACL can express has none. */
function aclsOf(grant: Grant): Acl[] {
  const { right, alternative } = grant
  const isCreateOnly = right === 'configure' && alternative.endsWith(createOnly)
  const allowed: readonly AclOperation[] = isCreateOnly ? ['create'] : rightOperations[right]
  return resourcesOf(isCreateOnly ? `${alternative.slice(0, -createOnly.length)}$` : alternative)
    .filter(({ resource }) => rightsOn[resource].includes(right))
    .flatMap((resource) =>
      allowed.map((operation) => ({ ...grant, ...resource, operation, host: '*', isAllowed: true })),
    )
}

function resourcesOf(alternative: string): { resource: Resource; name: string; isPrefix: boolean }[] {
  const everything = { name: '*', isPrefix: false }
  if (alternative === '.*')
    return (Object.keys(everyName) as Resource[]).map((resource) => ({ resource, ...everything }))
  const [isPlain, prefix = 'topic', name = '', end] =
    /^\^(?:(group|transaction):)?((?:[^\\.^$|?*+()[\]{}]|\\\W)*)(\$|\[\^:\]\*\$)?$/.exec(alternative) ?? []
  if (isPlain === undefined || (name === '' && end === '$')) return []
  const named = name === '' ? everything : { name: name.replace(/\\(.)/g, '$1'), isPrefix: end !== '$' }
  return [{ resource: prefix as Resource, ...named }]
}
