/** Opens AMQP channels to one end. It connects on demand, and again after a failure, to the next of the end's hosts. */
import { type ChannelModel, type ConfirmChannel, connect, credentials } from 'amqplib'
import { waitAtMost } from '../../../node/base/async.ts'
import { systemClock } from '../../../node/network/host/system.ts'
import type { End } from '../migration.ts'
import { loginAdviceOf, tlsProblemOf } from '../remedy.ts'
import { keepEncodedProperties } from './exact.ts'

/** RabbitMQ allows 2,047 by default. */
const channelsPerConnection = 500
const heartbeatSeconds = 10
const patienceMs = 10_000

export interface OpenChannel {
  readonly channel: ConfirmChannel
  /** Aborts with the reason when the channel or its connection has closed. */
  readonly closed: AbortSignal
}

interface Connection {
  readonly model: Promise<ChannelModel>
  readonly closed: AbortController
  channels: number
}

/** The end has answered, but has refused the login or the vhost. */
export class AccessRefused extends Error {
  readonly what: 'login' | 'vhost'

  constructor(what: 'login' | 'vhost', message: string) {
    super(message)
    this.what = what
  }
}

export class Channels {
  readonly #end: End
  readonly #byVhost = new Map<string, Connection[]>()
  #failures = 0

  constructor(end: End) {
    this.#end = end
  }

  async open(vhost: string): Promise<OpenChannel> {
    const connection = this.#connectionTo(vhost)
    connection.channels++
    const channel = await (await connection.model).createConfirmChannel()
    const closed = new AbortController()
    const { name } = this.#end
    channel.on('error', (error: Error) => closed.abort(new Error(`${name}: ${error.message}`)))
    channel.on('close', () => {
      connection.channels--
      closed.abort(connection.closed.signal.reason ?? new Error(`${name} has closed the connection`))
    })
    return { channel, closed: closed.signal }
  }

  /** Returns a function that gives the same channel until that has closed. */
  kept(vhost: string, prepare?: (opened: OpenChannel) => Promise<void>): () => Promise<OpenChannel> {
    let opening: Promise<OpenChannel> | undefined
    const forget = () => {
      opening = undefined
    }
    const open = async () => {
      const opened = await this.open(vhost)
      await prepare?.(opened)
      opened.closed.addEventListener('abort', forget)
      return opened
    }
    return () => {
      if (opening === undefined) {
        opening = open()
        // The caller gets the error, and the next caller tries again.
        opening.catch(forget)
      }
      return opening
    }
  }

  async close(): Promise<void> {
    const closing = [...this.#byVhost.values()].flat().map(async ({ model }) => (await model).close())
    await waitAtMost(systemClock, patienceMs, Promise.allSettled(closing))
  }

  #connectionTo(vhost: string): Connection {
    const open = this.#byVhost.get(vhost)?.filter(({ closed }) => !closed.signal.aborted) ?? []
    const roomy = open.find(({ channels }) => channels < channelsPerConnection)
    if (roomy !== undefined) return roomy
    const closed = new AbortController()
    const connection = { model: this.#connect(vhost, closed), closed, channels: 0 }
    this.#byVhost.set(vhost, [...open, connection])
    return connection
  }

  async #connect(vhost: string, closed: AbortController): Promise<ChannelModel> {
    const { name, scheme, hosts, user, password, tls } = this.#end
    const host = hosts[this.#failures % hosts.length]
    const isExternal = tls.cert !== undefined && password === undefined
    const login = isExternal ? credentials.external() : credentials.plain(user ?? 'guest', password ?? 'guest')
    const url = `${scheme}://${host}/${encodeURIComponent(vhost)}?heartbeat=${heartbeatSeconds}`
    const clientProperties = { connection_name: 'grapevine migrate' }
    const options = { ...tls, credentials: login, noDelay: true, timeout: patienceMs, clientProperties }
    const model = await connect(url, options).catch((error: NodeJS.ErrnoException) => {
      this.#failures++
      closed.abort(failureOf(this.#end, `cannot connect to ${name} at ${host}, vhost ${vhost}`, error))
      throw closed.signal.reason
    })
    keepEncodedProperties(model)
    model.on('error', (error: Error) => closed.abort(new Error(`the connection to ${name} failed: ${error.message}`)))
    model.on('close', () => closed.abort(new Error(`${name} has closed the connection`)))
    return model
  }
}

/** amqplib gives the failures of a handshake no code, so only their texts tell them apart. */
function failureOf(end: End, failed: string, error: NodeJS.ErrnoException): Error {
  const { user = 'guest' } = end
  const { message, code } = error
  if (/ACCESS.REFUSED/.test(message))
    return new AccessRefused('login', `${failed}: the login of ${user} is refused: ${loginAdviceOf(end)}`)
  if (message.includes('ConnectionOpenOk'))
    return new AccessRefused('vhost', `${failed}: ${user} may not use the vhost: give that user permissions there`)
  const hint = message.includes('opening handshake') ? ': check the port, and whether it needs amqps://' : ''
  return new Error(`${failed}: ${tlsProblemOf(end, error) ?? `${message || code}${hint}`}`)
}
