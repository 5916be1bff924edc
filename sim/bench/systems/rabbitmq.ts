/** RabbitMQ. Each group consumer has its own channel, and each subscriber has its own queue, bound to an exchange. */
import { spawnSync } from 'node:child_process'
import { realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Channel, type ChannelModel, type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib'
import { AmqpCaller } from './amqp-caller.ts'
import { clusterOf, Daemon, freePort, placeFor, programOf } from './daemon.ts'
import { installed } from './package.ts'
import type { Client, ClientInfo, Consuming, Listening, Server, System } from './system.ts'

const name = 'bench'
const publishWindow = 1_000

/**
 * Prefer the underlying script to Debian's wrapper, which runs the server as another user, in that user's directories.
 */
const program = programOf('rabbitmq-server', '/usr/lib/rabbitmq/bin/rabbitmq-server')
const erlang = programOf('erl')
const epmd = programOf('epmd')

export type QueueType = 'quorum' | 'classic'

export const rabbitMq = system('quorum', 1, 'quorum queue on one node, synced before it confirms')
export const rabbitMqCluster = system('quorum', 3, 'quorum queue, synced by two of three nodes before it confirms')
export const rabbitMqClassic = system(
  'classic',
  1,
  'durable classic queue with publisher confirms (transient for fan-out)',
)

function system(type: QueueType, nodes: number, durability: string): System {
  return {
    client: installed('amqplib'),
    durability,
    needs: 'rabbitmq-server',
    version: () =>
      program === undefined || erlang === undefined || epmd === undefined ? undefined : versionOf(program),
    start: (folder) => startRabbit(folder, nodes),
    connect: (place, info) => connectAmqp(place, info, type),
  }
}

export async function connectAmqp(place: string, info: ClientInfo, type: QueueType): Promise<Client> {
  // Disable Nagle's algorithm, which the library leaves on by default and which can delay a record by 40 ms.
  const connection = await connect(placeFor(info.number, place), { noDelay: true })
  if (info.use === 'round-trip') return new AmqpCaller(connection, await connection.createChannel(), info.number === 0)
  return new RabbitMqUser(connection, await connection.createConfirmChannel(), type, info)
}

/** With `managementPort`, a single node also serves the management API. */
export async function startRabbit(folder: string, nodes: number, managementPort?: number): Promise<Server> {
  const mapperPort = String(await freePort())
  const names = Array.from({ length: nodes }, (_, i) => `bench${i}@localhost`)
  const [first = '', ...others] = names
  const config = [
    'cluster_formation.peer_discovery_backend = classic_config',
    `cluster_formation.classic_config.nodes.1 = ${first}`,
  ]
  const management = `management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = ${managementPort}\n`
  writeFileSync(join(folder, 'plugins'), managementPort ? '[rabbitmq_management].\n' : '[].\n')
  // The first node gets no list of cluster nodes, because it would search for the listed nodes for two minutes.
  writeFileSync(join(folder, 'first.conf'), managementPort ? management : '')
  writeFileSync(join(folder, 'others.conf'), `${config.join('\n')}\n`)
  writeFileSync(join(folder, '.erlang.cookie'), 'bench', { mode: 0o400 })
  const start = (name: string, config: string) => startNode({ folder, name, mapperPort, config: join(folder, config) })
  const starting = start(first, 'first.conf')
  return await clusterOf([starting, ...others.map((name) => starting.then(() => start(name, 'others.conf')))])
}

interface NodeOptions {
  folder: string
  name: string
  mapperPort: string
  config: string
}

async function startNode({ folder, name, mapperPort, config }: NodeOptions): Promise<Server> {
  const port = await freePort()
  const place = `amqp://127.0.0.1:${port}`
  const env = {
    PATH: process.env.PATH,
    LD_PRELOAD: process.env.LD_PRELOAD,
    LANG: 'C.UTF-8',
    HOME: folder,
    RABBITMQ_NODENAME: name,
    RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
    RABBITMQ_NODE_PORT: String(port),
    RABBITMQ_DIST_PORT: String(await freePort()),
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    RABBITMQ_MNESIA_BASE: join(folder, 'mnesia'),
    RABBITMQ_LOG_BASE: join(folder, 'log'),
    RABBITMQ_PID_FILE: join(folder, `pid-${name}`),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
    RABBITMQ_CONF_ENV_FILE: join(folder, 'none'),
    RABBITMQ_CONFIG_FILE: config,
    ERL_EPMD_ADDRESS: '127.0.0.1',
    ERL_EPMD_PORT: mapperPort,
  }
  const daemon = new Daemon(program ?? 'rabbitmq-server', [], { env, cwd: folder })
  // Erlang's port mapper (epmd) leaves the server's process group, so it must be stopped separately, after the nodes.
  // This instance serves only the benchmark's nodes.
  const endMapper = () => void spawnSync(epmd ?? 'epmd', ['-port', mapperPort, '-kill'], { stdio: 'ignore' })
  process.once('exit', endMapper)
  const stop = async () => {
    await daemon.stop()
    process.off('exit', endMapper)
    endMapper()
  }
  await daemon
    .ready(async () => (await connect(place)).close())
    .catch(async (error) => {
      await stop()
      throw error
    })
  return { place, group: daemon.pid, stop }
}

/** Reads the version from directory names, because running the program to ask for it would start the server. */
function versionOf(path: string): string {
  const folders = ['../../lib', '../../plugins'].map((folder) => join(realpathSync(path), folder))
  const { stdout } = spawnSync('ls', folders, { encoding: 'utf8' })
  return /^rabbit(?:mq_server)?-(\d+\.\d+\.\d+)/m.exec(stdout)?.[1] ?? 'of unknown version'
}

class RabbitMqUser implements Client {
  readonly #connection: ChannelModel
  readonly #channel: ConfirmChannel
  readonly #type: QueueType
  readonly #number: number
  readonly #isFannedOut: boolean
  /**
   * True for a subscriber's classic queue, which is deleted when the subscriber leaves, as is usual for live updates.
   */
  readonly #isTransient: boolean

  constructor(connection: ChannelModel, channel: ConfirmChannel, type: QueueType, { number, use }: ClientInfo) {
    this.#connection = connection
    this.#channel = channel
    this.#type = type
    this.#number = number
    this.#isFannedOut = use === 'fan-out'
    this.#isTransient = this.#isFannedOut && type === 'classic'
  }

  async open(): Promise<void> {
    if (this.#isFannedOut) await this.#channel.assertExchange(name, 'fanout', { durable: true })
    else await this.#assertQueue(this.#channel, name)
  }

  async send(values: readonly Uint8Array[]): Promise<void> {
    for (let from = 0; from < values.length; from += publishWindow) {
      for (const value of values.slice(from, from + publishWindow)) this.#publish(value)
      await this.#channel.waitForConfirms()
    }
  }

  publish(value: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#publish(value, (error: unknown) => (error ? reject(error) : resolve()))
    })
  }

  #publish(value: Uint8Array, onConfirmed?: (error: unknown) => void): void {
    const [exchange, key] = this.#isFannedOut ? [name, ''] : ['', name]
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length)
    this.#channel.publish(exchange, key, bytes, { persistent: !this.#isTransient }, onConfirmed)
  }

  async listen({ onRecord, onError }: Listening): Promise<void> {
    const channel = await this.#connection.createChannel()
    const queue = `${name}-${this.#number}`
    await this.#assertQueue(channel, queue)
    await channel.bindQueue(queue, name, '')
    // A quorum queue delivers nothing without a prefetch limit.
    await channel.prefetch(publishWindow)
    const noAck = this.#isTransient
    const onMessage = (message: ConsumeMessage | null) => {
      if (message === null) return onError(new Error('the server cancelled the consumer'))
      if (!noAck) channel.ack(message)
      onRecord(message.content)
    }
    await channel.consume(queue, onMessage, { noAck })
  }

  async consume({ consumers, prefetch, onRecord, onError }: Consuming): Promise<void> {
    for (let i = 0; i < consumers; i++) {
      const channel = await this.#connection.createChannel()
      await channel.prefetch(prefetch)
      await channel.consume(name, (message) => {
        if (message === null) return onError(new Error('the server cancelled the consumer'))
        channel.ack(message)
        onRecord(i, message.content)
      })
    }
  }

  close(): Promise<void> {
    return this.#connection.close()
  }

  async #assertQueue(channel: Channel, queue: string): Promise<void> {
    const kept = !this.#isTransient
    await channel.assertQueue(queue, { durable: kept, exclusive: !kept, arguments: { 'x-queue-type': this.#type } })
  }
}
