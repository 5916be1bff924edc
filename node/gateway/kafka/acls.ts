/**
 * Maps Kafka's access control lists onto the permissions of users. A permission is a regular expression, and each entry
 * of a list is one alternative in it: `^orders$` for a name, or `^orders` for a prefix. See docs/kafka.md, "ACLs".
 */
import type { Right } from '../../broker/permissions.ts'
import type { Request } from './codec.ts'
import { attempt, fail, isFailure, ofAdministration } from './errors.ts'
import { type Handlers, operations, type Session } from './session.ts'

type Filter = Request<'describeAcls'>

interface Acl {
  readonly resourceType: number
  readonly resourceName: string
  readonly patternType: number
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

interface Grant {
  readonly user: string
  readonly right: Right
  readonly alternative: string
}

const any = 1
const allow = 3
const patternTypes = { match: 2, literal: 3, prefixed: 4 } as const
const [topics, groups, clusters, transactions] = [2, 3, 4, 5]
/** The prefix under which a permission names each type of resource. */
const prefixes = new Map([
  [topics, ''],
  [groups, 'group:'],
  [transactions, 'transaction:'],
])
/** The alternative for all topics. No topic name has a colon. */
const allTopics = '^[^:]*$'
/** Replaces the `$` of an alternative for topics. The configure permission then allows only creating those topics. */
const createOnly = ':create$'
const rightOperations: Record<Right, readonly number[]> = {
  read: [operations.read],
  write: [operations.write],
  configure: [operations.create, operations.delete, operations.alter, operations.alterConfigs],
}
const rights = Object.keys(rightOperations) as Right[]

export const aclHandlers: Handlers<'describeAcls' | 'createAcls' | 'deleteAcls'> = {
  describeAcls: (filter, { session }) =>
    attempt(async () => {
      const acls = (await grantsOf(session)).flatMap(aclsOf).filter((acl) => matches(filter, acl))
      // Two alternatives can stand for the same entry.
      const distinct = new Map(acls.map((acl) => [JSON.stringify(acl), acl])).values()
      const resources = Map.groupBy(distinct, (acl) => `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`)
      return { errorMessage: null, resources: [...resources.values()].map((all) => ({ ...all[0], acls: all })) }
    }, ofAdministration),

  async createAcls({ creations }, { session }) {
    const results = new Map<object, object>()
    // Implied operations come last, because they need another entry for the same name.
    for (const creation of creations.toSorted((a, b) => Number(isImpliedOperation(a)) - Number(isImpliedOperation(b))))
      results.set(
        creation,
        await attempt(
          () => create(session, { ...creation, patternType: creation.resourcePatternType }),
          ofAdministration,
        ),
      )
    return { results: creations.map((creation) => ({ errorMessage: null, ...results.get(creation) })) }
  },

  async deleteAcls({ filters }, { session }) {
    const filterResults = []
    for (const filter of filters) {
      const removed = await attempt(async () => {
        const grants = (await grantsOf(session)).filter((grant) => aclsOf(grant).some((acl) => matches(filter, acl)))
        const acls: Acl[] = []
        for (const grant of grants) acls.push(...(await revoke(session, grant, filter)))
        return acls.map((acl) => ({ ...acl, errorMessage: null }))
      }, ofAdministration)
      filterResults.push(isFailure(removed) ? removed : { errorMessage: null, matchingAcls: removed })
    }
    return { filterResults }
  },
}

async function create(session: Session, acl: Acl): Promise<object> {
  const { resourceType, resourceName, patternType, principal, operation } = acl
  const known = await grantsOf(session)
  // Every user may write idempotently.
  if (resourceType === clusters && operation === operations.idempotentWrite && acl.permissionType === allow) return {}
  const prefix =
    prefixes.get(resourceType) ?? fail('INVALID_REQUEST', 'Entries can only name topics, groups and transactional ids.')
  if (acl.permissionType !== allow || acl.host !== '*')
    fail('INVALID_REQUEST', 'Entries can only allow, and only for all hosts (*).')
  if (!principal.startsWith('User:') || principal === 'User:*')
    fail('INVALID_REQUEST', 'An entry must name one user, as in User:alice.')
  if ((patternType !== patternTypes.literal && patternType !== patternTypes.prefixed) || resourceName === '')
    fail('INVALID_REQUEST', 'An entry needs a literal or a prefixed name.')
  const user = principal.slice('User:'.length)
  const escaped = resourceName.replace(/[^\w:-]/g, (char) => (/[ -~]/.test(char) ? `\\${char}` : char))
  const isAll = resourceName === '*' && patternType === patternTypes.literal
  // A topic's prefix must not match the names of groups and transactional ids.
  const end = patternType === patternTypes.literal ? '$' : resourceType === topics ? '[^:]*$' : ''
  const alternative = isAll ? everyNameOf(resourceType) : `^${prefix}${escaped}${end}`
  if (resourceType === topics && resourceName.includes(':'))
    fail('INVALID_REQUEST', 'A topic name cannot have a colon.')
  const granted = rightsOn(resourceType).filter(
    (right) => operation === operations.all || rightOperations[right].includes(operation),
  )
  const isImplied =
    isImpliedOperation(acl) && known.some((grant) => grant.user === user && namesIn(grant) === alternative)
  if (granted.length === 0 && !isImplied)
    fail('INVALID_REQUEST', 'This operation cannot be granted on its own: grant Read, Write or Create.')
  const added = operation === operations.create ? alternative.slice(0, -1) + createOnly : alternative
  for (const right of granted) await replace(session, { user, right, alternative: added }, [added])
  return {}
}

/** Removes a grant from the resources that the filter matches, and returns the entries that no longer exist. */
async function revoke(session: Session, grant: Grant, filter: Filter): Promise<Acl[]> {
  const acls = aclsOf(grant)
  const revoked = new Set(acls.filter((acl) => matches(filter, acl)).map(({ resourceType }) => resourceType))
  // Only `.*` stands for several types of resource. The user keeps the types that the filter does not match.
  const kept = acls.map(({ resourceType }) => resourceType).filter((type) => !revoked.has(type))
  await replace(session, grant, kept.map(everyNameOf))
  return acls.filter(({ resourceType }) => revoked.has(resourceType))
}

function everyNameOf(resourceType: number): string {
  return resourceType === topics ? allTopics : `^${prefixes.get(resourceType)}`
}

/** Returns the permissions that have an effect on a type of resource. */
function rightsOn(resourceType: number): readonly Right[] {
  return resourceType === topics ? rights : resourceType === groups ? ['read'] : ['write']
}

/** Whether a user with any permission on the resource may also perform the operation. */
function isImpliedOperation({ resourceType, operation }: Pick<Acl, 'resourceType' | 'operation'>): boolean {
  if (operation === operations.describe || operation === operations.describeConfigs) return true
  return resourceType === groups && operation === operations.delete
}

/** Lists the alternatives in the permissions of all users, for the session's namespace. */
async function grantsOf({ broker, scope, login }: Session): Promise<Grant[]> {
  if (!login.isAdministrator) fail('CLUSTER_AUTHORIZATION_FAILED', 'Only administrators can manage permissions.')
  return (await broker.users.list()).flatMap(({ name: user, rights: all }) => {
    const patterns = all.find(({ namespace }) => namespace === scope.namespace)
    return rights.flatMap((right) =>
      alternativesIn(patterns?.[right] ?? '').map((alternative) => ({ user, right, alternative })),
    )
  })
}

/** Replaces the grant's alternative, if the user has it, with the `added` alternatives. */
async function replace(
  { broker, scope }: Session,
  { user, right, alternative }: Grant,
  added: readonly string[],
): Promise<void> {
  const {
    configure = '',
    write = '',
    read = '',
  } = broker.users.accounts
    .find(user)
    ?.summary()
    .rights.find(({ namespace }) => namespace === scope.namespace) ?? {}
  const patterns = { configure, write, read }
  const others = alternativesIn(patterns[right]).filter((each) => each !== alternative)
  await broker.users.setRights(user, scope.namespace, {
    ...patterns,
    [right]: [...new Set([...others, ...added])].join('|'),
  })
}

/** Splits a regular expression at each `|` that is outside parentheses and brackets. */
function alternativesIn(pattern: string): string[] {
  const alternatives = ['']
  let depth = 0
  for (const [token] of pattern.matchAll(/\\.|\[(?:\\.|[^\]])*\]|./gs)) {
    depth += token === '(' ? 1 : token === ')' ? -1 : 0
    if (token === '|' && depth === 0) alternatives.push('')
    else alternatives[alternatives.length - 1] += token
  }
  return pattern === '' ? [] : alternatives
}

/** Returns the entries that an alternative stands for. An alternative that no entry can express has none. */
function aclsOf(grant: Grant): Acl[] {
  const { user, right } = grant
  const allowed = isCreateOnly(grant) ? [operations.create] : rightOperations[right]
  const common = { principal: `User:${user}`, host: '*', permissionType: allow }
  return resourcesOf(namesIn(grant))
    .filter(({ resourceType }) => rightsOn(resourceType).includes(right))
    .flatMap((resource) => allowed.map((operation) => ({ ...common, ...resource, operation })))
}

function isCreateOnly({ right, alternative }: Grant): boolean {
  return right === 'configure' && alternative.endsWith(createOnly)
}

/** Returns the expression for the names of the grant's resources. */
function namesIn(grant: Grant): string {
  return isCreateOnly(grant) ? `${grant.alternative.slice(0, -createOnly.length)}$` : grant.alternative
}

function resourcesOf(alternative: string): Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'>[] {
  const everything = { resourceName: '*', patternType: patternTypes.literal }
  if (alternative === '.*') return [...prefixes.keys()].map((resourceType) => ({ resourceType, ...everything }))
  const [isPlain, prefix = '', name = '', end] =
    /^\^(group:|transaction:)?((?:[^\\.^$|?*+()[\]{}]|\\\W)*)(\$|\[\^:\]\*\$)?$/.exec(alternative) ?? []
  if (isPlain === undefined || (name === '' && end === '$')) return []
  const resourceType = prefix === '' ? topics : prefix === 'group:' ? groups : transactions
  const patternType = end === '$' ? patternTypes.literal : patternTypes.prefixed
  return [
    name === ''
      ? { resourceType, ...everything }
      : { resourceType, resourceName: name.replace(/\\(.)/g, '$1'), patternType },
  ]
}

function matches(filter: Filter, acl: Acl): boolean {
  const { resourceNameFilter: name, patternTypeFilter: type } = filter
  const fits = (wanted: number | string | null, value: number | string) =>
    wanted === null || wanted === any || wanted === value
  const covers =
    acl.patternType === patternTypes.prefixed ? name?.startsWith(acl.resourceName) : acl.resourceName === '*'
  const isNamed =
    type === patternTypes.match
      ? fits(name, acl.resourceName) || covers === true
      : fits(type, acl.patternType) && fits(name, acl.resourceName)
  const isAboutUser = fits(filter.principalFilter, acl.principal) && fits(filter.hostFilter, acl.host)
  const isOperation = filter.operation === operations.all || fits(filter.operation, acl.operation)
  return (
    isNamed &&
    isAboutUser &&
    isOperation &&
    fits(filter.resourceTypeFilter, acl.resourceType) &&
    fits(filter.permissionType, allow)
  )
}
