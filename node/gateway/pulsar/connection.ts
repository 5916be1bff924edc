/**
 * One connection of a Pulsar client. It logs the client in, and passes each command on.
 * Requests run concurrently, because each response names its request. A malformed frame ends the connection.
 */
import { limits } from '../../base/limits.ts'
import { version } from '../../base/version.ts'
import { WireError } from '../../base/wire/error.ts'
import type { Long } from '../../base/wire/pulsar-fields.ts'
import type { Conversation, ConversationStatus } from '../kit/connection.ts'
import type { Login, Logins } from '../kit/login.ts'
import { type ErrorCode, PulsarError } from './errors.ts'
import { FrameReader } from './frame-reader.ts'
import { type Command, type CommandName, encodeFrame, type Frame } from './frames.ts'
import { Handles } from './handles.ts'
import { checkCommand } from './options.ts'
import { unrequested } from './producer.ts'
import { requestHandlers } from './requests.ts'
import { failureOf, type Session } from './session.ts'
import { Topics } from './topics.ts'

export interface ConnectionParts extends Pick<Session, 'client' | 'broker' | 'transactions' | 'messageBytesMax'> {
  readonly logins: Logins
}

const protocolVersion = 21
const forHandles = new Set<CommandName>([
  'producer',
  'subscribe',
  'send',
  'flow',
  'ack',
  'redeliver',
  'closeProducer',
  'closeConsumer',
  'unsubscribe',
  'seek',
  'lastId',
  'consumerStats',
  'watch',
  'unwatch',
])

export class Connection implements Conversation {
  readonly sendsBatches = true
  readonly #parts: ConnectionParts
  readonly #reader: FrameReader
  #open: { readonly session: Session; readonly handles: Handles; readonly login: Login } | undefined
  /** Set if the client can renew its token. `askedAt` is the time of the first challenge for this token. */
  #renewal: { askedAt?: number | undefined; isAsking?: boolean } | undefined
  #software: string | undefined
  #isOver = false

  constructor(parts: ConnectionParts) {
    this.#parts = parts
    this.#reader = new FrameReader(parts.client.budget, {
      sizeMax: () => this.#sizeMax(),
      onFrame: (frame, size) => this.#onFrame(frame, size),
    })
  }

  onData(chunk: Buffer): void {
    try {
      this.#reader.onData(chunk)
    } catch (error) {
      this.#refuse('UnknownError', `a frame is malformed: ${Object(error).message}`)
    }
  }

  onRoom(): void {
    this.#open?.handles.onRoom()
  }

  /** The client connects again, and then gets the error if its login is no longer valid. */
  onForced(): void {
    this.#end()
  }

  onClosed(): void {
    this.#reader.close()
    this.#end()
  }

  onExpired(): boolean {
    const [renewal, now] = [this.#renewal, this.#parts.client.clock.now()]
    if (renewal === undefined) return false
    if (!renewal.isAsking)
      this.#send('authChallenge', { challenge: { method: 'token', data: Buffer.from('PulsarAuthRefresh') } })
    renewal.askedAt ??= now
    renewal.isAsking = true
    return now - renewal.askedAt < 1.5 * limits.clientRenewMs
  }

  renew(): void {}

  describe(): ConversationStatus {
    const client = { product: this.#software ?? '' }
    return { protocol: 'Pulsar', namespace: '', channels: this.#open?.handles.count ?? 0, client }
  }

  #sizeMax(): number | undefined {
    if (this.#isOver) return undefined
    if (this.#open === undefined) return limits.pulsarGreetingBytesMax
    return this.#parts.messageBytesMax + limits.pulsarFramePaddingBytes
  }

  #onFrame(frame: Frame, size: number): void {
    const { name, command } = frame
    const { client, broker } = this.#parts
    if (name === 'ping') this.#send('pong', {})
    // The client sends all other commands again on its next connection.
    if (name === 'ping' || name === 'pong' || (client.isAbandoned && name !== 'ack')) return
    if (name === 'connect' && this.#software === undefined) {
      this.#connect(command as Command<'connect'>).catch((error) =>
        this.#refuse(error instanceof PulsarError ? error.code : 'ServiceNotReady', Object(error).message),
      )
      return
    }
    const open = this.#open
    if (name === 'authResponse' && open !== undefined && this.#renewal?.isAsking) {
      this.#renewToken(command as Command<typeof name>, open.login).catch((error) =>
        this.#refuse('ServiceNotReady', Object(error).message),
      )
      return
    }
    if (open === undefined || !(forHandles.has(name) || Object.hasOwn(requestHandlers, name)))
      throw new WireError(`the command ${name} is not expected now`)
    const { requestId } = command as { requestId: Long }
    client.served.did(name)
    try {
      checkCommand(name, command, broker.unmet)
    } catch (error) {
      this.#send('error', { requestId, ...failureOf(error) })
      return
    }
    const handling: unknown = forHandles.has(name)
      ? open.handles[name as 'send'](command as never, frame)
      : requestHandlers[name as keyof typeof requestHandlers](command as never, open.session)
    if (!(handling instanceof Promise)) return
    const cost = size + 4 * limits.clientEntryBytes
    client.budget.hold(cost)
    void handling
      .catch((error) => this.#send('error', { requestId, ...failureOf(error) }))
      .finally(() => client.budget.hold(-cost))
  }

  async #connect(command: Command<'connect'>): Promise<void> {
    const { clientVersion, authMethod, authData, version: asked = 0 } = command
    const { client, broker, logins, transactions, messageBytesMax } = this.#parts
    const { certifiedName, remoteHost, remotePort } = client.ends
    this.#software = clientVersion.slice(0, limits.servedNameCharsMax).replace(/\p{C}/gu, '?')
    const login =
      certifiedName !== undefined && !authData?.length
        ? await logins.logIn({ name: certifiedName, password: undefined }, remoteHost)
        : await logins.logInWithToken(authData?.toString() ?? '', remoteHost)
    if (login === undefined)
      return this.#refuse(
        'AuthenticationError',
        `the login with the method ${authMethod?.slice(0, 20) ?? 'none'} has failed`,
      )
    checkCommand('connect', command, broker.unmet)
    if (this.#isOver) return
    const about = { software: this.#software, address: `${remoteHost}:${remotePort}` }
    const user = login.user.name
    const session = {
      broker,
      client,
      transactions,
      messageBytesMax,
      user,
      get isAdministrator() {
        return login.user.tags?.includes('administrator') ?? login.isAdministrator
      },
      about,
      topics: new Topics(broker, login.user, (namespace) => logins.mayEnter(login.user, namespace, remoteHost)),
      send: this.#send,
    }
    this.#open = { session, handles: new Handles(session), login }
    if (command.clientFeatures?.renewsToken) this.#renewal = {}
    client.served.identify(this.#software, user || undefined)
    client.open(login, { ms: limits.pulsarKeepAliveMs, send: () => this.#send('ping', {}) })
    this.#send('connected', {
      serverVersion: `Grapevine ${version}`,
      version: Math.min(asked, protocolVersion),
      maxMessageSize: messageBytesMax,
      features: { hasWatchers: true, hasLookupWithoutCreation: true },
    })
  }

  /** Clients cache a token a little beyond its expiry, so a client whose answer is refused is asked once more. */
  async #renewToken({ response }: Command<'authResponse'>, login: Login): Promise<void> {
    const { logins, client } = this.#parts
    const isRenewed = await logins.renewWithToken(login, response?.data?.toString() ?? '', client.ends.remoteHost)
    this.#renewal = isRenewed ? {} : { askedAt: this.#renewal?.askedAt }
  }

  readonly #send: Session['send'] = (name, command, entry) => {
    const { outbox } = this.#parts.client
    if (this.#isOver) return
    outbox.add(encodeFrame(name, command, entry))
    if (entry !== undefined) outbox.add(entry.entry)
    outbox.schedule()
  }

  #refuse(code: ErrorCode, message: string): void {
    this.#send('error', { requestId: unrequested, ...failureOf(new PulsarError(code, message)) })
    this.#parts.client.force(message)
  }

  #end(): void {
    if (this.#isOver) return
    this.#isOver = true
    if (this.#open !== undefined) this.#parts.client.leaving.add(this.#open.handles.closeAll())
  }
}
