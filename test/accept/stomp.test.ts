/** STOMP over WebSocket, with `@stomp/stompjs`. The protocol cannot declare a queue with rules, so the local API does. */
import { type IMessage, Client as Stomp } from '@stomp/stompjs'
import { WebSocket } from 'ws'
import type { PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { createQueueOn, firstOf, Reconnecting } from './adapter-parts.ts'
import { acceptProtocol, type Client } from './protocol.ts'

const test = suite('accept')

interface Inbox {
  id: string
  messages: IMessage[]
  refused: number
}

class Session {
  readonly stomp: Stomp
  readonly inboxes = new Map<string, Inbox>()
  readonly #waiting = new Set<(error: Error) => void>()
  #receipts = 0

  constructor(address: string) {
    this.stomp = new Stomp({ webSocketFactory: () => new WebSocket(`ws://${address}`), reconnectDelay: 0 })
  }

  open(onLost: () => void = () => undefined): Promise<Session> {
    const { promise, resolve, reject } = Promise.withResolvers<Session>()
    const fail = (error: Error) => {
      for (const each of [reject, ...this.#waiting]) each(error)
    }
    this.stomp.onConnect = () => resolve(this)
    this.stomp.onStompError = ({ body }) => fail(new Error(body))
    this.stomp.onWebSocketClose = () => {
      onLost()
      fail(new Error('the connection was lost'))
    }
    this.stomp.activate()
    return promise
  }

  /** Calls `act` with a `receipt` header, and resolves when the receipt arrives. */
  async confirmed(act: (headers: { receipt: string }) => void): Promise<void> {
    if (!this.stomp.connected) throw new Error('the connection was lost')
    const { promise, resolve, reject } = Promise.withResolvers()
    const receipt = String(++this.#receipts)
    this.#waiting.add(reject)
    this.stomp.watchForReceipt(receipt, resolve)
    act({ receipt })
    await promise.finally(() => this.#waiting.delete(reject))
  }
}

function clientOf(address: string, peer: PeerProcess, credit: number): Client {
  const sessions = new Reconnecting((onLost) => new Session(address).open(onLost))
  const subscribe = ({ stomp, inboxes }: Session, queue: string) => {
    const messages: IMessage[] = []
    const headers = { ack: 'client-individual', 'activemq.prefetchSize': String(credit + 1) }
    const inbox = { ...stomp.subscribe(queue, (message) => messages.push(message), headers), messages, refused: 0 }
    inboxes.set(queue, inbox)
    return inbox
  }
  /**
   * NACK makes a dead letter at once, so a client gives a message back by ending its subscription. That would also
   * return the other messages of the subscription, so this waits until the queue has no others.
   */
  const returnRefused = async (session: Session) => {
    for (const [queue, { id, messages, refused }] of session.inboxes) {
      const isAlone = async () => {
        const { ready, inFlight } = await peer.client.queue(queue).stats()
        return ready + inFlight === refused
      }
      if (refused > 0) await until(async () => messages.length > 0 || (await isAlone()), 20_000, 'the other messages')
      if (refused === 0 || messages.length > 0) continue
      session.inboxes.delete(queue)
      await session.confirmed((headers) => session.stomp.unsubscribe(id, headers))
    }
  }
  return {
    createQueue: (name, options) => createQueueOn(peer, name, options),
    async send(destination, body) {
      const session = await sessions.current()
      await session.confirmed((headers) =>
        session.stomp.publish({ destination, body, headers: { ...headers, persistent: 'true' } }),
      )
    },
    async receive(queue, waitMs) {
      const session = await sessions.current()
      await returnRefused(session)
      const inbox = session.inboxes.get(queue) ?? subscribe(session, queue)
      const message = await firstOf(inbox.messages, waitMs, () => !session.stomp.connected)
      if (message === undefined) return undefined
      return {
        body: message.body,
        attempt: message.headers.redelivered === 'true' ? 2 : 1,
        acknowledge: () => session.confirmed((headers) => message.ack(headers)),
        refuse: async () => void inbox.refused++,
      }
    },
    close: () => sessions.close(({ stomp }) => stomp.deactivate()),
  }
}

acceptProtocol(test, {
  name: 'stomp',
  up: ['--serve', 'stomp=127.0.0.1:0'],
  addressOf: ({ events }) => new URL((events[0] as unknown as { serves: { stomp: string } }).serves.stomp).host,
  connect: async (address, peer, credit) => clientOf(address, peer, credit),
  async visit(address) {
    const session = await new Session(address).open()
    await session.confirmed((headers) => session.stomp.subscribe('/topic/news', () => undefined, headers))
    await session.stomp.deactivate()
  },
  holdsByConnection: true,
  effort: process.env.GRAPEVINE_SOAK === undefined ? 0.2 : 1,
})

test.run()
