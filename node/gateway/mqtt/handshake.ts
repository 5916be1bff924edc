/** Handles `CONNECT`: checks the packet, logs the client in, and claims its session. */
import type { IConnackPacket, IConnectPacket } from 'mqtt-packet'
import { limits } from '../../base/limits.ts'
import { packContent } from '../../base/message/overflow.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Session, Will } from '../../broker/subjects.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Login, Logins } from '../kit/login.ts'
import type { ClientLimits } from './deliveries.ts'
import { MqttError } from './errors.ts'
import { checkProperties, connectOptions } from './options.ts'
import { headersOf } from './properties.ts'

const neverExpires = 0xffff_ffff

export interface SessionLimits {
  /** The longest time for which a session outlives its connection, from 1,000 ms. Default: no limit. */
  sessionExpiryMs?: number | undefined
  /** An offline session ends when more messages than this wait for it. Default: no limit. */
  maxBacklog?: number | undefined
}

export function expiresMsOf(seconds: number, { sessionExpiryMs = Number.POSITIVE_INFINITY }: SessionLimits): number {
  return Math.min(sessionExpiryMs, seconds === neverExpires ? Number.POSITIVE_INFINITY : seconds * 1_000)
}

/** Throws `MqttError`. */
export function checkConnect({ protocolId, protocolVersion, clientId, clean, properties, will }: IConnectPacket): void {
  if ((protocolId === 'MQIsdp') !== (protocolVersion === 3))
    throw new MqttError('unsupportedVersion', 'the name of the protocol does not match its level')
  checkProperties(connectOptions, properties)
  if ((will?.qos ?? 0) > 2) throw new MqttError('protocolError', 'the will has an invalid QoS')
  const needsId = protocolVersion === 3 || (protocolVersion === 4 && !clean)
  if ((clientId === '' && needsId) || Buffer.byteLength(clientId) > limits.mqttClientIdBytesMax)
    throw new MqttError('invalidClientId', 'the client id is missing or too long')
}

/** As in RabbitMQ, the user name `NAMESPACE:NAME` chooses a namespace. Rejects with `MqttError`. */
export async function logIn(
  { username = '', password }: IConnectPacket,
  { ends }: ClientConnection,
  logins: Logins,
): Promise<{ login: Login; namespace: string }> {
  const colon = logins.loginOf(username) === undefined ? username.lastIndexOf(':') : -1
  const namespace = colon > 0 ? username.slice(0, colon) : defaultNamespace
  const name = username.slice(colon + 1)
  const credentials =
    password === undefined && ends.certifiedName !== undefined
      ? { name: ends.certifiedName, password: undefined }
      : { name, password: password?.toString() ?? '' }
  const login = await logins.logIn(credentials, ends.remoteHost)
  if (login === undefined || !logins.mayEnter(login.user, namespace, ends.remoteHost))
    throw new MqttError('notAuthorized', 'the user name or the password is wrong, or the user has no access')
  return { login, namespace }
}

export function sessionOptionsOf(
  packet: IConnectPacket,
  clientId: string,
  most: SessionLimits,
  isRouted: boolean,
): {
  resumes: boolean
  expiresMs: number
  backlogMax: number | undefined
  will: Will | undefined
} {
  const { protocolVersion, clean, properties, will } = packet
  const seconds = protocolVersion === 5 ? (properties?.sessionExpiryInterval ?? 0) : clean ? 0 : neverExpires
  return {
    resumes: !clean,
    expiresMs: expiresMsOf(seconds, most),
    backlogMax: most.maxBacklog,
    will: will && willOf(will, clientId, isRouted),
  }
}

/** The origin keeps the will from the client's own subscriptions with No Local. */
function willOf(will: NonNullable<IConnectPacket['will']>, origin: string, isRouted: boolean): Will {
  const { topic, payload, qos = 0, retain, properties } = will
  if (/[+#]/.test(topic)) throw new MqttError('invalidTopic', 'the topic of the will has wildcards')
  const { value, headers } = packContent({ value: Buffer.from(payload), headers: headersOf(properties) })
  return {
    subject: { name: topic, qos, retain, origin, ...(isRouted && { isRouted }) },
    headers: { ...headers },
    expiresMs: properties?.messageExpiryInterval ? properties.messageExpiryInterval * 1_000 : undefined,
    body: Buffer.from(value).toString('base64'),
    delayMs: (properties?.willDelayInterval ?? 0) * 1_000,
  }
}

export function clientLimitsOf({ protocolVersion, properties }: IConnectPacket): ClientLimits {
  const most = protocolVersion === 5 ? limits.mqttInFlightMax : limits.mqtt3InFlightMax
  return {
    inFlightMax: Math.min(properties?.receiveMaximum ?? most, most),
    packetBytesMax: properties?.maximumPacketSize ?? Number.POSITIVE_INFINITY,
  }
}

export function clientIdOf({ clientId }: IConnectPacket, broker: Broker): string {
  return clientId === '' ? `auto-${broker.randomId()}` : clientId
}

export function connackOf(
  { clientId: given, protocolVersion, properties: asked }: IConnectPacket,
  clientId: string,
  { resumed, expiresMs }: Pick<Session, 'resumed' | 'expiresMs'>,
): IConnackPacket {
  const seconds = Math.floor(expiresMs / 1_000)
  const properties = {
    receiveMaximum: limits.mqttReceiveMax,
    maximumPacketSize: limits.mqttPacketBytesMax,
    topicAliasMaximum: limits.mqttAliasMax,
    ...(seconds < (asked?.sessionExpiryInterval ?? 0) && { sessionExpiryInterval: seconds }),
    ...(given === '' && { assignedClientIdentifier: clientId }),
  }
  return {
    cmd: 'connack',
    sessionPresent: resumed !== undefined && protocolVersion !== 3,
    returnCode: 0,
    reasonCode: 0,
    properties,
  }
}
