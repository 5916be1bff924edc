/**
 * Stores exchanges and bindings as registry entries. See docs/internals/claims.md.
 *
 * Each binding has its own entry, so that peers that bind at the same time do not overwrite each other's bindings.
 */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { propertyTypes, type TypedBindOptions } from '../../base/message/properties.ts'
import type { ExchangeSettings, ExchangeType, PeerId, TopicName } from '../../base/types.ts'
import { sha256 } from '../../base/wire/bytes.ts'
import { isOwn, isTopicName } from '../../base/wire/topic.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../../cluster/registry/kind.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import { queueDeletionsOf, type TopicRegistry } from '../../cluster/registry/topics.ts'
import { temporaryEntries } from '../queue/temporary/queues.ts'

export const exchangeEntries = 'exchange/'
export const goneExchangeEntries = 'gone-exchange/'
export const bindingEntries = 'binding/'

export const exchangeTypes = ['direct', 'fanout', 'topic', 'headers', 'consistent-hash', 'local-random'] as const
export const matchKinds = ['all', 'any', 'all-with-x', 'any-with-x'] as const

export interface Destination {
  to: 'queue' | 'exchange'
  name: TopicName
}

/** A destination that stands for all of one peer's temporary queues that have the same binding. */
export interface PeerDestination {
  to: 'peer'
  name: PeerId
}

/** A binding. `entry` is the name of its registry entry, and `source` is the exchange that it receives from. */
export type Binding = CheckedBinding &
  (Destination | PeerDestination) & {
    readonly entry: string
    readonly source: TopicName
    readonly time: number
  }

const storedExchange = z.object({
  type: z.enum(exchangeTypes).exclude(['local-random']),
  alternate: z.string().refine(isName).optional(),
  /** A local-random exchange is stored with this mark, and with the type that picks a binding by hash. */
  isLocalRandom: z.boolean().optional(),
})
export const storedBinding = z.object({
  route: z.string().max(limits.routeBytesMax),
  headers: z.record(z.string(), z.union([z.string(), z.literal(true)])).optional(),
  match: z.enum(matchKinds).optional(),
  types: z.record(z.string(), z.enum(propertyTypes)).optional(),
  label: z.string().optional(),
})
const exchangeFlags = z.object({
  /** The exchange's original name. Set only if the stored name is a hash, from which the name cannot be recovered. */
  name: z.string().optional(),
  /** Every exchange is stored on disk regardless of this flag. Gateways only compare it with later declarations. */
  isDurable: z.boolean(),
  /** If true, clients cannot publish to the exchange. It still receives dead letters and other exchanges' messages. */
  isInternal: z.boolean(),
  /** If true, the exchange is deleted when its last binding is removed. */
  isAutoDelete: z.boolean(),
  /** If true, a message with the application header `x-delay` is routed only after that many ms. */
  isDelayed: z.boolean().optional(),
  /** The application header, or else the standard property, that a consistent-hash exchange hashes. */
  hashHeader: z.string().optional(),
  hashProperty: z.string().optional(),
  /** The gateway's own description, as JSON. */
  about: z.string().optional(),
})
export type ExchangeFlags = z.infer<typeof exchangeFlags>
const storedFlags = z.object({ flags: exchangeFlags })

const isEmpty = (value: string): boolean => value === ''

export const routingKinds: EntryKind[] = [
  { prefix: goneExchangeEntries, problemOf: (name) => (isName(name) ? undefined : invalidName), isRemoval: () => true },
  {
    prefix: exchangeEntries,
    isRouting: true,
    problemOf: problemOfExchange,
    deletionsOf: (name) => [`${goneExchangeEntries}${name}`],
  },
  {
    prefix: bindingEntries,
    isRouting: true,
    problemOf: problemOfBinding,
    isRemoval: isEmpty,
    deletionsOf: deletionsOfBinding,
    isTemporary: (path) => path.startsWith('peer/'),
  },
  { prefix: temporaryEntries, isRemoval: isEmpty, isTemporary: () => true },
]

export type CheckedBinding = TypedBindOptions & { route: string }

/**
 * Returns the name of a binding's entry. Equal bindings get the same name, regardless of the order of their headers.
 */
export function bindingEntryOf(
  source: TopicName,
  { to, name }: Destination | PeerDestination,
  binding: CheckedBinding,
): string {
  const { route, headers = {}, match, types = {}, label = '' } = binding
  const sorted = (record: object) => Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1))
  const about = JSON.stringify([route, match, sorted(headers), ...sorted(types)])
  return `${bindingEntries}${to}/${name}/${source}/${printOf(about + label)}`
}

/** Compares two bindings of a headers exchange, without the types of their values. */
export function hasSameTexts(one: CheckedBinding, other: CheckedBinding): boolean {
  const textOf = ({ route, match = 'all', headers = {}, label }: CheckedBinding): string =>
    JSON.stringify([route, match, label, Object.entries(headers).sort(([a], [b]) => (a < b ? -1 : 1))])
  return textOf(one) === textOf(other)
}

export function printOf(text: string): string {
  return Buffer.from(sha256(Buffer.from(text))).toString('hex', 0, 8)
}

/** Parses a binding entry. Returns undefined if the binding was removed, or if only a later version can read it. */
export function bindingIn({ name: entry, value, time }: Entry): Binding | undefined {
  const [to, name, source] = entry.slice(bindingEntries.length).split('/')
  const stored = parseValue(storedBinding, value)
  if (stored === undefined || (to !== 'queue' && to !== 'exchange' && to !== 'peer')) return undefined
  return { ...stored, entry, to, name, source, time } as Binding
}

export function exchangeIn({ value }: Entry): ExchangeSettings | undefined {
  const stored = parseValue(storedExchange, value)
  if (stored === undefined) return undefined
  const { isLocalRandom, ...settings } = stored
  return isLocalRandom && settings.type === 'consistent-hash' ? { ...settings, type: 'local-random' } : settings
}

/** Returns the value of an exchange's entry. */
export function exchangeValueOf(settings: ExchangeSettings, flags: ExchangeFlags | undefined): object {
  return {
    ...settings,
    ...(settings.type === 'local-random' && { type: 'consistent-hash', isLocalRandom: true }),
    flags,
  }
}

/** Whether an exchange of this type sends each message over only one of its bindings. */
export function picksOne(type: ExchangeType): boolean {
  return type === 'consistent-hash' || type === 'local-random'
}

/** Returns the exchange's flags, or undefined if the exchange was never declared through a gateway. */
export function flagsIn({ value }: Entry): ExchangeFlags | undefined {
  return parseValue(storedFlags, value)?.flags
}

function isName(name = ''): boolean {
  return isTopicName(name) && !isOwn(name)
}

function problemOfExchange(name: string, value: string): string | undefined {
  if (!isName(name)) return invalidName
  return parseValue(storedExchange, value) === undefined ? invalidValue : undefined
}

function problemOfBinding(path: string, value: string): string | undefined {
  const [to = '', destination, source, ...hash] = path.split('/')
  const isKnown = ['queue', 'exchange', 'peer'].includes(to)
  if (!isKnown || !isName(destination) || !isName(source) || hash.length !== 1) return invalidName
  return value === '' || parseValue(storedBinding, value) !== undefined ? undefined : invalidValue
}

/**
 * Whether a binding outlives its queue, as an SNS subscription does. Such a binding matches no message, so it cannot
 * create the queue again. The mark is in the label, which exported definitions preserve.
 */
export function isLasting({ label, match, headers = {} }: TypedBindOptions = {}): boolean {
  return label?.startsWith('{"lasting":true,') === true && match === 'any' && Object.keys(headers).length === 0
}

function isLastingValue(value: string): boolean {
  return value.includes('lasting') && isLasting(parseValue(storedBinding, value))
}

function deletionsOfBinding(path: string, value: string): string[] {
  const [to, destination = '', source] = path.split('/')
  const ofSource = `${goneExchangeEntries}${source}`
  if (to === 'queue' && !isLastingValue(value)) return [ofSource, ...queueDeletionsOf(destination)]
  return to === 'exchange' ? [ofSource, `${goneExchangeEntries}${destination}`] : [ofSource]
}

/** Looks up when an exchange or a queue was deleted (0 if never), and whether a peer is present in the cluster. */
export interface Existence {
  exchange(name: TopicName): number
  queue(name: TopicName): number
  isHere(peer: PeerId): boolean
}

export function existenceIn(registry: Registry, topics: TopicRegistry, isHere: (peer: PeerId) => boolean): Existence {
  return {
    exchange: (name) => registry.get(`${goneExchangeEntries}${name}`)?.time ?? 0,
    queue: (name) => topics.queueDeletedAt(name),
    isHere,
  }
}

/** Whether the entry of an exchange or a binding is obsolete, because of a deletion or because its peer is absent. */
export function isOver({ name, value, time, author }: Entry, existence: Existence): boolean {
  if (name.startsWith(exchangeEntries))
    return time <= existence.exchange(name.slice(exchangeEntries.length) as TopicName)
  if (!name.startsWith(bindingEntries)) return false
  const [to, destination, source] = name.slice(bindingEntries.length).split('/') as TopicName[]
  if (value === '' || time <= existence.exchange(source as TopicName)) return true
  if (to === 'peer') return !existence.isHere(author)
  if (to === 'queue' && isLastingValue(value)) return false
  const gone = to === 'queue' ? existence.queue : existence.exchange
  return time <= gone(destination as TopicName)
}
