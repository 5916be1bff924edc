/**
 * Serves Pulsar's WebSocket API. Each WebSocket is one producer, consumer or reader of one topic. `socket.ts` speaks
 * the WebSocket protocol, and `producing.ts` and `consuming.ts` translate between JSON and the producers and consumers
 * of the binary protocol. See docs/protocols/pulsar-admin.md, "WebSocket API".
 */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Access } from '../../access.ts'
import type { Broker } from '../../contract.ts'
import { Listener } from '../../kit/listener.ts'
import { SocketStream, type StreamEnds } from '../../kit/stream.ts'
import { Transactions } from '../../pulsar/transactions.ts'
import type { Served } from '../../served.ts'
import { WebSocketConversation } from './socket.ts'

export class WebSockets {
  readonly #listener: Listener
  readonly #requests = new WeakMap<StreamEnds, IncomingMessage>()

  constructor({ broker, access, served }: { broker: Broker; access: Access; served: Served }, messageBytesMax: number) {
    const transactions = new Transactions(broker)
    this.#listener = new Listener({
      ...{ protocol: 'pulsar-admin', broker, access, served },
      converse: (client) => {
        const request = this.#requests.get(client.ends) as IncomingMessage
        return new WebSocketConversation({ client, request, broker, access, transactions, messageBytesMax })
      },
    })
  }

  /** Takes over the socket of a request to upgrade. `head` has the bytes that followed the request. */
  accept(request: IncomingMessage, socket: Socket, head: Buffer): void {
    // An HTTP server would keep the socket open after the client has closed its side.
    socket.allowHalfOpen = false
    if (head.length > 0) socket.unshift(head)
    const stream = new SocketStream(socket)
    this.#requests.set(stream.ends, request)
    this.#listener.accept(stream)
  }

  async close(): Promise<void> {
    await this.#listener.close()
  }
}
