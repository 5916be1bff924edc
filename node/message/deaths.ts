/** The history of a routed dead letter: in which queues it died, why, and how often. The latest comes first. */
import { z } from 'zod'
import type { Headers } from '../types.ts'
import { deathsHeader } from './headers.ts'

const death = z.object({
  /** The name of the queue inside its namespace. */
  queue: z.string(),
  /** Likewise of the exchange that the message came through, or the empty text. */
  exchange: z.string(),
  route: z.string(),
  reason: z.string(),
  count: z.int().positive(),
  time: z.number(),
  isFirst: z.boolean(),
})
export type Death = z.infer<typeof death>

const history = z.array(death)
/** More would not fit the headers of a record. The oldest deaths are dropped. */
const deathsMax = 20

/** Empty for a message that never died, and for a malformed history. */
export function deathsOf(headers: Headers): Death[] {
  const text = headers[deathsHeader]
  if (text === undefined) return []
  try {
    return history.parse(JSON.parse(text))
  } catch {
    return []
  }
}

/** The value of the header after one more death. */
export function withDeath(headers: Headers, latest: Omit<Death, 'count' | 'isFirst'>): string {
  const earlier = deathsOf(headers)
  const same = earlier.find(({ queue, reason }) => queue === latest.queue && reason === latest.reason)
  const merged: Death = { ...latest, count: (same?.count ?? 0) + 1, isFirst: same?.isFirst ?? earlier.length === 0 }
  return JSON.stringify([merged, ...earlier.filter((each) => each !== same)].slice(0, deathsMax))
}

/** Whether the message died in this queue, and no consumer has rejected it since. It would go round for ever. */
export function isCycle(headers: Headers, queue: string): boolean {
  const deaths = deathsOf(headers)
  const at = deaths.findIndex((each) => each.queue === queue)
  return at >= 0 && deaths.slice(0, at + 1).every(({ reason }) => reason !== 'rejected')
}
