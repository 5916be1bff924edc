/** AMQP 0-9-1, with `amqplib`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type ChannelModel, type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib'
import { suite } from '../helper/suite.ts'
import { acceptProtocol, type Client } from './protocol.ts'

const test = suite('accept')

/** What one consumer has received, and who waits for more. */
interface Inbox {
  messages: ConsumeMessage[]
  onMessage: PromiseWithResolvers<void>
}

/** One connection, which ends with its peer. */
interface Session {
  connection: ChannelModel
  closed: Promise<void>
  channel: ConfirmChannel
  inboxes: Map<string, Inbox>
}

class AmqpClient implements Client {
  readonly #address: string
  readonly #credit: number
  #session: Promise<Session> | undefined

  constructor(address: string, credit: number) {
    this.#address = address
    this.#credit = credit
  }

  async createQueue(name: string, { maxReceives = 0, dead }: Parameters<Client['createQueue']>[1]) {
    const { channel } = await this.#open()
    const limited = {
      'x-queue-type': 'quorum',
      'x-delivery-limit': maxReceives - 1,
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': dead,
    }
    await channel.assertQueue(name, { arguments: dead === undefined ? {} : limited })
  }

  async send(queue: string, body: string) {
    const { channel } = await this.#open()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    channel.sendToQueue(queue, Buffer.from(body), {}, (error) => (error ? reject(error) : resolve()))
    await promise
  }

  async receive(queue: string, waitMs: number) {
    const { channel, inboxes } = await this.#open()
    const inbox = inboxes.get(queue) ?? { messages: [], onMessage: Promise.withResolvers() }
    if (!inboxes.has(queue)) {
      inboxes.set(queue, inbox)
      await channel.consume(queue, (message) => {
        if (message !== null) inbox.messages.push(message)
        inbox.onMessage.resolve()
        inbox.onMessage = Promise.withResolvers()
      })
    }
    if (inbox.messages.length === 0)
      await Promise.race([inbox.onMessage.promise, sleep(waitMs, undefined, { ref: false })])
    const message = inbox.messages.shift()
    if (message === undefined) return undefined
    return {
      body: message.content.toString(),
      attempt: message.fields.redelivered ? 2 : 1,
      async acknowledge() {
        channel.ack(message)
        // AMQP does not confirm acknowledgements. The count includes them.
        await channel.checkQueue(queue)
      },
      refuse: async () => channel.nack(message),
    }
  }

  async close() {
    const session = await this.#session?.catch(() => undefined)
    if (session === undefined) return
    // A lost connection never answers.
    await Promise.race([session.closed, session.connection.close()])
  }

  /** Connects again after the connection was lost. */
  #open(): Promise<Session> {
    if (this.#session === undefined) {
      this.#session = this.#connect()
      this.#session.catch(this.#onLost)
    }
    return this.#session
  }

  readonly #onLost = () => {
    this.#session = undefined
  }

  async #connect(): Promise<Session> {
    const connection = await connect(`amqp://${this.#address}`, { noDelay: true, timeout: 5_000 })
    connection.on('error', () => undefined)
    const closed = new Promise<void>((resolve) => connection.once('close', resolve))
    void closed.then(this.#onLost)
    const channel = await connection.createConfirmChannel()
    channel.on('error', () => undefined)
    // One more, because a refused message takes its old place, in front of those that were not sent yet.
    await channel.prefetch(this.#credit + 1)
    return { connection, closed, channel, inboxes: new Map() }
  }
}

acceptProtocol(test, {
  name: 'amqp',
  up: ['--serve', 'amqp=127.0.0.1:0'],
  addressOf: ({ events }) => new URL((events[0] as unknown as { serves: { amqp: string } }).serves.amqp).host,
  connect: async (address, _, credit) => new AmqpClient(address, credit),
  async visit(address) {
    const connection = await connect(`amqp://${address}`, { noDelay: true })
    await (await connection.createChannel()).checkQueue('jobs')
    await connection.close()
  },
  holdsByConnection: true,
  // Others have all of it in every run.
  effort: process.env.GRAPEVINE_SOAK === undefined ? 0.3 : 1,
})

test.run()
