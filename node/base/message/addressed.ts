/** Validates the arguments of `peer.commit` and `peer.schedules.add`. A peer and its clients share these checks. */
import { z } from 'zod'
import { limits } from '../limits.ts'
import type { AddressedMessage, CommitWork, Headers, Schedule } from '../types.ts'
import { checkObject, checkOptions, checkTexts, invalidOption } from '../validate.ts'

const text = z.string().optional().describe('takes a text')
const id = z.string().min(1).max(1_024).optional().describe('takes a text of 1 to 1,024 characters')

export const messageShape = z.strictObject({
  queue: text,
  exchange: text,
  route: text,
  subject: text,
  value: z.unknown(),
  codec: z.enum(['json', 'text', 'bytes']).optional().describe('takes one of json, text, bytes'),
  headers: z.custom<Headers>().optional(),
  groupId: id,
  stickyGroup: id,
  priority: z
    .int()
    .min(0)
    .max(limits.queuePriorityMax)
    .optional()
    .describe(`takes a whole number from 0 to ${limits.queuePriorityMax}`),
  expiresMs: z.number().positive().optional().describe('takes milliseconds above 0'),
  dedupId: id,
})

const ms = z.number().min(0).max(limits.scheduleMsMax).optional().describe('takes milliseconds from 0 to ten years')
export const scheduleShape = z.object({
  delayMs: ms,
  periodMs: ms,
  repeat: z.int().min(-1).optional().describe('takes a whole number from 0, or -1 for no end'),
  cron: z.string().max(limits.scheduleCronCharsMax).optional().describe('takes a cron expression, such as "0 * * * *"'),
})

const strictScheduleShape = scheduleShape.strict()

const workShape = z.strictObject({
  send: z.array(z.custom<AddressedMessage>()).default([]).describe('takes an array of messages'),
  ack: z
    .array(z.object({ topic: z.string(), receipt: z.string() }))
    .default([])
    .describe('takes an array of messages that were received from queues'),
})

/** Throws `InvalidOption`. */
export function checkMessage(message: AddressedMessage): AddressedMessage {
  checkObject('message', message)
  const { queue, exchange, subject, route, headers } = checkOptions(messageShape, message)
  if ([queue, exchange, subject].filter((each) => each !== undefined).length !== 1)
    throw invalidOption('queue', 'must be given, or else `exchange` or `subject`: a message has one destination')
  if (route !== undefined && exchange === undefined) throw invalidOption('route', 'needs the option `exchange`')
  checkTexts({ headers })
  return message
}

/** Throws `InvalidOption`. */
export function checkWork(work: CommitWork): z.output<typeof workShape> {
  checkObject('work', work)
  const { send, ack } = checkOptions(workShape, work)
  return { send: send.map(checkMessage), ack }
}

/** Throws `InvalidOption`. */
export function checkSchedule(schedule: Schedule): void {
  checkObject('schedule', schedule)
  const { periodMs, repeat } = checkOptions(strictScheduleShape, schedule)
  if (periodMs !== undefined && repeat === undefined)
    throw invalidOption('periodMs', 'needs the option `repeat`: give the number of further messages, or -1 for no end')
}
