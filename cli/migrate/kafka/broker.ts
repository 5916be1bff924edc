/**
 * A connection to one broker. Platformatic's client connects, logs in and matches responses. The messages use the
 * gateway's codec, because that client decodes every record that it fetches, and encodes every record that it sends.
 */
import { Connection, type ConnectionOptions, findErrorBy, Writer } from '@platformatic/kafka'
import {
  type ApiName,
  apis,
  Reader,
  type ReceivedResponse,
  readResponse,
  requestBody,
  type SentRequest,
} from '../../../node/gateway/kafka/formats.ts'
import { refusal } from '../ends.ts'
import type { End } from '../migration.ts'
import { Setback } from './failure.ts'

/** Kafka 2.8, the first with topic ids, and Kafka 4 both have these versions. */
const versions = {
  apiVersions: 0,
  metadata: 10,
  listOffsets: 5,
  fetch: 11,
  produce: 8,
  initProducerId: 1,
  createTopics: 4,
  createPartitions: 1,
  describeConfigs: 2,
  findCoordinator: 2,
  listGroups: 4,
  offsetFetch: 5,
  offsetCommit: 7,
  importRecords: 0,
  describeImport: 0,
} as const satisfies Partial<Record<ApiName, number>>

export type Api = keyof typeof versions

const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
const defaultPort = 9092
/** The time that a broker may take for a request. */
export const timeoutMs = 20_000

/** Throws `InvalidOption`. */
export function optionsOf({ scheme, query, user, password, tls, name }: End): ConnectionOptions {
  const asked = query.get('mechanism')?.toUpperCase()
  const mechanism = mechanisms.find((each) => each === (asked ?? 'PLAIN'))
  if (mechanism === undefined) throw refusal('mechanism', `mechanism must be one of ${mechanisms.join(', ')}`)
  if (user === undefined && asked !== undefined) throw refusal('mechanism', `a mechanism needs ${scheme}://USER@HOST`)
  if (user !== undefined && password === undefined)
    throw refusal('password', `the user ${user} of ${name} has no password: see \`grapevine migrate --help\``)
  return {
    connectTimeout: 10_000,
    requestTimeout: 2 * timeoutMs,
    maxInflights: 32,
    ...(scheme === 'kafkas' && { tls: { ...tls } }),
    ...(user !== undefined && { sasl: { mechanism, username: user, password: password ?? '' } }),
  }
}

export class Broker {
  readonly #name: string
  readonly #connection: Connection
  readonly #ready: Promise<void>
  #isBroken = false

  /** `address` is `HOST` or `HOST:PORT`. */
  constructor(system: string, address: string, options: ConnectionOptions) {
    this.#name = `${system} at ${address}`
    this.#connection = new Connection('grapevine-migrate', options)
    const onEnd = () => {
      this.#isBroken = true
    }
    this.#connection.on('error', onEnd).on('close', onEnd)
    this.#ready = this.#connect(new URL(`kafka://${address}`))
  }

  get isBroken(): boolean {
    return this.#isBroken
  }

  async send<A extends Api>(api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    await this.#ready
    return this.#send(api, request)
  }

  async close(): Promise<void> {
    this.#connection.socket?.destroy()
    if (this.#connection.isConnected()) await this.#connection.close()
  }

  async #connect({ hostname, port }: URL): Promise<void> {
    try {
      await this.#connection.connect(hostname.replace(/^\[|\]$/g, ''), Number(port || defaultPort))
    } catch (error) {
      throw this.#failureOf(error as Error)
    }
    const { apiKeys } = await this.#send('apiVersions', {})
    const offered = apiKeys.find(({ apiKey }) => apiKey === apis.metadata.key)?.maxVersion ?? 0
    if (offered < versions.metadata) throw new Error(`${this.#name} is too old: a migration needs Kafka 2.8 or later`)
  }

  #send<A extends Api>(api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    const version = versions[api]
    const { key, flexible } = apis[api]
    const body = Writer.create()
    for (const part of requestBody(api, version, request))
      body.append(Buffer.from(part.buffer, part.byteOffset, part.length))
    return new Promise((resolve, reject) => {
      this.#connection.send<ReceivedResponse<A>>(
        key,
        version,
        () => body,
        (_id, _key, _version, { buffer }) => readResponse(api, version, new Reader(buffer.buffer)),
        version >= flexible,
        false,
        (error, response) => (error ? reject(this.#failureOf(error)) : resolve(response as ReceivedResponse<A>)),
      )
    })
  }

  #failureOf(error: Error): Error {
    this.#isBroken = true
    const refused = findErrorBy(error, 'code', 'PLT_KFK_PROTOCOL')
    if (refused !== null) {
      const advice = `Check the user, the password and ?mechanism= (${mechanisms.join(', ')})`
      return new Error(`${this.#name} refuses the login: ${refused.message} ${advice}`, { cause: error })
    }
    let cause = error
    while (cause.cause instanceof Error) cause = cause.cause
    return new Setback(`${this.#name} does not answer: ${cause.message || Object(cause).code}`, { cause: error })
  }
}
