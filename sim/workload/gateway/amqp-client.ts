/** An AMQP client with one channel. The simulator cannot use RabbitMQ client libraries, which wait in real time. */
import { hash } from 'node:crypto'
import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import {
  ByteReader,
  type ByteStream,
  ByteWriter,
  type Fields,
  FrameReader,
  frameTypes,
  type Method,
  type MethodName,
  type Properties,
  readMethod,
  readProperties,
  writeFrame,
  writeMethod,
  writeProperties,
} from '../../../node/streams.ts'
import type { Rng } from '../../world/random.ts'
import { ClientError, Pipe } from './pipe.ts'

export interface AmqpMessage {
  readonly deliveryTag: number
  readonly redelivered: boolean
  readonly properties: Properties
  readonly text: string
}

/** The hash of every client's password, `any`. Checking a password with scrypt would take real time. */
export const passwordHash = {
  algorithm: 'sha256',
  salted: Buffer.concat([Buffer.from('salt'), hash('sha256', 'saltany', 'buffer')]).toString('base64'),
} as const

const frameMax = 2 ** 17
const basicClass = 60

export class AmqpClient {
  /** Rejects with `ClientError` when the connection or channel closes, or the consumer is cancelled. */
  readonly ended: Promise<never>
  readonly #pipe: Pipe
  readonly #end: (error: ClientError) => void
  #answer: ((method: Method) => void) | undefined
  /** The method and properties of the message whose body has not arrived yet. Every body fits in one frame. */
  #incoming: { method: Method; properties: Properties } | undefined
  readonly #unconfirmed = new Map<number, { text: string; resolve(isConfirmed: boolean): void }>()
  #published = 0
  /** Messages received before `listen` is called. They can arrive in the same chunk as the reply to `basic.consume`. */
  readonly #early: AmqpMessage[] = []
  #onMessage = (message: AmqpMessage): void => void this.#early.push(message)

  private constructor(random: Rng) {
    const { promise, reject } = Promise.withResolvers<never>()
    promise.catch(awaitedElsewhere)
    this.ended = promise
    this.#end = reject
    const frames = new FrameReader(frameMax, (type, _, bytes, start, end) => {
      this.#onFrame(type, bytes.subarray(start, end))
      return undefined
    })
    this.#pipe = new Pipe({ onData: (chunk) => frames.read(chunk), onClosed: () => this.drop() }, random)
  }

  /** Resolves when the channel is open and in confirm mode. */
  static async connect(accept: (stream: ByteStream) => void, random: Rng, user = 'any'): Promise<AmqpClient> {
    const client = new AmqpClient(random)
    accept(client.#pipe)
    client.#pipe.send(Buffer.from('AMQP\0\0\x09\x01', 'latin1'))
    await client.#nextAnswer()
    await client.call('connection.start-ok', { mechanism: 'PLAIN', response: Buffer.from(`\0${user}\0any`) })
    client.send('connection.tune-ok', { frameMax })
    await client.call('connection.open', { virtualHost: '/' })
    await client.call('channel.open', {})
    await client.call('confirm.select', {})
    return client
  }

  send<M extends MethodName>(name: M, fields: Partial<Fields<M>>, body?: Buffer): void {
    const to = new ByteWriter()
    const channel = name.startsWith('connection.') ? 0 : 1
    const asked = name === 'connection.start-ok' ? { ...fields, clientProperties } : fields
    writeFrame(to, frameTypes.method, channel, () => writeMethod(to, name, asked))
    if (body !== undefined) {
      writeFrame(to, frameTypes.header, channel, () => {
        to.long(basicClass * 2 ** 16)
        to.longlong(body.length)
        writeProperties(to, { deliveryMode: 2 })
      })
      writeFrame(to, frameTypes.body, channel, () => to.raw(body))
    }
    this.#pipe.send(to.take())
  }

  listen(onMessage: (message: AmqpMessage) => void): void {
    this.#onMessage = onMessage
    for (const message of this.#early.splice(0)) onMessage(message)
  }

  /** Sends a method and waits for the reply. Only one call may be pending at a time. */
  async call<M extends MethodName>(name: M, fields: Partial<Fields<M>>): Promise<Method> {
    this.send(name, fields)
    return await this.#nextAnswer()
  }

  /**
   * Resolves with true if the message is confirmed, and false if it is rejected or returned, or the connection ends.
   */
  publish(exchange: string, routingKey: string, text: string): Promise<boolean> {
    this.send('basic.publish', { exchange, routingKey, mandatory: true }, Buffer.from(text))
    const confirmed = new Promise<boolean>((resolve) => this.#unconfirmed.set(++this.#published, { text, resolve }))
    // `ended` rejects only to say why the connection has ended.
    return Promise.race([confirmed, this.ended.catch(() => false)])
  }

  /** Drops the connection without the closing handshake, as a killed application does. */
  drop(reason = 'the connection has ended'): void {
    this.#end(new ClientError(reason))
    this.#pipe.destroy()
  }

  #nextAnswer(): Promise<Method> {
    const answer = new Promise<Method>((resolve) => {
      this.#answer = resolve
    })
    return Promise.race([answer, this.ended])
  }

  #onFrame(type: number, payload: Buffer): void {
    if (type === frameTypes.method) this.#onMethod(readMethod(new ByteReader(payload)))
    if (this.#incoming === undefined) return
    const { method, properties } = this.#incoming
    // The properties follow 12 bytes of class id, weight and body size.
    if (type === frameTypes.header) this.#incoming.properties = readProperties(new ByteReader(payload.subarray(12)))
    if (type !== frameTypes.body) return
    this.#incoming = undefined
    const text = payload.toString()
    if (method.name === 'basic.deliver') this.#onMessage({ ...method.fields, properties, text })
    else for (const returned of this.#unconfirmed.values()) if (returned.text === text) returned.resolve(false)
  }

  #onMethod(method: Method): void {
    const { name, fields } = method
    if (name === 'basic.deliver' || name === 'basic.return') this.#incoming = { method, properties: {} }
    else if (name === 'channel.close' || name === 'connection.close') this.drop(fields.replyText)
    else if (name === 'basic.cancel') this.drop('the consumer was cancelled')
    else if (name === 'basic.ack' || name === 'basic.nack') this.#onConfirm(fields, name === 'basic.ack')
    else this.#answer?.(method)
  }

  #onConfirm({ deliveryTag, multiple }: Fields<'basic.ack'>, isConfirmed: boolean): void {
    for (const [tag, { resolve }] of this.#unconfirmed) {
      if (multiple ? tag > deliveryTag : tag !== deliveryTag) continue
      this.#unconfirmed.delete(tag)
      resolve(isConfirmed)
    }
  }
}

const clientProperties = { capabilities: { consumer_cancel_notify: true } }
