/** The unmodified `rhea`, with promises for its events. */
import rhea, {
  type Connection,
  type ConnectionOptions,
  type EventContext,
  type Message,
  type Receiver,
  type ReceiverOptions,
  type Sender,
} from 'rhea'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

type Emitter = Pick<Connection, 'on' | 'removeListener'>

/** Resolves with the first of these events. Rejects if the event has an error, or the connection is lost. */
export function eventOf(emitter: Emitter | Sender | Receiver, ...names: string[]): Promise<EventContext> {
  const connection: Emitter = 'connection' in emitter ? emitter.connection : emitter
  return new Promise((resolve, reject) => {
    const listener = (context: EventContext) => {
      for (const name of names) emitter.removeListener(name, listener)
      connection.removeListener('disconnected', onLost)
      resolve(context)
    }
    const onLost = () => reject(new Error('the connection was lost'))
    for (const name of names) emitter.on(name, listener)
    connection.on('disconnected', onLost)
  })
}

export async function connectionTo(address: string, options: Partial<ConnectionOptions> = {}): Promise<Connection> {
  const container = rhea.create_container()
  // Tests look at the errors of links and connections themselves.
  for (const name of ['error', 'disconnected', 'protocol_error']) container.on(name, () => undefined)
  const where = { host: '127.0.0.1', port: Number(address.split(':')[1]), reconnect: false }
  const connection = container.connect({ ...where, ...options } as ConnectionOptions)
  connection.setMaxListeners(0)
  const { error } = await eventOf(connection, 'connection_open', 'connection_error')
  if (error) throw error
  return connection
}

export async function closeConnection(connection: Connection): Promise<void> {
  if (!connection.is_remote_open()) return
  connection.close()
  await eventOf(connection, 'connection_close').catch(() => undefined)
}

export async function connectTo(
  use: TestTools['use'],
  { address }: { address: string },
  options: Partial<ConnectionOptions> = {},
): Promise<Connection> {
  const connection = await connectionTo(address, options)
  use(() => closeConnection(connection))
  return connection
}

/** Resolves with a function that sends a message, and rejects with the error condition if the peer rejects it. */
export async function senderOf(connection: Connection, address?: string): Promise<(message: Message) => Promise<void>> {
  const sender = connection.open_sender({ target: { address } } as object)
  await eventOf(sender, 'sendable', 'sender_close')
  if (sender.error) throw new Error(conditionOf(sender))
  const waiting = new Map<unknown, PromiseWithResolvers<void>>()
  const take = ({ delivery }: EventContext) => {
    const call = waiting.get(delivery)
    waiting.delete(delivery)
    return call
  }
  const failAll = () => {
    for (const { reject } of waiting.values()) reject(new Error(conditionOf(sender) ?? 'the connection was lost'))
  }
  sender.on('accepted', (context) => take(context)?.resolve())
  sender.on('rejected', (context) => take(context)?.reject(new Error(context.delivery.remote_state.error.condition)))
  sender.on('sender_close', failAll)
  connection.on('disconnected', failAll)
  return (message) => {
    const call = Promise.withResolvers<void>()
    waiting.set(sender.send(message), call)
    if (!sender.is_open()) failAll()
    return call.promise
  }
}

export function conditionOf({ error }: Sender | Receiver | Connection): string | undefined {
  return (error as { condition?: string } | undefined)?.condition
}

export type Got = Required<Pick<EventContext, 'message' | 'delivery'>>

export interface Inbox {
  link: Receiver
  /** The messages that `next` has not returned yet. */
  arrived: Got[]
  next(): Promise<Got>
  bodies(count: number): Promise<unknown[]>
}

export async function inboxOf(connection: Connection, options: string | ReceiverOptions): Promise<Inbox> {
  const link = connection.open_receiver(typeof options === 'string' ? { source: options } : options)
  const arrived: Got[] = []
  link.on('message', (context) => arrived.push(context))
  await eventOf(link, 'receiver_open')
  const take = async (count: number) => {
    await until(() => arrived.length >= count, 15_000, `${count} messages`)
    return arrived.splice(0, count)
  }
  return {
    link,
    arrived,
    next: async () => (await take(1))[0] as Got,
    bodies: async (count) => (await take(count)).map(({ message }) => message.body),
  }
}
