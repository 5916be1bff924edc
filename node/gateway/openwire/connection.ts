/** An OpenWire connection: the greeting, the login, the order of commands, and their responses. */

import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { anybody } from '../../broker/permissions.ts'
import type { Broker } from '../contract.ts'
import { openJmsClient } from '../jms/client.ts'
import { JmsError } from '../jms/errors.ts'
import type { JmsClient } from '../jms/types.ts'
import type { ClientConnection, Conversation, ConversationStatus, Heartbeat } from '../kit/connection.ts'
import type { Logins } from '../kit/login.ts'
import { Steps } from '../kit/steps.ts'
import { decode, encode } from './codec.ts'
import { ProtocolError, RolledBackError, throwableOf } from './errors.ts'
import { FrameReader } from './frames.ts'
import { type Agreement, agreementWith, brokerInfoOf, ownFormat } from './greeting.ts'
import { type Outcome, Requests } from './requests.ts'
import { type Draft, type Structure, versions } from './structures.ts'
import type { Wire } from './wire.ts'

export interface ConnectionParts {
  connection: ClientConnection
  broker: Broker
  logins: Logins
  brokerName: string
}

type Command = Extract<Structure, { commandId: number }>

/** Tags begin at the time of the connection multiplied by this, so they are above those of earlier connections. */
const tagsPerMs = 1_024

export class Connection implements Conversation {
  readonly #parts: ConnectionParts
  readonly #frames: FrameReader
  readonly #steps: Steps
  #agreement: Agreement | undefined
  #session: { client: JmsClient; requests: Requests } | undefined
  #namespace = defaultNamespace
  #clientId: string | undefined
  #tag: number
  #isClosed = false

  constructor(parts: ConnectionParts) {
    const { connection } = parts
    this.#parts = parts
    this.#steps = new Steps(parts.connection.budget, (error) => this.#fail(error))
    this.#tag = Math.floor(connection.clock.now()) * tagsPerMs
    this.#frames = new FrameReader(connection.budget, (frame) => this.#onFrame(frame))
    this.#send(ownFormat)
  }

  describe(): ConversationStatus {
    const client = { ...this.#agreement?.client, ...(this.#clientId && { connection_name: this.#clientId }) }
    const channels = this.#session?.requests.sessionCount ?? 0
    return { protocol: 'OpenWire', namespace: this.#namespace, channels, client }
  }

  onData(chunk: Buffer): void {
    try {
      if (!this.#isClosed) this.#frames.read(chunk)
    } catch (error) {
      this.#fail(error)
    }
  }

  onRoom(): void {
    this.#session?.requests.onRoom()
  }

  /** Sends no error, because an error would reach the application of a client that is about to fail over. */
  /** Sends an error. A client with `failover:` would otherwise repeat the old token, and not tell its application. */
  onExpired(): boolean {
    this.#send({ kind: 'ConnectionError', exception: throwableOf(new JmsError('forbidden', 'The token has expired.')) })
    return false
  }

  onForced(): void {
    this.#isClosed = true
    this.#release()
  }

  /** The commands that have arrived still run, because a client may leave without waiting for their responses. */
  onClosed(): void {
    this.#release()
  }

  renew(now: number): void {
    this.#session?.client.renew(now)
  }

  #onFrame(frame: Buffer): void {
    if (this.#isClosed) return
    const command = decode(frame, this.#agreement?.version ?? versions.newest)
    if (this.#agreement === undefined) this.#onGreeting(command)
    else if (!('commandId' in command)) throw new ProtocolError(`${command.kind} is not a command`)
    else if (command.kind !== 'KeepAliveInfo') this.#onCommand(command, frame.length)
    else if (command.responseRequired) this.#send({ kind: command.kind })
  }

  #onCommand(command: Command, size: number): void {
    if (command.kind === 'ConnectionInfo') this.#frames.sizeMax = limits.openWireFrameBytesMax
    this.#steps.run(size, () => (this.#isClosed ? undefined : this.#run(command)))
  }

  #onGreeting(command: Structure): void {
    const { connection, logins, brokerName } = this.#parts
    this.#agreement = agreementWith(command)
    this.#send(brokerInfoOf(brokerName))
    // The client logs in only when its application first uses the connection, which can be much later.
    if (logins.isOpen) connection.open({ user: anybody, isAdministrator: false, isValid: () => true }, this.#heartbeat)
    else connection.awaitLogin(this.#heartbeat)
  }

  /** Returns a promise if the following commands must wait. */
  #run(command: Command): Promise<void> | undefined {
    let outcome: Outcome
    try {
      outcome = this.#execute(command)
    } catch (error) {
      return void this.#refuse(command, error)
    }
    this.#parts.connection.served.did(command.kind)
    if (outcome === undefined) return void this.#confirm(command)
    const { done, isBlocking, afterwards } = outcome
    const answered = done.then(
      () => {
        this.#confirm(command)
        afterwards?.()
      },
      (error) => this.#refuse(command, error),
    )
    return isBlocking ? answered : undefined
  }

  #execute(command: Command): Outcome {
    const session = this.#session
    if (command.kind === 'ShutdownInfo') return void this.#end()
    if (command.kind === 'ConnectionInfo') return session ? undefined : { done: this.#logIn(command), isBlocking: true }
    if (command.kind === 'RemoveInfo' && command.objectId?.kind === 'ConnectionId') {
      this.#session = undefined
      return session && { done: session.requests.close(command.lastDeliveredSequenceId), isBlocking: true }
    }
    if (session !== undefined) return session.requests.execute(command)
    if (command.kind === 'ConnectionControl') return undefined
    throw new ProtocolError(`${command.kind} is not expected before ConnectionInfo`)
  }

  #confirm({ responseRequired, commandId }: Command): void {
    if (responseRequired) this.#send({ kind: 'Response', correlationId: commandId })
  }

  #refuse({ kind, responseRequired, commandId }: Command, error: unknown): void {
    const exception = throwableOf(error)
    if (responseRequired) this.#send({ kind: 'ExceptionResponse', correlationId: commandId, exception })
    else this.#send({ kind: 'ConnectionError', exception })
    if (mayHaveLostMessages(error) || kind === 'ConnectionInfo' || error instanceof ProtocolError) this.#end()
  }

  async #logIn(info: Structure<'ConnectionInfo'>): Promise<void> {
    const { connection, broker, logins } = this.#parts
    const { remoteHost, certifiedName } = connection.ends
    const { userName, password = '', clientId } = info
    const isCertified = !userName && certifiedName !== undefined
    const credentials = isCertified ? { name: certifiedName, password: undefined } : { name: userName ?? '', password }
    const login = await logins.logIn(credentials, remoteHost)
    if (login === undefined) throw new JmsError('forbidden', `User name [${userName}] or password is invalid.`)
    const namespace = broker.namespaceFor(login.user)
    const client = openJmsClient({ broker, connection, logins, login, namespace })
    this.#session = { client, requests: new Requests(this.#wireOf(client), info) }
    this.#namespace = namespace
    this.#clientId = clientId?.slice(0, limits.servedNameCharsMax)
    connection.served.identify(this.#agreement?.agent ?? '', logins.isOpen ? undefined : login.user.name)
    connection.open(login, this.#heartbeat)
    await broker.checkConnectionQuota(namespace)
    if (clientId) await client.claim(clientId)
  }

  get #heartbeat(): Heartbeat | undefined {
    const ms = this.#agreement?.inactivityMs
    return ms ? { ms, send: () => this.#send({ kind: 'KeepAliveInfo' }) } : undefined
  }

  #wireOf(client: JmsClient): Wire {
    const { connection, broker } = this.#parts
    return {
      client,
      clock: connection.clock,
      producerId: { kind: 'ProducerId', connectionId: `ID:${broker.randomId()}`, sessionId: 1, value: 1 },
      send: (command) => this.#send(command),
      isFull: () => connection.outbox.isFull,
      nextTag: () => ++this.#tag,
      end: () => this.#end(),
      hasEnded: () => this.#isClosed,
    }
  }

  #send(command: Draft): void {
    const { outbox } = this.#parts.connection
    encode(outbox.writer, command, this.#agreement?.version ?? versions.newest)
    outbox.schedule()
  }

  #fail(error: unknown): void {
    this.#send({ kind: 'ConnectionError', exception: throwableOf(error) })
    this.#end()
  }

  #end(): void {
    this.onForced()
    this.#parts.connection.end()
  }

  #release(): void {
    this.#steps.run(0, () => {
      this.#session?.requests.close().catch(this.#parts.broker.clock.tasks.reporting('close a connection'))
      this.#session = undefined
    })
  }
}

/** After a failed commit, the client redelivers the messages itself. Only a new connection makes it discard them. */
function mayHaveLostMessages(error: unknown): boolean {
  if (error instanceof RolledBackError)
    return isError(error.cause instanceof JmsError && error.cause.cause, 'TransactionAborted')
  return error instanceof JmsError && error.reason === 'unknown-outcome'
}
