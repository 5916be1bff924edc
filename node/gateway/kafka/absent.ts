/**
 * The requests about things that Grapevine does not have. A tool gives up if a broker lacks one of its requests, so
 * each is answered: a question finds nothing, and a change is refused with the reason.
 */
import type { Request } from './codec.ts'
import { attempt, codes, type Failure, fail } from './errors.ts'
import { type Call, each, type Handlers, requireCluster, type Session } from './session.ts'

type QuotaChange = Request<'alterClientQuotas'>['entries'][number]

const entityTypes = ['user', 'client-id', 'ip']
const matchTypes = { exact: 0, default: 1, any: 2 } as const
const clientQuotas = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage', 'controller_mutation_rate']

const noVoters = "The peers choose the coordinator's voters themselves."

export const absentHandlers: Handlers<
  | 'describeClientQuotas'
  | 'alterClientQuotas'
  | 'createDelegationToken'
  | 'renewDelegationToken'
  | 'expireDelegationToken'
  | 'describeDelegationToken'
  | 'unregisterBroker'
  | 'addRaftVoter'
  | 'removeRaftVoter'
  | 'streamsGroupDescribe'
> = {
  async describeClientQuotas({ components }, { session }) {
    const described = await attempt(() => {
      requireCluster(session, 'describeConfigs')
      checkFilter(components)
      return { errorMessage: null, entries: [] }
    })
    return { entries: null, ...described }
  },

  alterClientQuotas: async ({ entries }, { session }) => ({
    entries: await each(entries, async (entry) => ({
      entity: entry.entity,
      ...(await attempt(() => alterQuotas(session, entry))),
    })),
  }),

  createDelegationToken: noTokens,
  renewDelegationToken: noTokens,
  expireDelegationToken: noTokens,
  describeDelegationToken: noTokens,

  unregisterBroker: (_, { session }) => refusal(session, 'Brokers are not registered: a stopped peer is not listed.'),
  addRaftVoter: (_, { session }) => refusal(session, noVoters),
  removeRaftVoter: (_, { session }) => refusal(session, noVoters),

  streamsGroupDescribe: async ({ groupIds }, { session }) => ({
    groups: await each([...new Set(groupIds)], async (groupId) => ({
      groupId,
      ...(await attempt<Failure>(() => {
        session.coordinator.require('group', groupId, 'describe')
        return fail('GROUP_ID_NOT_FOUND', `Group ${groupId} is not a streams group.`)
      })),
    })),
  }),
}

/** Kafka answers in the same way unless it has a secret key for tokens. */
function noTokens(_: unknown, { session }: Call): { errorCode: number } {
  const isAnonymous = session.login.user.name === ''
  return { errorCode: isAnonymous ? codes.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED : codes.DELEGATION_TOKEN_AUTH_DISABLED }
}

function refusal(session: Session, reason: string): Promise<Failure> {
  return attempt<Failure>(() => {
    requireCluster(session, 'alter')
    return fail('INVALID_REQUEST', reason)
  })
}

function checkFilter(components: Request<'describeClientQuotas'>['components']): void {
  const seen = new Set<string>()
  for (const { entityType, matchType, match } of components) {
    if (entityType === '' || seen.has(entityType)) fail('INVALID_REQUEST', 'An entity type is empty or repeated.')
    if (!entityTypes.includes(entityType)) fail('UNSUPPORTED_VERSION', `The entity type ${entityType} is unknown.`)
    if (
      matchType < matchTypes.exact ||
      matchType > matchTypes.any ||
      (matchType === matchTypes.exact) === (match === null)
    )
      fail('INVALID_REQUEST', 'Only an exact match has a name, and it must have one.')
    seen.add(entityType)
  }
  if (seen.has('ip') && seen.size > 1) fail('INVALID_REQUEST', 'An address cannot be combined with a user or a client.')
}

/** Removing a quota succeeds, because afterwards it is not set. */
function alterQuotas(session: Session, { entity, ops }: QuotaChange): { errorMessage: null } {
  requireCluster(session, 'alterConfigs')
  const types = new Set(entity.map(({ entityType }) => entityType))
  const isKnown = types.size > 0 && [...types].every((type) => entityTypes.includes(type))
  if (!isKnown || (types.has('ip') && types.size > 1)) fail('INVALID_REQUEST', 'The entity is invalid.')
  const known = types.has('ip') ? ['connection_creation_rate'] : clientQuotas
  for (const { key, remove } of ops) {
    if (remove) continue
    if (!known.includes(key)) fail('INVALID_REQUEST', `Invalid configuration key ${key}`)
    fail(
      'INVALID_REQUEST',
      `The quota ${key} is not supported: peers do not throttle clients. Use a namespace's quotas.`,
    )
  }
  return { errorMessage: null }
}
