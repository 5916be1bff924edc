/** One published message, and the form in which each subscription's queue gets it. */
import { hash } from 'node:crypto'
import type { Work } from '../../base/wire/work.ts'
import { checkCharacters } from '../sqs/message-attributes.ts'
import { isFifoName } from '../sqs/name.ts'
import type { Outgoing } from '../sqs/send.ts'
import type { PublishedIds } from './call.ts'
import { attributeFields, bodyFields, type Fields } from './fields.ts'
import { type Filter, filterOf } from './filter.ts'
import type { Message } from './message.ts'
import type { Subscription } from './subscription.ts'
import type { Texts } from './wire.ts'

export interface Origin {
  readonly topicArn: string
  readonly attributes: Texts
  /** The base URL at which the publisher reached this peer. */
  readonly endpoint: string
  readonly timestamp: string
}

export interface Published extends Message {
  readonly ids: PublishedIds
  /** Equal for the messages that a FIFO topic counts as duplicates of each other. */
  readonly dedupKey: string | undefined
}

const filters = new WeakMap<Subscription, Filter>()
/** Parsers of envelopes require a signature, but only Amazon can make a valid one. */
const noSignature = Buffer.from('unsigned').toString('base64')

export class Notification {
  readonly #message: Published
  readonly #origin: Origin
  readonly #chosen = new Set<string>()
  readonly #fields = new Map<boolean, Fields | undefined>()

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
    const { body, attributes } = this.#message
    if (!this.#fields.has(isForBody))
      this.#fields.set(isForBody, isForBody ? bodyFields(body) : attributeFields(attributes))
    const fields = this.#fields.get(isForBody)
    return fields !== undefined && filter(fields, work)
  }

  outgoingFor({ id, queue, attributes: { RawMessageDelivery } }: Subscription): Outgoing {
    const { body, attributes, groupId, dedupId, dedupKey } = this.#message
    const isRaw = RawMessageDelivery === 'true'
    if (isRaw) checkCharacters(body)
    const content = isRaw ? { body, attributes } : { body: this.#envelopeFor(id), attributes: {} }
    const common = { ...content, system: {}, delaySeconds: undefined, groupId: undefined, dedupId: undefined }
    if (dedupKey === undefined) return { ...common, groupId }
    if (!isFifoName(queue)) return { ...common, topicDedupId: hash('sha256', dedupKey) }
    const isByGroup = this.#origin.attributes.FifoThroughputScope === 'MessageGroup'
    return { ...common, groupId, dedupId, dedupScope: isByGroup ? undefined : 'queue' }
  }

  #envelopeFor(subscription: string): string {
    const { ids, subject, body, attributes } = this.#message
    const { topicArn, endpoint, timestamp } = this.#origin
    const typed = Object.entries(attributes).map(([name, { DataType, StringValue, BinaryValue }]) => [
      name,
      { Type: DataType, Value: StringValue ?? BinaryValue },
    ])
    const envelope = JSON.stringify({
      Type: 'Notification',
      ...ids,
      TopicArn: topicArn,
      Subject: subject,
      Message: body,
      Timestamp: timestamp,
      ...(ids.SequenceNumber === undefined && {
        SignatureVersion: this.#origin.attributes.SignatureVersion ?? '1',
        Signature: noSignature,
        SigningCertURL: `${endpoint}/SimpleNotificationService-unsigned.pem`,
      }),
      UnsubscribeURL: `${endpoint}/?Action=Unsubscribe&SubscriptionArn=${topicArn}:${subscription}`,
      ...(typed.length > 0 && { MessageAttributes: Object.fromEntries(typed) }),
    })
    // SQS allows neither of these characters, and `JSON.stringify` does not escape them.
    return envelope.replaceAll('\ufffe', '\\ufffe').replaceAll('\uffff', '\\uffff')
  }
}
