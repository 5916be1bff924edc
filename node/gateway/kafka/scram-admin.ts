/** The requests that list, set and delete the SCRAM credentials of users. */
import { limits } from '../../base/limits.ts'
import { type ScramHash, type ScramKeys, scramHashes, scramKeysFrom } from '../../broker/passwords.ts'
import type { Request } from './codec.ts'
import { attempt, fail, ofAdministration } from './errors.ts'
import { each, type Handlers, isAdministrator, type Session } from './session.ts'

type Alteration = Request<'alterUserScramCredentials'>
type Change = Alteration['deletions'][number] | Alteration['upsertions'][number]

/** Kafka accepts the same range. */
const [iterationsMin, iterationsMax] = [4_096, 16_384]
const hashBytes: Record<ScramHash, number> = { sha256: 32, sha512: 64 }

export const scramHandlers: Handlers<'describeUserScramCredentials' | 'alterUserScramCredentials'> = {
  describeUserScramCredentials: ({ users }, { session }) =>
    attempt(async () => {
      requireAdministrator(session)
      const { accounts } = session.broker.users
      const infosOf = (user: string) =>
        scramHashes.flatMap((hash, at) => {
          const keys = accounts.find(user)?.scramKeys(hash)
          return keys === undefined ? [] : { mechanism: at + 1, iterations: keys.iterations }
        })
      const asked = users?.length ? users : accounts.all().filter(({ name }) => infosOf(name).length > 0)
      const results = await each([...Map.groupBy(asked, ({ name }) => name)], async ([user, mentions]) => {
        const described = await attempt(() => {
          if (mentions.length > 1) fail('DUPLICATE_RESOURCE', `The request names the user ${user} twice.`)
          const credentialInfos = infosOf(user)
          if (credentialInfos.length === 0) fail('RESOURCE_NOT_FOUND', `The user ${user} has no SCRAM credential.`)
          return { errorMessage: null, credentialInfos }
        })
        return { user, ...described }
      })
      return { errorMessage: null, results }
    }),

  async alterUserScramCredentials({ deletions, upsertions }, { session }) {
    const results = []
    for (const [user, changes] of Map.groupBy<string, Change>([...deletions, ...upsertions], ({ name }) => name)) {
      const alter = async () => {
        requireAdministrator(session)
        if (user === '') fail('UNACCEPTABLE_CREDENTIAL', 'The name of the user is empty.')
        const keys = new Map(changes.map((change) => checked(session, change)))
        if (keys.size < changes.length) fail('DUPLICATE_RESOURCE', 'The request changes a credential twice.')
        await session.broker.users.setScramKeys(user, keys)
        return { errorMessage: null }
      }
      results.push({ user, ...(await attempt(alter, ofAdministration)) })
    }
    return { results }
  },
}

/** Users belong to the whole cluster, so an ACL, which belongs to one namespace, cannot grant this. */
function requireAdministrator(session: Session): void {
  if (!isAdministrator(session)) fail('CLUSTER_AUTHORIZATION_FAILED', 'Only administrators can manage credentials.')
}

function checked({ broker }: Session, change: Change): [ScramHash, ScramKeys | undefined] {
  const hash = scramHashes[change.mechanism - 1] ?? fail('UNSUPPORTED_SASL_MECHANISM', 'The mechanism is unknown.')
  if (!('salt' in change)) {
    if (broker.users.accounts.find(change.name)?.scramKeys(hash) !== undefined) return [hash, undefined]
    fail('RESOURCE_NOT_FOUND', `The user ${change.name} has no such credential.`)
  }
  const { iterations, salt, saltedPassword } = change
  if (iterations < iterationsMin || iterations > iterationsMax)
    fail('UNACCEPTABLE_CREDENTIAL', `The iterations must be from ${iterationsMin} to ${iterationsMax}.`)
  if (salt.length === 0 || salt.length > limits.kafkaNameCharsMax || saltedPassword.length !== hashBytes[hash])
    fail('UNACCEPTABLE_CREDENTIAL', 'The salt or the salted password has a wrong length.')
  return [hash, scramKeysFrom(hash, { salt, iterations, saltedPassword })]
}
