/**
 * Exchanges and bindings as entries of the registry. See docs/architecture/registry.md.
 *
 * A binding has an entry of its own, so that peers that bind at the same moment do not undo each other's.
 */
import { z } from 'zod'
import { limits } from '../limits.ts'
import { propertyTypes, type TypedBindOptions } from '../message/properties.ts'
import { temporaryEntries } from '../queue/temporary/queues.ts'
import type { Entry } from '../registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'
import { deletionsOf, type TopicRegistry } from '../registry/topics.ts'
import type { ExchangeSettings, PeerId, TopicName } from '../types.ts'
import { sha256 } from '../wire/bytes.ts'
import { isOwn, isTopicName } from '../wire/topic.ts'

export const exchangeEntries = 'exchange/'
export const goneExchangeEntries = 'gone-exchange/'
export const bindingEntries = 'binding/'

export const exchangeTypes = ['direct', 'fanout', 'topic', 'headers', 'consistent-hash'] as const
export const matchKinds = ['all', 'any', 'all-with-x', 'any-with-x'] as const

export interface Destination {
  to: 'queue' | 'exchange'
  name: TopicName
}

/** The temporary queues of a peer that are bound alike, which share an entry. */
export interface PeerDestination {
  to: 'peer'
  name: PeerId
}

/** `entry`: the name of its entry. */
export type Binding = CheckedBinding &
  (Destination | PeerDestination) & {
    readonly entry: string
    readonly source: TopicName
    readonly time: number
  }

const storedExchange = z.object({ type: z.enum(exchangeTypes), alternate: z.string().refine(isName).optional() })
const storedBinding = z.object({
  route: z.string().max(limits.routeBytesMax),
  headers: z.record(z.string(), z.union([z.string(), z.literal(true)])).optional(),
  match: z.enum(matchKinds).optional(),
  types: z.record(z.string(), z.enum(propertyTypes)).optional(),
})
const exchangeFlags = z.object({
  /** The name of the exchange, if it is stored as a hash. */
  name: z.string().optional(),
  /** Every exchange is on disk. Protocols only compare this with later declarations. */
  isDurable: z.boolean(),
  /** Clients cannot publish to the exchange. Other exchanges and dead letters can. */
  isInternal: z.boolean(),
  /** The exchange is deleted when its last binding is removed. */
  isAutoDelete: z.boolean(),
})
export type ExchangeFlags = z.infer<typeof exchangeFlags>
const storedFlags = z.object({ flags: exchangeFlags })

const isEmpty = (value: string): boolean => value === ''

export const routingKinds: EntryKind[] = [
  { prefix: goneExchangeEntries, problemOf: (name) => (isName(name) ? undefined : invalidName), isRemoval: () => true },
  { prefix: exchangeEntries, problemOf: problemOfExchange, deletionsOf: (name) => [`${goneExchangeEntries}${name}`] },
  {
    prefix: bindingEntries,
    problemOf: problemOfBinding,
    isRemoval: isEmpty,
    deletionsOf: deletionsOfBinding,
    isTemporary: (path) => path.startsWith('peer/'),
  },
  { prefix: temporaryEntries, isRemoval: isEmpty, isTemporary: () => true },
]

export type CheckedBinding = TypedBindOptions & { route: string }

/** The same for the same binding, whatever the order of its headers. */
export function bindingEntryOf(
  source: TopicName,
  { to, name }: Destination | PeerDestination,
  binding: CheckedBinding,
): string {
  const { route, headers = {}, match, types = {} } = binding
  const sorted = (record: object) => Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1))
  const about = JSON.stringify([route, match, sorted(headers), ...sorted(types)])
  return `${bindingEntries}${to}/${name}/${source}/${printOf(about)}`
}

export function printOf(text: string): string {
  return Buffer.from(sha256(Buffer.from(text))).toString('hex', 0, 8)
}

/** Undefined for a removed binding, and one that only a later version can read. */
export function bindingIn({ name: entry, value, time }: Entry): Binding | undefined {
  const [to, name, source] = entry.slice(bindingEntries.length).split('/')
  const stored = parseValue(storedBinding, value)
  if (stored === undefined || (to !== 'queue' && to !== 'exchange' && to !== 'peer')) return undefined
  return { ...stored, entry, to, name, source, time } as Binding
}

export function exchangeIn({ value }: Entry): ExchangeSettings | undefined {
  return parseValue(storedExchange, value)
}

/** Undefined for an exchange that no protocol has declared. */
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

function deletionsOfBinding(path: string): string[] {
  const [to, destination = '', source] = path.split('/')
  const ofSource = `${goneExchangeEntries}${source}`
  if (to === 'queue') return [ofSource, ...deletionsOf(destination)]
  return to === 'exchange' ? [ofSource, `${goneExchangeEntries}${destination}`] : [ofSource]
}

/** When exchanges and queues were deleted, and which peers are in the mesh. */
export interface Existence {
  exchange(name: TopicName): number
  queue(name: TopicName): number
  isHere(peer: PeerId): boolean
}

export function existenceIn(registry: Registry, topics: TopicRegistry, isHere: (peer: PeerId) => boolean): Existence {
  return {
    exchange: (name) => registry.get(`${goneExchangeEntries}${name}`)?.time ?? 0,
    queue: (name) => topics.deletedAt(name),
    isHere,
  }
}

/** Whether an exchange or a binding no longer counts. */
export function isOver({ name, value, time, author }: Entry, existence: Existence): boolean {
  if (name.startsWith(exchangeEntries))
    return time <= existence.exchange(name.slice(exchangeEntries.length) as TopicName)
  if (!name.startsWith(bindingEntries)) return false
  const [to, destination, source] = name.slice(bindingEntries.length).split('/') as TopicName[]
  if (value === '' || time <= existence.exchange(source as TopicName)) return true
  if (to === 'peer') return !existence.isHere(author)
  const gone = to === 'queue' ? existence.queue : existence.exchange
  return time <= gone(destination as TopicName)
}
