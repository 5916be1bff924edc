/** Reads the delivery policies of a topic and of an HTTP subscription, with Amazon's defaults and ranges. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { Broker } from '../contract.ts'
import { invalid } from './error.ts'
import { deliveryPolicyFields } from './options.ts'

const seconds = z
  .int()
  .min(1)
  .max(limits.snsRetryDelayMsMax / 1_000)
  .default(20)
const count = z.int().min(0).max(limits.snsRetriesMax)
const retries = z
  .object({
    minDelayTarget: seconds,
    maxDelayTarget: seconds,
    numRetries: count.default(3),
    numMaxDelayRetries: count.default(0),
    numNoDelayRetries: count.default(0),
    numMinDelayRetries: count.default(0),
    backoffFunction: z
      .string()
      .toLowerCase()
      .pipe(z.enum(['linear', 'arithmetic', 'geometric', 'exponential']))
      .default('linear'),
  })
  .refine((each) => each.minDelayTarget <= each.maxDelayTarget, 'minDelayTarget must not exceed maxDelayTarget')
  .refine(
    (each) => each.numNoDelayRetries + each.numMinDelayRetries + each.numMaxDelayRetries <= each.numRetries,
    'numRetries must include the retries of all phases',
  )
type Retries = z.output<typeof retries>

const throttle = z.object({ maxReceivesPerSecond: z.int().min(1).nullish() }).nullish()
const headerContentType = z
  .string()
  .regex(/^[\w.+-]+\/[\w.+-]+(; ?charset=[\w-]+)?$/)
  .max(255)
const request = z.object({ headerContentType: headerContentType.optional() }).nullish()
const ofSubscription = z.object({
  healthyRetryPolicy: retries.nullish(),
  sicklyRetryPolicy: z.unknown().optional(),
  throttlePolicy: throttle,
  requestPolicy: request,
  guaranteed: z.boolean().nullish(),
})
const ofTopic = z.object({
  http: z
    .object({
      defaultHealthyRetryPolicy: retries.nullish(),
      defaultThrottlePolicy: throttle,
      defaultRequestPolicy: request,
      disableSubscriptionOverrides: z.boolean().nullish(),
    })
    .nullish(),
})

/** Throws `InvalidParameter`. An empty text removes the policy. */
export function checkDeliveryPolicy(text: string | undefined, of: 'topic' | 'subscription'): void {
  const [issue] = (text && (of === 'topic' ? ofTopic : ofSubscription).safeParse(jsonOf(text)).error?.issues) || []
  if (issue !== undefined) throw invalid(`DeliveryPolicy: ${issue.path.join('.')}: ${issue.message}`)
}

/** A stored policy that is not valid counts as none. */
export function topicPolicyOf(text: string | undefined) {
  const { http } = jsonOf(text, ofTopic) ?? {}
  return {
    defaultHealthyRetryPolicy: http?.defaultHealthyRetryPolicy ?? retries.parse({}),
    ...(http?.defaultThrottlePolicy && { defaultThrottlePolicy: http.defaultThrottlePolicy }),
    disableSubscriptionOverrides: http?.disableSubscriptionOverrides ?? false,
    defaultRequestPolicy: {
      headerContentType: http?.defaultRequestPolicy?.headerContentType ?? 'text/plain; charset=UTF-8',
    },
  }
}

export function effectivePolicyOf(topicText: string | undefined, text: string | undefined) {
  const usual = topicPolicyOf(topicText)
  const own = usual.disableSubscriptionOverrides ? undefined : jsonOf(text, ofSubscription)
  return {
    healthyRetryPolicy: own?.healthyRetryPolicy ?? usual.defaultHealthyRetryPolicy,
    sicklyRetryPolicy: own?.sicklyRetryPolicy ?? null,
    throttlePolicy: own?.throttlePolicy ?? usual.defaultThrottlePolicy ?? null,
    requestPolicy: { ...usual.defaultRequestPolicy, ...own?.requestPolicy },
    guaranteed: own?.guaranteed ?? false,
  }
}

/** Reports the fields that have no effect, or throws `InvalidParameter` on a strict peer. */
export function checkUnmet(policy: ReturnType<typeof effectivePolicyOf>, unmet: Broker['unmet']): void {
  const problem = deliveryPolicyFields.problemIn(policy, unmet)
  if (problem !== undefined) throw invalid(`DeliveryPolicy: ${problem.name}: ${problem.reason}`)
}

/** Each curve rises from 0 to 1. Amazon shows its curves only as a picture, so these follow their names. */
const curves: Record<Retries['backoffFunction'], (share: number, ratio: number) => number> = {
  linear: (share) => share,
  arithmetic: (share) => share ** 2,
  geometric: (share, ratio) => (ratio === 1 ? 0 : (ratio ** share - 1) / (ratio - 1)),
  exponential: (share, ratio) => curves.geometric(share, ratio),
}

/** Returns the delay before each retry. The phases have no delay, the least delay, a rising delay, and the most. */
export function delaysMsOf(policy: Retries): number[] {
  const { minDelayTarget: least, maxDelayTarget: most, numNoDelayRetries, numMinDelayRetries } = policy
  const rising = policy.numRetries - numNoDelayRetries - numMinDelayRetries - policy.numMaxDelayRetries
  return Array.from({ length: policy.numRetries }, (_, retry) => {
    const step = retry - numNoDelayRetries - numMinDelayRetries
    const share = step >= rising ? 1 : Math.max(0, step) / Math.max(1, rising - 1)
    const delay = least + (most - least) * curves[policy.backoffFunction](share, most / least)
    return retry < numNoDelayRetries ? 0 : Math.round(1_000 * delay)
  })
}
