/** Checks what a consumer says about a delivery: a delay, a reason, progress or a result. */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { NackOptions, RejectOptions } from '../../base/types/group.ts'
import { checkObject, checkOptions, invalidOption } from '../../base/validate.ts'
import { reasonOf } from '../../base/wire/reason.ts'

const upTo = (ms: number, text: string) =>
  z.number().min(0).max(ms).optional().describe(`takes milliseconds from 0 to ${ms} (${text})`)
const delay = upTo(limits.groupExtendMsMax, '12 hours')
const rejectShape = z.strictObject({ reason: z.string().transform(oneLineOf).optional().describe('takes a text') })
const nackShape = rejectShape.extend({
  delayMs: delay,
  backoffMs: delay,
  pauseMs: upTo(limits.queueThrottleMsMax, 'an hour'),
})

/** Throws `InvalidOption`. */
export function checkNackOptions(options: NackOptions): NackOptions {
  checkObject('options', options)
  return checkOptions(nackShape, options)
}

/** Returns the reason. Throws `InvalidOption`. */
export function checkRejectOptions(options: RejectOptions): string | undefined {
  checkObject('options', options)
  return checkOptions(rejectShape, options).reason
}

/** Returns undefined for a value that JSON leaves out. Throws `InvalidOption`. */
export function boundedJsonOf(option: 'result' | 'progress', value: unknown): string | undefined {
  if (value === undefined) return undefined
  const bytesMax = option === 'result' ? limits.jobResultBytesMax : limits.jobProgressBytesMax
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (error) {
    throw invalidOption(option, `cannot be written as JSON: ${reasonOf(error)}`)
  }
  const bytes = Buffer.byteLength(text ?? '')
  if (bytes > bytesMax) throw invalidOption(option, `has ${bytes} bytes as JSON, and may have ${bytesMax}`)
  return text
}

/** A reason becomes a header, and some protocols allow no control characters there. */
function oneLineOf(reason: string): string | undefined {
  const line = reason
    .slice(0, limits.jobReasonBytesMax)
    .toWellFormed()
    .replace(/\p{Cc}+/gu, ' ')
  const { read } = new TextEncoder().encodeInto(line, new Uint8Array(limits.jobReasonBytesMax))
  return line.slice(0, read).trim() || undefined
}
