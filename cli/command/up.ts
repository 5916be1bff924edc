import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import {
  createPeer,
  decodeInvite,
  type Gateway,
  GrapevineError,
  type Monitor,
  type Peer,
  type PeerEvent,
  type PeerOptions,
  type PeerStatus,
  startMonitor,
} from '../../node/index.ts'
import { openApi } from '../api.ts'
import { age, atLeastOne, count, duration, each, folder, size, user } from '../argument.ts'
import { announce, defaultFolder, lastIn } from '../folder.ts'
import { addOwnPeerOptions, type PlaceOptions, peerOptionsOf, retryWhileInUse } from '../open.ts'
import { isBrokenPipe, note, paint, shellWord, tell, writeJson } from '../output.ts'
import { isReadable, type Serving, type ServingOptions, serveAll, serving } from '../serve.ts'
import { aborted, started, stopSignal } from '../stop.ts'

const joinReportMs = 5_000
/** All other events tell of trouble. */
const everyday = new Set<PeerEvent['type']>(['friend-joined', 'friend-left', 'carrying', 'released'])

interface UpOptions extends PlaceOptions {
  ephemeral?: boolean
  changeMesh?: boolean
  name?: string
  carry?: string[]
  keep?: number
  expectPeers?: number
  monitor?: string
  serve?: Serving
  user?: Record<string, string>
  users?: string
  tlsCert?: string
  tlsKey?: string
  tlsCa?: string
  syncEvery?: number
  maxAge?: number
  maxBytes?: number
  tracing?: boolean
  log: PeerOptions['logLevel']
}

interface Ready {
  id: string
  addresses: string[]
  api: string
  page: string
  data: string | null
  mesh: PeerStatus['mesh']
  monitor?: string
  /** The endpoint of each protocol that is served. */
  serves?: Record<string, string>
}

export function addUp(program: Command): void {
  const command = program.command('up').description('Run a peer until Ctrl-C.')
  command.addOption(
    new Option('--data <dir>', 'the data folder (default: $XDG_DATA_HOME/grapevine/default)')
      .argParser(folder)
      .conflicts('ephemeral'),
  )
  command.option('--ephemeral', 'keep everything in memory')
  addOwnPeerOptions(command)
    .addOption(
      new Option(
        '--change-mesh',
        'take a data folder and its records to another mesh than it was used in, or to peers without a secret',
      ).conflicts('ephemeral'),
    )
    .option('--name <text>', 'what people call this peer (default: the name of the machine)')
    .option('--carry <topic>', 'carry a topic without subscribing to it; may be repeated', each)
    .option('--keep <n>', 'how many peers keep each topic, whoever subscribes', count)
    .option(
      '--expect-peers <n>',
      'how many peers a new mesh starts with; its first log waits for them (default: 1)',
      atLeastOne,
    )
    .option('--max-age <duration>', 'remove records that are older, such as 30d (default: keep all)', age)
    .option(
      '--max-bytes <size>',
      'remove the oldest records of a topic that takes more, such as 10GB; for each topic, not for all together',
      size,
    )
    .addOption(
      new Option(
        '--sync-every <time>',
        'sync to disk this often, up to 1h, not before each record counts as stored: faster, but a power cut takes what came since',
      )
        .argParser(duration)
        .conflicts('ephemeral'),
    )
    .option(
      '--api <host:port>',
      'where the local API listens, on loopback (default: the port that it had the last time, or a free one)',
    )
    .option('--tracing', 'spans for OpenTelemetry, to the SDK that is loaded with --import')
    .option('--monitor <host:port>', 'where /metrics, /healthz and /readyz are told without a token, on any address')
    .option(
      '--serve <list>',
      'answer programs that were written for other systems: sqs, amqp, or all of them, and rabbitmq-api; with an address as in sqs=127.0.0.1:9324',
      serving,
    )
    .option('--users <file>', 'who may use what --serve opens: NAME:PASSWORD on each line')
    .addOption(
      new Option('--user <name:password>', 'one of them, which `ps` shows to others; may be repeated')
        .argParser(user)
        .conflicts('users'),
    )
    .option('--tls-cert <file>', 'the certificate for what --serve opens, with its chain (PEM)')
    .option('--tls-key <file>', 'the key of the certificate (PEM)')
    .option('--tls-ca <file>', 'who signs the certificates with which users of AMQP log in (PEM)')
    .addOption(
      new Option('--log <level>', 'log to stderr')
        .choices(['silent', 'error', 'warn', 'info', 'debug'])
        .default('silent'),
    )
    .option('--json', 'a ready event, then what happens, as JSON lines')
    .action(up)
}

async function up(options: UpOptions): Promise<void> {
  const stop = stopSignal()
  const access = servingOptionsOf(options)
  const asked = options.ephemeral ? null : resolve(options.data ?? defaultFolder())
  const peer = await start(asked, options, stop)
  // A friend may be found before the peer is ready.
  const events = peer.events()
  let withdraw = async () => {}
  let gateway: Gateway | undefined
  let monitor: Monitor | undefined
  const served: Parameters<typeof serveAll>[3] = new Map()
  try {
    // The resolved folder, because the given name may lead elsewhere by the time the peer ends.
    const { id, addresses, data, mesh } = await peer.status()
    gateway = await openApi(peer, data, options.api)
    if (options.monitor !== undefined) monitor = await startMonitor({ peer, listen: options.monitor })
    if (options.serve !== undefined) await serveAll(peer, options.serve, access, served)
    const serves = Object.fromEntries([...served].map(([name, { endpoint }]) => [name, endpoint]))
    const ready = {
      id,
      addresses,
      api: gateway.address,
      page: gateway.link(),
      data,
      mesh,
      monitor: monitor?.address,
      ...(served.size > 0 && { serves }),
    }
    const secret = options.mesh || options.join?.map((text) => decodeInvite(text)?.secret).find(Boolean)
    if (data !== null) withdraw = await announce(data, { ...ready, token: gateway.token, mesh: secret }, stop)
    if (options.json) await writeJson({ event: 'ready', pid: process.pid, ...ready })
    else greet(ready, gateway.token, asked === defaultFolder())
    const removed = Promise.withResolvers<void>()
    void follow(events, options.json === true, removed.resolve)
    void tellUnreached(peer, stop).catch(() => undefined)
    await Promise.race([aborted(stop), removed.promise])
    await peer.drain()
  } finally {
    try {
      await gateway?.close()
      await monitor?.close()
      for (const each of served.values()) await each[Symbol.asyncDispose]()
    } finally {
      // Before the folder is free: the next peer writes files of the same names.
      await withdraw()
      await peer.close()
    }
  }
}

/** Throws `InvalidOption`. */
function servingOptionsOf({ user, users, tlsCert: cert, tlsKey: key, tlsCa: ca }: UpOptions): ServingOptions {
  const options = { users: users ?? user }
  if (cert === undefined && key === undefined && ca === undefined) return options
  if (cert !== undefined && key !== undefined) return { ...options, tls: { cert, key, ca } }
  const sentence = '--tls-cert and --tls-key need each other, and --tls-ca needs both'
  throw new GrapevineError('InvalidOption', sentence, { option: 'tls' })
}

function start(data: string | null, options: UpOptions, stop: AbortSignal): Promise<Peer> {
  const { name, carry, changeMesh, keep, expectPeers, log, maxAge, maxBytes, syncEvery, tracing } = options
  const settings: PeerOptions = {
    ...peerOptionsOf(options),
    data,
    changeMesh,
    carry,
    keep,
    expectPeers,
    name,
    syncEveryMs: syncEvery,
    retention: { maxAgeMs: maxAge, maxBytes },
    logLevel: log,
    tracing,
  }
  // A running peer will not free the folder. One with our own process number ran in an earlier container.
  const isHopeless = async () => {
    const last = data === null ? undefined : await lastIn(data)
    return last?.isAlive === true && last.pid !== process.pid
  }
  return started(
    retryWhileInUse(() => createPeer(settings), stop, isHopeless),
    stop,
  )
}

async function follow(events: AsyncIterable<PeerEvent>, json: boolean, onRemoved: () => void): Promise<void> {
  try {
    for await (const event of events) {
      const { type, ...rest } = event
      if (type === 'removed') onRemoved()
      if (json) await writeJson({ event: type, ...rest })
      else (everyday.has(type) ? note : tell)(sentenceOf(event))
    }
  } catch (error) {
    if (!isBrokenPipe(error)) tell(`events ended: ${error instanceof Error ? error.message : error}`)
  }
}

async function tellUnreached(peer: Peer, stop: AbortSignal): Promise<void> {
  await sleep(joinReportMs, undefined, { signal: stop, ref: false })
  for (const { address, state, failure } of (await peer.status()).joins)
    if (state === 'failing')
      tell(
        `${paint('yellow', 'not reached')} ${address}: ${failure}. It is tried again; \`grapevine doctor\` says more`,
      )
}

function greet(
  { id, addresses, api, page, data, mesh, monitor, serves = {} }: Ready,
  token: string,
  isDefault: boolean,
): void {
  const start = process.env.npm_lifecycle_event === 'start' ? 'node_modules/.bin/node cli/main.ts' : 'grapevine'
  note(`${paint('green', 'This is peer')} ${paint('bold', id)}`)
  for (const address of addresses) note(`  at      ${address}`)
  note(`  data    ${data ?? 'in memory only'}`)
  note(`  mesh    ${mesh === 'secret' ? 'of the peers with its secret' : 'open to all peers without a secret'}`)
  note(`  api     ${api}`)
  note(`  page    ${paint('cyan', page)}`)
  if (monitor !== undefined) note(`  monitor http://${monitor}/metrics`)
  for (const [name, endpoint] of Object.entries(serves)) note(`  ${name.padEnd(7)} ${endpoint}`)
  for (const endpoint of Object.values(serves).filter(isReadable))
    tell(
      `${paint('yellow', 'not encrypted')} ${endpoint}: others on the network can read the messages. Give --tls-cert and --tls-key`,
    )
  const flag = data === null ? ` --api ${api}` : isDefault ? '' : ` --data ${shellWord(data)}`
  note('Try, in another terminal:')
  if (data === null) note(`  ${paint('cyan', `export GRAPEVINE_TOKEN=${token}`)}`)
  note(`  ${paint('cyan', `${start} sub hello --from earliest${flag}`)}`)
  note(`  ${paint('cyan', `${start} pub hello 'Hello, vine!'${flag}`)}`)
}

function sentenceOf(event: PeerEvent): string {
  const { type, time, ...rest } = event
  const details = Object.entries(rest).map(([name, value]) => `${name} ${value}`)
  const said = [type.replaceAll('-', ' '), details.join(', ')].filter(Boolean).join(': ')
  return `${paint('dim', new Date(time).toTimeString().slice(0, 8))} ${said}`
}
