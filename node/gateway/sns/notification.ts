/** One published message, and the form in which each subscription's queue gets it. */

import { hash } from 'node:crypto'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Work } from '../../base/wire/work.ts'
import { checkCharacters, headersOf } from '../sqs/message-attributes.ts'
import type { RequestPlace } from '../sqs/name.ts'
import { isFifoName } from '../sqs/name.ts'
import type { Outgoing } from '../sqs/send.ts'
import { baseOf } from './base-url.ts'
import type { PublishedIds } from './call.ts'
import { attributeFields, bodyFields, type Fields } from './fields.ts'
import { type Filter, filterOf } from './filter.ts'
import type { HttpMessage } from './http-queue.ts'
import type { Message } from './message.ts'
import type { Sign } from './signer.ts'
import { isHttp, protocolOf, type Subscription } from './subscription.ts'
import type { Texts } from './wire.ts'

export interface Origin {
  readonly topicArn: string
  readonly attributes: Texts
  readonly place: RequestPlace
  readonly timestamp: string
}

export interface Published extends Message {
  readonly ids: PublishedIds
  /** Equal for the messages that a FIFO topic counts as duplicates of each other. */
  readonly dedupKey: string | undefined
}

const filters = new WeakMap<Subscription, Filter>()
/** Parsers of envelopes require a signature, even where no reader checks it. */
const noSignature = Buffer.from('unsigned').toString('base64')

export class Notification {
  readonly #message: Published
  readonly #origin: Origin
  readonly #chosen = new Set<string>()
  /** The fields of each body. The key of the attributes is undefined. */
  readonly #fields = new Map<string | undefined, Fields | undefined>()
  /** The signature of each base URL and body, which most subscriptions share. */
  readonly #signatures = new Map<string, Texts>()

  constructor(message: Published, origin: Origin) {
    this.#message = message
    this.#origin = origin
  }

  get bytes(): number {
    return this.#message.bytes
  }

  /** Applies the filter policies. Throws `InvalidParameter` if that takes more than the request's `work`. */
  choose(subscriptions: readonly Subscription[], work: Work): void {
    for (const each of subscriptions) if (this.#matches(each, work)) this.#chosen.add(each.id)
  }

  isFor({ id }: Subscription): boolean {
    return this.#chosen.has(id)
  }

  #matches(subscription: Subscription, work: Work): boolean {
    const { FilterPolicy, FilterPolicyScope } = subscription.attributes
    if (FilterPolicy === undefined) return true
    const isForBody = FilterPolicyScope === 'MessageBody'
    const filter = filters.get(subscription) ?? filterOf(FilterPolicy, isForBody)
    filters.set(subscription, filter)
    const body = isForBody ? this.#bodyFor(subscription) : undefined
    if (!this.#fields.has(body))
      this.#fields.set(body, body === undefined ? attributeFields(this.#message.attributes) : bodyFields(body))
    const fields = this.#fields.get(body)
    return fields !== undefined && filter(fields, work)
  }

  #bodyFor(subscription: Subscription): string {
    return this.#message.bodies[protocolOf(subscription)] ?? ''
  }

  /** A signature takes about as long as the rest of a publish, so a queue gets one only if its topic asks for it. */
  isSignedFor(subscription: Subscription): boolean {
    const { SignatureVersion, FifoTopic } = this.#origin.attributes
    if (subscription.attributes.RawMessageDelivery === 'true' || FifoTopic === 'true') return false
    return SignatureVersion !== undefined || isHttp(subscription)
  }

  httpMessageFor(subscription: Subscription, sign: Sign | undefined, token: string | undefined): HttpMessage {
    const { ids, attributes } = this.#message
    if (subscription.attributes.RawMessageDelivery === 'true')
      return { type: 'Raw', id: ids.MessageId, body: this.#bodyFor(subscription), headers: headersOf(attributes) }
    return { type: 'Notification', id: ids.MessageId, body: this.#envelopeFor(subscription, sign, token) }
  }

  outgoingFor(subscription: Subscription, sign: Sign | undefined): Outgoing {
    const { attributes, groupId, dedupId, dedupKey } = this.#message
    const [{ queue }, body] = [subscription, this.#bodyFor(subscription)]
    const isRaw = subscription.attributes.RawMessageDelivery === 'true'
    if (isRaw) checkCharacters(body)
    const content = isRaw ? { body, attributes } : { body: this.#envelopeFor(subscription, sign), attributes: {} }
    const common = { ...content, system: {}, delaySeconds: undefined, groupId: undefined, dedupId: undefined }
    if (dedupKey === undefined) return { ...common, groupId }
    if (!isFifoName(queue)) return { ...common, topicDedupId: hash('sha256', dedupKey) }
    const isByGroup = this.#origin.attributes.FifoThroughputScope === 'MessageGroup'
    return { ...common, groupId, dedupId, dedupScope: isByGroup ? undefined : 'queue' }
  }

  #envelopeFor(subscription: Subscription, sign: Sign | undefined, token?: string): string {
    const [{ ids, subject, attributes }, body] = [this.#message, this.#bodyFor(subscription)]
    const { topicArn, place, timestamp } = this.#origin
    const endpoint = baseOf(place, subscription.label.base)
    const typed = Object.entries(attributes).map(([name, { DataType, StringValue, BinaryValue }]) => [
      name,
      { Type: DataType, Value: StringValue ?? BinaryValue },
    ])
    const fields = {
      Type: 'Notification',
      ...ids,
      TopicArn: topicArn,
      Subject: subject,
      Message: body,
      Timestamp: timestamp,
    }
    const how = { version: this.#origin.attributes.SignatureVersion, endpoint }
    const signature = sign && getOrAdd(this.#signatures, `${endpoint} ${body}`, () => sign(fields, how))
    const unsigned = {
      SignatureVersion: '1',
      Signature: noSignature,
      SigningCertURL: `${endpoint}/SimpleNotificationService-unsigned.pem`,
    }
    const unsubscribe = `${endpoint}/?Action=Unsubscribe&SubscriptionArn=${topicArn}:${subscription.id}`
    const envelope = JSON.stringify({
      ...fields,
      ...(ids.SequenceNumber === undefined && (signature ?? unsigned)),
      UnsubscribeURL: token === undefined ? unsubscribe : `${unsubscribe}&Token=${token}`,
      ...(typed.length > 0 && { MessageAttributes: Object.fromEntries(typed) }),
    })
    // SQS allows neither of these characters, and `JSON.stringify` does not escape them.
    return envelope.replaceAll('\ufffe', '\\ufffe').replaceAll('\uffff', '\\uffff')
  }
}
