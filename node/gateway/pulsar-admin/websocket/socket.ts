/**
 * One WebSocket. As in Pulsar, the handshake is answered only after the producer or consumer has been created, so that
 * the HTTP status tells the client why that has failed.
 */
import type { IncomingMessage } from 'node:http'
import { limits } from '../../../base/limits.ts'
import type { Access } from '../../access.ts'
import type { Broker } from '../../contract.ts'
import type { ClientConnection, Conversation, ConversationStatus } from '../../kit/connection.ts'
import { isRemotePage, type WebSocketStream } from '../../kit/websocket.ts'
import { pulsarErrorOf } from '../../pulsar/errors.ts'
import { coreNamespaceOf, parseTopicName } from '../../pulsar/names.ts'
import { Topics } from '../../pulsar/topics.ts'
import type { Transactions } from '../../pulsar/transactions.ts'
import { decodeName, httpErrorOf, refuse } from '../call.ts'
import { Consuming } from './consuming.ts'
import type { Endpoint, Line } from './endpoint.ts'
import { Producing } from './producing.ts'

export interface SocketParts {
  readonly client: ClientConnection
  readonly request: IncomingMessage
  readonly stream: WebSocketStream
  readonly broker: Broker
  readonly access: Access
  readonly transactions: Transactions
  readonly messageBytesMax: number
}

const closeCodes = { goingAway: 1001, badData: 1007, failed: 1011 } as const
const closeReasonBytesMax = 123
const pathPattern =
  /^\/ws\/v2\/(producer|consumer|reader)\/((?:non-)?persistent)\/([^/]+\/[^/]+)\/([^/]+)(?:\/([^/]+))?\/?$/

export class WebSocketConversation implements Conversation {
  readonly #parts: SocketParts
  #state: 'opening' | 'open' | 'over' = 'opening'
  #endpoint: Endpoint | undefined
  #kind = ''

  constructor(parts: SocketParts) {
    this.#parts = parts
    // The connection is complete only after this constructor has returned.
    Promise.resolve()
      .then(() => this.#open())
      .catch((error) => this.#fail(error))
  }

  onData(message: Buffer): void {
    if (this.#state !== 'open') return
    this.#parts.client.served.did(`WebSocket ${this.#kind}`)
    try {
      this.#endpoint?.onText(message.toString())
    } catch (error) {
      this.#close(closeCodes.badData, Object(error).message)
    }
  }

  onRoom(): void {
    if (this.#state === 'open') this.#endpoint?.onRoom()
  }

  onForced(reason: string): void {
    if (this.#state === 'opening') this.#refuse(503, reason)
    else this.#close(closeCodes.goingAway, reason)
  }

  onClosed(): void {
    this.#end()
  }

  renew(): void {
    if (this.#state === 'open') this.#endpoint?.renew()
  }

  describe(): ConversationStatus {
    return { protocol: 'Pulsar WebSocket', namespace: '', channels: 1, client: { product: this.#software } }
  }

  get #software(): string {
    const { 'user-agent': agent = 'WebSocket' } = this.#parts.request.headers
    return agent.slice(0, limits.servedNameCharsMax).replace(/\p{C}/gu, '?')
  }

  async #open(): Promise<void> {
    const { client, request, stream, broker, access, transactions } = this.#parts
    const { remoteHost, remotePort } = client.ends
    if (!stream.admits(request)) return this.#hangUp()
    const isForeignPage = isRemotePage(request)
    const { pathname, searchParams: query } = URL.parse(request.url ?? '', 'ws://peer') ?? refuse(400, 'Bad URL')
    // A browser sends a remembered password for any page, so a page from another host must bring a token.
    const header = isForeignPage ? undefined : request.headers.authorization
    const token = query.get('token')?.replace(/^Bearer /, '')
    const authorization = token === undefined ? header : `Bearer ${token}`
    const name = authorization || isForeignPage ? undefined : client.ends.certifiedName
    const loggingIn =
      name === undefined
        ? access.logInWithHeader(authorization, remoteHost)
        : access.logins.logIn({ name, password: undefined }, remoteHost)
    const login = (await loggingIn) ?? refuse(401, 'Authentication required')
    const [, kind = '', domain, namespace = '', local = '', subscription] = pathPattern.exec(pathname) ?? []
    if (kind === '' || (kind === 'consumer') !== (subscription !== undefined))
      refuse(404, 'The path must be /ws/v2/producer|consumer|reader/persistent/TENANT/NAMESPACE/TOPIC[/SUBSCRIPTION]')
    const pulsarNamespace = decodeName(namespace, false)
    coreNamespaceOf(pulsarNamespace)
    const topic = parseTopicName(`${domain}://${pulsarNamespace}/${decodeName(local, true)}`).full
    if (this.#state === 'over') return
    const { user, isAdministrator } = login
    client.served.identify(this.#software, user.name || undefined)
    client.open(login, { ms: limits.pulsarKeepAliveMs, send: () => stream.ping() })
    const about = { software: this.#software, address: `${remoteHost}:${remotePort}` }
    const line: Line = {
      session: {
        broker,
        client,
        transactions,
        messageBytesMax: this.#parts.messageBytesMax,
        about,
        isAdministrator,
        user: user.name,
        topics: new Topics(broker, user, (name) => access.logins.mayEnter(user, name, remoteHost)),
      },
      ...{ topic, query },
      reply: (message) => this.#send(Buffer.from(JSON.stringify(message))),
      fail: (error) => this.#fail(error),
    }
    if (this.#state !== 'opening') return
    this.#kind = kind
    this.#endpoint =
      kind === 'producer' ? new Producing(line) : new Consuming(line, subscription && decodeName(subscription, true))
    await this.#endpoint.open()
    if (this.#state !== 'opening') return
    stream.accept(request)
    if (!stream.hasMessages) return this.#hangUp()
    this.#state = 'open'
    this.onRoom()
  }

  #send(message: Buffer): void {
    const { outbox } = this.#parts.client
    if (this.#state !== 'open') return
    outbox.addMessage([message])
    outbox.schedule()
  }

  #fail(error: unknown): void {
    const { status, message } = httpErrorOf(error)
    const isForbidden = pulsarErrorOf(error).code === 'AuthorizationError'
    if (this.#state === 'opening') this.#refuse(isForbidden ? 403 : status, message)
    else this.#close(closeCodes.failed, message)
  }

  #refuse(status: number, reason: string): void {
    this.#parts.stream.refuse(status, reason)
    this.#hangUp()
  }

  #close(code: number, reason: string): void {
    if (this.#state !== 'open') return
    this.#parts.stream.closing = [code, reason.replace(/[^ -~]/g, '?').slice(0, closeReasonBytesMax)]
    this.#hangUp()
  }

  #hangUp(): void {
    this.#end()
    this.#parts.client.end()
  }

  #end(): void {
    if (this.#state === 'over') return
    this.#state = 'over'
    if (this.#endpoint !== undefined) this.#parts.client.leaving.add(this.#endpoint.close())
  }
}
