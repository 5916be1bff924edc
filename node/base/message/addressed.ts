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
  value: z.unknown().describe('takes the value of the message'),
  codec: z.enum(['json', 'text', 'bytes']).optional().describe('takes one of json, text, bytes'),
  headers: z.custom<Headers>().optional(),
  groupId: id,
  stickyGroup: id,
  tenant: id,
  priority: z
    .int()
    .min(0)
    .max(limits.queuePriorityMax)
    .optional()
    .describe(`takes a whole number from 0 to ${limits.queuePriorityMax}`),
  expiresMs: z.number().positive().optional().describe('takes milliseconds above 0'),
  dedupId: id,
  jobId: id,
  children: z
    .array(z.custom<AddressedMessage>())
    .max(limits.flowChildrenMax)
    .optional()
    .describe('takes an array of up to 10,000 messages'),
  onChildFailure: z.enum(['fail', 'ignore']).optional().describe('takes one of fail, ignore'),
})

const ms = z.number().min(0).max(limits.scheduleMsMax).optional().describe('takes milliseconds from 0 to ten years')
export const scheduleShape = z.object({
  delayMs: ms,
  periodMs: ms,
  repeat: z.int().min(-1).optional().describe('takes a whole number from 0, or -1 for no end'),
  cron: z.string().max(limits.scheduleCronCharsMax).optional().describe('takes a cron expression, such as "0 * * * *"'),
  timeZone: z.string().max(100).optional().describe('takes the name of a time zone, such as "Europe/Berlin"'),
  missed: z.enum(['once', 'skip', 'all']).optional().describe('takes one of once, skip, all'),
  name: id,
})

const strictScheduleShape = scheduleShape.strict()

const workShape = z.strictObject({
  send: z.array(z.custom<AddressedMessage>()).default([]).describe('takes an array of messages'),
  ack: z
    .array(z.object({ topic: z.string(), receipt: z.string() }))
    .default([])
    .describe('takes an array of messages that were received from queues'),
})

function checkMessage(message: AddressedMessage, depth = 1): AddressedMessage {
  checkObject('message', message)
  const { queue, exchange, subject, route, headers, children, onChildFailure } = checkOptions(messageShape, message)
  if ([queue, exchange, subject].filter((each) => each !== undefined).length !== 1)
    throw invalidOption('queue', 'must be given, or else `exchange` or `subject`: a message has one destination')
  if (route !== undefined && exchange === undefined) throw invalidOption('route', 'needs the option `exchange`')
  if (onChildFailure !== undefined && children === undefined)
    throw invalidOption('onChildFailure', 'needs the option `children`')
  checkTexts({ headers })
  if (depth > 1 || children?.length) checkInFlow(message, depth)
  return message
}

function checkInFlow({ queue, dedupId, groupId, stickyGroup, children = [] }: AddressedMessage, depth: number): void {
  if (queue === undefined) throw invalidOption('queue', 'must be given for each job of a flow')
  if (depth > limits.flowDepthMax) throw invalidOption('children', `may have ${limits.flowDepthMax} levels`)
  if (depth > 1 && dedupId !== undefined)
    throw invalidOption('dedupId', 'could drop a child that its parent waits for: give it to the topmost job')
  if (children.length > 0 && (groupId ?? stickyGroup) !== undefined)
    throw invalidOption('children', 'would make the job hold up its group: leave out `groupId` and `stickyGroup`')
  for (const child of children) checkMessage(child, depth + 1)
}

/** Throws `InvalidOption`. */
export function checkWork(work: CommitWork): z.output<typeof workShape> {
  checkObject('work', work)
  const { send, ack } = checkOptions(workShape, work)
  return { send: send.map((each) => checkMessage(each)), ack }
}

/** Throws `InvalidOption`. */
export function checkSchedule(message: AddressedMessage, schedule: Schedule): void {
  checkObject('schedule', schedule)
  const { periodMs, repeat, cron, timeZone } = checkOptions(strictScheduleShape, schedule)
  const { jobId, children } = checkMessage(message)
  if (periodMs !== undefined && repeat === undefined)
    throw invalidOption('periodMs', 'needs the option `repeat`: give the number of further messages, or -1 for no end')
  if (timeZone !== undefined && cron === undefined) throw invalidOption('timeZone', 'needs the option `cron`')
  if (children !== undefined)
    throw invalidOption('children', 'cannot be scheduled: schedule a job that commits the flow')
  if (jobId !== undefined && isRepeating(schedule))
    throw invalidOption('jobId', 'would make the queue drop the repetitions: leave it out')
}

export function isRepeating({ cron, repeat = 0 }: Schedule): boolean {
  return cron !== undefined || repeat !== 0
}
