/** Finds how long a message has left to live. RabbitMQ does not say when a message has entered its queue. */
import { lifeHeader, type Properties } from '../../../node/gateway/amqp091/moved.ts'

/** The times of `x-death` and `timestamp` are in whole seconds. */
const secondMs = 1_000

/** Returns undefined if the message does not expire, or if its age is unknown, so that its time begins anew. */
export function lifeMsOf(properties: Properties, rules: Record<string, unknown>, now: number): number | undefined {
  const { headers = {}, expiration } = properties
  if (headers[lifeHeader] !== undefined) return Number(headers[lifeHeader])
  const wholeMs = Math.min(Number(expiration ?? Infinity), Number(rules['message-ttl'] ?? Infinity))
  if (!Number.isFinite(wholeMs)) return undefined
  const received = Number(headers.timestamp_in_ms)
  // An application may have copied the other times from an older message. A dead letter that comes early is not lost.
  const hints = rules['dead-letter-exchange'] === undefined ? [] : [diedAt(properties), sentAt(properties)]
  const enteredAt = Math.max(...[received, ...hints].filter((time) => time <= now + secondMs))
  const leftMs = Math.ceil(enteredAt + wholeMs - now)
  // The message is alive, so a time by which it has expired is not that of its arrival.
  return leftMs > 0 ? Math.min(leftMs, wholeMs) || undefined : undefined
}

function diedAt({ headers }: Properties): number {
  const deaths = headers?.['x-death']
  return Number(Object(Array.isArray(deaths) && deaths[0]).time) + secondMs
}

function sentAt({ timestamp }: Properties): number {
  return (Number(timestamp) + 1) * secondMs
}
