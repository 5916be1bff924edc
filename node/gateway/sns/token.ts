/**
 * The token of an HTTP subscription stands in for a login, because the endpoint has none. It names the topic, and
 * proves knowledge of the push's secret, which the subscriber never learns.
 */
import { hash, timingSafeEqual } from 'node:crypto'
import { z } from 'zod'
import { jsonOf } from '../../base/wire/json.ts'
import { anybody } from '../../broker/permissions.ts'
import type { Call } from './call.ts'
import { invalid } from './error.ts'
import { allSubscriptionsOf, type Subscription, stateOf } from './subscription.ts'
import { Topic } from './topic.ts'
import { neededText } from './wire.ts'

const proofChars = 64
const place = z.tuple([z.string().min(1), z.string()])

/** Each token has one purpose, so that a late confirmation cannot undo `Unsubscribe`. */
type Purpose = 'confirm' | 'restore' | 'unsubscribe'
const confirmedBy = { pending: ['confirm'], confirmed: ['confirm', 'restore'], ended: ['restore'] } as const

export function tokenOf({ namespace, name }: Topic, secret: string, purpose: Purpose): string {
  return hash('sha256', `${purpose} ${secret}`) + Buffer.from(JSON.stringify([namespace, name])).toString('hex')
}

/** Finds the subscription of the request's `Token`. The topic has all permissions. Throws `InvalidParameter`. */
export async function subscriptionByToken(
  call: Call,
  action: 'confirm' | 'unsubscribe',
): Promise<{ topic: Topic; subscription: Subscription }> {
  const { pushes, view } = call.broker
  const token = neededText(call.input, 'Token')
  const names = /^[\da-f]+$/.test(token) ? jsonOf(Buffer.from(token.slice(proofChars), 'hex'), place) : undefined
  if (names === undefined) throw invalid('Token')
  // The endpoint may answer through another peer than the subscriber has used.
  await view.lookUp()
  const topic = new Topic({ ...call, user: anybody }, ...names)
  const proofIn = (text: string) => Buffer.from(text.slice(0, proofChars))
  const subscription = ((await topic.find()) === undefined ? [] : await allSubscriptionsOf(topic)).find((each) => {
    const { sns, secret = '' } = pushes.settingsOf(each.queue) ?? {}
    const isFor = (purpose: Purpose) => timingSafeEqual(proofIn(token), proofIn(tokenOf(topic, secret, purpose)))
    return sns !== undefined && (action === 'confirm' ? confirmedBy[stateOf(each)].some(isFor) : isFor(action))
  })
  if (subscription === undefined) throw invalid('Token')
  return { topic, subscription }
}
