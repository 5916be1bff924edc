import { connect, type NatsConnection } from '@nats-io/transport-node'
import { background } from '../../background.ts'
import { Daemon, freePort, programOf, versionIn } from './daemon.ts'
import { installed } from './package.ts'
import type { Client, Listening, Server, System } from './system.ts'

const subject = 'bench'
/** The client flushes after this many messages, which bounds the size of its buffer. */
const flushEvery = 1_000

const program = programOf('nats-server')

export const natsVersion = () => program && versionIn(program, ['--version'])

export async function startNats(
  args: readonly string[],
  attempt: (connection: NatsConnection) => Promise<unknown>,
): Promise<Server> {
  const port = await freePort()
  const place = `127.0.0.1:${port}`
  const daemon = new Daemon(program ?? 'nats-server', ['--addr', '127.0.0.1', '--port', String(port), ...args], {})
  await daemon.ready(async () => {
    const connection = await connect({ servers: place, reconnect: false })
    await attempt(connection)
    await connection.close()
  })
  return { place, stop: () => daemon.stop() }
}

export const nats: System = {
  client: installed('@nats-io/transport-node'),
  durability: 'none: at most once',
  version: natsVersion,
  needs: 'nats-server',
  start: () => startNats([], (connection) => connection.flush()),
  async connect(place, { use }) {
    // Disable reconnection, because a silent reconnect would hide lost records.
    return new NatsUser(await connect({ servers: place, reconnect: false }), use === 'round-trip')
  },
}

class NatsUser implements Client {
  readonly #connection: NatsConnection
  readonly #asks: boolean

  constructor(connection: NatsConnection, asks: boolean) {
    this.#connection = connection
    this.#asks = asks
  }

  async open(): Promise<void> {
    // Subjects need no setup.
  }

  async send(values: readonly Uint8Array[]): Promise<void> {
    for (let from = 0; from < values.length; from += flushEvery) {
      for (const value of values.slice(from, from + flushEvery)) this.#connection.publish(subject, value)
      await this.#connection.flush()
    }
  }

  async publish(value: Uint8Array): Promise<void> {
    if (this.#asks) await this.#connection.request(subject, value)
    else this.#connection.publish(subject, value)
  }

  async listen({ onRecord, onError }: Listening): Promise<void> {
    this.#connection.subscribe(subject, {
      callback: (error, message) => {
        if (error) return onError(error)
        if (this.#asks) message.respond(message.data)
        onRecord(message.data)
      },
    })
    background(this.#connection.closed().then((error) => error && onError(error)))
    await this.#connection.flush()
  }

  close(): Promise<void> {
    return this.#connection.close()
  }
}
