/** Pulsar. A queue is a topic with one shared subscription. As in Pulsar's libraries, the client writes dead letters. */
import { PulsarClient } from '../gateway/pulsar/client.ts'
import { suite } from '../helper/suite.ts'
import { firstOf } from './adapter-parts.ts'
import { acceptProtocol, type Client } from './protocol.ts'

const test = suite('accept')
const policies = new Map<string, { maxReceives?: number; dead?: string }>()

class SubscribingClient implements Client {
  readonly #address: string
  readonly #credit: number
  #connection
  #handles = new Map()

  constructor(address: string, credit: number) {
    this.#address = address
    this.#credit = credit
  }

  async createQueue(name: string, policy) {
    policies.set(name, policy)
    await (await (await this.#connect()).consumer(name, 'workers', { permits: 0 })).close()
  }

  async send(queue: string, body: string) {
    await (await this.#open(`to ${queue}`, (client) => client.producer(queue))).send(body)
  }

  async receive(queue: string, waitMs: number) {
    const { client, consumer } = await this.#open(queue, async (client) => ({
      client,
      consumer: await client.consumer(queue, 'workers', { permits: this.#credit }),
    }))
    const message = await firstOf(consumer.received, waitMs, () => client.isClosed)
    if (message === undefined) return undefined
    const { maxReceives, dead } = policies.get(queue) ?? {}
    const acknowledge = async () => {
      await consumer.ack([message])
      consumer.flow(1)
    }
    const refuse = async () => {
      if (message.redeliveries + 1 === maxReceives) return this.send(dead, message.text).then(acknowledge)
      // Pulsar's libraries go on receiving while they delay a negative acknowledgement.
      consumer.flow(1)
      await consumer.ask('consumerStats')
      consumer.redeliver([message])
    }
    return { body: message.text, attempt: message.redeliveries + 1, acknowledge, refuse }
  }

  async close() {
    ;(await this.#connection?.catch(() => undefined))?.socket.destroy()
  }

  async #connect() {
    const known = this.#connection
    const client = await known?.catch(() => undefined)
    if (client?.isClosed !== false && this.#connection === known) {
      this.#handles = new Map()
      this.#connection = PulsarClient.open(undefined, this.#address)
    }
    return this.#connection
  }

  async #open(name: string, open) {
    const client = await this.#connect()
    const handles = this.#handles
    if (!handles.has(name)) handles.set(name, open(client))
    return handles.get(name).catch((error) => {
      handles.delete(name)
      throw error
    })
  }
}

acceptProtocol(test, {
  name: 'pulsar',
  up: ['--serve', 'pulsar=127.0.0.1:0'],
  addressOf: ({ events }) => new URL(events[0].serves.pulsar).host,
  connect: async (address, _, credit) => new SubscribingClient(address, credit),
  async visit(address) {
    const client = await PulsarClient.open(undefined, address)
    await client.request('partitions', { topic: 'visits' })
    client.socket.end()
  },
  holdsByConnection: true,
  countsOnlyRefusals: true,
  effort: process.env.GRAPEVINE_SOAK === undefined ? 0.3 : 1,
})

test.run()
