/**
 * Up to release 0.4.0, the members of a group or classic queue wrote their settings, attempts and acknowledgements as
 * JSON to the control topic `$groups.TOPIC.GROUP`. This file has the parts of those messages that an import needs.
 */

import { z } from 'zod'
import type { Clock } from '../base/ports.ts'
import type { FeedId } from '../base/types/common.ts'
import { jsonOf } from '../base/wire/json.ts'
import { groupTypes } from '../messaging/group/settings.ts'
import { openBatch } from '../messaging/topic/message.ts'
import type { TopicLog } from '../storage/store/topic-log.ts'

const count = z.int().min(0)
const feed = z.custom<FeedId>((text) => typeof text === 'string')
const start = z.object({ since: count, skip: z.record(z.string(), count), latest: z.literal(true).optional() })
const flag = z.boolean().optional()

const settings = z.object({
  type: z.enum(groupTypes).optional(),
  where: z.string().optional(),
  leaseMs: z.number().optional(),
  visibilityMs: z.number().optional(),
  maxReceives: count.optional(),
  /** Overrides `maxReceives`. */
  unlimited: flag,
  deadLetter: z.string().optional(),
  keepInFlight: flag,
  keepPlace: flag,
  dropDead: flag,
  keepDropped: flag,
  strictPriority: flag,
  maxLength: count.optional(),
  maxBytes: count.optional(),
  overflow: z.enum(['drop-head', 'reject-publish']).optional().catch(undefined),
})

const opening = z.object({ settings, start, created: count })
const change = z.object({ settings, time: count })
const seek = z.object({ start, time: count })
const by = { by: z.string() }
/** The time and the author of the seek after which a message was written. */
const era = z.tuple([count, z.string()]).optional()
/** The first index, the last index, and one character for each step between two indexes. */
const indexes = z.tuple([count, count, z.string()])
/** A slot, a feed, an index and a number. */
const places = z.array(z.tuple([count, feed, count, z.number()]))
const terms = z.array(z.tuple([count, count]))

const message = z.discriminatedUnion('type', [
  z.object({ type: z.literal('open'), ...opening.shape }),
  z.object({ type: z.literal('change'), ...change.shape }),
  z.object({ type: z.literal('seek'), ...seek.shape }),
  z.object({ type: z.literal('beat'), held: terms, claims: terms }),
  z.object({
    type: z.literal('work'),
    /** For each feed, the attempts as slot, number and records, and the acknowledgements as slot, start and records. */
    feeds: z.array(
      z.tuple([feed, z.array(z.tuple([count, count, indexes])), z.array(z.tuple([count, count, indexes]))]),
    ),
    /** Set if the records stay hidden for this long, whatever happens to their consumer. */
    visibilityMs: z.number().optional(),
    era,
  }),
  /** How many announced attempts were not made. */
  z.object({ type: z.literal('unused'), records: places, era }),
  /** How long each record stays hidden. */
  z.object({ type: z.literal('wait'), records: places, era }),
  /** A snapshot. */
  z.object({
    type: z.literal('sum'),
    opened: opening.extend(by),
    changes: z.array(change.extend(by)).default([]),
    laterChanges: z.array(change.extend(by)).default([]),
    sought: seek.extend(by).optional(),
    terms: z.array(count),
    progress: z.object({
      feeds: z.record(
        z.string(),
        z.object({
          all: count,
          purged: count.default(0),
          slots: z.array(z.tuple([count, count, z.array(z.tuple([count, count]))])),
        }),
      ),
      attempts: places,
      unused: places.default([]),
    }),
    /** A slot, a feed, an index, the borrowing peer if there is one, and how long the record stays hidden. */
    lent: z.array(z.tuple([count, feed, count, z.string().nullable(), z.number()])).default([]),
  }),
])

export type StoredSettings = z.infer<typeof settings>
export type ControlMessage = z.infer<typeof message> & { by: string; sentAt: number }

/** Reads this peer's replica of a control topic, oldest message first. */
export async function controlMessagesIn(log: TopicLog, clock: Clock): Promise<ControlMessage[]> {
  const messages: ControlMessage[] = []
  for (let at = await log.at(log.startOffset); at !== undefined; at = await log.at(at.nextOffset)) {
    await clock.breathe()
    if ('damaged' in at) continue
    const { author, fields } = at.batch.head
    const records = openBatch(at.batch)
    for (let place = 0; records !== undefined && place < records.count; place++) {
      const parsed = jsonOf(records.value(place), message)
      if (parsed !== undefined) messages.push({ ...parsed, by: author, sentAt: fields.time })
    }
  }
  return messages.sort((a, b) => a.sentAt - b.sentAt)
}

export function* indexesIn([first, last, steps]: z.infer<typeof indexes>): Generator<number> {
  for (let [index, at] = [first, 0]; index <= last; index += Math.max(1, steps.charCodeAt(at++) - 0x22)) yield index
}
