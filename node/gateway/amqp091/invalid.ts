/** The requests that RabbitMQ 4.2 refuses, and that Grapevine therefore refuses too. */
import type { QueueSettings } from './arguments.ts'
import { AmqpError, type ReplyCode } from './errors.ts'
import { ageMsOf } from './streams.ts'

/** `request` names the kind of request, and must not contain a client's text. Throws `AmqpError`. */
export function refuseInvalid(request: string, code: ReplyCode = 'PRECONDITION_FAILED'): never {
  throw new AmqpError(code, `RabbitMQ refuses ${request}`)
}

const namesIn = (text: string) => text.split(' ').map((name) => `x-${name}`)
const ofQueues =
  'expires message-ttl dead-letter-exchange dead-letter-routing-key max-length overflow single-active-consumer'
const ofQuorum =
  'delivery-limit dead-letter-strategy quorum-initial-group-size max-in-memory-length max-in-memory-bytes'
const ofClassic = 'max-priority queue-mode queue-version'
const ofStreams = 'max-age stream-max-segment-size-bytes initial-cluster-size'

/** For each type of queue, the arguments that only other types have. */
const foreignArguments: Readonly<Record<string, readonly string[]>> = {
  classic: namesIn(`${ofQuorum} ${ofStreams}`),
  quorum: namesIn(`${ofClassic} ${ofStreams}`),
  stream: namesIn(`${ofQueues} ${ofQuorum} ${ofClassic}`),
}

/** RabbitMQ's longest time to live is ten years. */
export const lifeMsMax = 315_360_000_000
const from =
  (min: number, max = Number.POSITIVE_INFINITY) =>
  (value: unknown) =>
    (typeof value === 'bigint' || Number.isInteger(value)) && Number(value) >= min && Number(value) <= max
const oneOf =
  (...values: unknown[]) =>
  (value: unknown) =>
    values.includes(value)

/** The values that RabbitMQ accepts, for the arguments with which `options.ts` is more lenient. */
const validValues: Readonly<Record<string, (value: unknown, type: string) => boolean>> = {
  'x-message-ttl': from(0, lifeMsMax),
  'x-expires': from(1, lifeMsMax),
  'x-queue-mode': oneOf('default', 'lazy'),
  'x-queue-version': oneOf(1, 2),
  'x-queue-leader-locator': oneOf('client-local', 'balanced', 'random', 'least-leaders'),
  'x-max-in-memory-length': from(0),
  'x-max-in-memory-bytes': from(0),
  'x-quorum-initial-group-size': from(1),
  'x-initial-cluster-size': from(1),
  'x-stream-max-segment-size-bytes': from(0),
  'x-stream-filter-size-bytes': (value, type) => type !== 'stream' || from(16, 255)(value),
}

/** Checks that the flags and arguments of a declaration suit its type. Throws `AmqpError`. */
export function checkQueueType(name: string, settings: QueueSettings): void {
  const { durable, exclusive, autoDelete, arguments: given } = settings
  const type = String(given['x-queue-type'] ?? 'classic')
  if (type !== 'classic') {
    if (exclusive) refuseInvalid(`an exclusive ${type} queue`)
    if (autoDelete) refuseInvalid(`an auto-delete ${type} queue`)
    if (!durable) refuseInvalid(`a non-durable ${type} queue`)
    if (name === '') refuseInvalid(`a ${type} queue without a name`)
  }
  for (const argument of foreignArguments[type] ?? [])
    if (given[argument] !== undefined) refuseInvalid(`a ${type} queue with ${argument}`)
  for (const [argument, isValid] of Object.entries(validValues))
    if (given[argument] !== undefined && !isValid(given[argument], type))
      refuseInvalid(`a queue with an invalid ${argument}`)
  if (given['x-max-age'] !== undefined && ageMsOf(given['x-max-age']) === undefined)
    refuseInvalid('a stream whose x-max-age is not an interval such as 7D')
}
