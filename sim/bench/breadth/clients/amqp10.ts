/** AMQP 1.0. RabbitMQ has other addresses, and its links create no queue, so AMQP 0-9-1 declares them. */
import { once } from 'node:events'
import rhea, { type Connection, type Delivery, type EventContext, type Source } from 'rhea'
import { type Client, type Lane, prefetch, type Send, type Target } from '../client.ts'
import { openAmqp091 } from './amqp091.ts'

export async function openAmqp10(target: Target): Promise<Client> {
  const options = { host: '127.0.0.1', port: target.port, username: 'anonymous', reconnect: false, tcp_no_delay: true }
  const open = async () => {
    const connection = rhea.create_container().connect(options)
    await once(connection, 'connection_open')
    return connection
  }
  const senders = await open()
  const workers = await open()
  const laneOf = (prefix: string, terms: Partial<Source> = {}): Lane => {
    const attach = (name: string, credit: number) =>
      workers.open_receiver({ name, source: { ...terms, address: prefix + name }, credit_window: credit })
    const consume = async (name: string, credit: number, onBody?: (body: string) => void) => {
      const receiver = attach(name, credit).on('message', ({ message }) => onBody?.(message.body))
      await once(receiver, 'receiver_open')
      return async () => {
        // Closing the link would delete a durable subscription.
        receiver.detach()
        await once(receiver, 'receiver_close')
        receiver.remove()
      }
    }
    return {
      declare: async (name) => (await consume(name, 0))(),
      sender: (name) => senderTo(senders, prefix + name),
      consume: (name, inbox) => consume(name, prefetch, inbox.take),
    }
  }
  if (target.system === 'rabbitmq')
    return { queue: { ...laneOf('/queues/'), declare: (await openAmqp091(target)).queue.declare } }
  return { queue: laneOf('queue://'), subject: laneOf('topic://', { durable: 2, expiry_policy: 'never' }) }
}

function senderTo(connection: Connection, address: string): Send {
  const sender = connection.open_sender(address)
  const open = new Map<Delivery | undefined, PromiseWithResolvers<void>>()
  sender.on('accepted', ({ delivery }: EventContext) => {
    open.get(delivery)?.resolve()
    open.delete(delivery)
  })
  for (const outcome of ['rejected', 'released'])
    sender.on(outcome, ({ delivery }: EventContext) =>
      open.get(delivery)?.reject(new Error(`a message was ${outcome}`)),
    )
  return (body) => {
    const outcome = Promise.withResolvers<void>()
    open.set(sender.send({ body, durable: true }), outcome)
    return outcome.promise
  }
}
