/**
 * Stores a subscription as a binding of the topic's exchange, with the attributes in the binding's label.
 *
 * A label is part of a binding's identity. A change therefore adds a binding, and then removes the earlier ones. After
 * concurrent changes or a crash, a queue has several bindings. They count as one subscription, in which each attribute
 * has its latest value.
 *
 * An HTTP subscription also has the attribute `State`, which no client sees or sets.
 */
import { hash } from 'node:crypto'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { Binding } from '../../broker/exchanges.ts'
import { messageBytesMaxOf, withoutEmpty } from './attributes.ts'
import { invalid, SnsError } from './error.ts'
import type { Topic } from './topic.ts'
import type { Texts } from './wire.ts'

const storedLabel = z.object({
  /** Without this mark, a subscription ends with its queue. */
  lasting: z.literal(true).optional(),
  /** Set if the queue did not exist at the time of subscribing. */
  isEarly: z.literal(true).optional(),
  'sns-endpoint': z.string(),
  user: z.string(),
  /** The base URL at which the subscriber reached a peer, unless that was just the peer's own address. */
  base: z.string().optional(),
  attributes: z.record(z.string(), z.object({ value: z.string(), changedMs: z.number() })),
})
type Label = z.infer<typeof storedLabel>

/** An unconfirmed endpoint has another key. */
const unconfirmedLabel = storedLabel
  .omit({ 'sns-endpoint': true })
  .extend({ 'sns-unconfirmed': z.string() })
  .transform(({ 'sns-unconfirmed': endpoint, ...rest }): Label => ({ 'sns-endpoint': endpoint, ...rest }))

export interface Subscription {
  /** Follows from the topic and the queue, so that peers that subscribe at the same time agree on it. */
  readonly id: string
  /** The queue's stored name. */
  readonly queue: TopicName
  readonly attributes: Texts
  readonly label: Label
  readonly bindings: readonly Binding[]
}

/** The subscription that each binding stands for by itself. Every published message needs them. */
const parsed = new WeakMap<Binding, Subscription | undefined>()

export function stateOf({ attributes }: Pick<Subscription, 'attributes'>): 'pending' | 'confirmed' | 'ended' {
  return attributes.State === 'pending' || attributes.State === 'ended' ? attributes.State : 'confirmed'
}

export function protocolOf({ label }: Subscription): string {
  return /^https?(?=:)/.exec(label['sns-endpoint'])?.[0] ?? 'sqs'
}

export const isHttp = (subscription: Subscription): boolean => protocolOf(subscription) !== 'sqs'

export async function subscriptionsOf(topic: Topic): Promise<Subscription[]> {
  return (await allSubscriptionsOf(topic)).filter((each) => stateOf(each) !== 'ended')
}

/** Includes the ended HTTP subscriptions, which their endpoints can still restore. */
export async function allSubscriptionsOf({ exchanges, exchange }: Topic): Promise<Subscription[]> {
  const byQueue = new Map<string, Subscription>()
  for (const binding of await exchanges.bindingsFrom(exchange)) {
    if (!parsed.has(binding)) parsed.set(binding, subscriptionIn(binding))
    const [known, found] = [byQueue.get(binding.name), parsed.get(binding)]
    if (found !== undefined) byQueue.set(binding.name, known === undefined ? found : merged(known, found))
  }
  return [...byQueue.values()]
}

export function idOf({ namespace, name }: Topic, queue: string): string {
  return uuidOf(JSON.stringify([namespace, name, queue]))
}

function uuidOf(text: string): string {
  return hash('sha256', text).replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5')
}

function subscriptionIn(binding: Binding): Subscription | undefined {
  const label = jsonOf(binding.label, storedLabel) ?? jsonOf(binding.label, unconfirmedLabel)
  if (label === undefined || binding.to !== 'queue') return undefined
  return { id: binding.route, queue: binding.name, attributes: valuesOf(label), label, bindings: [binding] }
}

function valuesOf({ attributes }: Label): Texts {
  return withoutEmpty(Object.fromEntries(Object.entries(attributes).map(([name, { value }]) => [name, value])))
}

function merged(first: Subscription, second: Subscription): Subscription {
  const settings = [first, second].flatMap(({ label }) => Object.entries(label.attributes))
  // Equal times are decided by the value, so that all peers agree.
  settings.sort(([, a], [, b]) => a.changedMs - b.changedMs || (a.value < b.value ? -1 : 1))
  const label = { ...first.label, attributes: Object.fromEntries(settings) }
  return { ...first, attributes: valuesOf(label), label, bindings: [...first.bindings, ...second.bindings] }
}

/** Throws unless the topic has room for a subscription with these attributes, beside the others. */
export function checkRoom(others: readonly Subscription[], { FilterPolicy }: Texts): void {
  const { snsSubscriptionsMax, snsFilterPoliciesMax } = limits
  if (others.length >= snsSubscriptionsMax)
    throw new SnsError('SubscriptionLimitExceeded', `A topic takes at most ${snsSubscriptionsMax} subscriptions.`)
  if (FilterPolicy && others.filter(({ attributes }) => attributes.FilterPolicy).length >= snsFilterPoliciesMax)
    throw new SnsError('FilterPolicyLimitExceeded', `A topic takes at most ${snsFilterPoliciesMax} filter policies.`)
}

/** Throws if a topic with these attributes takes messages that are too large for its subscriptions. */
export function checkLarge(attributes: Texts, protocols: readonly string[]): void {
  const { snsMessageBytesMax, snsLargeSubscriptionsMax: most } = limits
  if (messageBytesMaxOf(attributes) <= snsMessageBytesMax) return
  if (protocols.length > most || protocols.some((protocol) => protocol !== 'sqs'))
    throw invalid(`MaximumMessageSize Reason: Above 256 KiB, a topic takes only ${most} subscriptions, and only of SQS`)
}

export function addSubscription(
  topic: Topic,
  {
    queue,
    endpoint,
    user,
    attributes,
    isEarly,
    base,
  }: Pick<Subscription, 'queue' | 'attributes'> & Pick<Label, 'user' | 'isEarly' | 'base'> & { endpoint: string },
): Promise<void> {
  const label = { 'sns-endpoint': endpoint, user, isEarly, base, attributes: settingsOf(withoutEmpty(attributes), 0) }
  return bind(topic, { id: idOf(topic, queue), queue }, label)
}

export async function changeSubscription(
  topic: Topic,
  known: Subscription,
  changes: Texts,
  now: number,
): Promise<void> {
  const { attributes } = known.label
  const changedMs = Math.max(Math.floor(now), ...Object.values(attributes).map((setting) => setting.changedMs + 1))
  await bind(topic, known, { ...known.label, attributes: { ...attributes, ...settingsOf(changes, changedMs) } })
  await removeSubscription(topic, known)
}

export async function removeSubscription({ exchanges, exchange }: Topic, known: Subscription): Promise<void> {
  for (const { route, match, label } of known.bindings)
    await exchanges.linkQueue('unbind', known.queue, exchange, { route, label, ...(match && { match }) })
}

function settingsOf(attributes: Texts, changedMs: number): Label['attributes'] {
  return Object.fromEntries(Object.entries(attributes).map(([name, value]) => [name, { value, changedMs }]))
}

/** A binding that asks for any of no headers matches no message in the core. `lasting` must come first. */
function bind(topic: Topic, { id, queue }: Pick<Subscription, 'id' | 'queue'>, label: Label): Promise<void> {
  const { State } = valuesOf(label)
  const { 'sns-endpoint': endpoint, ...rest } = label
  // An HTTP subscription ends with its queue.
  const ofHttp = State === 'confirmed' ? label : { 'sns-unconfirmed': endpoint, ...rest }
  return topic.exchanges.linkQueue('bind', queue, topic.exchange, {
    route: id,
    match: 'any',
    label: JSON.stringify(State === undefined ? { lasting: true, ...label } : ofHttp),
  })
}
