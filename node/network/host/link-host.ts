/**
 * The libp2p hosts for links between meshes. They have their own keys, and serve only the link protocol, so that no
 * protocol of the cluster can be reached through them. See docs/internals/links.md.
 */
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { raceSignal, sleep } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Ports, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { signingKeyOf } from '../../base/wire/key.ts'
import { isWebSocket, withoutPeerId } from './address.ts'
import { type Components, stopAfterFailure, stopLibp2p } from './assemble.ts'
import { readWithBackpressure } from './backpressure.ts'
import type { FrameBytes } from './frame-splitting.ts'
import { tunedYamux } from './muxer.ts'

export interface LinkSocket {
  /** The key that the other side has proved to own. */
  readonly remote: PeerId
  readonly address: string
  readonly chunks: AsyncIterable<FrameBytes>
  readonly unsentBytes: number
  /** Throws if the socket has ended. */
  send(bytes: Uint8Array): void
  /** Lifts the deadline for the login. */
  admit(): void
  close(): void
}

export interface LinkHostOptions {
  readonly ports: Pick<Ports, 'clock' | 'network' | 'wideArea'>
  readonly seed: Uint8Array
}

export interface LinkListener {
  readonly id: PeerId
  readonly addresses: string[]
  stop(): Promise<void>
}

type Parts = Pick<Components, 'addressManager' | 'transportManager'>
type LinkLibp2p = Libp2p<{ parts: Parts }>

const protocol = '/grapevine/link/1'
const prologue = Buffer.from('grapevine link 1\n')
const connectionsMax = limits.meshLinksMax * limits.meshLinkConnectionsMax + limits.meshLinkStrangersMax
/** The next address is tried after this time, while the earlier attempts go on. */
const staggerMs = 300

/** Rejects with `ListenFailed`. */
export async function listenForLinks(
  options: LinkHostOptions,
  listen: readonly string[],
  onSocket: (socket: LinkSocket) => void,
): Promise<LinkListener> {
  const { clock } = options.ports
  const libp2p = await hostOf(options, listen, listen)
  const strangers = new Map<Connection, Timer>()
  const forget = (connection: Connection) => {
    strangers.get(connection)?.cancel()
    strangers.delete(connection)
  }
  const end = (connection: Connection) => {
    forget(connection)
    connection.abort(new Error('did not log in'))
  }
  libp2p.addEventListener('connection:open', ({ detail }) => {
    const deadline = clock.after(limits.meshLinkLoginMs, () => end(detail))
    if (strangers.set(detail, deadline).size > limits.meshLinkStrangersMax) end([...strangers.keys()][0] as Connection)
  })
  libp2p.addEventListener('connection:close', ({ detail }) => {
    forget(detail)
    // The peer store would keep every key that has ever connected. A key that is in use stays until its next end.
    libp2p.peerStore.delete(detail.remotePeer).catch(() => undefined)
  })
  const used = new WeakSet<Connection>()
  await libp2p.handle(protocol, (stream, connection) => {
    if (used.has(connection)) return end(connection)
    used.add(connection)
    const close = () => connection.abort(new Error('the link has ended'))
    onSocket(socketOf(stream, connection, { admit: () => forget(connection), close }))
  })
  try {
    await libp2p.start()
  } catch (error) {
    await stopAfterFailure(libp2p)
    const why = /listen E[^\n]*/.exec(String(error))?.[0] ?? String(error)
    const message = `cannot listen for links on ${listen.join(', ')}: ${why}; choose a free port and an address of this machine`
    throw new GrapevineError('ListenFailed', message, { addresses: [...listen] }, error)
  }
  const known = libp2p.services.parts.addressManager.getAddressesWithMetadata()
  return {
    id: libp2p.peerId.toString() as PeerId,
    addresses: known.map(({ multiaddr }) => withoutPeerId(String(multiaddr))),
    stop() {
      for (const connection of libp2p.getConnections()) end(connection)
      return stopLibp2p(libp2p)
    },
  }
}

/** Connects to the first address that answers with its key. Rejects with the reason for each address. */
export async function dialLink(
  options: LinkHostOptions,
  addresses: string[],
  signal: AbortSignal,
): Promise<LinkSocket> {
  const { clock } = options.ports
  const libp2p = await hostOf(options, [], addresses)
  await libp2p.start()
  // A TCP socket ends with the signal of its dial, so the winner's signal must never abort.
  const attempts = new Set<AbortController>()
  const dial = async (address: string, at: number) => {
    const attempt = new AbortController()
    attempts.add(attempt)
    await sleep(clock, at * staggerMs)
    attempt.signal.throwIfAborted()
    const late = clock.after(limits.dialTimeoutMs, () => attempt.abort(new Error('no answer')))
    try {
      const options = { signal: attempt.signal }
      const connection = await libp2p.services.parts.transportManager.dial(multiaddr(address), options)
      return { attempt, connection, stream: await connection.newStream(protocol, options) }
    } finally {
      late.cancel()
    }
  }
  const stop = () => {
    for (const connection of libp2p.getConnections()) connection.abort(new Error('the link has ended'))
    return stopAfterFailure(libp2p)
  }
  try {
    const { attempt, connection, stream } = await raceSignal(Promise.any(addresses.map(dial)), signal)
    attempts.delete(attempt)
    for (const other of libp2p.getConnections()) if (other !== connection) other.abort(new Error('not needed'))
    return socketOf(stream, connection, { admit() {}, close: () => clock.tasks.run('stop the host of a link', stop()) })
  } catch (error) {
    await stop()
    if (!(error instanceof AggregateError)) throw error
    const reasons = error.errors.map((each, at) => `${withoutPeerId(addresses[at] ?? '')} (${Object(each).message})`)
    throw new GrapevineError('JoinRefused', `cannot reach the hub at ${reasons.slice(0, 3).join(', ')}`, {
      address: addresses[0] ?? '',
    })
  } finally {
    for (const attempt of attempts) attempt.abort()
  }
}

async function hostOf({ ports, seed }: LinkHostOptions, listen: readonly string[], used: readonly string[]) {
  const { transports = [], connectionEncrypters, logger } = ports.network(prologue, connectionsMax)
  const webSockets = used.some(isWebSocket) ? await ports.wideArea?.webSockets?.() : undefined
  return createLibp2p({
    start: false,
    logger,
    privateKey: privateKeyFromRaw(Buffer.concat([seed, signingKeyOf(seed).publicKey])),
    addresses: { listen: [...listen] },
    transports: webSockets ? [...transports, (components) => webSockets(components, connectionsMax)] : transports,
    connectionEncrypters,
    streamMuxers: [tunedYamux(undefined, { streamsMax: 1, enableKeepAlive: false })],
    connectionManager: {
      maxConnections: connectionsMax,
      maxIncomingPendingConnections: limits.meshLinkStrangersMax,
      // Many sites can share the address of a proxy.
      inboundConnectionThreshold: limits.meshLinkStrangersMax,
      inboundUpgradeTimeout: limits.dialTimeoutMs,
    },
    connectionMonitor: { enabled: false },
    services: {
      parts: ({ addressManager, transportManager }: Components): Parts => ({ addressManager, transportManager }),
    },
  }) as Promise<LinkLibp2p>
}

function socketOf(stream: Stream, connection: Connection, own: Pick<LinkSocket, 'admit' | 'close'>): LinkSocket {
  return {
    ...own,
    remote: connection.remotePeer.toString() as PeerId,
    address: withoutPeerId(connection.remoteAddr.toString()),
    chunks: readWithBackpressure(stream),
    get unsentBytes() {
      return stream.writeBufferLength
    },
    send: (bytes) => void stream.send(bytes),
  }
}
