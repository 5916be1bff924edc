/** A small OpenWire client, for what ActiveMQ's own client cannot be made to send, and for tests without Java. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectSecurely } from 'node:tls'
import { type Destination, destinationOf } from '../../../node/gateway/jms/destination.ts'
import { encodeMap, type Primitive } from '../../../node/gateway/jms/primitives.ts'
import { ByteWriter } from '../../../node/gateway/kit/bytes.ts'
import { decode, encode } from '../../../node/gateway/openwire/codec.ts'
import { FrameReader } from '../../../node/gateway/openwire/frames.ts'
import { ownFormat } from '../../../node/gateway/openwire/greeting.ts'
import { draftOf } from '../../../node/gateway/openwire/message.ts'
import type { Draft, MessageKind, Structure } from '../../../node/gateway/openwire/structures.ts'

type Fields<K extends Draft['kind']> = Omit<Draft<K>, 'kind'>
export type Received = Structure<MessageKind> & { text: string }

export interface ClientOptions extends Fields<'ConnectionInfo'> {
  /** The certificate to trust. With it, the client uses TLS. */
  ca?: Buffer
}

export const ackTypes = { seen: 0, poison: 1, consumed: 2, individual: 4 } as const
export const unlimited = { keep: () => true, release() {}, onProgress() {} }

export function frameOf(command: Draft, version = 12): Buffer {
  const to = new ByteWriter()
  encode(to, command, version)
  return to.take()
}

export function propertiesOf(values: Record<string, string | number>): Buffer {
  const typed = (value: string | number): Primitive =>
    typeof value === 'string' ? { type: 'string', value } : { type: 'int', value }
  return encodeMap(new Map(Object.entries(values).map(([name, value]) => [name, typed(value)])))
}

/** Takes a qualified name, such as `topic://a`, or the name of a queue. */
export function at(name: string): ReturnType<typeof draftOf> {
  return draftOf(destinationOf(name))
}

export class Client {
  readonly id: string
  readonly socket: Socket
  /** The commands that were no response, and were not for a consumer. */
  readonly others: Structure[] = []
  readonly closed: Promise<unknown>
  readonly consumers = new Map<number, Consumer>()
  readonly #requests = new Map<number, PromiseWithResolvers<void>>()
  #last = 0

  constructor(address: string, ca?: Buffer, id = `ID:${randomUUID()}`) {
    const { hostname: host, port } = new URL(`tcp://${address.replace(/^\w+:\/\//, '')}`)
    const frames = new FrameReader(unlimited, (frame) => this.#onCommand(decode(frame, 12)))
    frames.sizeMax = Number.POSITIVE_INFINITY
    this.id = id
    this.socket = ca === undefined ? connect(Number(port), host) : connectSecurely({ host, port: Number(port), ca })
    this.socket.setNoDelay().on('data', (chunk: Buffer) => frames.read(chunk))
    this.socket.on('error', () => undefined)
    this.closed = new Promise((resolve) => this.socket.once('close', resolve)).then(() => {
      for (const { reject } of this.#requests.values()) reject(new Error('the connection is closed'))
    })
  }

  static async connect(address: string, { ca, ...info }: ClientOptions = {}): Promise<Client> {
    const client = new Client(address, ca, info.connectionId?.value)
    await once(client.socket, ca === undefined ? 'connect' : 'secureConnect')
    client.write({ ...ownFormat, properties: undefined })
    await client.request({ kind: 'ConnectionInfo', connectionId: { kind: 'ConnectionId', value: client.id }, ...info })
    return client
  }

  write(command: Draft): void {
    this.socket.write(frameOf(command))
  }

  /** Rejects with an error whose message is `CLASS: MESSAGE`. */
  request(command: Draft): Promise<void> {
    if (this.socket.destroyed) return Promise.reject(new Error('the connection is closed'))
    const commandId = ++this.#last
    const response = Promise.withResolvers<void>()
    this.#requests.set(commandId, response)
    this.write({ ...command, commandId, responseRequired: true } as Draft)
    return response.promise
  }

  message(to: string, text: string, fields: Fields<'TextMessage'> = {}): Draft<'TextMessage'> {
    const producerId = { kind: 'ProducerId', connectionId: this.id, sessionId: 1, value: 1 } as const
    const content = Buffer.concat([Buffer.alloc(4), Buffer.from(text)])
    content.writeUInt32BE(content.length - 4)
    const messageId = { kind: 'MessageId', producerId, producerSequenceId: ++this.#last } as const
    const usual = { producerId, messageId, destination: at(to), persistent: true, priority: 4, timestamp: Date.now() }
    return { kind: 'TextMessage', ...usual, content, ...fields }
  }

  send(to: string, text: string, fields?: Fields<'TextMessage'>): Promise<void> {
    return this.request(this.message(to, text, fields))
  }

  async consume(from: string, fields: Fields<'ConsumerInfo'> = {}): Promise<Consumer> {
    const consumer = new Consumer(this, ++this.#last)
    this.consumers.set(this.#last, consumer)
    await this.request({
      kind: 'ConsumerInfo',
      consumerId: consumer.id,
      destination: at(from),
      prefetchSize: 100,
      ...fields,
    })
    return consumer
  }

  /** Resolves with the qualified name. */
  async createTemporary(kind: Destination['kind'], number: number = ++this.#last): Promise<string> {
    const name = `${kind}://${this.id}:${number}`
    await this.request({ kind: 'DestinationInfo', destination: at(name) })
    return name
  }

  begin(): { id: Draft<'LocalTransactionId'>; commit(): Promise<void>; rollback(): Promise<void> } {
    const id = { kind: 'LocalTransactionId', value: ++this.#last } as const
    const end = (type: number) => () => this.request({ kind: 'TransactionInfo', transactionId: id, type })
    this.write({ kind: 'TransactionInfo', transactionId: id, type: 0 })
    return { id, commit: end(2), rollback: end(4) }
  }

  /** Tells the peer that the application has seen none of the messages that the client still holds. */
  async close(): Promise<void> {
    const objectId = { kind: 'ConnectionId', value: this.id } as const
    await this.request({ kind: 'RemoveInfo', objectId, lastDeliveredSequenceId: -1 }).catch(() => undefined)
    this.socket.destroy()
  }

  #onCommand(command: Structure): void {
    if (command.kind === 'MessageDispatch') this.consumers.get(command.consumerId?.value ?? 0)?.onDispatch(command)
    else if (command.kind === 'Response' || command.kind === 'ExceptionResponse') {
      const response = this.#requests.get(command.correlationId)
      this.#requests.delete(command.correlationId)
      if (command.kind === 'Response') response?.resolve()
      else response?.reject(new Error(`${command.exception?.className}: ${command.exception?.message}`))
    } else this.others.push(command)
  }
}

export class Consumer {
  readonly id: Draft<'ConsumerId'>
  /** Null stands for an empty dispatch. */
  readonly inbox: (Received | null)[] = []
  readonly #client: Client
  #onDispatch: (() => void) | undefined

  constructor(client: Client, value: number) {
    this.#client = client
    this.id = { kind: 'ConsumerId', connectionId: client.id, sessionId: 1, value }
  }

  onDispatch({ message }: Structure<'MessageDispatch'>): void {
    const text = message?.content?.toString('utf8', message.kind === 'TextMessage' ? 4 : 0) ?? ''
    this.inbox.push(message === undefined ? null : { ...message, text })
    this.#onDispatch?.()
  }

  /** Resolves with undefined after `waitMs`. */
  async poll(waitMs: number): Promise<Received | null | undefined> {
    if (this.inbox.length === 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, waitMs).unref()
      this.#onDispatch = resolve
      await promise
      clearTimeout(timer)
    }
    return this.inbox.shift()
  }

  async next(): Promise<Received> {
    const message = await this.poll(60_000)
    if (!message) throw new Error('no message has come')
    return message
  }

  /** Receives and acknowledges messages, and resolves with their texts. */
  async take(count: number): Promise<string[]> {
    const texts: string[] = []
    while (texts.length < count) {
      const message = await this.next()
      await this.ack(message)
      texts.push(message.text)
    }
    return texts
  }

  ack({ messageId }: Received, fields: Fields<'MessageAck'> = {}): Promise<void> {
    const ids = { firstMessageId: messageId, lastMessageId: messageId, messageCount: 1 }
    return this.#client.request({
      kind: 'MessageAck',
      consumerId: this.id,
      ackType: ackTypes.consumed,
      ...ids,
      ...fields,
    })
  }

  close(lastSeen?: Received): Promise<void> {
    const lastDeliveredSequenceId = lastSeen?.messageId?.brokerSequenceId ?? -1
    return this.#client.request({ kind: 'RemoveInfo', objectId: this.id, lastDeliveredSequenceId })
  }
}
