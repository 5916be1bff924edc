/** Selects the peer of a command: at `--api`, else running in the data folder, else a temporary one of its own. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import {
  type ConnectOptions,
  connectPeer,
  createPeer,
  GrapevineError,
  isError,
  type Namespace,
  type Peer,
  type PeerOptions,
} from '../node/index.ts'
import { each, folder, period } from './argument.ts'
import type { Defaults } from './config/command.ts'
import { defaultFolder, runningIn, tokenIn } from './folder.ts'
import { note, paint, tell } from './output.ts'
import { stopSignal } from './stop.ts'

export interface PlaceOptions {
  data?: string
  api?: string
  namespace?: string
  mesh?: string
  join?: string[]
  listen?: string[]
  open?: boolean
  discovery: boolean
  json?: boolean
  /** Values of options that the command line did not give. */
  defaults?: Defaults
  /** How long to wait for a running peer that is gone, ms. Default: until it is back. */
  patience?: number
}

export interface Opened {
  peer: Peer
  /** `running`: a peer of another process. `folder`, `memory`: this command's own peer. */
  kind: 'running' | 'folder' | 'memory'
  /** Discovery is off and no address was given, so it can find no other peer. */
  isAlone?: boolean
  end(): Promise<void>
}

const searchMs = 5_000
/** How long a starting peer may hold its folder before its API answers. */
const folderRetryMs = 10_000

const endlessCommands = new Set(['sub', 'consume', 'respond', 'read'])

/** These commands, and those below them, name topics, queues, exchanges or logs. */
const namingCommands = new Set([
  'pub',
  'sub',
  'consume',
  'request',
  'respond',
  'topics',
  'groups',
  'queue',
  'exchange',
  'log',
])
/** Definitions name their vhosts themselves. */
const definitionCommands = new Set(['import', 'export'])

export function addPlaceOptions(command: Command, dir = folder): Command {
  const isNaming = [command, command.parent].some((each) => namingCommands.has(each?.name() ?? ''))
  if (isNaming && !definitionCommands.has(command.name()))
    command.option('--namespace <name>', 'work inside this namespace: a vhost of AMQP, or an account of SQS')
  if (endlessCommands.has(command.name()))
    command.option(
      '--patience <duration>',
      'fail when the running peer is gone for so long (default: wait until it is back)',
      period,
    )
  return addOwnPeerOptions(
    command
      .option('--data <dir>', 'the data folder of the peer to talk to', dir)
      .option(
        '--api <host:port>',
        'the local API of the peer to talk to; its token comes from GRAPEVINE_TOKEN or the data folder',
      ),
  ).option('--json', 'data as JSON')
}

export function addOwnPeerOptions(command: Command): Command {
  return command
    .option('--listen <addr>', 'multiaddr to listen on; may be repeated (default: /ip4/127.0.0.1/tcp/0)', each)
    .option('--join <addr>', 'multiaddr of a peer, an invite, or dns:NAME[:PORT]; may be repeated', each)
    .addOption(new Option('--mesh <secret>', 'the secret that all peers of the mesh share').env('GRAPEVINE_MESH'))
    .option('--open', 'listen beyond loopback without a mesh secret')
    .option('--no-discovery', 'find no peers but those of --join')
}

export function peerOptionsOf({
  listen,
  join,
  mesh,
  open,
  discovery,
}: Omit<PlaceOptions, 'data' | 'api'>): PeerOptions {
  return { listen, join, mesh: mesh || undefined, open, discover: discovery }
}

/** Throws `InvalidOption` if a peer runs but the options describe another one. */
export async function openPeer(options: PlaceOptions, stop: AbortSignal): Promise<Opened> {
  const opened = await retryWhileInUse(() => openOnce(options), stop)
  if (options.namespace === undefined) return opened
  try {
    return { ...opened, peer: inside(opened.peer, opened.peer.namespace(options.namespace)) }
  } catch (error) {
    await opened.end()
    throw error
  }
}

/** The peer, with the methods of the namespace in place of its own. */
function inside(peer: Peer, namespace: Namespace): Peer {
  return new Proxy(peer, {
    get(_, key) {
      const owner = key in namespace ? namespace : peer
      const value: unknown = Reflect.get(owner, key)
      return typeof value === 'function' ? value.bind(owner) : value
    },
  })
}

/** Retries `open` while the folder is in use: a starting peer locks it before its API answers. */
export async function retryWhileInUse<T>(
  open: () => Promise<T>,
  stop: AbortSignal,
  isHopeless: () => Promise<boolean> = async () => false,
): Promise<T> {
  const end = Date.now() + folderRetryMs
  for (let isTold = false; ; isTold = true) {
    try {
      return await open()
    } catch (error) {
      if (!isError(error, 'FolderInUse') || stop.aborted || Date.now() > end || (await isHopeless())) throw error
      if (!isTold) note(`${error.data.folder} is in use: trying again for ${folderRetryMs / 1_000} s`)
    }
    await sleep(200)
  }
}

async function openOnce(options: PlaceOptions): Promise<Opened> {
  const running = await connectedPeer(options)
  if (running) {
    const refusal = refusalOf(options)
    if (refusal === undefined) return { peer: running, kind: 'running', end: () => endOf(running) }
    await running.close()
    throw refusal
  }
  const data = options.data ?? null
  const peer = await createPeer({ ...peerOptionsOf(options), data, role: 'guest' })
  const isAlone = !options.discovery && !options.join && !options.listen
  return { peer, kind: data === null ? 'memory' : 'folder', isAlone, end: () => endOf(peer) }
}

/** Runs `act` with a peer that has found others. Rejects with `ApiFailed` if a peer in memory finds none. */
export async function withPeer<R>(
  options: PlaceOptions,
  act: (opened: Opened, stop: AbortSignal) => Promise<R>,
  stop = stopSignal(),
  isPatient = false,
): Promise<R> {
  const opened = await openPeer(options, stop)
  try {
    const isAlone = !(await findsOthers(opened, stop))
    if (stop.aborted) throw new Error('stopped before anything was done')
    // A peer in memory without others has nothing to show, and loses what it is given.
    if (isAlone && opened.kind === 'memory' && !isPatient) throw noPeerFound()
    return await act(opened, stop)
  } finally {
    await opened.end()
  }
}

/** A running peer stays in its mesh: a command meant for another mesh would publish to the wrong one. */
function refusalOf({
  api,
  data,
  defaults = {},
  ...options
}: PlaceOptions): GrapevineError<'InvalidOption'> | undefined {
  // GRAPEVINE_MESH and the configuration file are for every peer started here, and say nothing about this command.
  const general: Defaults = { ...defaults, ...(options.mesh === process.env.GRAPEVINE_MESH && { mesh: options.mesh }) }
  const option = (['join', 'listen', 'mesh'] as const).find((name) => options[name] !== general[name])
  if (option === undefined) return undefined
  const [where, otherwise] =
    api === undefined
      ? [`a peer runs in ${data ?? defaultFolder()}`, 'name another folder with --data']
      : [`a peer runs at ${api}`, 'leave out --api']
  const sentence = `${where}, and --${option} is for one of this command's own: leave it out to use the running one, or ${otherwise}`
  return new GrapevineError('InvalidOption', sentence, { option })
}

async function endOf(peer: Peer): Promise<void> {
  try {
    await peer.drain()
  } finally {
    await peer.close()
  }
}

/** Undefined if no peer runs. Throws `ApiFailed` if the running peer refuses access. */
export function connectedPeer(options: Pick<PlaceOptions, 'api' | 'data' | 'patience'>): Promise<Peer | undefined> {
  const { api, data, patience } = options
  // A restarted peer may have another API address.
  const find = api === undefined ? () => runningIn(data ?? defaultFolder()) : undefined
  return withRunningApi(options, (place) =>
    connectPeer({ ...place, find, patienceMs: patience, onConnection: tellConnection }),
  )
}

function tellConnection(state: 'waiting' | 'connected', reason?: GrapevineError): void {
  if (state === 'connected') note('the peer is back: going on')
  else tell(`${paint('yellow', 'the peer is gone')}, waiting until it is back (${reason?.message})`)
}

export async function withRunningApi<T>(
  { api, data }: Pick<PlaceOptions, 'api' | 'data'>,
  act: (place: ConnectOptions) => Promise<T>,
): Promise<T | undefined> {
  const folder = data ?? defaultFolder()
  if (api !== undefined) {
    const token = process.env.GRAPEVINE_TOKEN || (await tokenIn(folder))
    if (token) return act({ api, token })
    const message = `no token for ${api}: name its peer's data folder with --data, or set GRAPEVINE_TOKEN`
    throw new GrapevineError('ApiFailed', message, { status: 401 })
  }
  const running = await runningIn(folder).catch((error: unknown) => {
    // The default folder may belong to another user, as after `sudo -u`.
    if (data === undefined) return undefined
    throw error
  })
  if (!running) return undefined
  try {
    return await act(running)
  } catch (error) {
    // After a crash another program may have the process number. A live peer would hold the folder's lock.
    if (isError(error, 'ApiFailed') && error.data.status === 0) return undefined
    throw error
  }
}

/** Waits until this command's own peer has a friend; false if there seems to be none. */
export async function findsOthers({ peer, kind, isAlone }: Opened, signal: AbortSignal): Promise<boolean> {
  if (kind === 'running') return true
  if (isAlone) return false
  const end = Date.now() + searchMs
  while (!signal.aborted) {
    if ((await peer.friends()).length > 0) return true
    if (Date.now() > end) return false
    await sleep(50)
  }
  return false
}

/** A peer in memory loses its records when the command ends, so at least one other peer must store them. */
export async function confirmationsFor(
  opened: Opened,
  confirm: number | undefined,
  signal: AbortSignal,
): Promise<number | undefined> {
  if (opened.kind !== 'memory') return confirm
  if (await findsOthers(opened, signal)) return Math.max(1, confirm ?? 1)
  throw noPeerFound()
}

function noPeerFound(): GrapevineError<'ApiFailed'> {
  const sentence =
    'no peer runs here, and no other peer was found: start one with `grapevine up`, name one with --join, or give --data'
  return new GrapevineError('ApiFailed', sentence, { status: 0 })
}
