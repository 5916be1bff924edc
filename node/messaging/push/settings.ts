/** The settings of a push, as the registry stores them, and the checks of what a caller gives. */
import { z } from 'zod'
import { type GrapevineError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { PushOptions } from '../../base/types.ts'
import { checkObject, checkOptions } from '../../base/validate.ts'

export const secretPrefix = 'whsec_'

export const keyOf = (secret: string): Buffer => Buffer.from(secret.slice(secretPrefix.length), 'base64')

function isSecret(text: string): boolean {
  const key = keyOf(text)
  return key.length >= 24 && key.length <= 64 && text === secretPrefix + key.toString('base64')
}

export function isEndpoint(text: unknown): boolean {
  if (typeof text !== 'string' || text.length > limits.pushUrlCharsMax || !URL.canParse(text)) return false
  return /^https?:\/\/[^\s\p{C}]+$/iu.test(text)
}

const pushOptions = z.strictObject({
  secret: z
    .string()
    .refine(isSecret, 'it takes whsec_, followed by 24 to 64 bytes in base64')
    .optional()
    .describe('takes whsec_, followed by 24 to 64 bytes in base64'),
  concurrency: z
    .int()
    .min(1)
    .max(limits.pushConcurrencyMax)
    .optional()
    .describe(`takes a whole number from 1 to ${limits.pushConcurrencyMax}`),
  timeoutMs: z
    .number()
    .min(100)
    .max(limits.pushTimeoutMsMax)
    .optional()
    .describe(`takes milliseconds from 100 to ${limits.pushTimeoutMsMax}`),
})

const headerText = z.string().regex(/^[ -~]{1,1024}$/)
const storedSns = z.object({
  topicArn: headerText,
  subscriptionArn: headerText,
  contentType: headerText,
  isRaw: z.boolean(),
  /** The delay before each retry. */
  delaysMs: z.array(z.number().min(0).max(limits.groupExtendMsMax)),
  /** Set while the subscription only has a confirmation to deliver. Afterwards, the queue is unused and expires. */
  until: z.number().optional(),
})

export const storedPush = z.object({
  url: z.string().refine(isEndpoint, 'it is not an http or https URL'),
  ...pushOptions.shape,
  secret: pushOptions.shape.secret.unwrap(),
  /** The secret that `secret` has replaced. It signs too, until the given time. */
  replaced: z.object({ secret: pushOptions.shape.secret.unwrap(), until: z.number() }).optional(),
  /** The push waits while this user lacks the permission `read` on the name `reads`. */
  owner: z.object({ user: z.string(), reads: z.string() }).optional(),
  /** Set for an HTTP subscription of SNS. Its secret signs nothing. The subscription's tokens derive from it. */
  sns: storedSns.optional(),
})
export type PushSettings = z.infer<typeof storedPush>
export type SnsSettings = z.infer<typeof storedSns>

export function streamError(queue: string): GrapevineError<'InvalidOption'> {
  return optionError(
    'queue',
    `${queue} is a stream, which cannot be pushed: send its messages to a queue too, and push that`,
  )
}

/** Throws `InvalidOption`. The message quotes no value, because the URL can be a secret too. */
export function checkPush(url: string, options: PushOptions): PushOptions & { url: string } {
  checkObject('options', options)
  if (!isEndpoint(url))
    throw optionError(
      'url',
      `the endpoint must be an http or https URL of at most ${limits.pushUrlCharsMax} characters`,
    )
  return { url, ...checkOptions(pushOptions, options, { hidesValues: true }) }
}
