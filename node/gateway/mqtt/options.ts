/** The flags and properties that an MQTT client can send, under the names of `mqtt-packet`. */
import { z } from 'zod'
import { harmless, honoured, OptionTable, refused } from '../kit/option-table.ts'
import { MqttError } from './errors.ts'

const headingOf = (title: string) => ({ system: 'MQTT', version: '5.0', title })
/** The parser has checked the types. */
const any = z.unknown()
const noMeaning = harmless('The standard leaves their meaning to the server.')
const noAuth = refused('Grapevine has no enhanced authentication.')

export const connectOptions = new OptionTable(headingOf('CONNECT'), {
  clean: honoured(any),
  keepalive: honoured(any),
  bridgeMode: honoured(any, "It is mosquitto's `try_private`."),
  sessionExpiryInterval: honoured(any),
  receiveMaximum: honoured(z.int().positive()),
  maximumPacketSize: honoured(z.int().positive()),
  requestProblemInformation: honoured(any),
  willDelayInterval: honoured(any),
  topicAliasMaximum: harmless('The server sends no aliases.'),
  requestResponseInformation: harmless('The standard lets a server leave it out.'),
  userProperties: noMeaning,
  authenticationMethod: noAuth,
  authenticationData: harmless('It has no meaning without a method.'),
})

export const messageOptions = new OptionTable(headingOf('PUBLISH and wills'), {
  qos: honoured(any),
  retain: honoured(any),
  payloadFormatIndicator: honoured(any),
  messageExpiryInterval: honoured(any),
  topicAlias: honoured(any),
  responseTopic: honoured(z.string().regex(/^[^+#]*$/)),
  correlationData: honoured(any),
  userProperties: honoured(any),
  contentType: honoured(any),
})

export const subscribeOptions = new OptionTable(headingOf('SUBSCRIBE'), {
  qos: honoured(any),
  nl: honoured(any),
  rap: honoured(any),
  rh: honoured(any),
  subscriptionIdentifier: honoured(z.int().positive()),
  userProperties: noMeaning,
})

const noneUnmet = { tolerate: () => false }

/** Throws `MqttError` if a property is invalid or refused, or occurs twice. The parser then reports an array. */
export function checkProperties(table: OptionTable, properties: object | undefined): void {
  if (properties === undefined) return
  for (const [name, value] of Object.entries(properties))
    if (Array.isArray(value)) throw new MqttError('protocolError', `the property ${name} occurs more than once`)
  const { name, reason } = table.problemIn(properties as Record<string, unknown>, noneUnmet) ?? {}
  if (reason !== undefined) throw new MqttError('badAuthenticationMethod', reason)
  if (name !== undefined) throw new MqttError('protocolError', `the property ${name} has an invalid value`)
}
