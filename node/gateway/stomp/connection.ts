/** Implements a STOMP connection: the login, heartbeats, the order of frames, and closing. */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { version as release } from '../../base/version.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { openJmsClient } from '../jms/client.ts'
import { jmsErrorOf } from '../jms/errors.ts'
import type { JmsClient } from '../jms/types.ts'
import type { Conversation, ConversationStatus, Heartbeat } from '../kit/connection.ts'
import { namespaceOfHost } from '../kit/host.ts'
import type { ConversationParts } from '../kit/listener.ts'
import { Steps } from '../kit/steps.ts'
import { mayClaim, requireVhost } from '../rabbitmq/addresses.ts'
import {
  encodeFrame,
  type Frame,
  FrameReader,
  type HeaderList,
  ProtocolError,
  type Version,
  versionFor,
} from './frames.ts'
import { RabbitDialect } from './rabbit.ts'
import { Replies } from './replies.ts'
import { Session } from './session.ts'
import type { Output } from './subscription.ts'

const lineBreak = Buffer.from('\n')

export class Connection implements Conversation, Output {
  readonly #parts: ConversationParts
  readonly #frames: FrameReader
  readonly #steps: Steps
  readonly #replies: Replies
  version: Version = '1.0'
  /** False once the connection is ending. The client then gets no more messages, and its input is ignored. */
  isOpen = true
  #isExecuting = true
  #namespace = defaultNamespace
  #about: ConversationStatus['client'] = {}
  #jms: JmsClient | undefined
  #session: Session | undefined

  constructor(parts: ConversationParts) {
    const { budget } = parts.client
    this.#parts = parts
    this.#steps = new Steps(budget, (error) => this.#fail(error))
    this.#replies = new Replies(this, budget, (error) => this.#fail(error))
    this.#frames = new FrameReader(budget, (frame) => this.#steps.run(frame.size, () => this.#onFrame(frame)))
  }

  write(command: string, headers: HeaderList, body?: Uint8Array): void {
    const { outbox } = this.#parts.client
    outbox.addMessage(encodeFrame(command === 'CONNECTED' ? '1.0' : this.version, command, headers, body))
    outbox.schedule()
  }

  onData(chunk: Buffer): void {
    if (!this.isOpen) return
    try {
      this.#frames.read(chunk)
    } catch (error) {
      this.isOpen = false
      this.#steps.run(0, () => this.#fail(error))
    }
  }

  onRoom(): void {
    this.#jms?.resume()
  }

  onForced(reason: string): void {
    this.isOpen = this.#isExecuting = false
    this.#replies.writeError(reason)
    this.#jms?.close().catch(this.#parts.client.clock.tasks.reporting('close a connection'))
  }

  /** Scripts often close the socket right after their last frame, so the frames that have arrived still run. */
  onClosed(): void {
    this.isOpen = false
    this.#steps.run(0, () => this.#jms?.close())
  }

  renew(now: number): void {
    this.#jms?.renew(now)
  }

  describe(): ConversationStatus {
    return { protocol: `STOMP ${this.version}`, namespace: this.#namespace, channels: 0, client: this.#about }
  }

  #onFrame(frame: Frame): Promise<void> | undefined {
    if (!this.#isExecuting) return undefined
    if (this.#session === undefined) return this.#connect(frame).catch((error) => this.#fail(error, frame))
    this.#parts.client.served.did(frame.command)
    return frame.command === 'DISCONNECT' ? this.#disconnect(frame) : this.#session.execute(frame)
  }

  async #connect(frame: Frame): Promise<void> {
    const { client, broker, logins, dialect } = this.#parts
    const { command, headers } = frame
    if (command !== 'CONNECT' && command !== 'STOMP') throw new ProtocolError('the first frame must be CONNECT')
    const version = versionFor(frame)
    if (version === undefined) throw new ProtocolError('the supported versions are 1.0, 1.1 and 1.2')
    const [fromClientMs, toClientMs] = heartbeatsIn(frame)
    const [name, certified] = [headers.get('login'), client.ends.certifiedName]
    const credentials =
      !name && certified !== undefined
        ? { name: certified, password: undefined }
        : { name: name ?? '', password: headers.get('passcode') ?? '' }
    const login = await logins.logIn(credentials, client.ends.remoteHost)
    if (login === undefined) throw new ProtocolError('the user name or the password is wrong')
    if (!this.#isExecuting) return
    const clientId = headers.get('client-id') || undefined
    if (clientId !== undefined) this.#about = { connection_name: clientId.slice(0, limits.servedNameCharsMax) }
    if (this.isOpen)
      client.served.identify(
        clientId?.replaceAll(' ', '_') ?? `stomp/${version}`,
        logins.isOpen ? undefined : login.user.name,
      )
    const [host, isRabbit] = [headers.get('host'), dialect === 'rabbitmq']
    this.#namespace = isRabbit && host && !host.startsWith('vhost:') ? host : namespaceOfHost(host)
    const jms = openJmsClient({ broker, connection: client, logins, login, namespace: this.#namespace, dialect })
    this.#jms = jms
    client.open(login, this.#heartbeatOf(fromClientMs, toClientMs))
    await broker.checkConnectionQuota(this.#namespace)
    if (isRabbit) await requireVhost(broker, this.#namespace)
    else if (clientId !== undefined) await jms.claim(clientId)
    const rabbit = isRabbit ? new RabbitDialect(jms.scope, (user) => mayClaim(broker, login, user)) : undefined
    this.version = version
    this.#session = new Session({
      clock: this.#parts.client.clock,
      client,
      jms,
      rabbit,
      output: this,
      replies: this.#replies,
    })
    const requestId = headers.get('request-id') ?? headers.get('receipt')
    const answer = { version, server: `Grapevine/${release}`, session: clientId ?? client.name.replaceAll(' ', '') }
    const more = { 'heart-beat': `${toClientMs},${fromClientMs}`, 'response-id': requestId, 'receipt-id': requestId }
    this.write('CONNECTED', Object.entries({ ...answer, ...more }))
  }

  #heartbeatOf(fromClientMs: number, toClientMs: number): Heartbeat | undefined {
    const { outbox } = this.#parts.client
    if (fromClientMs === 0 && toClientMs === 0) return undefined
    return {
      ms: Math.min(fromClientMs || Number.POSITIVE_INFINITY, toClientMs || Number.POSITIVE_INFINITY),
      silenceMs: 2 * fromClientMs || Number.POSITIVE_INFINITY,
      send: () => {
        if (toClientMs === 0 || this.#session === undefined) return
        outbox.addMessage([lineBreak])
        outbox.schedule()
      },
    }
  }

  /** The receipt comes after the client id is free again, so that the client can reconnect at once. */
  async #disconnect(frame: Frame): Promise<void> {
    const { client } = this.#parts
    const jms = this.#jms as JmsClient
    this.isOpen = this.#isExecuting = false
    await jms.settled()
    await waitAtMost(client.clock, limits.amqpCloseMs, jms.close())
    this.#replies.answer(frame, undefined, () =>
      frame.headers.has('receipt') ? client.endAfterClient() : client.end(),
    )
  }

  #fail(error: unknown, frame?: Frame): void {
    if (!this.#isExecuting) return
    const { client } = this.#parts
    this.isOpen = this.#isExecuting = false
    client.linger()
    this.#replies.afterAll(() => {
      const more = this.#session === undefined ? { version: '1.0,1.1,1.2' } : undefined
      this.#replies.writeError(jmsErrorOf(error).message, frame?.headers.get('receipt'), more)
      client.end()
      this.#jms?.close().catch(client.clock.tasks.reporting('close a connection'))
    })
  }
}

/** Returns the intervals for heartbeats from the client and to the client. 0 means none. */
function heartbeatsIn({ headers }: Frame): [number, number] {
  const [, from, to] = /^(\d{1,9}) *, *(\d{1,9})$/.exec(headers.get('heart-beat') ?? '0,0') ?? []
  if (from === undefined) throw new ProtocolError('heart-beat must be two numbers, such as 10000,10000')
  const raised = (ms: number) => (ms === 0 ? 0 : Math.max(ms, limits.stompHeartbeatMinMs))
  return [raised(Number(from)), raised(Number(to))]
}
