/** The local API, with its client. */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import WebSocket from 'ws'
import { connectPeer, type Peer, type QueueRecord } from '../../node/index.ts'
import type { PeerProcess } from '../helper/process.ts'
import { createQueue } from '../helper/queue.ts'
import { suite } from '../helper/suite.ts'
import { acceptProtocol, type Client } from './protocol.ts'

const test = suite('accept')

interface Consumer {
  records: AsyncIterator<QueueRecord<string>>
  next?: Promise<IteratorResult<QueueRecord<string>>> | undefined
}

class ApiClient implements Client {
  readonly #peer: Peer
  readonly #credit: number
  readonly #consumers = new Map<string, Consumer>()

  constructor(peer: Peer, credit: number) {
    this.#peer = peer
    this.#credit = credit
  }

  async createQueue(name: string, { visibilityMs, maxReceives, dead }: Parameters<Client['createQueue']>[1]) {
    const options = dead === undefined ? {} : { maxReceives, deadLetter: dead }
    await createQueue(this.#peer.queue(name, { codec: 'text', visibilityMs, ...options }))
  }

  async send(queue: string, body: string) {
    await this.#peer.queue(queue, { codec: 'text' }).send(body)
  }

  async receive(queue: string, waitMs: number) {
    const consumer = this.#consumers.get(queue) ?? this.#consume(queue)
    consumer.next ??= consumer.records.next()
    const result = await Promise.race([consumer.next, sleep(waitMs, undefined, { ref: false })])
    if (result === undefined || result.done) return undefined
    consumer.next = undefined
    const record = result.value
    return {
      body: record.value,
      attempt: record.attempt,
      acknowledge: () => record.ack(),
      refuse: () => record.nack(),
    }
  }

  close() {
    return this.#peer.close()
  }

  #consume(queue: string) {
    const records = this.#peer
      .queue<string>(queue, { codec: 'text' })
      .consume({ concurrency: this.#credit })
      [Symbol.asyncIterator]()
    const consumer: Consumer = { records }
    this.#consumers.set(queue, consumer)
    return consumer
  }
}

const tokenOf = ({ data }: PeerProcess) => readFileSync(join(data, 'token'), 'utf8')

acceptProtocol(test, {
  name: 'local API',
  up: [],
  addressOf: ({ events: [ready] }) => String(ready?.api),
  connect: async (api, peer, credit) => new ApiClient(await connectPeer({ api, token: tokenOf(peer) }), credit),
  async visit(api, peer) {
    const socket = new WebSocket(`ws://${api}/v1/consume`, { headers: { authorization: `Bearer ${tokenOf(peer)}` } })
    await once(socket, 'open')
    socket.send(JSON.stringify({ topic: 'jobs', group: '_queue', options: {}, queue: true }))
    socket.close()
    await once(socket, 'close')
  },
  holdsByConnection: true,
})

test.run()
