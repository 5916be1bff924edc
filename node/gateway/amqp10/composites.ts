/** The composite types of AMQP 1.0: lists whose fields have names. One table drives both directions. */
import { symbolArray } from './encode.ts'
import { amqpErrorOf, decodeError } from './errors.ts'
import { type Descriptor, described, isTyped, numberIn, symbol, textIn, type Value } from './values.ts'

interface Kinds {
  boolean: boolean
  string: string
  symbol: string
  /** One symbol, or an array of symbols. */
  symbols: readonly string[]
  ubyte: number
  ushort: number
  uint: number
  ulong: number
  timestamp: number
  binary: Uint8Array
  any: Value
}

const offers = { offered: 'symbols', desired: 'symbols', properties: 'any' } as const
const window = { nextOutgoingId: 'uint', incomingWindow: 'uint', outgoingWindow: 'uint' } as const
// biome-ignore format: the fields of a type read best as one run
const terminus = {
  address: 'string', durable: 'uint', expiryPolicy: 'symbol', timeout: 'uint', dynamic: 'boolean', nodeProperties: 'any',
} as const

/** The code of each type, and its fields in order. Fields at the end that the peer never uses are left out. */
// biome-ignore format: the fields of a type read best as one run
const composites = {
  open: [0x10, {
    containerId: 'string', hostname: 'string', maxFrameSize: 'uint', channelMax: 'ushort', idleTimeOut: 'uint',
    outgoingLocales: 'symbols', incomingLocales: 'symbols', ...offers,
  }],
  begin: [0x11, { remoteChannel: 'ushort', ...window, handleMax: 'uint' }],
  attach: [0x12, {
    name: 'string', handle: 'uint', isReceiver: 'boolean', senderSettleMode: 'ubyte', receiverSettleMode: 'ubyte',
    source: 'any', target: 'any', unsettled: 'any', incompleteUnsettled: 'boolean', initialDeliveryCount: 'uint',
    maxMessageSize: 'ulong', ...offers,
  }],
  flow: [0x13, {
    nextIncomingId: 'uint', incomingWindow: 'uint', nextOutgoingId: 'uint', outgoingWindow: 'uint', handle: 'uint',
    deliveryCount: 'uint', linkCredit: 'uint', available: 'uint', drain: 'boolean', echo: 'boolean',
    properties: 'any',
  }],
  transfer: [0x14, {
    handle: 'uint', deliveryId: 'uint', deliveryTag: 'binary', messageFormat: 'uint', settled: 'boolean',
    more: 'boolean', receiverSettleMode: 'ubyte', state: 'any', resume: 'boolean', aborted: 'boolean',
  }],
  disposition: [0x15, { isReceiver: 'boolean', first: 'uint', last: 'uint', settled: 'boolean', state: 'any' }],
  detach: [0x16, { handle: 'uint', closed: 'boolean', error: 'any' }],
  end: [0x17, { error: 'any' }],
  close: [0x18, { error: 'any' }],
  error: [0x1d, { condition: 'symbol', description: 'string', info: 'any' }],
  accepted: [0x24, {}],
  rejected: [0x25, { error: 'any' }],
  released: [0x26, {}],
  modified: [0x27, { deliveryFailed: 'boolean', undeliverableHere: 'boolean', messageAnnotations: 'any' }],
  source: [0x28, {
    ...terminus, distributionMode: 'symbol', filter: 'any', defaultOutcome: 'any', outcomes: 'symbols',
    capabilities: 'symbols',
  }],
  target: [0x29, { ...terminus, capabilities: 'symbols' }],
  coordinator: [0x30, { capabilities: 'symbols' }],
  declare: [0x31, { globalId: 'any' }],
  discharge: [0x32, { txnId: 'binary', fail: 'boolean' }],
  declared: [0x33, { txnId: 'binary' }],
  'transactional-state': [0x34, { txnId: 'binary', outcome: 'any' }],
  'sasl-mechanisms': [0x40, { mechanisms: 'symbols' }],
  'sasl-init': [0x41, { mechanism: 'symbol', response: 'binary' }],
  'sasl-challenge': [0x42, { challenge: 'binary' }],
  'sasl-response': [0x43, { response: 'binary' }],
  'sasl-outcome': [0x44, { code: 'ubyte' }],
  header: [0x70, { durable: 'boolean', priority: 'ubyte', ttl: 'uint', firstAcquirer: 'boolean', deliveryCount: 'uint' }],
  properties: [0x73, {
    messageId: 'any', userId: 'binary', to: 'string', subject: 'string', replyTo: 'string', correlationId: 'any',
    contentType: 'symbol', contentEncoding: 'symbol', absoluteExpiryTime: 'timestamp', creationTime: 'timestamp',
    groupId: 'string', groupSequence: 'uint',
  }],
} as const satisfies Record<string, readonly [number, Record<string, keyof Kinds>]>

export type Name = keyof typeof composites
type KindsOf<N extends Name> = (typeof composites)[N][1]
export type Fields<N extends Name> = { [F in keyof KindsOf<N>]?: Kinds[KindsOf<N>[F] & keyof Kinds] | undefined }
export type Composite = { [N in Name]: { readonly name: N; readonly fields: Fields<N> } }[Name]

const names = new Map<Descriptor, Name>()
const layouts = {} as Record<Name, [field: string, kind: keyof Kinds][]>
for (const name of Object.keys(composites) as Name[]) {
  names.set(composites[name][0], name).set(`amqp:${name}:list`, name)
  layouts[name] = Object.entries(composites[name][1])
}

/** Returns undefined if the value is not of a known composite type. Throws `AmqpError` if a field has a wrong type. */
export function compositeIn(value: Value | undefined): Composite | undefined {
  if (!isTyped(value) || value.type !== 'described') return undefined
  const [name, list] = [names.get(value.descriptor), value.value]
  if (name === undefined) return undefined
  if (!isTyped(list) || list.type !== 'list') throw decodeError(`${name} must be a list`)
  const fields: Record<string, unknown> = {}
  for (const [at, [field, kind]] of layouts[name].entries()) {
    const each = list.value[at] ?? null
    if (each === null) continue
    fields[field] = fieldIn(kind, each)
    if (fields[field] === undefined) throw decodeError(`the field ${field} of ${name} must have the type ${kind}`)
  }
  return { name, fields } as Composite
}

/** Returns the fields of the value if it has the type `name`. Throws `AmqpError`. */
export function fieldsIn<N extends Name>(name: N, value: Value | undefined): Fields<N> | undefined {
  const found = compositeIn(value)
  return found?.name === name ? (found.fields as Fields<N>) : undefined
}

export function composite<N extends Name>(name: N, fields: Fields<N>): Value {
  const value = layouts[name].map(([field, kind]) => fieldValue(kind, (fields as Record<string, unknown>)[field]))
  while (value.at(-1) === null) value.pop()
  return described(composites[name][0], { type: 'list', value })
}

/** The description is cut short, so that the frame fits into the 512 bytes that every client accepts. */
export function errorValueOf(error: unknown, info?: Value): Value {
  const { condition, message } = amqpErrorOf(error)
  return composite('error', { condition, description: Buffer.from(message).toString('utf8', 0, 350), info })
}

function fieldIn(kind: keyof Kinds, value: Exclude<Value, null>): unknown {
  if (kind === 'any') return value
  if (kind === 'boolean') return typeof value === 'boolean' ? value : undefined
  if (kind === 'string' || kind === 'symbol') return textIn(value)
  if (kind === 'binary') return isTyped(value) && value.type === 'binary' ? value.value : undefined
  if (kind !== 'symbols') return isTyped(value) && value.type === kind ? numberIn(value) : undefined
  const isMany = isTyped(value) && (value.type === 'array' || value.type === 'list')
  return (isMany ? value.value : [value]).flatMap((each) => textIn(each) ?? [])
}

function fieldValue(kind: keyof Kinds, field: unknown): Value {
  if (field === undefined) return null
  if (kind === 'symbol') return symbol(field as string)
  if (kind === 'symbols') return symbolArray(field as string[])
  if (kind === 'any' || kind === 'boolean' || kind === 'string') return field as Value
  if (kind === 'ulong' || kind === 'timestamp') return { type: kind, value: BigInt(Math.floor(field as number)) }
  return { type: kind, value: field } as Value
}
