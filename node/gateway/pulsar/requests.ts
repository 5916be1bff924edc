/** The requests that concern no particular producer or consumer: lookups, schemas and transactions. */
import { isIPv6 } from 'node:net'
import type { Long } from '../../base/wire/pulsar-fields.ts'
import { fail } from './errors.ts'
import type { Command, CommandName } from './frames.ts'
import { coordinatorTopic, coreNamespaceOf, parseTopicName } from './names.ts'
import { libraryOf } from './refusals.ts'
import { getSchema, schemaForProducer } from './schemas.ts'
import { failureOf, type Session, schemaIn, versionBytesOf, versionIn } from './session.ts'

export type Handlers<N extends CommandName> = {
  readonly [Name in N]: (command: Command<Name>, session: Session) => unknown
}

const bytesSchema = { name: 'Bytes', type: 0, data: Buffer.alloc(0) }
const lookupTypes = { connect: 1, failed: 2 } as const
const topicModes = ['persistent://', 'non-persistent://', '']

export const requestHandlers = {
  async partitions({ topic, requestId, mayCreate = true }, { topics, send }) {
    const finding = topic === coordinatorTopic ? Promise.resolve(1) : topics.partitionsOf(topic, { mayCreate })
    const found = (partitions: number) => ({ partitions, hasFailed: false })
    send('partitionsResponse', {
      requestId,
      ...(await finding.then(found, (error) => ({ hasFailed: true, ...failureOf(error) }))),
    })
  },

  /** Any peer serves any topic, so the client is told to go on using the address by which it reached this peer. */
  async lookup({ topic, requestId }, { client, topics, send }) {
    const { localHost, localPort } = client.ends
    const address = `${isIPv6(localHost) ? `[${localHost}]` : localHost}:${localPort}`
    const urls = { url: `pulsar://${address}`, secureUrl: `pulsar+ssl://${address}` }
    const outcome = await attempt(async () => {
      if (!parseTopicName(topic).full.startsWith(coordinatorTopic)) await topics.partitionsOf(topic)
      return { ...urls, type: lookupTypes.connect, isAuthoritative: true, usesServiceUrl: true }
    })
    send('lookupResponse', { requestId, type: lookupTypes.failed, ...outcome })
  },

  /** As in Pulsar, a namespace that does not exist has no topics. */
  async topics({ requestId, namespace, mode = 0 }, { broker, topics, send }) {
    const name = coreNamespaceOf(namespace)
    const all = (await broker.hasNamespace(name)) ? await topics.list(name) : []
    send('topicsResponse', { requestId, topics: all.filter((name) => name.startsWith(topicModes[mode] ?? '')) })
  },

  async getSchema({ requestId, topic, version }, { topics, about, send }) {
    const outcome = await attempt(async () => {
      // The Go client marks plain bytes with the empty version, and cannot decode them without a schema for it.
      if (version?.length === 0 && libraryOf(about.software) === 'go') return { schema: bytesSchema, version }
      // An empty version stands for a message that was written without a schema.
      const found =
        version?.length === 0 ? undefined : await getSchema(await topics.openAny(topic, 'see'), versionIn(version))
      if (found === undefined) fail('TopicNotFound', `Topic not found or no-schema ${topic}`)
      const { data, properties, ...rest } = found.schema
      const listed = Object.entries(properties).map(([key, value]) => ({ key, value }))
      return {
        schema: { ...rest, data: Buffer.from(data), properties: listed },
        version: versionBytesOf(found.version),
      }
    })
    send('getSchemaResponse', { requestId, ...outcome })
  },

  async addSchema({ requestId, topic, schema }, { topics, send }) {
    const outcome = await attempt(async () => ({
      version: versionBytesOf(await schemaForProducer(await topics.openAny(topic, 'write'), schemaIn(schema))),
    }))
    send('addSchemaResponse', { requestId, ...outcome })
  },

  connectCoordinator({ requestId }, { send }) {
    send('connectCoordinatorResponse', { requestId })
  },

  newTransaction({ requestId, timeoutMs = 0 }, session) {
    const begin = async () => ({ transaction: await session.transactions.begin(session.user, timeoutMs) })
    return respond(session, 'newTransactionResponse', { requestId }, begin)
  },

  addPartitions({ topics = [], ...request }, session) {
    return respond(session, 'addPartitionsResponse', request, () => include(session, request, topics, 'write'))
  },

  addSubscriptions({ subscriptions = [], ...request }, session) {
    const topics = subscriptions.map(({ topic }) => topic)
    return respond(session, 'addSubscriptionsResponse', request, () => include(session, request, topics, 'read'))
  },

  endTransaction({ isAborted, ...request }, session) {
    const end = () => session.transactions.end(session, request.transaction ?? 0, isAborted ? 'abort' : 'commit')
    return respond(session, 'endTransactionResponse', request, () => end().then(() => ({})))
  },
} satisfies Partial<Handlers<CommandName>>

function attempt<R>(act: () => Promise<R>): Promise<R | ReturnType<typeof failureOf>> {
  return act().catch(failureOf)
}

async function include(
  { topics, transactions, user }: Session,
  { transaction = 0 }: { transaction?: number | undefined },
  names: readonly string[],
  right: 'read' | 'write',
): Promise<object> {
  for (const name of names)
    await transactions.include(user, transaction, await topics.open(name, right, { mayCreate: false }))
  return {}
}

/** A client repeats a request to the coordinator only after the error `TransactionCoordinatorNotFound`. */
async function respond(
  { send }: Session,
  name: CommandName & `${'newTransaction' | 'addPartitions' | 'addSubscriptions' | 'endTransaction'}Response`,
  request: { requestId: Long; transaction?: number | undefined },
  act: () => Promise<object>,
): Promise<void> {
  const outcome = await act().catch((error) => failureOf(error, { ServiceNotReady: 'TransactionCoordinatorNotFound' }))
  send(name, { ...request, coordinator: 0, ...outcome })
}
