/**
 * Serves Pulsar's WebSocket API. Each WebSocket is one producer, consumer or reader of one topic. `socket.ts` opens
 * the WebSocket, and `producing.ts` and `consuming.ts` translate between JSON and the producers and consumers
 * of the binary protocol. See docs/protocols/pulsar-admin.md, "WebSocket API".
 */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { limits } from '../../../base/limits.ts'
import type { Access } from '../../access.ts'
import type { Broker } from '../../contract.ts'
import { Listener } from '../../kit/listener.ts'
import { SocketStream, type StreamEnds } from '../../kit/stream.ts'
import { WebSocketStream } from '../../kit/websocket.ts'
import { Transactions } from '../../pulsar/transactions.ts'
import type { Served } from '../../served.ts'
import { type SocketParts, WebSocketConversation } from './socket.ts'

type Upgrade = Pick<SocketParts, 'request' | 'stream'>

/** Base64 makes the largest payload a third longer, and the rest is for its properties. */
const textBytesMax = 2 * limits.pulsarMessageBytesMax

export class WebSockets {
  readonly #listener: Listener
  readonly #requests = new WeakMap<StreamEnds, Upgrade>()
  readonly #access: Access

  constructor({ broker, access, served }: { broker: Broker; access: Access; served: Served }, messageBytesMax: number) {
    this.#access = access
    const transactions = new Transactions(broker)
    this.#listener = new Listener({
      ...{ protocol: 'pulsar-admin', broker, access, served },
      converse: (client) => {
        const upgrade = this.#requests.get(client.ends) as Upgrade
        return new WebSocketConversation({ ...upgrade, client, broker, access, transactions, messageBytesMax })
      },
    })
  }

  /** Takes over the socket of a request to upgrade. `head` has the bytes that followed the request. */
  accept(request: IncomingMessage, socket: Socket, head: Buffer): void {
    // An HTTP server would keep the socket open after the client has closed its side.
    socket.allowHalfOpen = false
    if (head.length > 0) socket.unshift(head)
    const options = { subprotocols: [], prefersText: true, messageBytesMax: textBytesMax, access: this.#access }
    const stream = new WebSocketStream(new SocketStream(socket), options)
    this.#requests.set(stream.ends, { request, stream })
    this.#listener.accept(stream)
  }

  async close(): Promise<void> {
    await this.#listener.close()
  }
}
