/** Validates combinations of queue attributes, and normalises attributes before storing them, as SQS does. */

import { jsonOf } from '../../base/wire/json.ts'
import { type Attributes, isNumber, usualOf } from './attributes.ts'
import { SqsError } from './error.ts'
import { isObject } from './input.ts'

const usualReuseSeconds = '300'

/**
 * Applies `changes` to a queue's stored attributes, which exclude the defaults. An empty string removes an attribute.
 */
export function withChanges(stored: Attributes, changes: Attributes): Attributes {
  const all = { ...stored, ...changes }
  // Enabling one kind of encryption disables the other kind.
  if (changes.SqsManagedSseEnabled === 'true' && !changes.KmsMasterKeyId) all.KmsMasterKeyId = ''
  if (all.KmsMasterKeyId) {
    all.SqsManagedSseEnabled = 'false'
    all.KmsDataKeyReusePeriodSeconds ??= usualReuseSeconds
  } else all.KmsDataKeyReusePeriodSeconds = ''
  const kept = Object.entries(all).filter(([, value]) => value !== '')
  return Object.fromEntries(kept.map(([name, value]) => [name, storedFormOf(name, value)]))
}

/** Throws if attributes that are individually valid contradict each other. */
export function checkTogether(stored: Attributes, changes: Attributes): void {
  if (changes.KmsMasterKeyId && changes.SqsManagedSseEnabled === 'true')
    throw new SqsError(
      'InvalidAttributeName',
      'You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.',
    )
  const { FifoThroughputLimit, DeduplicationScope } = { ...stored, ...changes }
  const isChanged = changes.FifoThroughputLimit !== undefined || changes.DeduplicationScope !== undefined
  if (isChanged && FifoThroughputLimit === 'perMessageGroupId' && DeduplicationScope !== 'messageGroup')
    throw new SqsError(
      'InvalidAttributeValue',
      'Invalid value for the parameter FifoThroughputLimit. Reason: perMessageGroupId needs the DeduplicationScope messageGroup.',
    )
}

/** Returns the name of the first attribute in `asked` for which the queue has a different value. */
export function firstDifference(queue: string, stored: Attributes, asked: Attributes): string | undefined {
  const [has, wanted] = [stored, withChanges(stored, asked)].map((each) => ({ ...usualOf(queue), ...each }))
  return Object.keys(asked).find((name) => comparable(has?.[name]) !== comparable(wanted?.[name]))
}

function storedFormOf(name: string, value: string): string {
  if (isNumber(name)) return String(Number(value))
  const policy = name.endsWith('Policy') ? jsonOf(value) : undefined
  if (!isObject(policy)) return value
  if (name !== 'RedrivePolicy') return JSON.stringify(policy)
  const { deadLetterTargetArn, maxReceiveCount } = policy
  return JSON.stringify({ deadLetterTargetArn, maxReceiveCount: Number(maxReceiveCount) })
}

/** Returns a canonical form of a value, so that policies compare equal regardless of the order of their fields. */
function comparable(value = ''): string {
  const sorted = (_: string, each: unknown) =>
    isObject(each) ? Object.fromEntries(Object.entries(each).sort(([a], [b]) => (a < b ? -1 : 1))) : each
  return JSON.stringify(jsonOf(value) ?? value, sorted)
}
