/** The stored form of a scheduled message, and the times at which it is due. The file is pure. */
import { Cron } from 'croner'
import { limits } from '../base/limits.ts'
import { scheduleShape } from '../base/message/addressed.ts'
import type { Schedule } from '../base/types.ts'
import { checkOptions, invalidOption } from '../base/validate.ts'
import { shown } from '../base/wire/given.ts'
import type { Envelope, ScheduleOrigin } from './envelope.ts'

export interface Occurrence {
  /** When the message is due, in ms since 1970. */
  readonly at: number
  /** The number of earlier occurrences. */
  readonly number: number
  /** The repetitions that follow before the next time that matches `cron`. -1 means no end. */
  readonly left: number
}

/** Stored as one line of JSON, followed by the message's body. */
export interface Scheduled extends ScheduleOrigin {
  readonly id: string
  readonly namespace: string
  readonly envelope: Envelope
  readonly schedule: Schedule
  readonly occurrence: Occurrence
}

/** Throws `InvalidOption`. */
export function firstOccurrence(schedule: Schedule, now: number): Occurrence {
  const { delayMs = 0, periodMs = 0, repeat = 0, cron, timeZone } = checkOptions(scheduleShape, schedule)
  if (periodMs === 0 && (repeat === -1 || repeat > limits.scheduleBurstMax))
    throw invalidOption('periodMs', `is needed for more than ${limits.scheduleBurstMax} repetitions`)
  const start = cron === undefined ? now : matchAfter(cron, timeZone, now)
  if (start === undefined) throw invalidOption('cron', `is ${shown(cron)}, which matches no time in the future`)
  return { at: Math.ceil(start + delayMs), number: 0, left: repeat }
}

/** Returns undefined after the last occurrence. */
export function nextOccurrence({ schedule, occurrence }: Scheduled, time: number): Occurrence | undefined {
  const { delayMs = 0, periodMs = 0, repeat = 0, cron, timeZone, missed } = schedule
  const { at, left } = occurrence
  const number = occurrence.number + 1
  const now = missed === 'all' ? at : time
  if (left !== 0)
    return { at: Math.ceil((at + periodMs > now ? at : now) + periodMs), number, left: Math.max(-1, left - 1) }
  const start = cron === undefined ? undefined : matchAfter(cron, timeZone, Math.max(at, now) - delayMs)
  return start === undefined ? undefined : { at: Math.ceil(start + delayMs), number, left: repeat }
}

/** The default is UTC, because the peers of a cluster may be in different time zones. */
function matchAfter(cron: string, timeZone: string | undefined, time: number): number | undefined {
  if (timeZone !== undefined) checkTimeZone(timeZone)
  try {
    const times = new Cron(cron, timeZone === undefined ? { utcOffset: 0 } : { timezone: timeZone })
    let next = times.nextRun(new Date(time))
    // In the hour that a zone repeats, the next time on its clocks can lie in the past.
    while (next !== null && next.getTime() <= time) next = times.nextRun(next)
    return next?.getTime()
  } catch (error) {
    throw invalidOption('cron', `is ${shown(cron)}, which is not a cron expression: ${(error as Error).message}`)
  }
}

function checkTimeZone(timeZone: string): void {
  try {
    new Intl.DateTimeFormat('en', { timeZone })
  } catch {
    throw invalidOption('timeZone', `is ${shown(timeZone)}, which is not a time zone such as "Europe/Berlin"`)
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
