/**
 * Stores a topic as an internal exchange of type `headers`, with the topic's attributes and tags in `flags.about`. The
 * bindings of its subscriptions match no message in the core. So no other protocol can route a message past a filter
 * policy or without its envelope.
 */
import { hash } from 'node:crypto'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { ExchangeDescription, Exchanges } from '../../broker/exchanges.ts'
import { Guard } from '../../broker/guard.ts'
import type { Right } from '../../broker/permissions.ts'
import { accountOf, isFifoName, namespaceFor } from '../sqs/name.ts'
import type { Call } from './call.ts'
import { invalid, noTopic, SnsError } from './error.ts'
import { neededText, type Texts } from './wire.ts'

const texts = z.record(z.string(), z.string())
const storedTopic = z.object({
  'sns-topic': z.string(),
  createdMs: z.number().default(0),
  attributes: texts.default({}),
  tags: texts.default({}),
})
type Stored = z.infer<typeof storedTopic>
type Settings = Pick<Stored, 'attributes' | 'tags'>

/** The parsed description of each exchange. The flags are the same object until the exchange's entry changes. */
const parsed = new WeakMap<object, Stored | undefined>()

/** The name of a topic in one user's request. The topic need not exist. */
export class Topic {
  readonly name: string
  readonly namespace: string
  readonly account: string
  readonly arn: string
  readonly isFifo: boolean
  readonly exchange: string
  readonly exchanges: Exchanges
  readonly #call: Call

  constructor(call: Call, namespace: string, name: string) {
    this.#call = call
    this.name = name
    this.namespace = namespace
    this.account = accountOf(namespace)
    this.arn = `arn:aws:sns:${call.place.region}:${this.account}:${name}`
    this.isFifo = isFifoName(name)
    // The longest names of SNS are one byte too long for an exchange.
    this.exchange = name.length > limits.routeBytesMax ? `${name.slice(0, 200)}.${hash('md5', name)}` : name
    this.exchanges = call.broker.enter(call.user, namespace).exchanges
  }

  /** Throws `AuthorizationError` unless the user has the permission on the topic. */
  require(right: Right): void {
    const { user } = this.#call
    if (new Guard(user, this.namespace).may(right, this.exchange)) return
    const sentence = `User: ${user.name} is not authorized to perform this action on resource: ${this.arn}. It needs the permission ${right}.`
    throw new SnsError('AuthorizationError', sentence)
  }

  /** Resolves with undefined if there is no such topic. Asks other peers if this peer knows of none. */
  async find(): Promise<Stored | undefined> {
    return isTopicName(this.name) ? storedIn(await this.exchanges.find(this.exchange)) : undefined
  }

  async get(): Promise<Stored> {
    const stored = await this.find()
    if (stored === undefined) throw noTopic()
    return stored
  }

  /** Creates the topic unless it exists, and resolves with the settings that it has. */
  async create(settings: Settings): Promise<Stored> {
    if ((await this.exchanges.find(this.exchange)) === undefined) {
      const about = JSON.stringify({ 'sns-topic': this.name, createdMs: this.#call.broker.clock.now(), ...settings })
      const flags = { isDurable: true, isInternal: true, isAutoDelete: false, about }
      // The bindings match nothing. Only this gateway, which applies the filters, uses them.
      await this.exchanges.declare(this.exchange, { type: 'headers' }, flags)
    }
    const stored = await this.find()
    if (stored === undefined) throw invalid('Topic Name Reason: An exchange of another protocol has this name')
    return stored
  }

  /** Changes some attributes or tags. Changes of the others stay, whichever peer makes them. */
  async change(field: keyof Settings, change: (known: Texts) => Texts): Promise<void> {
    await this.get()
    // Read again without waiting, because another request may have changed the topic meanwhile.
    const stored = storedIn(this.exchanges.known(this.exchange))
    if (stored === undefined) throw noTopic()
    const about = JSON.stringify({ ...stored, [field]: change(stored[field]) })
    await this.exchanges.describe(this.exchange, about, ['attributes', 'tags'])
  }
}

export function isTopicName(name: string): boolean {
  return name.length <= 256 && /^[\w-]+(\.fifo)?$/.test(name)
}

function storedIn(exchange: ExchangeDescription | undefined): Stored | undefined {
  const flags = exchange?.flags
  if (flags === undefined) return undefined
  if (!parsed.has(flags)) parsed.set(flags, jsonOf(flags.about, storedTopic))
  return parsed.get(flags)
}

/** Reads the ARN in a parameter. `rest` is what follows the topic's name, such as the id of a subscription. */
export function arnIn(call: Call, parameter: string): { topic: Topic; rest: string[] } {
  const parts = neededText(call.input, parameter).split(':')
  const [scheme, , service, , account, name, ...rest] = parts
  if (name === undefined)
    throw invalid(`${parameter} Reason: An ARN must have at least 6 elements, not ${parts.length}`)
  if (scheme !== 'arn' || service !== 'sns') throw invalid(`${parameter} Reason: It is not an ARN of SNS`)
  return { topic: new Topic(call, namespaceFor(call.user, account), name), rest }
}

export function topicIn(call: Call, parameter = 'TopicArn'): Topic {
  const { topic, rest } = arnIn(call, parameter)
  if (rest.length > 0) throw invalid(`${parameter} Reason: It is not the ARN of a topic`)
  return topic
}

/** Returns the topics of the user's own account. */
export async function ownTopics(call: Call): Promise<Topic[]> {
  const namespace = namespaceFor(call.user)
  const { exchanges } = await call.broker.enter(call.user, namespace).exchanges.list()
  const names = exchanges.flatMap((exchange) => storedIn(exchange)?.['sns-topic'] ?? [])
  return names.map((name) => new Topic(call, namespace, name))
}
