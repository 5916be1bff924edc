/** The history of a dead letter: in which queues it was dead-lettered, why, and how often. Newest entry first. */
import { z } from 'zod'
import type { Headers } from '../types.ts'
import { jsonOf } from '../wire/json.ts'
import { namespaceOf, storedNameOf } from '../wire/namespace.ts'
import { deadLetterHeaders, deathsHeader, routingHeaders } from './headers.ts'

const death = z.object({
  /** The name of the queue within its namespace. */
  queue: z.string(),
  /** The name, within its namespace, of the exchange that routed the message. Empty if there was no exchange. */
  exchange: z.string(),
  route: z.string(),
  reason: z.string(),
  count: z.int().positive(),
  time: z.number(),
  isFirst: z.boolean(),
})
export type Death = z.infer<typeof death>

const history = z.array(death)
/** A longer history would not fit into the headers of a record, so the oldest entries are dropped. */
const deathsMax = 20

/** Returns the history, or an empty list if the message was never dead-lettered or the header is malformed. */
export function deathsOf(headers: Headers): Death[] {
  return jsonOf(headers[deathsHeader], history) ?? []
}

/** Returns the new value of the history header after the message has been dead-lettered once more. */
export function withDeath(headers: Headers, latest: Omit<Death, 'count' | 'isFirst'>): string {
  const earlier = deathsOf(headers)
  const same = earlier.find(({ queue, reason }) => queue === latest.queue && reason === latest.reason)
  const merged: Death = { ...latest, count: (same?.count ?? 0) + 1, isFirst: same?.isFirst ?? earlier.length === 0 }
  return JSON.stringify([merged, ...earlier.filter((each) => each !== same)].slice(0, deathsMax))
}

/**
 * A dead-letter exchange replaces the exchange and the routing key of a message. Returns `headers` with the values that
 * the message had before it became the dead letter `letter`.
 */
export function withRouteBeforeDeath(headers: Headers, letter: Headers): Headers {
  const [latest] = deathsOf(letter)
  const source = letter[deadLetterHeaders.topic]
  if (latest === undefined || source === undefined) return headers
  const replaced: string[] = Object.values(routingHeaders)
  const exchange = latest.exchange === '' ? undefined : storedNameOf(namespaceOf(source), latest.exchange)
  return {
    ...Object.fromEntries(Object.entries(headers).filter(([name]) => !replaced.includes(name))),
    ...(exchange !== undefined && { [routingHeaders.exchange]: exchange }),
    ...(exchange !== undefined && latest.route !== '' && { [routingHeaders.route]: latest.route }),
  }
}

/**
 * Whether sending the message to `queue` would make it loop for ever. That is the case if the message was already
 * dead-lettered from that queue, and no consumer has rejected it then or since.
 */
export function isCycle(headers: Headers, queue: string): boolean {
  const deaths = deathsOf(headers)
  const at = deaths.findIndex((each) => each.queue === queue)
  return at >= 0 && deaths.slice(0, at + 1).every(({ reason }) => reason !== 'rejected')
}
