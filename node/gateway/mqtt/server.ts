/**
 * An MQTT server for versions 3.1, 3.1.1 and 5, over TCP and WebSocket on one port. Its topics are the core's subjects.
 *
 * `connection.ts` orders the packets of a connection, and `client.ts` executes them. `publisher.ts` has the messages
 * from a client, and `deliveries.ts` the messages to it. See docs/protocols/mqtt.md.
 */

import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Peer } from '../../base/types.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import { anybody } from '../../broker/permissions.ts'
import { Access, type AccessOptions } from '../access.ts'
import { brokerOf } from '../contract.ts'
import { type DialectOptions, dialectIn } from '../kit/dialect.ts'
import { Listener } from '../kit/listener.ts'
import { OptionalWebSocket } from '../kit/websocket.ts'
import { Connection } from './connection.ts'
import type { SessionLimits } from './handshake.ts'

/** The options of `serveMqtt()`. */
export interface MqttOptions extends Partial<AccessOptions>, SessionLimits, DialectOptions {
  /** The peer to serve, which must run in this process. */
  peer: Peer
}

/** The server that `serveMqtt()` opens. */
export interface MqttServer extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT`. */
  readonly address: string
  /** The URL for clients: `mqtt://HOST:PORT` or `mqtts://HOST:PORT`. The same port accepts WebSocket clients. */
  readonly endpoint: string
  /** Closes the server and all of its connections. The peer keeps running. */
  close(): Promise<void>
}

/**
 * Starts an MQTT server. By default, a server on any address other than loopback needs both users and a certificate.
 * Throws `InvalidOption` if either is missing, or if the users file or a TLS file is invalid. Throws `ListenFailed` if
 * the address is in use.
 */
export async function serveMqtt(options: MqttOptions): Promise<MqttServer> {
  return (await openMqtt(options)).listener.listen()
}

/** Creates the server without opening a port. The caller passes byte streams to `listener.accept`. */
export async function openMqtt(options: MqttOptions): Promise<{ listener: Listener; close(): Promise<void> }> {
  const { peer, listen = '127.0.0.1:1883', sessionExpiryMs, maxBacklog } = options
  const sessions = {
    sessionExpiryMs: atLeast(1_000, 'sessionExpiryMs', sessionExpiryMs),
    maxBacklog: atLeast(1, 'maxBacklog', maxBacklog),
  }
  const dialect = dialectIn(options)
  const broker = brokerOf(peer, 'mqtt')
  const access = await Access.openWithTls('MQTT', { ...options, listen, tokenKey: undefined }, broker)
  broker.enter(anybody, defaultNamespace).subjects.prepare()
  const parts = { broker, logins: access.logins, sessions, dialect }
  const subprotocols = ['mqtt', 'mqttv3.1']
  const listener = new Listener({
    refusesInDrain: true,
    protocol: 'mqtt',
    leaveMs: limits.subjectAskMs,
    broker,
    access,
    wrap: (stream) => new OptionalWebSocket(stream, { subprotocols, access }),
    converse: (client) => new Connection(client, parts),
  })
  return { listener, close: () => listener.close() }
}

function atLeast(min: number, option: string, value: number | undefined): number | undefined {
  if (value === undefined || (Number.isSafeInteger(value) && value >= min)) return value
  throw new GrapevineError('InvalidOption', `option \`${option}\` takes a whole number from ${min}`, { option })
}
