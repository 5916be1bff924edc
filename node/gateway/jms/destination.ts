/** ActiveMQ's destinations: their four kinds, and the composites, wildcards and options that their names can have. */
import { limits } from '../../base/limits.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import { JmsError } from './errors.ts'

export type DestinationKind = 'queue' | 'topic' | 'temp-queue' | 'temp-topic'

export interface Destination {
  readonly kind: DestinationKind
  readonly name: string
  /** Set in RabbitMQ's dialect. `name` is then the client's address, and none of ActiveMQ's rules for names apply. */
  readonly route?: Route
}

export interface Route {
  /** Without an exchange, `key` is the name of a queue. */
  readonly exchange: string | undefined
  readonly key: string
  /** Further routing keys. */
  readonly copies?: readonly string[]
  /** If true, a send that reaches no queue fails with `Unroutable`. */
  readonly isMandatory?: boolean
  /** Creates what a send needs. Returns undefined if nothing is missing. */
  prepare(): Promise<unknown> | undefined
  /** Returns the queue that a subscription reads. */
  open(): Promise<BrokerQueue>
}

export const deadLetterQueue: Destination = { kind: 'queue', name: 'ActiveMQ.DLQ' }

const qualified = /^(queue|topic|temp-queue|temp-topic):\/\//
/** Matches the usual name, which has one part and no options. */
const plainName = /^[\w.-]+$/

/** Returns the qualified name, such as `topic://prices`. */
export function textOf({ kind, name }: Destination): string {
  return `${kind}://${name}`
}

/** Reverses `textOf`. A name without a prefix gets the kind `otherwise`. */
export function destinationOf(text: string, otherwise: DestinationKind = 'queue'): Destination {
  const [prefix = '', kind = otherwise] = qualified.exec(text) ?? []
  return { kind: kind as DestinationKind, name: text.slice(prefix.length) }
}

export function isTemporary({ kind }: Destination): boolean {
  return kind === 'temp-queue' || kind === 'temp-topic'
}

export function isTopic({ kind }: Destination): boolean {
  return kind === 'topic' || kind === 'temp-topic'
}

/** Splits a composite name such as `a,topic://b`, and removes its options. Throws `JmsError`. */
export function partsOf(destination: Destination): Destination[] {
  const { kind, name, route } = destination
  if (route !== undefined) return [destination]
  if (plainName.test(name)) return [{ kind, name }]
  const [path = ''] = name.split('?', 1)
  const texts = new Set(path.split(',', limits.jmsCompositePartsMax + 1).map((part) => part.trim()))
  if (texts.size > limits.jmsCompositePartsMax)
    throw new JmsError('invalid-destination', `a destination can have at most ${limits.jmsCompositePartsMax} parts`)
  const parts = [...texts].map((text) => destinationOf(text, kind)).filter((part) => part.name !== '')
  if (parts.length === 0) throw new JmsError('invalid-destination', 'the destination has no name')
  return parts
}

/** Returns the options that follow `?` in the name. */
export function optionsOf({ name, route }: Destination): URLSearchParams {
  const at = route === undefined ? name.indexOf('?') : -1
  return new URLSearchParams(at < 0 ? '' : name.slice(at + 1))
}

export function hasWildcard(destination: Destination): boolean {
  return !isTemporary(destination) && /(?:^|\.)[*>](?:\.|$)/.test(destination.name)
}

/** Whether a name matches a pattern, in which `*` stands for one level, and `>` for all remaining levels or none. */
export function matches(pattern: string, name: string): boolean {
  const [wanted, levels] = [pattern.split('.'), name.split('.')]
  for (const [at, level] of wanted.entries()) {
    if (level === '>') return true
    if (at >= levels.length || (level !== '*' && level !== levels[at])) return false
  }
  return wanted.length === levels.length
}

/** For a queue such as `Consumer.A.VirtualTopic.Orders`, returns the topic whose messages the queue receives. */
export function virtualTopicOf(queue: string): Destination | undefined {
  const name = /^Consumer\.[^.]+\.(VirtualTopic\..+)$/.exec(queue)?.[1]
  return name === undefined ? undefined : { kind: 'topic', name }
}
