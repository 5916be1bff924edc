/** MQTT 5. A queue is a shared subscription, which an offline member keeps alive. */
import { addressOf, durable, TestClient } from '../gateway/mqtt/client.ts'
import { type Suite, suite } from '../helper/suite.ts'
import { acceptProtocol, type Client } from './protocol.ts'

const test = suite('accept')

class SharedClient implements Client {
  readonly #address: string
  readonly #credit: number
  /** One connection for sending, under the empty name, and one for each queue. */
  readonly #clients = new Map<string, TestClient>()

  constructor(address: string, credit: number) {
    this.#address = address
    this.#credit = credit
  }

  async createQueue(name: string) {
    const keeper = await TestClient.connect(this.#address, durable(name))
    await keeper.subscribe(`$share/workers/${name}`)
    await keeper.disconnect()
  }

  async send(queue: string, body: string) {
    const reason = await (await this.#open('')).publish(queue, body)
    if (reason !== 0) throw new Error(`refused with ${reason}`)
  }

  async receive(queue: string, waitMs: number) {
    const client = await this.#open(queue)
    const packet = await client.next('publish', waitMs).catch(() => undefined)
    if (packet === undefined) return undefined
    return {
      body: packet.payload.toString(),
      attempt: 1,
      async acknowledge() {
        await client.acknowledge(packet)
        // MQTT does not confirm acknowledgements, but `UNSUBACK` waits for them.
        await client.unsubscribe('unused')
      },
      refuse: () => client.disconnect(),
    }
  }

  close() {
    for (const client of this.#clients.values()) client.close()
  }

  async #open(queue: string): Promise<TestClient> {
    const known = this.#clients.get(queue)
    if (known?.isClosed === false) return known
    const client = await TestClient.connect(this.#address, { properties: { receiveMaximum: this.#credit } })
    this.#clients.set(queue, client)
    if (queue !== '') await client.subscribe(`$share/workers/${queue}`)
    return client
  }
}

/** test/gateway/mqtt tests what becomes of the messages of a lost connection. */
const applicable: Suite = Object.assign(
  (...[name, ...rest]: Parameters<Suite>) =>
    /refused|no attempt/.test(name)
      ? test.skip(name, 'MQTT has no refusals, and counts no attempts')
      : test(name, ...rest),
  test,
)

acceptProtocol(applicable, {
  name: 'mqtt',
  up: ['--serve', 'mqtt=127.0.0.1:0'],
  addressOf,
  connect: async (address, _, credit) => new SharedClient(address, credit),
  async visit(address) {
    const client = await TestClient.connect(address)
    await client.subscribe('visits/#')
    await client.disconnect()
  },
  holdsByConnection: true,
  effort: process.env.GRAPEVINE_SOAK === undefined ? 0.3 : 1,
})

test.run()
