/** Systems in which a site forwards what it has stored to a hub. */
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { jetstream, jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { connect as connectAmqp } from 'amqplib'
import { connectAsync } from 'mqtt'
import { connectPeer, type Peer } from '../../../node/index.ts'
import { Daemon, freePort, programOf, versionIn } from './daemon.ts'
import { Line } from './line.ts'
import { natsVersion, startNats } from './nats.ts'
import { builtFile, checkouts, installed, versionAt } from './package.ts'
import type { About } from './system.ts'
import { inWindows } from './window.ts'

export interface LinkedPair {
  readonly line: Line
  /** Resolves when the site has confirmed the values. */
  send(values: readonly Uint8Array[]): Promise<void>
  /** Returns the number of messages that the hub has. */
  count(): Promise<number>
}

export interface LinkedSystem extends About {
  start(folder: string, stack: AsyncDisposableStack): Promise<LinkedPair>
}

export interface StartedPeer {
  readonly peer: Peer
  readonly pid: number
}

const name = 'bench'
const window = 1_000

export async function startPeer(data: string, stack: AsyncDisposableStack, more: string[]): Promise<StartedPeer> {
  const api = `127.0.0.1:${await freePort()}`
  const args = ['up', '--data', data, '--mesh', randomUUID(), '--no-discovery', '--api', api, ...more]
  const daemon = new Daemon(process.execPath, [builtFile('cli/main.js'), ...args], {})
  stack.defer(() => daemon.stop())
  const open = () => connectPeer({ api: `http://${api}`, token: readFileSync(join(data, 'token'), 'utf8') })
  await daemon.ready(async () => (await open()).close())
  return { peer: stack.use(await open()), pid: daemon.pid }
}

export async function startHub(folder: string, stack: AsyncDisposableStack): Promise<StartedPeer & { line: Line }> {
  const port = await freePort()
  const line = stack.use(await Line.to(port))
  const [listen, announce] = [port, line.port].map((each) => `/ip4/127.0.0.1/tcp/${each}`) as [string, string]
  return {
    line,
    ...(await startPeer(join(folder, 'hub'), stack, ['--link-listen', listen, '--link-announce', announce])),
  }
}

export const linkedGrapevine: About = {
  client: 'grapevine',
  durability: 'synced at the hub before the site forgets it',
  version: () => versionAt(checkouts.grapevine),
}

type Send = LinkedPair['send']

function appender(site: Peer): Send {
  const log = site.log(name, { codec: 'bytes' })
  return async (values) => {
    for (let at = 0; at < values.length; at += window)
      await log.appendMany(values.slice(at, at + window).map((value) => ({ value })))
  }
}

async function amqpSender(port: number, stack: AsyncDisposableStack): Promise<Send> {
  const connection = stack.adopt(await connectAmqp(`amqp://127.0.0.1:${port}`), (each) => each.close())
  const channel = await connection.createConfirmChannel()
  return async (values) => {
    for (const [at, value] of values.entries()) {
      channel.sendToQueue(name, Buffer.from(value), { persistent: true })
      if (at % window === 0 || at === values.length - 1) await channel.waitForConfirms()
    }
  }
}

async function mqttSender(port: number, stack: AsyncDisposableStack): Promise<Send> {
  const client = stack.adopt(await connectAsync(`mqtt://127.0.0.1:${port}`), (each) => each.endAsync())
  return (values) => inWindows(values, window, (value) => client.publishAsync(name, Buffer.from(value), { qos: 1 }))
}

function grapevine(kind: 'log' | 'queue' | 'subject'): LinkedSystem {
  return {
    ...linkedGrapevine,
    async start(folder, stack) {
      const { peer: hub, line } = await startHub(folder, stack)
      if (kind === 'subject') await hub.subjects().bindLog(name, name)
      const { invite } = await hub.links.invite('site', { in: [`${kind}:${name}`] })
      const port = await freePort()
      const serve = `${kind === 'queue' ? 'amqp' : 'mqtt'}=127.0.0.1:${port}`
      const { peer: site } = await startPeer(join(folder, 'site'), stack, ['--link', invite, '--serve', serve])
      const send = kind === 'log' ? appender(site) : await (kind === 'queue' ? amqpSender : mqttSender)(port, stack)
      const count = async () =>
        kind === 'queue' ? (await hub.queue(name).stats()).records : ((await hub.log(name).status()).state[0]?.end ?? 0)
      return { line, send, count }
    },
  }
}

/** The hub's stream has the leaf's stream as its source. */
const jetStreamLeaf: LinkedSystem = {
  client: installed('@nats-io/jetstream'),
  durability: 'synced to disk every two minutes (its default)',
  needs: 'nats-server',
  version: natsVersion,
  async start(folder, stack) {
    const port = await freePort()
    const line = stack.use(await Line.to(port))
    const serve = async (domain: string, leaves: string) => {
      const config = join(folder, `${domain}.conf`)
      const store = `jetstream { domain: ${domain}, store_dir: ${JSON.stringify(join(folder, domain))} }`
      writeFileSync(config, `server_name: ${domain}\n${store}\nleafnodes { ${leaves} }\n`)
      const server = await startNats(['--config', config], (connection) => jetstreamManager(connection))
      stack.defer(() => server.stop())
      const connection = stack.adopt(await connect({ servers: server.place }), (each) => each.close())
      return { stream: jetstream(connection), streams: (await jetstreamManager(connection)).streams }
    }
    const hub = await serve('hub', `listen: "127.0.0.1:${port}", no_advertise: true`)
    const site = await serve('site', `remotes: [{ url: "nats://127.0.0.1:${line.port}" }]`)
    await site.streams.add({ name, subjects: [name] })
    await hub.streams.add({ name, sources: [{ name, external: { api: '$JS.site.API' } }] })
    return {
      line,
      send: (values) => inWindows(values, window, (value) => site.stream.publish(name, value)),
      count: async () => (await hub.streams.info(name)).state.messages,
    }
  },
}

const mosquitto = programOf('mosquitto')

/** A subscriber at the hub counts the messages. It uses QoS 0, so that it slows the hub as little as it can. */
const mosquittoBridge: LinkedSystem = {
  client: installed('mqtt'),
  durability: 'only in memory, QoS 1',
  needs: 'mosquitto',
  version: () => mosquitto && versionIn(mosquitto, ['-h']),
  async start(folder, stack) {
    const serve = async (more: string[]) => {
      const port = await freePort()
      const config = join(folder, `${port}.conf`)
      const settings = ['allow_anonymous true', 'set_tcp_nodelay true', 'max_queued_messages 0']
      writeFileSync(config, [`listener ${port} 127.0.0.1`, ...settings, ...more, ''].join('\n'))
      const daemon = new Daemon(mosquitto ?? 'mosquitto', ['-c', config], {})
      stack.defer(() => daemon.stop())
      const open = () => connectAsync(`mqtt://127.0.0.1:${port}`, { reconnectPeriod: 0 }, false)
      await daemon.ready(async () => (await open()).endAsync())
      return { port, client: stack.adopt(await open(), (client) => client.endAsync()) }
    }
    const hub = await serve([])
    const line = stack.use(await Line.to(hub.port))
    let received = 0
    await hub.client.on('message', () => received++).subscribeAsync(name)
    const site = await serve([
      'connection hub',
      `address 127.0.0.1:${line.port}`,
      `topic ${name} out 1`,
      'restart_timeout 1',
    ])
    return { line, send: await mqttSender(site.port, stack), count: async () => received }
  },
}

export const linkedSystems: Record<string, LinkedSystem> = {
  grapevine: grapevine('log'),
  'grapevine-queue': grapevine('queue'),
  'grapevine-subject': grapevine('subject'),
  'jetstream-leaf': jetStreamLeaf,
  'mosquitto-bridge': mosquittoBridge,
}
