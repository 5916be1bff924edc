/** The first frames of a connection. Each side names the features that it wants, and only the common ones apply. */
import { limits } from '../../base/limits.ts'
import { version } from '../../base/version.ts'
import { decodeMap, encodeMap, type Primitive } from '../jms/primitives.ts'
import { ProtocolError } from './errors.ts'
import { type Draft, type Structure, versions } from './structures.ts'

export interface Agreement {
  readonly version: number
  /** Each side sends something within this time. 0 means that neither side checks. */
  readonly inactivityMs: number
  /** The client library as `NAME/VERSION`. */
  readonly agent: string
  readonly client: Readonly<Record<string, string>>
}

const magic = 'ActiveMQ'
const no: Primitive = { type: 'boolean', value: false }
const longOf = (value: number): Primitive => ({ type: 'long', value: BigInt(value) })
/** Shorter intervals would only keep the peer busy. */
const inactivityMsMin = 100

export const ownFormat: Draft<'WireFormatInfo'> = {
  kind: 'WireFormatInfo',
  magic,
  version: versions.newest,
  properties: encodeMap(
    new Map<string, Primitive>([
      ['TightEncodingEnabled', no],
      ['CacheEnabled', no],
      ['StackTraceEnabled', no],
      ['SizePrefixDisabled', no],
      ['TcpNoDelayEnabled', { type: 'boolean', value: true }],
      ['MaxInactivityDuration', longOf(limits.openWireInactivityMs)],
      // The protocol misspells this name.
      ['MaxInactivityDurationInitalDelay', longOf(limits.openWireInactivityMs / 3)],
      ['MaxFrameSize', longOf(limits.openWireFrameBytesMax)],
      ['ProviderName', { type: 'string', value: 'Grapevine' }],
      ['ProviderVersion', { type: 'string', value: version }],
    ]),
  ),
}

export function brokerInfoOf(name: string): Draft<'BrokerInfo'> {
  return { kind: 'BrokerInfo', brokerId: { kind: 'BrokerId', value: `ID:${name}` }, brokerName: name }
}

/** Reads the client's first frame. Throws if it is no greeting that the gateway can agree to. */
export function agreementWith(first: Structure): Agreement {
  if (first.kind !== 'WireFormatInfo' || first.magic !== magic)
    throw new ProtocolError('a connection must begin with WireFormatInfo')
  if (first.version < versions.oldest)
    throw new ProtocolError(`OpenWire ${first.version} is too old: use version ${versions.oldest} or later`)
  const properties = decodeMap(first.properties ?? new Uint8Array(0))
  const textOf = (name: string, otherwise: string) => {
    const given = properties.get(name)
    return given?.type === 'string' ? given.value.slice(0, limits.servedNameCharsMax) : otherwise
  }
  const inactivity = properties.get('MaxInactivityDuration')
  const askedMs = inactivity?.type === 'long' ? Number(inactivity.value) : 0
  const client = { product: textOf('ProviderName', 'OpenWire'), version: textOf('ProviderVersion', `${first.version}`) }
  return {
    version: Math.min(first.version, versions.newest),
    inactivityMs: askedMs <= 0 ? 0 : Math.max(inactivityMsMin, Math.min(askedMs, limits.openWireInactivityMs)),
    agent: `${client.product}/${client.version}`,
    client,
  }
}
