/** Selects a command's peer: the one at `--api`, else the one that runs in the data directory, else a temporary one. */
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { accountFolder } from '../../node/cluster/secret/account.ts'
import {
  connectPeer,
  createPeer,
  GrapevineError,
  isError,
  type Namespace,
  type Peer,
  type PeerOptions,
} from '../../node/index.ts'
import type { Defaults } from '../config/command.ts'
import { note, paint, tell, tellIfUnexpected } from '../output.ts'
import { stopSignal } from '../process/stop.ts'
import { defaultFolder, runningIn } from './folder.ts'
import { type Login, loginAt } from './login.ts'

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
  /** The option values that came from the environment or the configuration file. */
  defaults?: Defaults
  /** How long to wait for a running peer that became unreachable, in ms. Default: until the peer is back. */
  patience?: number
}

export interface Opened {
  peer: Peer
  /** `running` is a peer in another process. `folder` and `memory` are this command's temporary peer. */
  kind: 'running' | 'folder' | 'memory'
  /** True if discovery is off and no address was given, so the temporary peer cannot find other peers. */
  isAlone?: boolean
  end(): Promise<void>
}

const searchMs = 5_000
/** How long a starting peer may hold the lock on its data directory before its API answers. */
const folderRetryMs = 10_000

export function peerOptionsOf({
  listen,
  join,
  mesh,
  open,
  discovery,
}: Omit<PlaceOptions, 'data' | 'api'>): PeerOptions {
  return { listen, join, mesh: mesh || undefined, open, discover: discovery }
}

/** Throws `InvalidOption` if a peer runs and `--join`, `--listen` or `--mesh` is given. */
export async function openPeer(options: PlaceOptions, stop: AbortSignal): Promise<Opened> {
  const opened = await retryWhileInUse(() => openOnce(options), stop)
  if (options.namespace === undefined) return opened
  try {
    const namespace = opened.peer.namespace(options.namespace)
    if (opened.kind === 'running') await warnIfUnknown(opened.peer, options.namespace)
    return { ...opened, peer: inside(opened.peer, namespace) }
  } catch (error) {
    await opened.end()
    throw error
  }
}

/** Returns a view of the peer whose topics, queues, exchanges and logs are those of the namespace. */
export function inside(peer: Peer, namespace: Namespace): Peer {
  return new Proxy(peer, {
    get(_, key) {
      const owner = key in namespace ? namespace : peer
      const value: unknown = Reflect.get(owner, key)
      return typeof value === 'function' ? value.bind(owner) : value
    },
  })
}

/** Retries `open` while the data directory is locked or its peer is silent, as a starting or busy peer is. */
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
      const isLocked = isError(error, 'FolderInUse')
      if (!(isLocked || isSilence(error)) || stop.aborted || Date.now() > end || (await isHopeless())) throw error
      const what = isLocked ? `${error.data.folder} is in use` : 'the peer does not answer'
      if (!isTold) note(`${what}: trying again for ${folderRetryMs / 1_000} s`)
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
  const isNew = data !== null && !existsSync(data)
  const peer = await createPeer({ ...peerOptionsOf(options), data, role: 'guest', temporary: true, logLevel: 'silent' })
  const isAlone = !options.discovery && !options.join && !options.listen
  if (isNew) warn(`there was no data directory ${data}, so a new one was created`)
  if (data !== null && isAlone) warnOfIsolation(peer)
  return { peer, kind: data === null ? 'memory' : 'folder', isAlone, end: () => endOf(peer, data === null) }
}

/** Runs `act` with the command's peer. Rejects with `ApiFailed` if a temporary peer in memory finds no other peer. */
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
    // An isolated peer in memory has no data to show, and would lose any data that the command writes.
    if (isAlone && opened.kind === 'memory' && !isPatient) throw noPeerFound()
    return await act(opened, stop)
  } finally {
    await opened.end()
  }
}

/** Rejects cluster options while a peer runs. The command would otherwise ignore them and use the wrong cluster. */
function refusalOf({
  api,
  data,
  defaults = {},
  ...options
}: PlaceOptions): GrapevineError<'InvalidOption'> | undefined {
  // GRAPEVINE_MESH and the configuration file apply to every peer on this machine, so their values are no conflict.
  const general: Defaults = { ...defaults, ...(options.mesh === process.env.GRAPEVINE_MESH && { mesh: options.mesh }) }
  const option = (['join', 'listen', 'mesh'] as const).find((name) => options[name] !== general[name])
  if (option === undefined) return undefined
  const [where, otherwise] =
    api === undefined
      ? [`a peer runs in ${data ?? defaultFolder()}`, 'give another data directory with --data']
      : [`a peer runs at ${api}`, 'leave out --api']
  const sentence = `${where}, and --${option} applies only to a temporary peer: leave it out to use the running peer, or ${otherwise}`
  return new GrapevineError('InvalidOption', sentence, { option })
}

async function endOf(peer: Peer, isInMemory = false): Promise<void> {
  try {
    await peer.drain()
    if (isInMemory)
      for (const each of (await peer.status()).troubles) if (each.type === 'not-handed-over') warn(each.reason)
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
  if (state === 'connected') note('the peer is back: resuming')
  else tell(`${paint('yellow', 'the peer is unreachable')}, waiting until it is back (${reason?.message})`)
}

export async function withRunningApi<T>(
  { api, data }: Pick<PlaceOptions, 'api' | 'data'>,
  act: (place: Login) => Promise<T>,
): Promise<T | undefined> {
  const folder = data ?? (accountFolder() && defaultFolder())
  if (api !== undefined) {
    const login = await loginAt(api, folder)
    if (login) return act(login)
    const message = `no token for ${api}: give the data directory of that peer with --data, set GRAPEVINE_TOKEN, or log in with --api USER@HOST:PORT`
    throw new GrapevineError('ApiFailed', message, { status: 401 })
  }
  if (folder === undefined) return undefined
  const running = await runningIn(folder).catch((error: unknown) => {
    // The default directory may belong to another user, for example after `sudo -u`.
    if (data === undefined) return undefined
    throw error
  })
  if (!running) return undefined
  try {
    return await act(running)
  } catch (error) {
    // After a crash, another program may have the process id. If a peer does run, it holds the directory's lock.
    if (!isError(error, 'ApiFailed') || error.data.status !== 0) throw error
    if (!isSilence(error)) return undefined
    const sentence = `the peer in ${folder} does not answer. It may be overloaded or suspended: try again, or run \`grapevine doctor\``
    throw new GrapevineError('ApiFailed', sentence, { status: 0 }, error.cause)
  }
}

/** Whether a peer has accepted the connection, and not answered in time. */
function isSilence(error: unknown): boolean {
  for (let each = error; each instanceof Error; each = each.cause) if (each.name === 'TimeoutError') return true
  return false
}

/** Waits until the temporary peer is connected to another peer. Returns false if it finds none in time. */
export async function findsOthers({ peer, kind, isAlone }: Opened, signal: AbortSignal): Promise<boolean> {
  if (kind === 'running') return true
  if (isAlone) return false
  const end = Date.now() + searchMs
  while (!signal.aborted) {
    if ((await peer.friends()).length > 0) return true
    if (Date.now() > end) break
    await sleep(50)
  }
  if (kind === 'folder' && !signal.aborted) warnOfIsolation(peer)
  return false
}

const warned = new Set<string>()

/** Working offline is allowed, but a mistyped `--data` looks the same. */
function warnOfIsolation({ id }: Peer): void {
  if (!warned.has(id))
    warn(
      'no peer runs in this data directory, and no other peer was reached, so the command works only on the directory',
    )
  warned.add(id)
}

/** A namespace needs no creation, so a mistyped name would go unnoticed. */
async function warnIfUnknown(peer: Peer, namespace: string): Promise<void> {
  await peer.namespaces.get(namespace).catch((error: unknown) => {
    // A user with few permissions gets another error, which says nothing about the name.
    if (isError(error, 'InvalidOption')) warn(`there is no namespace ${namespace} yet`)
    else tellIfUnexpected(error)
  })
}

export function warn(sentence: string): void {
  tell(`${paint('yellow', 'warning:')} ${sentence}`)
}

/** A peer in memory loses its records when the command ends, so at least one other peer must store them. */
export async function confirmationsFor(
  opened: Opened,
  confirm: number | undefined,
  signal: AbortSignal,
): Promise<number | undefined> {
  if (opened.kind !== 'memory') return confirm
  if (await findsOthers(opened, signal)) return Math.max(1, confirm ?? 1)
  const failed = (await opened.peer.status()).joins.find(({ failure }) => failure !== undefined)
  if (failed === undefined) throw noPeerFound()
  const message = `no other peer was found: cannot connect to ${failed.address}: ${failed.failure}`
  throw new GrapevineError('ApiFailed', message, { status: 0 })
}

function noPeerFound(): GrapevineError<'ApiFailed'> {
  const sentence =
    'no peer runs here, and no other peer was found: start a peer with `grapevine up`, give the address of a peer with --join, or give a data directory with --data'
  return new GrapevineError('ApiFailed', sentence, { status: 0 })
}
