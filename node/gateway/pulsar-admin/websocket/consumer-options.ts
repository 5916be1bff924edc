/** Reads the query parameters of a consumer or a reader. */
import type { Command } from '../../pulsar/frames.ts'
import { parseTopicName } from '../../pulsar/names.ts'
import { type Line, parametersIn } from './endpoint.ts'
import { decodeId, type WebId } from './ids.ts'

export interface ConsumerOptions {
  readonly request: Omit<Command<'subscribe'>, 'topic'>
  readonly isReader: boolean
  readonly isShared: boolean
  readonly isPulling: boolean
  /** The most unacknowledged messages, unless the client pulls. */
  readonly window: number
  /** 0 means no timeout. */
  readonly ackTimeoutMs: number
  readonly nackDelayMs: number
  readonly deadLetters?: { readonly topic: string; readonly redeliveriesMax: number } | undefined
  readonly onEncrypted: 'FAIL' | 'DISCARD' | 'CONSUME'
  /** A reader starts after this message. */
  readonly after?: WebId | undefined
}

/** In the order of their numbers in the protocol. */
const types = ['Exclusive', 'Shared', 'Failover', 'Key_Shared'] as const
/** As in Pulsar, a larger `receiverQueueSize` is reduced to this. */
const windowMax = 1_000

const defaults = {
  subscriptionType: 'Exclusive',
  subscriptionMode: 'Durable',
  subscriptionInitialPosition: 'Latest',
  receiverQueueSize: windowMax,
  pullMode: false,
  ackTimeoutMillis: 0,
  negativeAckRedeliveryDelay: 60_000,
  maxRedeliverCount: 0,
  messageId: 'latest',
  cryptoFailureAction: 'CONSUME',
} as const

/** A reader has no `subscription`. */
export function consumerOptionsOf(line: Line, subscription: string | undefined): ConsumerOptions {
  const given = { ...defaults, ...parametersIn(line) }
  const id = line.session.broker.randomId().slice(0, 10)
  const isReader = subscription === undefined
  const type = isReader ? 'Exclusive' : given.subscriptionType
  const isShared = type === 'Shared' || type === 'Key_Shared'
  const after = isReader && !['earliest', 'latest'].includes(given.messageId) ? decodeId(given.messageId) : undefined
  const isEarliest = isReader ? given.messageId === 'earliest' : given.subscriptionInitialPosition === 'Earliest'
  const { maxRedeliverCount: redeliveriesMax, deadLetterTopic = `${line.topic}-${subscription}-DLQ` } = given
  return {
    request: {
      ...{ consumerId: 0, requestId: 0, type: types.indexOf(type), priority: given.priorityLevel },
      subscription: subscription ?? `reader-${id}`,
      name: (isReader ? given.readerName : given.consumerName) ?? id,
      isDurable: !isReader && given.subscriptionMode === 'Durable',
      initialPosition: Number(isEarliest),
      start: after && { ledgerId: after.ledgerId, entryId: after.entryId },
    },
    ...{ isReader, isShared, after },
    isPulling: given.pullMode && !isReader,
    window: Math.max(1, Math.min(given.receiverQueueSize, windowMax)),
    ackTimeoutMs: isReader ? 0 : given.ackTimeoutMillis,
    onEncrypted: given.cryptoFailureAction,
    nackDelayMs: given.negativeAckRedeliveryDelay,
    deadLetters:
      isShared && redeliveriesMax > 0 ? { topic: parseTopicName(deadLetterTopic).full, redeliveriesMax } : undefined,
  }
}
