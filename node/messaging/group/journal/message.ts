/**
 * Encodes and validates the messages on the control topic. See docs/internals/overview.md, "Messages on the wire".
 *
 * Nearly all messages have the type `work`. That type therefore has a compact encoding, and is validated by hand
 * instead of by zod.
 */
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import { isSelector } from '../../../base/message/where.ts'
import type { FeedId, PeerId } from '../../../base/types.ts'
import { isTopicName } from '../../../base/wire/topic.ts'
import { isCount } from '../../topic/cursor.ts'
import type { ReportedSlot } from '../membership/leases.ts'
import { sharedSlots } from '../membership/slots.ts'
import { Indexes } from '../progress/indexes.ts'
import { groupTypes } from '../settings.ts'

const listOf = <T extends z.ZodType>(item: T, max: number) => z.array(item).max(max)
const count = z.int().min(0)
const slot = count.max(sharedSlots - 1)
const feedPattern = /^[0-9a-f]{32}$/
export const feed = z
  .string()
  .regex(feedPattern)
  .transform((text) => text as FeedId)
const peer = z
  .string()
  .min(1)
  .max(128)
  .transform((text) => text as PeerId)
const range = z.tuple([count, count]).refine(([from, to]) => from < to)
/**
 * The maximum number of recent deliveries in a snapshot. The factor is 2 because the snapshot contains the entries of
 * both maps of the class `DoubleDeliveries`.
 */
const recentDeliveriesMax = 2 * (limits.groupDeliveriesMax + limits.groupWorkMax)
/**
 * A slot number in a lease. A group with a quorum has one extra slot, which contains no records. The member that holds
 * that slot edits the list of voters.
 */
const leasedSlot = count.max(sharedSlots)
const leasedSlotsMax = sharedSlots + 1
const slotTerms = listOf(z.tuple([leasedSlot, count]), leasedSlotsMax)

/** The maximum length of a snapshot's `laterChanges` list. */
const laterSettingsMax = 32
const changeable = {
  visibilityMs: z.number().min(limits.queueVisibilityMsMin).max(limits.groupExtendMsMax),
  maxReceives: count.min(1).max(1_000),
  deadLetter: z.string().refine((name): boolean => isTopicName(name)),
  keepInFlight: z.boolean().optional(),
  keepPlace: z.boolean().optional(),
  dropDead: z.boolean().optional(),
  keepDropped: z.boolean().optional(),
  strictPriority: z.boolean().optional(),
  maxLength: count.optional(),
  maxBytes: count.optional(),
  /** An unknown value is ignored. */
  overflow: z.enum(['drop-head', 'reject-publish']).optional().catch(undefined),
  /** True if there is no delivery limit. It overrides `maxReceives`, which is never stored as 0. */
  unlimited: z.boolean().optional(),
}
const settings = z
  .object({
    type: z.enum(groupTypes),
    leaseMs: z.number().positive(),
    ...changeable,
    quorum: z.boolean(),
    where: z.string().refine(isSelector).optional(),
  })
  .transform(withReceives)
/**
 * The start position of a group.
 * - `skip`: for each listed feed, the group starts after this batch number.
 * - `since`: in all other feeds, the group starts at this time.
 * - `latest`: set if `since` came from a peer's clock, and not from the user. We must then allow for clock skew.
 */
const start = z.object({ since: count, skip: z.record(feed, count), latest: z.literal(true).optional() })
const opening = z.object({ settings, start, created: count })
const seek = z.object({ start, time: count })
const change = z.object({ settings: z.object(changeable).partial().transform(withReceives), time: count })
/**
 * An era is the period from one seek to the next. It is identified by the time and author of its seek. Messages from
 * before the first seek have no era.
 */
const era = z.tuple([count, peer])
const attempt = z.tuple([slot, feed, count, count])
const progress = z.object({
  feeds: z.record(
    feed,
    z.object({
      all: count,
      slots: listOf(z.tuple([slot, count, listOf(range, limits.groupRangesMax)]), sharedSlots),
      purged: count.optional(),
    }),
  ),
  attempts: listOf(attempt, limits.groupAttemptsMax),
  times: listOf(count, limits.groupAttemptsMax).optional(),
  unused: listOf(attempt, limits.groupAttemptsMax).optional(),
})
const voters = z.object({ term: count.default(0), epoch: count, peers: listOf(peer, limits.groupVotersMax) })

const reportedSlots = z
  .object({
    peers: listOf(peer, leasedSlotsMax),
    /** [slot, term, index of the member in `peers`, true if held and false if claimed] */
    slots: listOf(z.tuple([leasedSlot, count, count, z.boolean()]), leasedSlotsMax),
  })
  .transform(({ peers, slots }) =>
    slots.flatMap(([number, term, at, held]): ReportedSlot[] => {
      const holder = peers[at]
      return holder === undefined ? [] : [[number, term, holder, held]]
    }),
  )

const indexes = z.unknown().transform((value, context) => {
  const parsed = indexesOf(value)
  if (parsed !== undefined) return parsed
  context.addIssue({ code: 'custom' })
  return z.NEVER
})
/** The records that each member has recently delivered. Each entry is [member, feed, list of [slot, indexes]]. */
const recentDeliveries = z.array(z.tuple([peer, feed, z.array(z.tuple([slot, indexes]))])).refine((all) => {
  const counts = all.flatMap(([, , slots]) => slots.map(([, some]) => some.count))
  return counts.reduce((sum, each) => sum + each, 0) <= recentDeliveriesMax
})

const delay = z.number().min(0).max(limits.groupExtendMsMax)
/**
 * The records that a borrower nacks or extends. Each entry is [feed, index, attempt, term, ms], where `ms` is the delay
 * of the nack or the length of the extension.
 */
const returned = listOf(z.tuple([feed, count, count, count, delay]), limits.groupConcurrencyMax)

/** Names on the wire cannot change. `Beat` in `membership/roster.ts` explains the fields of a heartbeat. */
const message = z.discriminatedUnion('type', [
  z.object({ type: z.literal('open'), ...opening.shape }),
  z.object({ type: z.literal('seek'), ...seek.shape }),
  z.object({ type: z.literal('change'), ...change.shape }),
  z.object({
    type: z.literal('beat'),
    run: count,
    n: count.min(1),
    leaving: z.boolean(),
    listening: z.boolean().optional(),
    consumers: count.min(1).max(limits.groupSharesMax).optional(),
    rests: count.optional(),
    /** Sent while any peer is low on disk, by a member whose consumers can take over from that peer. */
    serves: z.boolean().optional(),
    held: slotTerms,
    claims: slotTerms,
    heirs: slotTerms.optional(),
    passed: listOf(z.tuple([leasedSlot, count, peer]), leasedSlotsMax).optional(),
    silent: listOf(z.tuple([peer, count, z.number().min(0)]), limits.groupSilentMax).optional(),
    /** [records in flight, delayed records] of the author. */
    counts: z.tuple([count, count]).optional(),
    /** The author's ready records that no local consumer has requested. */
    ready: count.optional(),
    /** [priority, send time] of the next ready record, if the member's own consumers are not taking any. */
    stuck: z.tuple([count, z.number()]).optional(),
    heard: z.record(peer, count).optional(),
    voters: voters.optional(),
    known: reportedSlots.optional(),
    tails: z.record(feed, count.min(1)).optional(),
  }),
  z.object({
    type: z.literal('had'),
    /** [slot, feed, index] */
    records: listOf(z.tuple([slot, feed, count]), limits.groupWorkMax),
    era: era.optional(),
  }),
  z.object({
    type: z.literal('unused'),
    /** [slot, feed, index, number of attempts that were announced but not made] */
    records: listOf(z.tuple([slot, feed, count, count.min(1)]), limits.groupWorkMax),
    era: era.optional(),
  }),
  z.object({
    type: z.literal('wait'),
    /** [slot, feed, index, delay or extension in ms] */
    records: listOf(z.tuple([slot, feed, count, delay]), limits.groupWorkMax),
    /**
     * Present only if an application identified the records by their receipts. Each record then has one pair `[attempt,
     * isNack]` here. If `isNack` is false, the application extended the visibility timeout.
     */
    receipts: listOf(z.tuple([count, z.boolean()]), limits.groupWorkMax).optional(),
    era: era.optional(),
  }),
  /** Offers to lend records. A borrower responds with `ask`. */
  z.object({ type: z.literal('stock'), ready: count }),
  z.object({
    type: z.literal('ask'),
    to: peer,
    id: count,
    max: count.min(1).max(limits.groupConcurrencyMax),
    /** True if the borrower accepts several records of one key at once. See `DeliveryTarget.takesRuns`. */
    runs: z.boolean().optional(),
  }),
  /** Like `ask`, for particular records. Each entry is [feed, batch number, index, from]. The answer is `lend`. */
  z.object({
    type: z.literal('pick'),
    to: peer,
    id: count,
    max: count.min(1).max(limits.groupConcurrencyMax),
    records: listOf(z.tuple([feed, count, count, count]), limits.groupConcurrencyMax),
  }),
  z.object({
    type: z.literal('lend'),
    to: peer,
    id: count,
    visibilityMs: z.number().positive().max(limits.groupExtendMsMax),
    /**
     * The lent records. Each entry is [slot, feed, batch number, index, from, attempt, term]. Between the indexes
     * `from` and `index`, the feed has no other record of this slot. The record's acknowledgement can therefore cover
     * that whole range.
     */
    records: listOf(z.tuple([slot, feed, count, count, count, count, count]), limits.groupConcurrencyMax),
  }),
  z.object({
    type: z.literal('return'),
    to: peer,
    nacks: returned,
    extensions: returned,
    /**
     * Set if the borrower gives the records back although no consumer nacked them. The records then keep their original
     * position in the queue.
     */
    keepPlace: z.literal(true).optional(),
    /**
     * Set if a consumer rejected these records, but the borrower failed to store them as dead letters. The lender then
     * stores the dead letters instead.
     */
    rejected: z.literal(true).optional(),
  }),
  /** Announces whether the author has an open subscription on the topic of this queue. */
  z.object({ type: z.literal('subscribed'), isOpen: z.boolean() }),
  z.object({
    type: z.literal('sum'),
    /** `opened`, `changes` and `sought` are the winning `open`, `change` and `seek` messages, with their authors. */
    opened: opening.extend({ by: peer }),
    changes: listOf(change.extend({ by: peer }), 3).optional(),
    /** Like `changes`, but for the settings beyond `firstSettings` of `group-state.ts`. */
    laterChanges: listOf(change.extend({ by: peer }), laterSettingsMax).optional(),
    sought: seek.extend({ by: peer }).optional(),
    /** The highest term of each slot. */
    terms: listOf(count, leasedSlotsMax),
    progress,
    voters: voters.optional(),
    /**
     * A snapshot consists of one or more parts. This field is [index of this part, number of parts].
     *
     * A purge also writes `sum` messages, but omits this field. Those messages are not snapshots.
     */
    part: z.tuple([count, count]).optional(),
    /**
     * For each feed of the control topic, the number of the last message that the snapshot covers. This field and the
     * fields below appear only in the snapshot's last part.
     */
    covers: z.record(feed, count.min(1)).optional(),
    /**
     * For each member, a heartbeat number. The snapshot includes all of the member's messages up to that heartbeat.
     * Only a group with a quorum uses this field.
     */
    heard: z.record(peer, count).optional(),
    had: recentDeliveries.optional(),
    /**
     * The records that must not be delivered yet, because they are lent or delayed. Each entry is [slot, feed, index,
     * borrower, remaining ms]. The borrower is null for a delayed record.
     */
    lent: listOf(z.tuple([slot, feed, count, peer.nullable(), delay]), limits.groupAttemptsMax).optional(),
  }),
])

const knownTypes = new Set<string>(message.options.map((each) => each.shape.type.value))
const anyMessage = z.object({ type: z.string() })

export type FeedDeliveries = [
  feed: FeedId,
  /** The records that are about to be delivered. `attempt` is the number of the delivery attempt. */
  attempts: [slot: number, attempt: number, indexes: Indexes][],
  /**
   * The acknowledged records. Each entry covers a range of the feed, starting at index `from` and ending at the last of
   * `indexes`. All of the slot's records in that range are acknowledged.
   */
  acks: [slot: number, from: number, indexes: Indexes][],
]

export interface DeliveriesMessage {
  type: 'work'
  /** The list has at most `limits.groupWorkMax` attempts, and at most the same number of acknowledgements. */
  feeds: FeedDeliveries[]
  era?: Era
  ready?: number
  /** The visibility timeout of the delivered records. It stays in force even if the author of this message dies. */
  visibilityMs?: number
  /**
   * Set if this message's author acknowledges records that it did not deliver itself. That happens when an application
   * uses a receipt from another peer.
   */
  byReceipt?: true
}

export type GroupMessage = z.infer<typeof message> | DeliveriesMessage
export type InFlightMessage = Extract<GroupMessage, { type: 'had' }>
export type UnusedMessage = Extract<GroupMessage, { type: 'unused' }>
export type WaitMessage = Extract<GroupMessage, { type: 'wait' }>
export type SnapshotMessage = Extract<GroupMessage, { type: 'sum' }>
export type Opening = z.infer<typeof opening>
export type Start = z.infer<typeof start>
export type Seek = z.infer<typeof seek>
export type SettingsChange = z.infer<typeof change>
export type Era = z.infer<typeof era>

type Receives = { maxReceives?: number | undefined; unlimited?: boolean | undefined }

function withReceives<S extends Receives>({ unlimited, ...settings }: S): Omit<S, 'unlimited'> {
  return unlimited ? { ...settings, maxReceives: 0 } : settings
}

function encodedSettings<S extends { settings: Receives }>(of: S): S {
  return of.settings.maxReceives === 0
    ? { ...of, settings: { ...of.settings, maxReceives: 1_000, unlimited: true } }
    : of
}

function withEncodedSettings(message: GroupMessage): GroupMessage {
  if (message.type === 'open' || message.type === 'change') return encodedSettings(message)
  if (message.type !== 'sum') return message
  const { opened, changes } = message
  return { ...message, opened: encodedSettings(opened), ...(changes && { changes: changes.map(encodedSettings) }) }
}

export function encodeMessage(message: GroupMessage): Uint8Array {
  if (message.type !== 'beat' || message.known === undefined)
    return Buffer.from(JSON.stringify(withEncodedSettings(message)))
  const peers = [...new Set(message.known.map(([, , holder]) => holder))]
  const slots = message.known.map(([number, term, holder, held]) => [number, term, peers.indexOf(holder), held])
  return Buffer.from(JSON.stringify({ ...message, known: { peers, slots } }))
}

/** Decodes a control message. Returns `unknown` for a message of an unknown type, and undefined for invalid input. */
export function decodeMessage(bytes: Uint8Array): GroupMessage | 'unknown' | undefined {
  try {
    const value: unknown = JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())
    if (isWork(value)) return deliveriesOf(value)
    const parsed = message.safeParse(value)
    if (parsed.success) return parsed.data
    const any = anyMessage.safeParse(value)
    return any.success && !knownTypes.has(any.data.type) ? 'unknown' : undefined
  } catch {
    // Any peer can write any bytes to a control topic. The caller reports the author of an invalid message.
    return undefined
  }
}

const deliveriesPrefix = Buffer.from('{"type":"work"')
const snapshotPrefix = Buffer.from('{"type":"sum"')

export function isDeliveries(bytes: Uint8Array): boolean {
  return deliveriesPrefix.equals(bytes.subarray(0, deliveriesPrefix.length))
}

/** Whether the bytes are a snapshot message. Checks only the prefix that `encodeMessage` writes. */
export function isSnapshot(bytes: Uint8Array): boolean {
  return snapshotPrefix.equals(bytes.subarray(0, snapshotPrefix.length))
}

interface UncheckedWork {
  feeds?: unknown
  era?: unknown
  ready?: unknown
  visibilityMs?: unknown
  byReceipt?: unknown
}

function isWork(value: unknown): value is UncheckedWork {
  return typeof value === 'object' && value !== null && 'type' in value && value.type === 'work'
}

function deliveriesOf(work: UncheckedWork): DeliveriesMessage | undefined {
  const { feeds, era: givenEra, ready, visibilityMs, byReceipt } = work
  const parsed = givenEra === undefined ? undefined : era.safeParse(givenEra)
  if (parsed?.success === false || !Array.isArray(feeds) || !parseFeeds(feeds)) return undefined
  if (ready !== undefined && !isCount(ready)) return undefined
  if (visibilityMs !== undefined && !isDelay(visibilityMs)) return undefined
  return {
    type: 'work',
    feeds,
    ...(parsed && { era: parsed.data }),
    ...(ready !== undefined && { ready }),
    ...(visibilityMs !== undefined && { visibilityMs }),
    ...(byReceipt === true && { byReceipt }),
  }
}

/** Validates the feeds and decodes their indexes in place. That is safe because no other code holds the parsed JSON. */
function parseFeeds(feeds: unknown[]): feeds is FeedDeliveries[] {
  let [attemptCount, ackCount] = [0, 0]
  for (const entry of feeds) {
    if (!Array.isArray(entry) || entry.length !== 3) return false
    const [name, attempts, acks] = entry
    if (typeof name !== 'string' || !feedPattern.test(name) || !parseRuns(attempts) || !parseRuns(acks)) return false
    for (const [, , indexes] of attempts) attemptCount += indexes.count
    for (const [, from, indexes] of acks) {
      ackCount += indexes.count
      if (indexes.first < from) return false
    }
  }
  return attemptCount <= limits.groupWorkMax && ackCount <= limits.groupWorkMax
}

function parseRuns(runs: unknown): runs is [slot: number, number: number, indexes: Indexes][] {
  if (!Array.isArray(runs)) return false
  for (const run of runs) {
    if (!Array.isArray(run) || run.length !== 3) return false
    const [slot, number, encoded] = run
    if (!isCount(slot) || slot >= sharedSlots || !isCount(number)) return false
    const indexes = indexesOf(encoded)
    if (indexes === undefined) return false
    run[2] = indexes
  }
  return true
}

function indexesOf(value: unknown): Indexes | undefined {
  if (!Array.isArray(value) || value.length !== 3) return undefined
  const [first, last, steps] = value
  if (!isCount(first) || !isCount(last) || last >= Number.MAX_SAFE_INTEGER || typeof steps !== 'string')
    return undefined
  // Each character of `steps` advances the index by at least 1, so the string cannot be longer than `last - first`.
  if (last - first < steps.length || (steps === '' && last > first)) return undefined
  return new Indexes(first, last, steps)
}

function isDelay(value: unknown): value is number {
  return typeof value === 'number' && value >= 0 && value <= limits.groupExtendMsMax
}
