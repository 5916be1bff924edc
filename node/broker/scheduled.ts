/** The stored form of a scheduled message, and the times at which it is due. The file is pure. */
import { Cron } from 'croner'
import { limits } from '../base/limits.ts'
import { scheduleShape } from '../base/message/addressed.ts'
import type { Schedule } from '../base/types.ts'
import { checkOptions, invalidOption } from '../base/validate.ts'
import { shown } from '../base/wire/given.ts'
import type { Envelope } from './envelope.ts'

export interface Occurrence {
  /** When the message is due, in ms since 1970. */
  readonly at: number
  /** The number of earlier occurrences. */
  readonly number: number
  /** The repetitions that follow before the next time that matches `cron`. -1 means no end. */
  readonly left: number
}

/** Stored as one line of JSON, followed by the message's body. */
export interface Scheduled {
  readonly id: string
  readonly namespace: string
  readonly envelope: Envelope
  readonly schedule: Schedule
  readonly occurrence: Occurrence
  /** The schedule ends when this user of the cluster may no longer send the message. */
  readonly user?: string | undefined
}

/** Throws `InvalidOption`. */
export function firstOccurrence(schedule: Schedule, now: number): Occurrence {
  const { delayMs = 0, periodMs = 0, repeat = 0, cron } = checkOptions(scheduleShape, schedule)
  if (periodMs === 0 && (repeat === -1 || repeat > limits.scheduleBurstMax))
    throw invalidOption('periodMs', `is needed for more than ${limits.scheduleBurstMax} repetitions`)
  const start = cron === undefined ? now : matchAfter(cron, now)
  if (start === undefined) throw invalidOption('cron', `is ${shown(cron)}, which matches no time in the future`)
  return { at: Math.ceil(start + delayMs), number: 0, left: repeat }
}

/** Returns undefined after the last occurrence. Times that passed while all peers were down are not made up for. */
export function nextOccurrence({ schedule, occurrence }: Scheduled, now: number): Occurrence | undefined {
  const { delayMs = 0, periodMs = 0, repeat = 0, cron } = schedule
  const { at, left } = occurrence
  const number = occurrence.number + 1
  if (left !== 0)
    return { at: Math.ceil((at + periodMs > now ? at : now) + periodMs), number, left: Math.max(-1, left - 1) }
  const start = cron === undefined ? undefined : matchAfter(cron, Math.max(at, now) - delayMs)
  return start === undefined ? undefined : { at: Math.ceil(start + delayMs), number, left: repeat }
}

/** Cron expressions are read in UTC, because the peers of a cluster may be in different time zones. */
function matchAfter(cron: string, time: number): number | undefined {
  try {
    return new Cron(cron, { utcOffset: 0 }).nextRun(new Date(time))?.getTime()
  } catch (error) {
    throw invalidOption('cron', `is ${shown(cron)}, which is not a cron expression: ${(error as Error).message}`)
  }
}

/** A scheduled message is stored as one line of JSON, followed by the body. */
export function prefixOf(scheduled: Scheduled): Uint8Array {
  return Buffer.from(`${JSON.stringify(scheduled)}\n`)
}

/** Throws `SyntaxError` for a malformed value. */
export function scheduledIn(value: Uint8Array): Scheduled & { body: Uint8Array } {
  const end = value.indexOf(0x0a)
  return { ...JSON.parse(Buffer.from(value.subarray(0, end)).toString()), body: value.subarray(end + 1) }
}
