/**
 * Wraps libp2p's transports to count bytes, report failed handshakes, and limit the bytes read before encryption.
 *
 * The limit is needed because libp2p keeps parsing a length prefix for as long as its bytes are above 0x7f
 * (@libp2p/utils 7.4.1). Any host that could reach the port could block the peer for half a second with a megabyte of
 * such bytes.
 */
import { Socket } from 'node:net'
import type { MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import { limits } from '../../base/limits.ts'
import type { Clock, NetworkParts } from '../../base/ports.ts'
import { isSystemError } from '../../base/tasks.ts'
import { protocolVersion, version } from '../../base/version.ts'
import { setRecent } from '../../base/wire/maps.ts'
import { isRelayed, withoutPeerId } from './address.ts'
import { skipUnheardEvents } from './events.ts'
import { onWritten } from './frame-memory.ts'

export interface Traffic {
  sent: number
  received: number
}

/**
 * Received bytes per connection, stored under two keys: the dialled address, and the connection's `timeline`. The
 * timeline is the only object that libp2p's raw connection and upgraded connection have in common.
 */
export type TrafficOf = WeakMap<object, Pick<Traffic, 'received'>>

export type OnRefused = (address: string, reason: string) => void

/** Explanations of a failed handshake. The accepting side sees only a message that it cannot decrypt. */
const reasons = {
  mesh: 'does not share our cluster secret, or is not a Grapevine peer',
  brokenOff: 'broke off the handshake: it probably has another secret',
  identity: 'is another peer than the address names: take a new invite',
  greeting: 'is not a Grapevine peer',
  version: `runs another release of Grapevine, which does not speak protocol version ${protocolVersion} as ${version} does: stop all peers, and start them with one release`,
}

/** A frame of the handshake that no key decrypts, with its length. */
const protest = Uint8Array.of(0, 1, 0)

/** Ends the name of each encrypter, so peers of different versions agree on none, and exchange nothing else. */
const versionSuffix = `/v${protocolVersion}`

/** A handshake that this peer began, and that the other side refused. */
export interface FailedHandshake {
  address: string
  cause: keyof typeof reasons
  reason: string
}

export interface ConnectionWatch {
  traffic: Traffic
  trafficOf: TrafficOf
  /** Connections that have begun the encryption handshake. From then on, their frames have a limited length. */
  encrypted: WeakSet<object>
  twins: WeakSet<object>
  /** Connections that reached a different peer than the peer id in the dialled address. */
  wrongPeers: WeakSet<object>
  /** Connections that ended during the encryption handshake. */
  cutOff: WeakSet<object>
  onTwin: () => void
  onRefused: OnRefused
  /** Unlike `onRefused`, this is not rate-limited. */
  onHandshakeFailed?: ((failed: FailedHandshake) => void) | undefined
}

type TransportFactory = NonNullable<NetworkParts['transports']>[number]
type EncrypterFactory = NonNullable<NetworkParts['connectionEncrypters']>[number]
type Secure = (connection: object, options: object | undefined) => Promise<never>

export class TwinError extends Error {
  constructor() {
    super('it has the same identity as this peer, because it runs on a copy of this data directory')
  }
}

class WrongPeerError extends Error {
  readonly address: string

  constructor(address: string, cause: unknown) {
    super(`it ${reasons.identity}`, { cause })
    this.address = withoutPeerId(address)
  }
}

/** Returns the addresses, without their peer ids, at which a failed dial met another peer than it expected. */
export function takenAddressesIn(failure: unknown): string[] {
  if (failure instanceof AggregateError) return failure.errors.flatMap(takenAddressesIn)
  return failure instanceof WrongPeerError ? [failure.address] : []
}

export function watchEncrypters(
  factories: readonly EncrypterFactory[],
  { encrypted, twins, wrongPeers, cutOff }: ConnectionWatch,
): EncrypterFactory[] {
  return factories.map((factory) => (components) => {
    const encrypter = factory(components)
    const [inbound, outbound] = [encrypter.secureInbound.bind(encrypter), encrypter.secureOutbound.bind(encrypter)]
    const noting = (secure: Secure, onUnreadable?: typeof sendProtest): Secure => {
      return async (connection, options) => {
        encrypted.add(connection)
        const secured: { isTwin?: boolean } = await secure(connection, options).catch(async (error) => {
          if (error.name === 'UnexpectedPeerError') wrongPeers.add(connection)
          else if (/EOF|Reset|Stream|Abort|Timeout/.test(error.name) || isSystemError(error)) cutOff.add(connection)
          else await onUnreadable?.(connection as MultiaddrConnection, options)
          throw error
        })
        if (secured.isTwin) twins.add(connection)
        return secured as never
      }
    }
    encrypter.protocol += versionSuffix
    encrypter.secureInbound = noting(inbound as Secure)
    encrypter.secureOutbound = noting(outbound as Secure, sendProtest)
    return encrypter
  })
}

/**
 * Only the dialling side notices that the secrets differ. If it just closed the connection, the accepting side could
 * not tell that from a dial that was abandoned, or was meant for the peer that had the address before.
 */
async function sendProtest(connection: MultiaddrConnection, options: object | undefined): Promise<void> {
  try {
    connection.send(protest)
    await connection.close(options)
  } catch {
    // The other side has already closed the connection, and the caller throws the handshake's own error.
  }
}

export function watchTransports(factories: readonly TransportFactory[], watch: ConnectionWatch): TransportFactory[] {
  return factories.map((factory) => (components) => watchTransport(factory(components), watch))
}

export function watchTransport(transport: Transport, watch: ConnectionWatch): Transport {
  const dial = transport.dial.bind(transport)
  const createListener = transport.createListener.bind(transport)
  transport.dial = (address, options) => dial(address, { ...options, upgrader: watchUpgrader(options.upgrader, watch) })
  transport.createListener = (options) =>
    createListener({ ...options, upgrader: watchUpgrader(options.upgrader, watch) })
  return transport
}

export function watchUpgrader(upgrader: Upgrader, watch: ConnectionWatch): Upgrader {
  const outbound = upgrader.upgradeOutbound.bind(upgrader) as (c: MultiaddrConnection, o: object) => Promise<never>
  const inbound = upgrader.upgradeInbound.bind(upgrader) as (c: MultiaddrConnection, o: object) => Promise<never>
  return {
    upgradeOutbound: (connection: MultiaddrConnection, options: object) =>
      upgrade(outbound, connection, options, watch),
    upgradeInbound: (connection: MultiaddrConnection, options: object) => upgrade(inbound, connection, options, watch),
    createInboundAbortSignal: (signal) => upgrader.createInboundAbortSignal(signal),
    getConnectionEncrypters: () => upgrader.getConnectionEncrypters(),
    getStreamMuxers: () => upgrader.getStreamMuxers(),
  }
}

async function upgrade<T>(
  act: (connection: MultiaddrConnection, options: object) => Promise<T>,
  connection: MultiaddrConnection,
  options: { signal?: AbortSignal },
  watch: ConnectionWatch,
): Promise<T> {
  const own = countBytes(connection, watch)
  joinWrites(connection)
  try {
    return await act(connection, options)
  } catch (error) {
    if (watch.twins.has(connection)) {
      watch.onTwin()
      throw new TwinError()
    }
    // Report only real refusals. A remote side that sent nothing is a port probe or an aborted dial, and a remote side
    // that timed out may be a slow peer of our own cluster.
    const failed = error instanceof Error && error.name === 'EncryptionFailedError'
    if (!failed || own.received === 0 || options.signal?.aborted) throw error
    const address = connection.remoteAddr.toString()
    // The relay has checked the secret of both sides, so a relayed handshake fails only because the circuit broke.
    if (isRelayed(address)) throw new Error('the relayed connection broke off', { cause: error })
    // A side that has waited too long, or wanted another peer, closes the connection. That says nothing about secrets.
    if (watch.cutOff.has(connection)) throw new Error('it closed the connection during the handshake', { cause: error })
    const cause = causeOf(connection, own.greeting, watch)
    const reason = reasons[cause]
    if (connection.direction === 'outbound') watch.onHandshakeFailed?.({ address, cause, reason })
    watch.onRefused(address, reason)
    if (watch.wrongPeers.has(connection)) throw new WrongPeerError(address, error)
    throw new Error(`it ${reason}`, { cause: error })
  }
}

function causeOf(
  connection: MultiaddrConnection,
  greeting: string,
  { encrypted, wrongPeers }: ConnectionWatch,
): keyof typeof reasons {
  if (wrongPeers.has(connection)) return 'identity'
  if (!encrypted.has(connection)) return isOtherVersion(greeting) ? 'version' : 'greeting'
  return connection.direction === 'inbound' ? 'brokenOff' : 'mesh'
}

/** Whether the other side has declined our encrypters (`na`), or has offered only those of another version. */
function isOtherVersion(greeting: string): boolean {
  return /\/multistream\/.*(\bna\n|noise)/s.test(greeting) && !greeting.includes(`${versionSuffix}\n`)
}

function countBytes(
  connection: MultiaddrConnection,
  { traffic: total, trafficOf, encrypted }: ConnectionWatch,
): { received: number; greeting: string } {
  const own = { received: 0, greeting: '' }
  trafficOf.set(connection.timeline, own)
  trafficOf.set(connection.remoteAddr, own)
  skipUnheardEvents(connection)
  const send = connection.send.bind(connection)
  connection.send = (data) => {
    total.sent += data.byteLength
    return send(data)
  }
  // Wrap `onData` instead of adding a 'message' listener. A listener would start the flow of data before the handshake
  // is listening, and bytes would be lost.
  const receiver = connection as MultiaddrConnection & {
    onData?: (data: Pick<Uint8Array, 'byteLength' | 'subarray'>) => void
  }
  const onData = receiver.onData?.bind(connection)
  if (onData !== undefined) {
    receiver.onData = (data) => {
      own.received += data.byteLength
      total.received += data.byteLength
      if (encrypted.has(connection)) return onData(data)
      if (own.received > limits.helloBytesMax) return connection.abort(new Error('says too much before it encrypts'))
      own.greeting += Buffer.from(data.subarray()).toString('latin1')
      onData(data)
    }
  }
  return own
}

/** Writes each frame with one system call. @libp2p/tcp 11.0 needs four calls for a frame of 64 KiB. */
function joinWrites(connection: MultiaddrConnection): void {
  const { socket } = connection as { socket?: unknown }
  if (!(socket instanceof Socket)) return
  const writer = connection as MultiaddrConnection & {
    sendData(data: Iterable<Uint8Array> & { byteLength: number }): { sentBytes: number; canSendMore: boolean }
  }
  writer.sendData = (data) => {
    const sentBytes = data.byteLength
    socket.cork()
    for (const piece of data) socket.write(piece, () => onWritten(piece))
    socket.uncork()
    return { sentBytes, canSendMore: socket.writableLength < socket.writableHighWaterMark }
  }
}

export function rateLimited(clock: Clock, act: OnRefused): OnRefused {
  const told = new Map<string, number>()
  return (address, reason) => {
    const now = clock.now()
    // Ignore the port, because it differs for each incoming connection.
    const host = address.split('/').slice(0, 3).join('/')
    const last = told.get(host)
    if (last !== undefined && now - last < limits.refusedEveryMs) return
    setRecent(told, host, now, limits.refusedRemembered)
    act(address, reason)
  }
}
