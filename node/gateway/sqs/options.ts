/** The queue attributes that a client of SQS can set. As at Amazon, unknown attributes are refused. */
import { z } from 'zod'
import { harmless, honoured, OptionTable, unmet } from '../kit/option-table.ts'
import { onlyAllows, policyNote } from './statements.ts'

const range = (min: number, max: number) =>
  z
    .string()
    .refine((text) => /^\d{1,9}$/.test(text) && Number(text) >= min && Number(text) <= max)
    .describe(`It takes whole numbers from ${min} to ${max}.`)
const choice = (...values: string[]) => z.enum(values).describe(`It takes ${values.join(' or ')}.`)
const flag = choice('true', 'false')
const noEncryption = 'Grapevine does not encrypt stored messages: encrypt the disk instead.'

export const queueAttributes = new OptionTable(
  { system: 'SQS', version: '2012-11-05', title: 'Queue attributes' },
  {
    DelaySeconds: honoured(
      range(0, 900),
      'A change is unmet if it would apply to the waiting messages of a FIFO queue.',
    ),
    MaximumMessageSize: honoured(range(1_024, 1_048_576)),
    MessageRetentionPeriod: honoured(range(60, 1_209_600)),
    ReceiveMessageWaitTimeSeconds: honoured(range(0, 20)),
    VisibilityTimeout: honoured(range(0, 43_200)),
    RedrivePolicy: honoured(z.string()),
    RedriveAllowPolicy: honoured(z.string()),
    FifoQueue: honoured(choice('true')),
    ContentBasedDeduplication: honoured(flag),
    DeduplicationScope: honoured(choice('queue', 'messageGroup'), 'A change applies at once.'),
    FifoThroughputLimit: harmless('Grapevine does not throttle FIFO queues.', choice('perQueue', 'perMessageGroupId')),
    KmsDataKeyReusePeriodSeconds: harmless('It only tunes `KmsMasterKeyId`.', range(60, 86_400)),
    Policy: unmet(policyNote, onlyAllows),
    KmsMasterKeyId: unmet(noEncryption, (value) => value === ''),
    SqsManagedSseEnabled: { ...unmet(noEncryption, (value) => value === 'false'), shape: flag },
  },
)
