/**
 * The requests and the retries of an HTTP subscription of SNS. The gateway has put the signed body in the queue. This
 * part is in the core, because a peer that delivers need not serve SNS.
 */
import { snsHeader } from '../../base/message/headers.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { SnsSettings } from './settings.ts'
import type { Attempt } from './standard.ts'

const described = /^(Notification|Raw|SubscriptionConfirmation|UnsubscribeConfirmation) ([\w-]{1,64})$/

/** A stored message may lack the header. */
function kindOf({ headers, value, feed, index }: Attempt, { isRaw }: SnsSettings): [type: string, id: string] {
  const text = headers[snsHeader] ?? (isRaw ? '' : `Notification ${Object(jsonOf(value)).MessageId}`)
  const [, type = 'Raw', id = `${feed}-${index}`] = described.exec(text) ?? []
  return [type, id]
}

export function isConfirmation({ headers }: Attempt): boolean {
  return headers[snsHeader]?.includes('Confirmation ') === true
}

export function snsHeadersOf(message: Attempt, sns: SnsSettings): Record<string, string> {
  const [type, id] = kindOf(message, sns)
  return {
    'content-type': isConfirmation(message) ? 'text/plain; charset=UTF-8' : sns.contentType,
    'accept-encoding': 'gzip,deflate',
    'user-agent': 'Amazon Simple Notification Service Agent',
    'x-amz-sns-message-type': type === 'Raw' ? 'Notification' : type,
    'x-amz-sns-message-id': id,
    'x-amz-sns-topic-arn': sns.topicArn,
    ...(type !== 'SubscriptionConfirmation' && { 'x-amz-sns-subscription-arn': sns.subscriptionArn }),
    ...(type === 'Raw' && { 'x-amz-sns-rawdelivery': 'true' }),
  }
}

/** Returns undefined if the message gets no further attempt. As at Amazon, only 429 and 5xx are worth a retry. */
export function snsDelayMsOf({ delaysMs }: SnsSettings, attempt: number, status = 500): number | undefined {
  return status === 429 || status >= 500 ? delaysMs[attempt - 1] : undefined
}
