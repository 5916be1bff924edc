/** An MQTT client that sends exactly the packets that a test names, and acknowledges nothing by itself. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { generate, parser } from 'mqtt-packet'
import { serveMqtt } from '../../../node/mqtt.ts'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { until } from '../../helper/until.ts'

const patienceMs = 40_000

export class TestClient {
  readonly socket: Socket
  readonly version: number
  /** The packets that have arrived, and that no call has returned yet. */
  readonly inbox = []
  connack
  isClosed = false
  #lastId = 0
  #onChange = () => undefined

  constructor(address: string, version = 5) {
    const [host, port] = address.split(':')
    const packets = parser({ protocolVersion: version })
    this.version = version
    this.socket = connect({ host, port: Number(port), noDelay: true })
    packets.on('packet', (packet) => {
      this.inbox.push(packet)
      this.#onChange()
    })
    this.socket.on('data', (chunk) => packets.parse(chunk)).on('error', () => undefined)
    this.socket.on('close', () => {
      this.isClosed = true
      this.#onChange()
    })
  }

  /** Resolves with the client once it has its `connack`, which may be a refusal. */
  static async connect(address: string, { protocolVersion = 5, ...fields } = {}): Promise<TestClient> {
    const client = new TestClient(address, protocolVersion)
    const protocolId = protocolVersion === 3 ? 'MQIsdp' : 'MQTT'
    client.send({ cmd: 'connect', protocolId, protocolVersion, clientId: '', clean: true, keepalive: 0, ...fields })
    client.connack = await client.next('connack')
    return client
  }

  send(packet): void {
    this.socket.write(generate(packet, { protocolVersion: this.version }))
  }

  /** Returns the first packet of this kind. Rejects if the connection ends without one. */
  async next(cmd: string, waitMs = patienceMs) {
    const late = AbortSignal.timeout(waitMs)
    for (;;) {
      const at = this.inbox.findIndex((packet) => packet.cmd === cmd)
      if (at >= 0) return this.inbox.splice(at, 1)[0]
      if (this.isClosed || late.aborted) throw new Error(`no ${cmd} came, but ${JSON.stringify(this.inbox)}`)
      await new Promise((resolve) => {
        this.#onChange = late.onabort = resolve
      })
    }
  }

  /** Resolves with the reason code of the acknowledgement, after completing QoS 2. */
  async publish(topic: string, payload, { qos = 1, ...fields } = {}): Promise<number | undefined> {
    const messageId = this.#nextId()
    this.send({ cmd: 'publish', topic, payload, qos, messageId, ...fields })
    if (qos === 0) return undefined
    const { reasonCode } = await this.next(qos === 1 ? 'puback' : 'pubrec')
    if (qos === 1 || reasonCode >= 0x80) return reasonCode
    this.send({ cmd: 'pubrel', messageId })
    await this.next('pubcomp')
    return reasonCode
  }

  async subscribe(topic: string, { properties = undefined, ...options } = {}): Promise<number> {
    this.send({
      cmd: 'subscribe',
      messageId: this.#nextId(),
      subscriptions: [{ topic, qos: 1, ...options }],
      properties,
    })
    return (await this.next('suback')).granted[0]
  }

  async unsubscribe(topic: string): Promise<number | undefined> {
    this.send({ cmd: 'unsubscribe', messageId: this.#nextId(), unsubscriptions: [topic] })
    return (await this.next('unsuback')).granted?.[0]
  }

  async acknowledge({ qos, messageId }): Promise<void> {
    if (qos === 0) return
    this.send({ cmd: qos === 1 ? 'puback' : 'pubrec', messageId })
    if (qos === 1) return
    await this.next('pubrel')
    this.send({ cmd: 'pubcomp', messageId })
  }

  /** Receives and acknowledges messages, and returns each as `TOPIC PAYLOAD`. */
  async take(count: number): Promise<string[]> {
    const texts = []
    while (texts.length < count) {
      const packet = await this.next('publish')
      texts.push(`${packet.topic} ${packet.payload}`)
      await this.acknowledge(packet)
    }
    return texts
  }

  /** Resolves when the server has handled everything that was sent before. */
  async ping(): Promise<void> {
    this.send({ cmd: 'pingreq' })
    await this.next('pingresp')
  }

  async disconnect(fields = {}): Promise<void> {
    this.send({ cmd: 'disconnect', ...fields })
    if (!this.isClosed) await once(this.socket, 'close')
  }

  async closed(): Promise<void> {
    await until(() => this.isClosed, patienceMs, 'the server closes the connection')
  }

  close(): void {
    this.socket.destroy()
  }

  #nextId(): number {
    this.#lastId = (this.#lastId % 60_000) + 1
    return this.#lastId
  }
}

/** The fields of `CONNECT` for a session that is kept for an hour. */
export function durable(clientId: string, properties = {}) {
  return { clientId, clean: false, properties: { sessionExpiryInterval: 3_600, ...properties } }
}

/** Peers in this process that all serve MQTT. `connect(n)` connects to the peer with that index. */
export async function clusterOf(use, count = 3, options = {}) {
  const peers = await meshOf(use, count)
  await acquainted(peers)
  const servers = []
  for (const peer of peers) servers.push(use(await serveMqtt({ peer, listen: '127.0.0.1:0', ...options })))
  const connect = async (at: number, fields = {}) => use(await TestClient.connect(servers[at].address, fields))
  return { peers, servers, connect }
}

export function addressOf({ events }): string {
  return new URL(events[0].serves.mqtt).host
}

/** Three peers in processes of their own. */
export async function processesOf(here) {
  const up = (name: string) => here.up(name, ['--serve', 'mqtt=127.0.0.1:0'])
  const peers = await Promise.all(['a', 'b', 'c'].map(up))
  for (const peer of peers) await until(async () => (await peer.client.friends()).length === 2, 30_000)
  return { peers, up }
}
