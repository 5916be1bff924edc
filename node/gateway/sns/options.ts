/** The attributes that a client of SNS can set. As at Amazon, unknown attributes are refused. */
import { z } from 'zod'
import { jsonOf } from '../../base/wire/json.ts'
import { harmless, honoured, type Option, OptionTable, refused, unmet } from '../kit/option-table.ts'
import { onlyAllows, policyCharsMax, policyNote } from '../sqs/statements.ts'

const heading = { system: 'SNS', version: '2010-03-31' }
const flag = z.enum(['true', 'false'])
const short = z.string().max(2_048)
const isEmpty = (value: unknown): boolean => value === ''
const isOff = (value: unknown): boolean => value === '' || value === '{}'
const jsonUpTo = (chars: number) =>
  z
    .string()
    .max(chars)
    .refine((text) => text === '' || jsonOf(text, z.looseObject({})) !== undefined)

function feedbackOf(kinds: readonly string[], option: Option): Record<string, Option> {
  const names = ['SuccessFeedbackRoleArn', 'SuccessFeedbackSampleRate', 'FailureFeedbackRoleArn']
  return Object.fromEntries(kinds.flatMap((kind) => names.map((name) => [`${kind}${name}`, option])))
}

export const topicAttributes = new OptionTable(
  { ...heading, title: 'Topic attributes' },
  {
    FifoTopic: honoured(flag),
    ContentBasedDeduplication: honoured(flag),
    FifoThroughputScope: honoured(z.enum(['Topic', 'MessageGroup']), 'It sets the scope of deduplication ids.'),
    DisplayName: harmless('It only appears in email and SMS.', z.string().max(100)),
    DeliveryPolicy: honoured(jsonUpTo(2_048)),
    MaximumMessageSize: honoured(z.string().refine((text) => /^\d+$/.test(text) && +text >= 1_024 && +text <= 2 ** 20)),
    TracingConfig: harmless('The trace header is always passed on.', z.enum(['PassThrough', 'Active'])),
    ...feedbackOf(
      ['SQS', 'HTTP', 'Lambda', 'Firehose', 'Application'],
      harmless('It only tunes logging to CloudWatch.', short),
    ),
    ArchivePolicy: refused('Topics keep no messages.', isOff),
    DataProtectionPolicy: refused('Grapevine does not inspect messages for sensitive data.', isOff),
    Policy: { ...unmet(policyNote, onlyAllows), shape: jsonUpTo(policyCharsMax) },
    KmsMasterKeyId: {
      ...unmet('Grapevine does not encrypt stored messages: encrypt the disk instead.', isEmpty),
      shape: short,
    },
    SignatureVersion: honoured(z.enum(['1', '2']), 'Envelopes for SQS queues are signed only if it is set.'),
  },
)

export const subscriptionAttributes = new OptionTable(
  { ...heading, title: 'Attributes of SQS subscriptions' },
  {
    RawMessageDelivery: honoured(flag),
    FilterPolicy: honoured(z.string()),
    FilterPolicyScope: honoured(z.enum(['MessageAttributes', 'MessageBody'])),
    DeliveryPolicy: harmless('It only tunes deliveries over HTTP.', jsonUpTo(2_048)),
    ReplayPolicy: refused('Topics keep no messages.', isOff),
    SubscriptionRoleArn: refused('It is only for Firehose.', isEmpty),
    RedrivePolicy: harmless('If a queue does not take a message, the publisher gets an error instead.', short),
  },
)

export const httpSubscriptionAttributes = new OptionTable(
  { ...heading, title: 'Attributes of HTTP subscriptions' },
  {
    ...subscriptionAttributes.rows,
    DeliveryPolicy: honoured(jsonUpTo(2_048)),
    RedrivePolicy: honoured(short, "The queue must exist, in the topic's account."),
  },
)

export const deliveryPolicyFields = new OptionTable(
  { ...heading, title: "Fields of a delivery policy, and a topic's defaults for them" },
  {
    healthyRetryPolicy: honoured(z.unknown(), '`geometric` and `exponential` are the same curve.'),
    requestPolicy: honoured(z.unknown()),
    throttlePolicy: unmet(
      'Each peer limits its open requests to an endpoint, but not their rate.',
      (value) => !Object(value).maxReceivesPerSecond,
    ),
    sicklyRetryPolicy: harmless('Amazon has deprecated it.'),
    guaranteed: harmless('Amazon has deprecated it.'),
  },
)
