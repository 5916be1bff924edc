/**
 * The requests that list, create and delete ACLs. `broker/acls.ts` applies them. See docs/protocols/kafka.md, "ACLs".
 */
import { isIP } from 'node:net'
import { limits } from '../../base/limits.ts'
import { type Acl, type AclOperation, type AclResource, clusterName } from '../../broker/acls.ts'
import type { Request } from './codec.ts'
import { attempt, fail, isFailure, ofAdministration } from './errors.ts'
import { permissionAclsOf, revokePermissions } from './permission-acls.ts'
import { each, type Handlers, operations, requireCluster, type Session } from './session.ts'

type Filter = Request<'describeAcls'>

const any = 1
const permissionTypes = { deny: 2, allow: 3 } as const
const patternTypes = { match: 2, literal: 3, prefixed: 4 } as const
const resourceTypes: Record<AclResource, number> = { topic: 2, group: 3, cluster: 4, transaction: 5 }
const userPrefix = 'User:'

export const aclHandlers: Handlers<'describeAcls' | 'createAcls' | 'deleteAcls'> = {
  describeAcls: (filter, { session }) =>
    attempt(() => {
      requireCluster(session, 'describe')
      const acls = shown([...storedIn(session), ...permissionAclsOf(session)].filter((acl) => matches(filter, acl)))
      const resources = Map.groupBy(acls, (acl) => `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`)
      return { errorMessage: null, resources: [...resources.values()].map((all) => ({ ...all[0], acls: all })) }
    }, ofAdministration),

  createAcls: async ({ creations }, { session }) => ({
    results: await each(creations, (creation) =>
      attempt(async () => {
        requireCluster(session, 'alter')
        await session.broker.users.addAcl(aclOf(creation, session.scope.namespace))
        return { errorMessage: null }
      }, ofAdministration),
    ),
  }),

  async deleteAcls({ filters }, { session }) {
    const filterResults = []
    for (const filter of filters) {
      const removed = await attempt(async () => {
        requireCluster(session, 'alter')
        const isRemoved = (acl: Acl) => matches(filter, acl)
        const stored = storedIn(session).filter(isRemoved)
        await session.broker.users.removeAcls(stored)
        return shown([...stored, ...(await revokePermissions(session, isRemoved))])
      }, ofAdministration)
      filterResults.push(
        isFailure(removed)
          ? removed
          : { errorMessage: null, matchingAcls: removed.map((acl) => ({ ...acl, errorMessage: null })) },
      )
    }
    return { filterResults }
  },
}

function storedIn({ broker, scope }: Session): Acl[] {
  return broker.users.accounts.acls.all().filter(({ namespace }) => namespace === scope.namespace)
}

function aclOf(creation: Request<'createAcls'>['creations'][number], namespace: string): Acl {
  const { resourceName: name, resourcePatternType: patternType, principal, host, permissionType } = creation
  const invalid = (message: string) => fail('INVALID_REQUEST', message)
  const resource =
    keyOf(resourceTypes, creation.resourceType) ??
    invalid('An ACL can name a topic, a group, a transactional id or the cluster.')
  const operation = keyOf<AclOperation>(operations, creation.operation) ?? invalid('The operation is not valid.')
  if (keyOf(permissionTypes, permissionType) === undefined) invalid('An ACL must allow or deny.')
  if ((patternType !== patternTypes.literal && patternType !== patternTypes.prefixed) || name === '')
    invalid('An ACL needs a literal or a prefixed name.')
  if (resource === 'cluster' && name !== clusterName) invalid(`The name of the cluster must be ${clusterName}.`)
  if (!principal.startsWith(userPrefix) || principal === userPrefix)
    invalid('The principal must be a user, as in User:alice or User:*.')
  if (host !== '*' && isIP(host) === 0) invalid('The host must be an IP address or *.')
  if (Math.max(name.length, principal.length, host.length) > limits.kafkaNameCharsMax)
    invalid(`A name in an ACL may have ${limits.kafkaNameCharsMax} characters.`)
  const [isPrefix, isAllowed] = [patternType === patternTypes.prefixed, permissionType === permissionTypes.allow]
  return { namespace, user: principal.slice(userPrefix.length), host, resource, name, isPrefix, operation, isAllowed }
}

function keyOf<Key extends string>(numbers: Readonly<Record<Key, number>>, number: number): Key | undefined {
  return (Object.keys(numbers) as Key[]).find((key) => numbers[key] === number)
}

function wireFormOf({ user, host, resource, name, isPrefix, operation, isAllowed }: Acl) {
  return {
    resourceType: resourceTypes[resource],
    resourceName: name,
    patternType: isPrefix ? patternTypes.prefixed : patternTypes.literal,
    principal: userPrefix + user,
    host,
    operation: operations[operation],
    permissionType: isAllowed ? permissionTypes.allow : permissionTypes.deny,
  }
}

/** A stored ACL and a permission can stand for the same entry. */
function shown(acls: readonly Acl[]): ReturnType<typeof wireFormOf>[] {
  return [...new Map(acls.map(wireFormOf).map((acl) => [JSON.stringify(acl), acl])).values()]
}

function matches(filter: Filter, given: Acl): boolean {
  const acl = wireFormOf(given)
  const { resourceNameFilter: name, patternTypeFilter: type } = filter
  const fits = (wanted: number | string | null, value: number | string) =>
    wanted === null || wanted === any || wanted === value
  const covers = given.isPrefix ? name?.startsWith(acl.resourceName) : acl.resourceName === '*'
  const isNamed =
    type === patternTypes.match
      ? fits(name, acl.resourceName) || covers === true
      : fits(type, acl.patternType) && fits(name, acl.resourceName)
  return (
    isNamed &&
    fits(filter.principalFilter, acl.principal) &&
    fits(filter.hostFilter, acl.host) &&
    (fits(filter.operation, acl.operation) || (filter.operation === operations.all && 'alternative' in given)) &&
    fits(filter.resourceTypeFilter, acl.resourceType) &&
    fits(filter.permissionType, acl.permissionType)
  )
}
