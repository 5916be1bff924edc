import { flushCompileCache } from 'node:module'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { kindOf, LogLimit } from '../../node/base/diagnosis/diagnosis.ts'
import { accountFolder } from '../../node/cluster/secret/account.ts'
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
import { type ListenerOptions, labelOf, type Server, serve, withDialects } from '../../node/serve.ts'
import { openApi, shownTokenOf } from '../connect/api.ts'
import { announce, defaultFolder, lastIn } from '../connect/folder.ts'
import { peerOptionsOf, retryWhileInUse } from '../connect/open.ts'
import { applyAtStart, readDefinitions } from '../definitions.ts'
import { risksOf, withDefaults } from '../options/serve.ts'
import { countOf, isBrokenPipe, note, paint, shellWord, tell, tellIfUnexpected, writeJson } from '../output.ts'
import { aborted, started, stopSignal } from '../process/stop.ts'
import { limitYoungGeneration } from '../process/young-generation.ts'
import { addUpOptions, type UpOptions } from '../up/options.ts'
import { setAside } from '../up/rejoin.ts'

const joinReportMs = 5_000
/** Routine events, which `--quiet` hides. All other events report a problem. */
const everyday = new Set<PeerEvent['type']>(['friend-joined', 'friend-left', 'carrying', 'released', 'importing'])
const storingReasons = {
  subscribed: 'because it is read on this peer',
  carried: 'as configured',
  keeper: 'as one of its replicas',
  stored: 'because it is already in the data directory',
}
const admitted: Record<string, string> = {
  secret: 'only peers with the same secret',
  account: 'only peers of this account, and invited peers',
  open: 'open to all peers without a secret',
}

interface Ready {
  id: string
  addresses: string[]
  linkAddresses?: string[]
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
  addUpOptions(program.command('up').description('Run a peer until Ctrl-C.')).action(up)
}

async function up(options: UpOptions): Promise<void> {
  const stop = stopSignal()
  const listeners = withDefaults(options.serve ?? [], {
    ...servingOptionsOf(options),
    ...kafkaOptionsOf(options),
    ...mqttOptionsOf(options),
    ...dialectOptionsOf(options),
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
    const { id, addresses, linkAddresses, data, mesh } = await peer.status()
    if (file !== undefined) await started(applyAtStart(peer, file), stop)
    for (const listener of listeners) served.set(listener, await serve(peer, listener))
    // These open last, because their answers tell `grapevine wait` and probes that the peer is ready.
    gateway = await openApi(peer, data, options.api, servingOptionsOf(options))
    if (options.monitor !== undefined) monitor = await startMonitor({ peer, listen: options.monitor })
    const serves = Object.fromEntries([...served].map(([listener, { endpoint }]) => [labelOf(listener), endpoint]))
    const ready = {
      id,
      addresses,
      linkAddresses,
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
    else greet(ready, shownTokenOf(gateway, options.api), accountFolder() !== undefined && asked === defaultFolder())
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
function servingOptionsOf(
  given: UpOptions,
): Pick<ListenerOptions, 'users' | 'tls'> & ReturnType<typeof tokenOptionsOf> {
  const { user, users, tlsCert: cert, tlsKey: key, tlsCa: ca } = given
  const options = { users: users ?? user, ...tokenOptionsOf(given) }
  if (cert === undefined && key === undefined && ca === undefined) return options
  if (cert !== undefined && key !== undefined) return { ...options, tls: { cert, key, ca } }
  const sentence = '--tls-cert and --tls-key need each other, and --tls-ca needs both'
  throw new GrapevineError('InvalidOption', sentence, { option: 'tls' })
}

/** Throws `InvalidOption`. */
function tokenOptionsOf(
  given: UpOptions,
): Pick<ListenerOptions, 'oidc' | 'tokenKey' | 'tokenIssuer' | 'tokenAudience'> {
  const { tokenKey, tokenIssuer, tokenAudience, oidcIssuer: issuer, oidcAudience: audience } = given
  const { oidcScopePrefix: scopePrefix, oidcScopeClaim: scopeClaims, oidcClientId: clientIds, oidcRole: roles } = given
  const options = { tokenKey, tokenIssuer, tokenAudience }
  if (tokenKey === undefined && (tokenIssuer ?? tokenAudience) !== undefined) {
    const sentence = '--token-issuer and --token-audience need --token-key. For an identity provider, use --oidc-issuer'
    throw new GrapevineError('InvalidOption', sentence, { option: 'tokenKey' })
  }
  if ((issuer ?? audience ?? scopePrefix ?? scopeClaims ?? clientIds ?? roles) === undefined) return options
  if (issuer && audience) return { ...options, oidc: { issuer, audience, clientIds, scopePrefix, scopeClaims, roles } }
  throw new GrapevineError('InvalidOption', 'the --oidc options need --oidc-issuer and --oidc-audience', {
    option: 'oidc',
  })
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

/** Throws `InvalidOption`. */
function dialectOptionsOf({ dialect, serve = [] }: UpOptions): Pick<ListenerOptions, 'dialect'> {
  if (dialect === undefined || serve.some(({ protocol }) => withDialects.includes(protocol))) return { dialect }
  throw new GrapevineError('InvalidOption', '--dialect needs --serve amqp, mqtt or stomp', { option: 'serve' })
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
    allowPush: options.allowPush,
    strict: options.strict ?? true,
    name,
    zone: options.zone,
    role: options.role,
    announce: options.announce,
    link: options.link,
    linkListen: options.linkListen,
    linkAnnounce: options.linkAnnounce,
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
  const create = () => retryWhileInUse(() => createPeer(settings).catch(withFlags), stop, isHopeless)
  const rejoin = (error: unknown) => {
    if (!options.rejoin || !isError(error, 'PeerRemoved')) throw error
    return setAside(error.data.folder).then(create)
  }
  return started(create().catch(rejoin), stop)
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
    else if (isEveryday(event)) note(sentenceOf(event))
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
  { id, addresses, linkAddresses = [], api, remote, page, data, mesh, monitor, serves = {} }: Ready,
  token: string,
  isDefault: boolean,
): void {
  const start = process.env.npm_lifecycle_event === 'start' ? 'node_modules/.bin/node cli/main.ts' : 'grapevine'
  note(`${paint('green', 'This is peer')} ${paint('bold', id)}`)
  for (const address of addresses) note(`  at      ${address}`)
  for (const address of linkAddresses) note(`  links   ${address}`)
  note(`  data    ${data ?? 'in memory only'}`)
  note(`  cluster ${admitted[mesh]}`)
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

function isEveryday(event: PeerEvent): boolean {
  return event.type === 'link-changed' ? event.state === 'connected' : everyday.has(event.type)
}

function sentenceOf(event: PeerEvent): string {
  return `${paint('dim', new Date(event.time).toTimeString().slice(0, 8))} ${textOf(event)}`
}

function textOf(event: PeerEvent): string {
  if (event.type === 'carrying') return `storing topic ${event.topic}, ${storingReasons[event.because]}`
  if (event.type === 'topic-taken') return `topic taken: ${event.reason}`
  if (event.type === 'link-changed')
    return `link ${event.link} is ${event.state}${event.reason === undefined ? '' : `: ${event.reason}`}`
  if (event.type === 'importing')
    return `${event.isDone ? 'imported' : 'importing'} ${event.queue}: ${countOf(event.moved, 'message')}`
  const { type, time: _, ...rest } = event
  const details = Object.entries(rest).map(([name, value]) => `${name} ${value}`)
  return [type.replaceAll('-', ' '), details.join(', ')].filter(Boolean).join(': ')
}
