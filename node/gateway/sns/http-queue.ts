/**
 * An HTTP subscription is a queue with a push. This file makes the queue and its push follow the subscription's
 * attributes, and puts messages in the queue. The subscriber needs no permission on that queue.
 */

import { randomUUID } from 'node:crypto'
import { limits } from '../../base/limits.ts'
import { snsHeader } from '../../base/message/headers.ts'
import { packContent } from '../../base/message/overflow.ts'
import type { Headers, TopicName } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { httpQueuePrefix, nameInArn, storedIn } from '../sqs/name.ts'
import type { SqsQueue } from '../sqs/queues.ts'
import { baseOf } from './base-url.ts'
import type { Call } from './call.ts'
import { delaysMsOf, effectivePolicyOf } from './delivery-policy.ts'
import { idOf, type Subscription, stateOf } from './subscription.ts'
import { tokenOf } from './token.ts'
import type { Topic } from './topic.ts'

type Described = Pick<Subscription, 'id' | 'queue' | 'attributes'>

export function httpQueueOf(topic: Topic, url: string): TopicName {
  return storedIn(topic.namespace, `${httpQueuePrefix}${idOf(topic, url)}`) as TopicName
}

export function deadLetterQueueOf({ namespace }: Topic, redrivePolicy: string | undefined): TopicName | undefined {
  const name = nameInArn(Object(jsonOf(redrivePolicy)).deadLetterTargetArn)
  return name === undefined ? undefined : (storedIn(namespace, name) as TopicName)
}

/** Pass `url` to create the queue, or to hand it to the calling user. */
export async function applyToQueue(call: Call, topic: Topic, subscription: Described, url?: string): Promise<void> {
  const { catalog, pushes, clock } = call.broker
  const { id, queue, attributes } = subscription
  const policy = effectivePolicyOf((await topic.get()).attributes.DeliveryPolicy, attributes.DeliveryPolicy)
  const known = pushes.settingsOf(queue)
  const owner = call.user.name === '' ? undefined : { user: call.user.name, reads: topic.exchange }
  const push = url === undefined ? known : { ...known, url, owner }
  if (push === undefined) return
  const isConfirmed = stateOf(subscription) === 'confirmed'
  const rules = {
    // The push counts the attempts itself, because a confirmation must not become a dead letter.
    maxReceives: 0,
    deadLetterQueue: deadLetterQueueOf(topic, attributes.RedrivePolicy),
    unusedMs: isConfirmed ? undefined : limits.snsPendingMs,
  }
  const release = catalog.has(queue) ? undefined : call.broker.reserveQueue(queue)
  // Only a peer that has the queue open applies new rules to its group.
  if (release === undefined) await call.queues.get(queue)
  await catalog.changeRules(queue, (own) => ({ ...own, ...rules })).finally(release)
  const topicArn = known?.sns?.topicArn ?? topic.arn
  const sns = {
    topicArn,
    subscriptionArn: `${topicArn}:${id}`,
    contentType: policy.requestPolicy.headerContentType,
    isRaw: attributes.RawMessageDelivery === 'true',
    delaysMs: delaysMsOf(policy.healthyRetryPolicy),
    until: isConfirmed ? undefined : clock.now() + limits.snsConfirmationMs,
  }
  await pushes.set(queue, { ...push, sns })
}

export interface HttpMessage {
  type: 'Notification' | 'Raw' | 'SubscriptionConfirmation' | 'UnsubscribeConfirmation'
  id: string
  body: string
  headers?: Headers
}

/** The message has no time to live, but its dead letter has that of the dead-letter queue. */
export async function sendToPush({ queues }: Call, queue: SqsQueue, message: HttpMessage): Promise<void> {
  const { type, id, body } = message
  const { value, headers } = packContent({ value: Buffer.from(body), headers: message.headers ?? {} })
  const expiresDead = queues.retentionMs(queue.rules.deadLetterQueue ?? `${queue.name}.dead`)
  await queue.core.send(value, { headers: { ...headers, [snsHeader]: `${type} ${id}` }, expiresDead })
}

export async function sendConfirmation(
  call: Call,
  topic: Topic,
  subscription: Described,
  base: string | undefined,
): Promise<void> {
  const { broker, place, signer, queues } = call
  const endpoint = baseOf(place, base)
  const [sign, queue, { attributes }] = await Promise.all([signer.open(), queues.get(subscription.queue), topic.get()])
  const { sns, secret = '' } = broker.pushes.settingsOf(subscription.queue) ?? {}
  const isPending = stateOf(subscription) === 'pending'
  const [Token, TopicArn] = [tokenOf(topic, secret, isPending ? 'confirm' : 'restore'), sns?.topicArn ?? topic.arn]
  const Message = isPending
    ? `You have chosen to subscribe to the topic ${TopicArn}.\nTo confirm the subscription, visit the SubscribeURL included in this message.`
    : `You have chosen to deactivate subscription ${TopicArn}:${subscription.id}.\nTo cancel this operation and restore the subscription, visit the SubscribeURL included in this message.`
  const fields = {
    Type: isPending ? ('SubscriptionConfirmation' as const) : ('UnsubscribeConfirmation' as const),
    ...{ MessageId: randomUUID(), Token, TopicArn, Message },
    SubscribeURL: `${endpoint}/?Action=ConfirmSubscription&TopicArn=${TopicArn}&Token=${Token}`,
    Timestamp: new Date(broker.clock.now()).toISOString(),
  }
  const signature = sign(fields, { version: attributes.SignatureVersion, endpoint })
  await sendToPush(call, queue, {
    type: fields.Type,
    id: fields.MessageId,
    body: JSON.stringify({ ...fields, ...signature }),
  })
}
