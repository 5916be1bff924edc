/** AMQP 1.0, with `rhea`. The protocol cannot declare a queue with rules, so the local API does that. */
import type { Connection, Message } from 'rhea'
import { closeConnection, connectionTo, eventOf, type Inbox, inboxOf, senderOf } from '../gateway/amqp10/client.ts'
import type { PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { createQueueOn, firstOf, Reconnecting } from './adapter-parts.ts'
import { acceptProtocol, type Client } from './protocol.ts'

const test = suite('accept')

interface Session {
  connection: Connection
  send(message: Message): Promise<void>
  inboxes: Map<string, Promise<Inbox>>
}

function clientOf(address: string, peer: PeerProcess, credit: number): Client {
  const sessions = new Reconnecting(async (onLost): Promise<Session> => {
    const connection = await connectionTo(address, { tcp_no_delay: true })
    connection.on('disconnected', onLost)
    return { connection, send: await senderOf(connection), inboxes: new Map() }
  })
  const subscribe = async (connection: Connection, source: string) => {
    const inbox = await inboxOf(connection, { source, credit_window: 0, autoaccept: false, rcv_settle_mode: 1 })
    // One more, because a refused message takes its old place, in front of those that were not sent yet.
    inbox.link.add_credit(credit + 1)
    return inbox
  }
  return {
    createQueue: (name, options) => createQueueOn(peer, name, options),
    send: async (to, body) => (await sessions.current()).send({ to, body, durable: true }),
    async receive(queue, waitMs) {
      const { connection, inboxes } = await sessions.current()
      if (!inboxes.has(queue)) inboxes.set(queue, subscribe(connection, queue))
      const { link, arrived } = await (inboxes.get(queue) as Promise<Inbox>)
      const got = await firstOf(arrived, waitMs, () => !link.is_open())
      if (got === undefined) return undefined
      const settle = async (act: () => void) => {
        if (!link.is_open()) throw new Error('the connection was lost')
        act()
        // The credit travels with the outcome, as in the protocols where an acknowledgement is also the credit.
        link.add_credit(1)
        while (!got.delivery.remote_settled) await eventOf(link, 'settled')
        got.delivery.update(true)
      }
      return {
        body: got.message.body,
        attempt: (got.message.delivery_count ?? 0) + 1,
        acknowledge: () => settle(() => got.delivery.accept()),
        refuse: () => settle(() => got.delivery.modified({ delivery_failed: true })),
      }
    },
    close: () => sessions.close(({ connection }) => closeConnection(connection)),
  }
}

acceptProtocol(test, {
  name: 'amqp 1.0',
  up: ['--serve', 'amqp=127.0.0.1:0'],
  addressOf: ({ events }) => new URL((events[0] as unknown as { serves: { amqp: string } }).serves.amqp).host,
  connect: async (address, peer, credit) => clientOf(address, peer, credit),
  async visit(address) {
    const connection = await connectionTo(address, { tcp_no_delay: true })
    await senderOf(connection, 'jobs')
    await closeConnection(connection)
  },
  holdsByConnection: true,
  effort: process.env.GRAPEVINE_SOAK === undefined ? 0.2 : 1,
})

test.run()
