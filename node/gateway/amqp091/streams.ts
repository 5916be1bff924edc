/** Reads the arguments of streams and of their consumers. `broker/stream.ts` reads the messages. */
import type { StreamStart } from '../../broker/consumer.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import { AmqpError } from './errors.ts'

const unitsMs: Readonly<Record<string, number>> = {
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  D: 86_400_000,
  M: 30 * 86_400_000,
  Y: 365 * 86_400_000,
}
const namedStarts = new Map<unknown, StreamStart>([
  [undefined, 'latest'],
  ['first', 'earliest'],
  ['last', 'last'],
  ['next', 'latest'],
])

/** Converts an interval such as `7D`. Returns undefined for any other value. */
export function ageMsOf(value: unknown): number | undefined {
  const [, count, unit = ''] = /^(\d{1,9})([smhDMY])$/.exec(typeof value === 'string' ? value : '') ?? []
  return Math.min(Number(count) * (unitsMs[unit] ?? 0), ageMsMax) || undefined
}

/** Writes an age as an interval, in whole seconds or a larger unit. */
export function intervalOf(ms: number): string {
  const [unit, unitMs] = Object.entries(unitsMs).findLast(([, unitMs]) => ms % unitMs === 0) ?? ['s', 1_000]
  return `${Math.ceil(ms / unitMs)}${unit}`
}

/** A thousand years. The core ignores times with more than 15 digits. */
const ageMsMax = 1_000 * 365 * 86_400_000

/** Converts the value of `x-stream-offset`. Throws `AmqpError`. */
export function streamStartOf(value: unknown, now: number): StreamStart {
  if (value instanceof Date) return value
  if (typeof value === 'bigint' || Number.isInteger(value)) return Math.max(0, Number(value))
  const ageMs = ageMsOf(value)
  const start = ageMs === undefined ? namedStarts.get(value) : new Date(now - ageMs)
  if (start !== undefined) return start
  const advice = 'Give first, last, next, an offset, a timestamp or an interval such as 1h'
  throw new AmqpError('PRECONDITION_FAILED', `invalid arg 'x-stream-offset'. ${advice}`)
}

/** Throws `AmqpError` if the queue is a stream. */
export function refuseStream(queue: BrokerQueue, request: string): void {
  if (queue.isStream) throw new AmqpError('NOT_IMPLEMENTED', `${request} not supported by stream queue '${queue.name}'`)
}
