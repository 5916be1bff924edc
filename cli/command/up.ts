import { flushCompileCache } from 'node:module'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { kindOf, LogLimit } from '../../node/base/diagnosis/diagnosis.ts'
import {
  createPeer,
  decodeInvite,
  type Gateway,
  GrapevineError,
  isError,
  type Monitor,
  type Peer,
  type PeerEvent,
  type PeerOptions,
  type PeerStatus,
  startMonitor,
} from '../../node/index.ts'
import { type ListenerOptions, labelOf, type Server, serve } from '../../node/serve.ts'
import { openApi, shownTokenOf } from '../connect/api.ts'
import { announce, defaultFolder, lastIn } from '../connect/folder.ts'
import { type PlaceOptions, peerOptionsOf, retryWhileInUse } from '../connect/open.ts'
import { applyAtStart, definitionsDescription, readDefinitions } from '../definitions.ts'
import { age, atLeastOne, count, duration, each, folder, size, user } from '../options/argument.ts'
import { risksOf, serving, withDefaults } from '../options/serve.ts'
import { networkOptions } from '../options/shared-options.ts'
import { isBrokenPipe, note, paint, shellWord, tell, tellIfUnexpected, writeJson } from '../output.ts'
import { aborted, started, stopSignal } from '../process/stop.ts'
import { limitYoungGeneration } from '../process/young-generation.ts'

const joinReportMs = 5_000
/** Routine events, which `--quiet` hides. All other events report a problem. */
const everyday = new Set<PeerEvent['type']>(['friend-joined', 'friend-left', 'carrying', 'released'])
const storingReasons = {
  subscribed: 'because it is read on this peer',
  carried: 'as configured',
  keeper: 'as one of its replicas',
  stored: 'because it is already in the data directory',
}

interface UpOptions extends PlaceOptions {
  ephemeral?: boolean
  changeMesh?: boolean
  name?: string
  zone?: string
  role?: PeerOptions['role']
  announce?: string[]
  carry?: string[]
  keep?: number
  production?: boolean
  expectPeers?: number
  neverAlone?: boolean
  neverDrop?: boolean
  minFreeDisk?: number
  maxMemory?: number
  strict?: boolean
  definitions?: string
  monitor?: string
  serve?: ListenerOptions[]
  user?: Record<string, string>
  users?: string
  tokenKey?: string
  pulsarMaxMessage?: number
  mqttSessionExpiry?: number
  mqttMaxBacklog?: number
  kafkaAdvertise?: string
  kafkaPartitions?: number
  kafkaAutoCreate: boolean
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
  /** The URL of the API and the console for other machines. */
  remote?: string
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
    new Option('--data <dir>', 'the data directory (default: $XDG_DATA_HOME/grapevine/default)')
      .argParser(folder)
      .conflicts('ephemeral'),
  )
  command.option('--ephemeral', 'keep all data in memory instead of in a data directory')
  for (const option of networkOptions()) command.addOption(option)
  command
    .addOption(
      new Option(
        '--change-mesh',
        'allow the peer to move to another cluster, by starting with a different cluster secret than before, or with none. The peer shares its stored records with the new cluster',
      ).conflicts('ephemeral'),
    )
    .option('--name <text>', 'the name of this peer in lists and in the web console (default: the host name)')
    .option('--zone <name>', 'the rack or site of this peer. Replicas and voters are spread over zones')
    .addOption(
      new Option(
        '--role <role>',
        'a guest is neither a replica nor a voter, and stores only what it uses, so it can be offline without harm to the cluster. A member that restarts as a guest first hands over (default: peer)',
      ).choices(['peer', 'guest']),
    )
    .option(
      '--announce <multiaddr>',
      'a public address at which other peers reach this peer, such as a forwarded port or a reverse proxy (repeatable)',
      each,
    )
    .option('--carry <topic>', 'store this topic on this peer, even without a subscriber (repeatable)', each)
    .option(
      '--keep <n>',
      'the replication factor: how many peers store each topic, with or without subscribers (default: 3)',
      count,
    )
    .addOption(
      new Option(
        '--production',
        'turn on --never-alone and --never-drop, expect three peers unless --expect-peers says otherwise, and refuse to start without a cluster secret or a data directory. Changes of queues, bindings and users then need a majority, which the cluster keeps as a setting',
      ).conflicts('ephemeral'),
    )
    .option('--no-production', 'let peers use and change queues, bindings and users without a majority again')
    .option(
      '--expect-peers <n>',
      'the number of peers that a new cluster starts with. The first log is created only after this many peers have found each other (default: 1)',
      atLeastOne,
    )
    .option(
      '--never-alone',
      'make every confirmation in the whole cluster wait for a copy on a second disk, once the cluster has or expects two members. The cluster keeps this setting',
    )
    .option('--no-never-alone', 'let a peer that is cut off confirm alone again (the default of a new cluster)')
    .option(
      '--never-drop',
      'keep the unacknowledged messages of all queues and durable subscribers of subjects, and records that no other replica has yet, despite --max-age, and refuse new messages at --max-bytes. Queues on logs and queues with `--overflow reject-publish` always do so',
    )
    .option(
      '--min-free-disk <size>',
      'block publishers while the disk has less free space (default: 256MiB, or a tenth of a smaller disk)',
      size,
    )
    .option(
      '--max-memory <size>',
      "block publishers while the process uses more memory (default: 80 % of the container's or the machine's memory)",
      size,
    )
    .option('--strict', 'refuse the options of other systems that Grapevine cannot honour, instead of reporting them')
    .option(
      '--max-age <duration>',
      'remove records older than this, such as 30d, from topics and queues, even if they are undelivered (see --never-drop). Logs are not affected (default: keep all records)',
      age,
    )
    .option(
      '--max-bytes <size>',
      'the size limit of each topic and each queue, such as 10GB. Above the limit, the oldest records are removed, even if they are undelivered (see --never-drop). Logs are not affected',
      size,
    )
    .addOption(
      new Option(
        '--sync-every <duration>',
        'sync to disk at this interval (at most 1h) instead of before each confirmation. This is faster, but a power cut loses the records written since the last sync',
      )
        .argParser(duration)
        .conflicts('ephemeral'),
    )
    .option(
      '--api <host:port>',
      'the address of the API and the web console. An address other than loopback uses TLS and needs --tls-cert, unless it ends with `?plain`. `?tls` asks for TLS on loopback (default: on loopback, the port of the previous run, or a free port)',
    )
    .option('--definitions <file>', definitionsDescription)
    .option('--tracing', 'create OpenTelemetry spans. To export them, load an OpenTelemetry SDK with `node --import`')
    .option(
      '--monitor <host:port>',
      'serve /metrics, /healthz and /readyz without a token on this address, which need not be loopback',
    )
    .option(
      '--serve <list>',
      'the protocols to serve, separated by commas: `sqs`, `amqp` (0-9-1 and 1.0), `kafka`, `openwire`, `stomp`, `mqtt`, `pulsar`, `pulsar-admin`, `schema-registry` or `rabbitmq-api` (the RabbitMQ management API). `activemq` means `openwire,stomp,mqtt,amqp`, `all` means `sqs,amqp`, and `everything` means all ten. By default, they listen on 127.0.0.1, on the ports 9324 (sqs), 5672 (amqp), 9092 (kafka), 61616 (openwire), 61613 (stomp), 1883 (mqtt), 6650 (pulsar), 8080 (pulsar-admin), 8081 (schema-registry) and 15672 (rabbitmq-api). To choose an address, write it as in `sqs=10.0.0.5:9324`. A protocol can have several listeners, each with options as in `kafka=0.0.0.0:29092?plain&name=inside` (repeatable)',
      serving,
    )
    .option(
      '--kafka-advertise <host[:port]>',
      'the address at which Kafka clients reach this peer. Clients learn all peers that have this option, and fail over between them',
    )
    .option(
      '--kafka-partitions <count>',
      'the number of partitions of a Kafka topic that is created without a number (default: 1)',
      Number,
    )
    .option('--no-kafka-auto-create', 'do not create a Kafka topic when a client first uses it')
    .option(
      '--users <file>',
      'a file of users that the clients of --serve can log in as, with one NAME:PASSWORD per line',
    )
    .addOption(
      new Option(
        '--user <name:password>',
        'a user that the clients of --serve can log in as (repeatable). Use this option only for testing, because `ps` shows the password to everyone',
      )
        .argParser(user)
        .conflicts('users'),
    )
    .option(
      '--token-key <file>',
      "the public key or shared secret that verifies the JSON Web Tokens of Pulsar's clients",
    )
    .option('--pulsar-max-message <size>', "the largest message of Pulsar's clients (default and at most: 5MiB)", size)
    .option(
      '--mqtt-session-expiry <duration>',
      "end an MQTT session that has been offline for this long, such as 7d, even if its client asked for more. The session's messages are lost (default: no limit)",
      age,
    )
    .option(
      '--mqtt-max-backlog <n>',
      "end an offline MQTT session when more messages than this wait for it. The session's messages are lost (default: no limit)",
      atLeastOne,
    )
    .option('--tls-cert <file>', 'the TLS certificate, with its chain, for the ports that --serve and --api open (PEM)')
    .option('--tls-key <file>', 'the private key of the TLS certificate (PEM)')
    .option('--tls-ca <file>', 'the CA certificate (PEM) for verifying clients that log in with a client certificate')
    .addOption(
      new Option(
        '--log <level>',
        'write diagnostic messages of this level to stderr, as JSON lines (default: warn)',
      ).choices(['silent', 'error', 'warn', 'info', 'debug']),
    )
    .option('--json', 'print a `ready` event and then all events of the peer as JSON lines')
    .action(up)
}

async function up(options: UpOptions): Promise<void> {
  const stop = stopSignal()
  const listeners = withDefaults(options.serve ?? [], {
    ...servingOptionsOf(options),
    ...kafkaOptionsOf(options),
    ...mqttOptionsOf(options),
    maxMessageBytes: options.pulsarMaxMessage,
  })
  const asked = options.ephemeral ? null : resolve(options.data ?? defaultFolder())
  const file = options.definitions === undefined ? undefined : await readDefinitions(options.definitions)
  const peer = await start(asked, options, stop)
  // Listens early, because another peer may connect before the start is complete.
  const events = peer.events()
  let withdraw = async () => {}
  let gateway: Gateway | undefined
  let monitor: Monitor | undefined
  const served = new Map<ListenerOptions, Server>()
  try {
    // Uses the resolved directory, because the given path may point elsewhere by the time the peer stops.
    const { id, addresses, data, mesh } = await peer.status()
    if (file !== undefined) await started(applyAtStart(peer, file), stop)
    for (const listener of listeners) served.set(listener, await serve(peer, listener))
    // These open last, because their answers tell `grapevine wait` and probes that the peer is ready.
    gateway = await openApi(peer, data, options.api, servingOptionsOf(options).tls)
    if (options.monitor !== undefined) monitor = await startMonitor({ peer, listen: options.monitor })
    const serves = Object.fromEntries([...served].map(([listener, { endpoint }]) => [labelOf(listener), endpoint]))
    const ready = {
      id,
      addresses,
      api: gateway.address,
      remote: gateway.remote,
      page: gateway.link(),
      data,
      mesh,
      monitor: monitor?.address,
      ...(served.size > 0 && { serves }),
    }
    const secret = options.mesh || options.join?.map((text) => decodeInvite(text)?.secret).find(Boolean)
    if (data !== null) withdraw = await announce(data, { ...ready, token: gateway.token, mesh: secret }, stop)
    if (options.json) await writeJson({ event: 'ready', pid: process.pid, ...ready })
    else greet(ready, shownTokenOf(gateway, options.api), asked === defaultFolder())
    for (const [listener, { endpoint }] of served)
      for (const [risk, why] of risksOf(listener, endpoint)) tell(`${paint('yellow', risk)} ${endpoint}: ${why}`)
    const removed = Promise.withResolvers<void>()
    follow(events, options.json === true, removed.resolve).catch((error: unknown) => {
      if (!isBrokenPipe(error)) tell(`stopped printing events: ${error instanceof Error ? error.message : error}`)
    })
    tellUnreached(peer, stop).catch(tellIfUnexpected)
    // Node saves compiled code only at an orderly exit, but a peer must also restart quickly after a crash.
    flushCompileCache()
    limitYoungGeneration()
    await Promise.race([aborted(stop), removed.promise])
    await peer.drain()
  } finally {
    try {
      await gateway?.close()
      await monitor?.close()
      for (const each of served.values()) await each[Symbol.asyncDispose]()
    } finally {
      // Withdraws the files before the directory is unlocked, because the next peer writes files with the same names.
      await withdraw()
      await peer.close()
    }
  }
}

/** Throws `InvalidOption`. */
function servingOptionsOf(given: UpOptions): Pick<ListenerOptions, 'users' | 'tls' | 'tokenKey'> {
  const { user, users, tokenKey, tlsCert: cert, tlsKey: key, tlsCa: ca } = given
  const options = { users: users ?? user, tokenKey }
  if (cert === undefined && key === undefined && ca === undefined) return options
  if (cert !== undefined && key !== undefined) return { ...options, tls: { cert, key, ca } }
  const sentence = '--tls-cert and --tls-key need each other, and --tls-ca needs both'
  throw new GrapevineError('InvalidOption', sentence, { option: 'tls' })
}

/** Throws `InvalidOption`. */
function kafkaOptionsOf(options: UpOptions): Pick<ListenerOptions, 'advertise' | 'partitions' | 'autoCreate'> {
  const { kafkaAdvertise: advertise, kafkaPartitions: partitions, kafkaAutoCreate: autoCreate } = options
  if (
    !options.serve?.some(({ protocol }) => protocol === 'kafka') &&
    (advertise !== undefined || partitions !== undefined || autoCreate === false)
  )
    throw new GrapevineError('InvalidOption', 'the --kafka options need --serve kafka', { option: 'serve' })
  return { advertise, partitions, autoCreate }
}

/** Throws `InvalidOption`. */
function mqttOptionsOf(options: UpOptions): Pick<ListenerOptions, 'sessionExpiryMs' | 'maxBacklog'> {
  const { mqttSessionExpiry: sessionExpiryMs, mqttMaxBacklog: maxBacklog } = options
  if ((sessionExpiryMs ?? maxBacklog) !== undefined && !options.serve?.some(({ protocol }) => protocol === 'mqtt'))
    throw new GrapevineError('InvalidOption', 'the --mqtt options need --serve mqtt', { option: 'serve' })
  return { sessionExpiryMs, maxBacklog }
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
    production: options.production,
    neverAlone: options.neverAlone,
    neverDrop: options.neverDrop,
    minFreeBytes: options.minFreeDisk,
    maxMemoryBytes: options.maxMemory,
    strict: options.strict,
    name,
    zone: options.zone,
    role: options.role,
    announce: options.announce,
    syncEveryMs: syncEvery,
    retention: { maxAgeMs: maxAge, maxBytes },
    logLevel: log ?? 'warn',
    // Without --json, `follow` writes the events to stderr as sentences.
    logEvents: log !== undefined || options.json === true,
    tracing,
  }
  // Waiting is pointless if a running peer holds the directory. If `peer.json` has our own process id, the file is
  // left over from an earlier container.
  const isHopeless = async () => {
    const last = data === null ? undefined : await lastIn(data)
    return last?.isAlive === true && last.pid !== process.pid
  }
  return started(
    retryWhileInUse(() => createPeer(settings).catch(withFlags), stop, isHopeless),
    stop,
  )
}

/** Rethrows the error. A refusal of `production` names JavaScript options, which become flags. */
function withFlags(error: unknown): never {
  if (!isError(error, 'InvalidOption') || error.data.option !== 'production') throw error
  const flagOf = (name: string) => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`
  const sentence = error.message.replace(/(?:^option )?`(\w+)`/g, (_, name) => flagOf(name))
  throw new GrapevineError('InvalidOption', sentence, error.data, error)
}

async function follow(events: AsyncIterable<PeerEvent>, json: boolean, onRemoved: () => void): Promise<void> {
  const limit = new LogLimit()
  for await (const event of events) {
    const { type, ...rest } = event
    if (type === 'removed') onRemoved()
    if (json) await writeJson({ event: type, ...rest })
    else if (everyday.has(type)) note(sentenceOf(event))
    else {
      const skipped = limit.admit(kindOf(rest as object, type), event.time)
      if (skipped !== undefined) tell(sentenceOf(event) + (skipped === 0 ? '' : ` (${skipped} more were left out)`))
    }
  }
}

async function tellUnreached(peer: Peer, stop: AbortSignal): Promise<void> {
  await sleep(joinReportMs, undefined, { signal: stop, ref: false })
  for (const { address, state, failure } of (await peer.status()).joins)
    if (state === 'failing')
      tell(
        `${paint('yellow', 'not reached')} ${address}: ${failure}. The peer keeps trying; run \`grapevine doctor\` for details`,
      )
}

function greet(
  { id, addresses, api, remote, page, data, mesh, monitor, serves = {} }: Ready,
  token: string,
  isDefault: boolean,
): void {
  const start = process.env.npm_lifecycle_event === 'start' ? 'node_modules/.bin/node cli/main.ts' : 'grapevine'
  note(`${paint('green', 'This is peer')} ${paint('bold', id)}`)
  for (const address of addresses) note(`  at      ${address}`)
  note(`  data    ${data ?? 'in memory only'}`)
  note(`  cluster ${mesh === 'secret' ? 'only peers with the same secret' : 'open to all peers without a secret'}`)
  note(`  api     ${api}`)
  note(`  console ${paint('cyan', page)}`)
  if (remote !== undefined) note(`  remote  ${remote}`)
  if (monitor !== undefined) note(`  monitor http://${monitor}/metrics`)
  for (const [name, endpoint] of Object.entries(serves)) note(`  ${name.padEnd(7)} ${endpoint}`)
  const flag = data === null ? ` --api ${api}` : isDefault ? '' : ` --data ${shellWord(data)}`
  note('Try, in another terminal:')
  if (data === null) note(`  ${paint('cyan', `export GRAPEVINE_TOKEN=${token}`)}`)
  note(`  ${paint('cyan', `${start} sub hello --from earliest${flag}`)}`)
  note(`  ${paint('cyan', `${start} pub hello 'Hello, vine!'${flag}`)}`)
}

function sentenceOf(event: PeerEvent): string {
  const { type, time, ...rest } = event
  const details = Object.entries(rest).map(([name, value]) => `${name} ${value}`)
  const said =
    event.type === 'carrying'
      ? `storing topic ${event.topic}, ${storingReasons[event.because]}`
      : [type.replaceAll('-', ' '), details.join(', ')].filter(Boolean).join(': ')
  return `${paint('dim', new Date(time).toTimeString().slice(0, 8))} ${said}`
}
