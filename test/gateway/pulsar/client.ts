/** A small Pulsar client for tests. It sends commands exactly as a test gives them, and never reconnects. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { encodeEntry, messagesOf, metadataOf } from '../../../node/base/wire/pulsar-entry.ts'
import { encodeMessage } from '../../../node/base/wire/pulsar-fields.ts'
import { errorCodes } from '../../../node/gateway/pulsar/errors.ts'
import { decodeFrame, encodeFrame, entryOf, withChecksum } from '../../../node/gateway/pulsar/frames.ts'
import { servePulsar } from '../../../node/pulsar.ts'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { until } from '../../helper/until.ts'

const types = { exclusive: 0, shared: 1, failover: 2, keys: 3 }

/** Starts peers that serve Pulsar, and connects one client to each of them. */
export async function pulsarMesh(use, count = 3) {
  const peers = await meshOf(use, count)
  await acquainted(peers)
  const servers = []
  for (const peer of peers) servers.push(use(await servePulsar({ peer, listen: '127.0.0.1:0' })))
  const clients = await Promise.all(servers.map(({ address }) => PulsarClient.open(use, address)))
  return { peers, servers, clients }
}

/** Encodes a batch. Each message is a text, or has a `value`, a `key` and `properties`. */
export function batchOf(messages, metadata = {}) {
  const fields = {
    properties: [1, { key: [1, 'text'], value: [2, 'text'] }, 'repeated'],
    key: [2, 'text'],
    size: [3, 'int'],
  }
  const parts = messages.flatMap((message) => {
    const { value, ...rest } = typeof message === 'string' ? { value: message } : message
    const head = encodeMessage(fields, { ...rest, size: Buffer.byteLength(value) }, 4)
    head.writeUInt32BE(head.length - 4)
    return [head, Buffer.from(value)]
  })
  return { value: Buffer.concat(parts), count: messages.length, ...metadata }
}

export class PulsarClient {
  /** The frames that are neither responses nor messages. */
  notices = []
  isClosed = false
  #requests = new Map()
  #receipts = new Map()
  #consumers = new Map()
  #next = 1
  #rest = Buffer.alloc(0)

  constructor(socket) {
    this.socket = socket
    socket.on('error', () => undefined)
    socket.on('data', (chunk) => this.#onData(chunk))
    socket.on('close', () => {
      this.isClosed = true
      for (const { reject } of [...this.#requests.values(), ...[...this.#receipts.values()].flat()])
        reject(new Error('the connection is closed'))
    })
  }

  /** Rejects with an error whose `code` is Pulsar's name for it. So do all other methods. */
  static async open(use, address, { token, clientVersion = 'test', ...fields } = {}) {
    const socket = connect({ host: '127.0.0.1', port: Number(address.split(':').at(-1)), noDelay: true })
    await once(socket, 'connect')
    const client = new PulsarClient(socket)
    use?.({ [Symbol.asyncDispose]: async () => void socket.destroy() })
    const login = token === undefined ? {} : { authMethod: 'token', authData: Buffer.from(token) }
    client.greeting = await client.request('connect', { clientVersion, version: 21, ...login, ...fields }, -1)
    return client
  }

  write(name, command, entry) {
    this.socket.write(Buffer.concat([encodeFrame(name, command, entry), entry?.entry ?? Buffer.alloc(0)]))
  }

  request(name, command, requestId = this.#next++) {
    if (this.isClosed) return Promise.reject(new Error('the connection is closed'))
    const waiter = Promise.withResolvers()
    this.#requests.set(requestId, waiter)
    this.write(name, { ...command, requestId })
    return waiter.promise
  }

  async producer(topic, options = {}) {
    const producerId = this.#next++
    const receipts = []
    this.#receipts.set(producerId, receipts)
    const opened = await this.request('producer', { topic, producerId, ...options })
    let [next, last] = [0, undefined]
    /** `message` is a text, or a `value` with the fields of the metadata. Resolves with the message id. */
    const send = (message, command = {}) => {
      if (this.isClosed) return Promise.reject(new Error('the connection is closed'))
      const { value, sequenceId = next++, ...metadata } = typeof message === 'string' ? { value: message } : message
      const all = { producerName: opened.name, sequenceId, publishTime: Date.now(), ...metadata }
      receipts.push(Promise.withResolvers())
      this.write('send', { producerId, sequenceId, ...command }, withChecksum(encodeEntry(all, Buffer.from(value))))
      return receipts.at(-1).promise.then((receipt) => {
        last = receipt
        return receipt.id
      })
    }
    return {
      ...opened,
      producerId,
      send,
      lastReceipt: () => last,
      close: () => this.request('closeProducer', { producerId }),
    }
  }

  /** Subscribes at the earliest message, unless the options say otherwise. */
  async consumer(topic, subscription, { type = 'shared', permits = 1_000, onMessage, ...options } = {}) {
    const consumerId = this.#next++
    const received = []
    this.#consumers.set(consumerId, onMessage ?? ((message) => received.push(message)))
    await this.request('subscribe', {
      topic,
      subscription,
      consumerId,
      type: types[type],
      initialPosition: 1,
      ...options,
    })
    const flow = (count) => this.write('flow', { consumerId, permits: count })
    flow(permits)
    const ask = (name, command) => this.request(name, { consumerId, ...command })
    return {
      consumerId,
      received,
      flow,
      ask,
      /** Removes the next messages from `received`. */
      take: async (count) => {
        await until(() => received.length >= count, 20_000, `${count} messages`)
        return received.splice(0, count)
      },
      ack: (messages, command) => ask('ack', { type: 0, ids: messages.map(({ id }) => id), ...command }),
      redeliver: (messages) => this.write('redeliver', { consumerId, ids: messages?.map(({ id }) => id) }),
      close: () => ask('closeConsumer'),
    }
  }

  #onData(chunk) {
    let bytes = Buffer.concat([this.#rest, chunk])
    while (bytes.length >= 4 && bytes.length >= 4 + bytes.readUInt32BE()) {
      this.#onFrame(decodeFrame(bytes.subarray(4, 4 + bytes.readUInt32BE())))
      bytes = bytes.subarray(4 + bytes.readUInt32BE())
    }
    this.#rest = bytes
  }

  #onFrame(frame) {
    const { name, command } = frame
    if (name === 'ping') return this.write('pong', {})
    if (name === 'message') return this.#onMessage(command, entryOf(frame).entry)
    const isClosing = name === 'closeProducer' || name === 'closeConsumer'
    if (name === 'closeProducer')
      for (const { reject } of this.#receipts.get(command.producerId).splice(0))
        reject(Object.assign(new Error('the producer was closed'), { code: 'closed' }))
    const isReceipt = name === 'sendReceipt' || name === 'sendError'
    const requestId = name === 'connected' ? -1 : command.requestId
    const waiter = isReceipt
      ? this.#receipts.get(command.producerId).shift()
      : !isClosing && this.#requests.get(requestId)
    if (!waiter) return this.notices.push({ name, ...command })
    if (!isReceipt) this.#requests.delete(requestId)
    if (command.error === undefined) waiter.resolve(command)
    else waiter.reject(Object.assign(new Error(command.message), { ...command, code: errorCodes[command.error] }))
  }

  #onMessage({ consumerId, id, ackSet, redeliveries = 0, epoch }, entry) {
    const metadata = metadataOf(entry)
    for (const [index, { value, key, properties = [] }] of messagesOf(entry, metadata).entries()) {
      if (ackSet !== undefined && ((BigInt(ackSet[index >> 6] ?? 0) >> BigInt(index & 63)) & 1n) === 0n) continue
      const named = Object.fromEntries(properties.map((each) => [each.key, each.value]))
      this.#consumers.get(consumerId)({
        id,
        index,
        value,
        text: `${value}`,
        key,
        properties: named,
        redeliveries,
        epoch,
        metadata,
      })
    }
  }
}
