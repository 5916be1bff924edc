/** OpenWire, with the small client of the gateway's tests. */
import { urlOf } from '../client/jms/cluster.ts'
import { ackTypes, at, type Consumer, Client as WireClient } from '../gateway/openwire/client.ts'
import type { PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { acceptProtocol, type Client } from './protocol.ts'

const test = suite('accept')

/** One connection, which ends with its peer. */
interface Session {
  client: WireClient
  consumers: Map<string, Consumer>
}

class OpenWireClient implements Client {
  readonly #address: string
  readonly #peer: PeerProcess
  readonly #credit: number
  #session: Promise<Session> | undefined

  constructor(address: string, peer: PeerProcess, credit: number) {
    this.#address = address
    this.#peer = peer
    this.#credit = credit
  }

  /** OpenWire cannot limit the attempts of a queue, because its clients count them. An application can. */
  async createQueue(name: string, { maxReceives, dead }: Parameters<Client['createQueue']>[1]) {
    if (dead !== undefined) await this.#peer.client.queue(name, { maxReceives, deadLetter: dead }).browse({ max: 0 })
    await (await this.#open()).client.request({ kind: 'DestinationInfo', destination: at(name) })
  }

  async send(queue: string, body: string) {
    await (await this.#open()).client.send(queue, body)
  }

  async receive(queue: string, waitMs: number) {
    const { client, consumers } = await this.#open()
    const consumer = consumers.get(queue) ?? (await client.consume(queue, { prefetchSize: this.#credit }))
    consumers.set(queue, consumer)
    const message = await consumer.poll(waitMs)
    if (!message) return undefined
    return {
      body: message.text,
      attempt: message.redeliveryCounter + 1,
      acknowledge: () => consumer.ack(message, { ackType: ackTypes.individual }),
      // A message goes back only when its consumer closes, and then it takes its old place. A new consumer first
      // fetches the following message, as a larger prefetch would.
      refuse: async () => {
        const next = await client.consume(queue, { prefetchSize: 0 })
        client.write({ kind: 'MessagePull', consumerId: next.id, timeout: -1 })
        const following = await next.poll(20_000)
        if (following) next.inbox.push(following)
        consumers.set(queue, next)
        await consumer.close(message)
        await client.request({ kind: 'ConsumerControl', consumerId: next.id, prefetch: this.#credit })
      },
    }
  }

  async close() {
    await (await this.#session?.catch(() => undefined))?.client.close()
  }

  /** Connects again after the connection was lost. */
  #open(): Promise<Session> {
    const onLost = () => {
      this.#session = undefined
    }
    if (this.#session === undefined) {
      this.#session = WireClient.connect(this.#address).then((client) => ({ client, consumers: new Map() }))
      this.#session.then(({ client }) => client.closed).then(onLost, onLost)
    }
    return this.#session
  }
}

acceptProtocol(test, {
  name: 'openwire',
  up: ['--serve', 'openwire=127.0.0.1:0'],
  addressOf: (peer) => new URL(urlOf(peer)).host,
  connect: async (address, peer, credit) => new OpenWireClient(address, peer, credit),
  async visit(address) {
    const client = await WireClient.connect(address)
    await client.consume('topic://ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic')
    await client.request({ kind: 'DestinationInfo', destination: at('jobs') })
    await client.close()
  },
  holdsByConnection: true,
  effort: process.env.GRAPEVINE_SOAK === undefined ? 0.3 : 1,
})

test.run()
