/**
 * The stored sessions of one namespace, read from a compacted topic. A session is a client id with its owner, and
 * optionally a will, filters and progress. See docs/internals/topics.md, "Sessions".
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { parseValue } from '../../cluster/registry/kind.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { asOriginal } from '../topic/compaction-copy.ts'
import { isNewer, type RecordPlace } from '../topic/table-order.ts'
import { ReadBarrier } from './barrier.ts'
import { LogFollower, type Slice } from './follower.ts'
import type { SubjectParts } from './parts.ts'

const position = z.record(z.string(), z.number())
const qos = z.literal([0, 1, 2]).optional()
const texts = z.array(z.string())

const storedWill = z.object({
  subject: z.object({
    name: z.string(),
    retain: z.boolean().optional(),
    qos,
    origin: z.string().optional(),
    isRouted: z.boolean().optional(),
  }),
  headers: z.record(z.string(), z.string()),
  expiresMs: z.number().optional(),
  /** In base64. */
  body: z.string(),
  delayMs: z.number(),
  /** The account that must still have the permission to publish when the will is due. */
  user: z.string().optional(),
})
export type Will = z.infer<typeof storedWill>

const storedSession = z.object({
  /** The user who last connected. */
  user: z.string().optional(),
  namespace: z.string(),
  /** The peer that has the client's connection. Absent while the client is offline. */
  owner: z.object({ peer: z.string(), run: z.number().optional() }).optional(),
  /** When the client went offline, and for how long the session outlives that. `null` means for ever. */
  endedAt: z.number().optional(),
  expiresMs: z.number().nullable(),
  /** See `SessionOptions`. */
  backlogMax: z.number().optional(),
  will: storedWill.optional(),
  /** Set if subscribers have got the will, but it has yet to become the retained value. */
  isWillSent: z.boolean().optional(),
  filters: z
    .array(
      z.object({
        filter: z.string(),
        selector: z.string().optional(),
        notFrom: z.string().optional(),
        qos,
        tag: z.number().optional(),
        from: position.optional(),
        replaced: z.array(z.object({ filter: z.string(), from: position.optional() })).optional(),
        /** Set until all retained values of the filter have been delivered. */
        keepsAll: z.boolean().optional(),
        owesRetained: z.boolean().optional(),
      }),
    )
    .optional(),
  /** The queues of the session's shared subscriptions. Such a queue is deleted when no session lists it. */
  queues: texts.optional(),
  sent: position.optional(),
  /** The ids of the messages that were delivered and not acknowledged. */
  held: texts.optional(),
  seen: z
    .object({ ids: texts, retries: texts, runs: z.array(z.tuple([z.string(), z.int(), z.int()])).optional() })
    .optional(),
  /** The deduplication ids of the client's own messages whose outcome is unknown, and a position before all of them. */
  pending: z.object({ ids: texts, from: position }).optional(),
  /** The gateway's own data. */
  state: z.unknown().optional(),
})
export type StoredSession = z.infer<typeof storedSession>

/** Orders the records of a session. A later claim wins, and within a claim the higher count wins. */
export interface Version {
  readonly claim: string
  readonly count: number
  /**
   * Set while the claim is tentative, to the version that it found. It wins only against that version, and not against
   * one that the former owner or another claim has written since, whatever the clocks say.
   */
  readonly base?: Version | undefined
}

export interface Row extends Version, RecordPlace {
  readonly key: string
  readonly author: PeerId
  /** Undefined if the session was deleted. */
  readonly session: StoredSession | undefined
  /**
   * True if an older version has a later timestamp. Compaction goes by timestamps and would keep that version, so this
   * row must be written again.
   */
  isShadowed: boolean
  /** The latest timestamp of any version. */
  latest: number
}

/** The `base` of a tentative claim that found no record. */
export const noVersion: Version = { claim: '0', count: 0 }

const versionHeader = 'grapevine-version'

export class SessionTable {
  readonly follower: LogFollower
  readonly barrier: ReadBarrier
  readonly rows = new Map<string, Row>()
  /** The rows that may need a duty, because they have an owner, a will or an expiry, or are shadowed. */
  readonly watched = new Map<string, Row>()
  /** The rows of the sessions that were deleted most recently, because an older version may arrive late. */
  readonly #deleted = new Map<string, Row>()
  readonly #parts: SubjectParts
  readonly #onRow: (row: Row) => void

  constructor(parts: SubjectParts, log: TopicLog, onRow: (row: Row) => void) {
    this.#parts = parts
    this.#onRow = onRow
    this.follower = new LogFollower(log, parts.clock, log.startOffset, (slice) => this.#take(slice))
    this.barrier = new ReadBarrier(parts.sync, this.follower)
  }

  get(key: string): Row | undefined {
    return this.rows.get(key) ?? this.#deleted.get(key)
  }

  /** Returns a claim that is later than all claims on the key that this peer knows. */
  nextClaim(key: string): string {
    const { clock, random } = this.#parts
    const epoch = Math.max(Math.floor(clock.now()), Number.parseInt((this.get(key) ?? noVersion).claim, 10) + 1)
    return `${String(epoch).padStart(15, '0')}-${Buffer.from(random.bytes(4)).toString('hex')}`
  }

  /** Stores a session, or deletes it. Resolves when the record is confirmed. */
  async write(key: string, version: Version, session: StoredSession | undefined): Promise<void> {
    const { topics, hybrid } = this.#parts
    const known = this.get(key)
    // Records of different peers with the same timestamp have no meaningful order, so be later than the known record.
    if (known !== undefined && (known.isShadowed || known.author !== this.#parts.me))
      hybrid.observe({ time: known.latest + 1, tick: 0 })
    const value = Buffer.from(session === undefined ? '' : JSON.stringify(session))
    const text = [version, version.base].flatMap((each) => (each ? [each.claim, each.count] : [])).join('.')
    const record = { key, value, headers: { [versionHeader]: text } }
    await topics.append(this.follower.log.topic, record, { confirm: 'auto', timeoutMs: limits.confirmTimeoutMs })
  }

  #take(slice: Slice): void {
    const { records } = slice
    for (let at = slice.from; at < slice.to; at++) {
      const key = records.key(at)
      const [claim = '', count, base, baseCount] = records.headers(at, versionHeader)[versionHeader]?.split('.') ?? []
      const text = Buffer.from(records.value(at)).toString()
      const session = text === '' ? undefined : parseValue(storedSession, text)
      if (key === undefined || !/^\d{15}-/.test(claim) || (text !== '' && session === undefined)) continue
      const { feed, author, fields } = asOriginal(slice, at).head
      const time = fields.time + records.timeDelta(at)
      const index = fields.firstIndex + at
      this.#apply({
        key,
        claim,
        count: Number(count),
        base: base === undefined ? undefined : { claim: base, count: Number(baseCount) },
        author,
        session,
        time,
        feed,
        index,
        isShadowed: false,
        latest: time,
      })
    }
  }

  #apply(row: Row): void {
    const { key, session } = row
    const known = this.get(key)
    if (known !== undefined) {
      const order = compare(row, known) || (isNewer(row, known) ? 1 : -1)
      const [winner, loser] = order > 0 ? [row, known] : [known, row]
      winner.isShadowed ||= isNewer(loser, winner) || (loser.isShadowed && loser.latest >= winner.time)
      winner.latest = Math.max(winner.latest, loser.latest)
      if (winner.isShadowed) this.watched.set(key, winner)
      if (winner === known) return
    }
    this.#deleted.delete(key)
    if (session !== undefined) this.rows.set(key, row)
    else {
      this.rows.delete(key)
      setBounded(this.#deleted, key, row, limits.tableRemovedMax)
    }
    const isTimed = session !== undefined && (session.owner ?? session.will ?? session.expiresMs) !== null
    if (isTimed || row.isShadowed) this.watched.set(key, row)
    else this.watched.delete(key)
    this.#onRow(row)
  }
}

export function compare(one: Version, other: Version): number {
  const order = comparePlain(one.base ?? one, other.base ?? other)
  if (order !== 0) return order
  return one.base && other.base ? comparePlain(one, other) : Number(Boolean(one.base)) - Number(Boolean(other.base))
}

function comparePlain(one: Version, other: Version): number {
  return one.claim === other.claim ? one.count - other.count : one.claim > other.claim ? 1 : -1
}

/** Returns the time at which an offline session expires. */
export function expiryOf({ endedAt, expiresMs }: StoredSession): number {
  return endedAt === undefined || expiresMs === null ? Number.POSITIVE_INFINITY : endedAt + expiresMs
}

/** Returns the time at which the will of an offline session is due. */
export function willTimeOf(session: StoredSession): number {
  const { will, endedAt } = session
  if (will === undefined || endedAt === undefined) return Number.POSITIVE_INFINITY
  return Math.min(endedAt + will.delayMs, expiryOf(session))
}
