/**
 * The life of an HTTP subscription. It is `pending` until its endpoint confirms it, and `ended` after `Unsubscribe`. In
 * both states, its queue only delivers the confirmation and then expires, which also removes the subscription.
 */

import { limits } from '../../base/limits.ts'
import { expecting } from '../../base/tasks.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { anybody } from '../../broker/permissions.ts'
import { isNoQueue } from '../sqs/error.ts'
import { isFifoName } from '../sqs/name.ts'
import { may } from '../sqs/rights.ts'
import { agrees, checkedForSubscription, subscriptionDefaults } from './attributes.ts'
import { baseToStore } from './base-url.ts'
import type { Call } from './call.ts'
import { checkDeliveryPolicy, checkUnmet, effectivePolicyOf } from './delivery-policy.ts'
import { inAttributes, invalid, SnsError } from './error.ts'
import { applyToQueue, deadLetterQueueOf, httpQueueOf, sendConfirmation } from './http-queue.ts'
import {
  addSubscription,
  allSubscriptionsOf,
  changeSubscription,
  checkRoom,
  idOf,
  isHttp,
  removeSubscription,
  type Subscription,
  stateOf,
  subscriptionsOf,
} from './subscription.ts'
import { subscriptionByToken } from './token.ts'
import { Topic } from './topic.ts'
import { attributesIn, neededText, type Texts, textIn } from './wire.ts'

/** A binding needs the permission `write` on its queue, which the subscriber lacks. */
const unguarded = (call: Call, { namespace, name }: Topic) => new Topic({ ...call, user: anybody }, namespace, name)

export async function subscribeHttp(call: Call, topic: Topic, protocol: string): Promise<object> {
  const { input, user, broker } = call
  const url = endpointIn(call, topic, protocol)
  const queue = httpQueueOf(topic, url)
  const given = attributesIn(input)
  const asked = inAttributes(() => checkedForSubscription(given, { known: {}, queue, isHttp: true }, broker.unmet))
  await checkPolicies(call, topic, asked)
  const known = (await allSubscriptionsOf(topic)).find((each) => each.queue === queue)
  const isNew = known === undefined || stateOf(known) === 'ended'
  if (!isNew && !agrees(asked, { ...subscriptionDefaults, ...known.attributes }))
    throw invalid('Attributes Reason: Subscription already exists with different attributes')
  if (isNew) await checkNew(call, topic, url, asked)
  const subscription = isNew ? { id: idOf(topic, queue), queue, attributes: { ...asked, State: 'pending' } } : known
  const base = isNew ? baseToStore(call.place) : known.label.base
  await applyToQueue(call, topic, subscription, url)
  if (isNew) {
    if (known !== undefined) await removeSubscription(unguarded(call, topic), known)
    const endpoint = url.replace(/^(\w+:\/\/[^/:@]*:)[^/]*@/, '$1****@')
    await addSubscription(unguarded(call, topic), { ...subscription, endpoint, user: user.name, base })
  }
  const isPending = stateOf(subscription) === 'pending'
  if (isPending) await sendConfirmation(call, topic, subscription, base)
  const hidesArn = isPending && textIn(input, 'ReturnSubscriptionArn')?.toLowerCase() !== 'true'
  return { SubscriptionArn: hidesArn ? 'pending confirmation' : `${topic.arn}:${subscription.id}` }
}

function endpointIn({ input }: Call, topic: Topic, protocol: string): string {
  const url = textIn(input, 'Endpoint') ?? ''
  if (topic.isFifo) throw invalid(`Invalid protocol type: ${protocol}`)
  if (!url.startsWith(`${protocol}://`)) throw invalid('Endpoint must match the specified protocol')
  if (url.length > limits.pushUrlCharsMax || /[\s\p{C}]/u.test(url) || !URL.canParse(url)) throw invalid('Endpoint')
  return url
}

async function checkNew({ broker }: Call, topic: Topic, url: string, attributes: Texts): Promise<void> {
  checkRoom(await subscriptionsOf(topic), attributes)
  broker.pushes.requireRoom()
  if (await broker.pushes.isAllowed(url)) return
  throw invalid(`Endpoint Reason: No running peer may call ${new URL(url).host}. Start a peer with --allow-push.`)
}

async function checkPolicies({ user, queues, broker }: Call, topic: Topic, changes: Texts): Promise<void> {
  checkDeliveryPolicy(changes.DeliveryPolicy, 'subscription')
  checkUnmet(effectivePolicyOf((await topic.get()).attributes.DeliveryPolicy, changes.DeliveryPolicy), broker.unmet)
  const dead = deadLetterQueueOf(topic, changes.RedrivePolicy)
  if (dead === undefined) return
  if (!may(user, 'write', dead) || namespaceOf(dead) !== topic.namespace)
    throw new SnsError('AuthorizationError', `User: ${user.name} needs the permission write on queue ${nameOf(dead)}.`)
  if (isFifoName(dead) || (await queues.get(dead).catch(expecting(isNoQueue))) === undefined)
    throw invalid('RedrivePolicy: deadLetterTargetArn must be an existing standard queue')
}

/** Resolves with the changed subscription. */
export async function changeHttp(call: Call, topic: Topic, known: Subscription, changes: Texts): Promise<Subscription> {
  if (changes.DeliveryPolicy || changes.RedrivePolicy) await checkPolicies(call, topic, changes)
  const changed = { ...known, attributes: { ...known.attributes, ...changes } }
  // The push comes first. After a crash between the two steps, the caller's retry still finds something to change.
  await applyToQueue(call, topic, changed)
  await changeSubscription(unguarded(call, topic), known, changes, call.broker.clock.now())
  return changed
}

export async function confirmSubscription(call: Call): Promise<object> {
  const [scheme, , service, region, , name] = neededText(call.input, 'TopicArn').split(':')
  if (scheme !== 'arn' || service !== 'sns' || name === undefined) throw invalid('Topic')
  const { topic, subscription } = await subscriptionByToken(call, 'confirm')
  const { topicArn = '', subscriptionArn } = call.broker.pushes.settingsOf(subscription.queue)?.sns ?? {}
  if (region !== topicArn.split(':')[3]) throw invalid('Topic')
  const needsLogin = textIn(call.input, 'AuthenticateOnUnsubscribe')?.toLowerCase() === 'true'
  const changes = { State: 'confirmed', ...(needsLogin && { ConfirmationWasAuthenticated: 'true' }) }
  if (stateOf(subscription) === 'ended') checkRoom(await subscriptionsOf(topic), subscription.attributes)
  if (!agrees(changes, subscription.attributes)) await changeHttp(call, topic, subscription, changes)
  return { SubscriptionArn: subscriptionArn }
}

/** Serves the `UnsubscribeURL` of a cluster with users. */
export async function unsubscribeByToken(call: Call): Promise<object> {
  const { topic, subscription } = await subscriptionByToken(call, 'unsubscribe')
  if (subscription.attributes.ConfirmationWasAuthenticated === 'true')
    throw new SnsError('AuthorizationError', 'Only a signed request can end this subscription.')
  await unsubscribeHttp(call, topic, subscription)
  return {}
}

export async function unsubscribeHttp(call: Call, topic: Topic, known: Subscription): Promise<void> {
  if (stateOf(known) === 'pending') await deleteQueueOf(call, known)
  if (stateOf(known) !== 'confirmed') return
  await sendConfirmation(call, topic, await changeHttp(call, topic, known, { State: 'ended' }), known.label.base)
}

export async function httpSubscriptionsOf(topic: Topic): Promise<Subscription[]> {
  return (await allSubscriptionsOf(topic)).filter(isHttp)
}

/** Deleting the queue also removes its push and its binding. */
export async function deleteQueueOf({ queues }: Call, { queue }: Subscription): Promise<void> {
  const found = await queues.get(queue).catch(expecting(isNoQueue))
  if (found !== undefined) await queues.delete(found)
}
