/**
 * Decides which connection in the cluster owns each client id of a namespace, and hands sessions from one owner to the
 * next. The majority can take an id from an owner that is cut off. The later claim wins when the sides meet.
 */
import { z } from 'zod'
import { within } from '../../base/async.ts'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, sendErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Subject } from '../../cluster/members/calls.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { SessionDuties } from './duties.ts'
import type { SubjectParts } from './parts.ts'
import { Session, type SessionOptions } from './session.ts'
import {
  compare,
  expiryOf,
  type Row,
  SessionTable,
  type StoredSession,
  type Version,
  willTimeOf,
} from './session-table.ts'

const ownerRequest = z.object({ space: z.string(), key: z.string(), claim: z.string(), takesOver: z.boolean() })
export type OwnerRequest = z.infer<typeof ownerRequest>

/** Asks the owner of a session to give it up, or only whether it still has it. The answer is true if it keeps it. */
export const ownerCalls: Subject<OwnerRequest, boolean> = {
  name: 'session-owner',
  request: ownerRequest,
  answer: z.boolean(),
}

/** Begins the keys that only reserve the id of a connection. */
export const clientIdPrefix = 'client/'

export class Sessions {
  readonly parts: SubjectParts
  readonly table: SessionTable
  readonly owned = new Map<string, Session>()
  readonly #spaceId: string
  readonly #duties: SessionDuties
  /** For each key, the most recent claim that is in progress. The next claim waits for it. */
  readonly #claiming = new Map<string, Promise<unknown>>()
  #isDraining = false

  constructor(parts: SubjectParts, spaceId: string, log: TopicLog) {
    this.parts = parts
    this.#spaceId = spaceId
    this.table = new SessionTable(parts, log, (row) => this.owned.get(row.key)?.onRow(row))
    this.#duties = new SessionDuties(this)
  }

  /** Resolves with undefined if the id has an owner that keeps it. Rejects like a publish or a read. */
  async claim(namespace: string, key: string, options: SessionOptions): Promise<Session | undefined> {
    if (this.#isDraining) throw closedError()
    const claim = () => this.#claimAlone(namespace, key, options)
    const claimed = this.#claiming.get(key)?.catch(awaitedElsewhere).then(claim) ?? claim()
    this.#claiming.set(key, claimed)
    try {
      return await claimed
    } finally {
      if (this.#claiming.get(key) === claimed) this.#claiming.delete(key)
    }
  }

  /** Ends a session and its connection. Resolves with false if there is no session with this key. */
  async delete(namespace: string, key: string): Promise<boolean> {
    await this.table.barrier.pass()
    this.table.barrier.requireReadable()
    if (!this.table.rows.has(key)) return false
    const session = await this.claim(namespace, key, { takesOver: true, onLost() {} })
    await session?.release()
    return true
  }

  isBusy(key: string): boolean {
    return this.owned.has(key) || this.#claiming.has(key)
  }

  /** Answers `ownerCalls`. A call can be repeated long after it was sent, so it names the claim that it means. */
  async answer({ key, claim, takesOver }: Omit<OwnerRequest, 'space'>): Promise<boolean> {
    const session = this.owned.get(key)
    if (session?.claim !== claim) return false
    if (session.ending === undefined && !takesOver) return true
    await session.surrender()
    return false
  }

  /**
   * Stores an offline session, after publishing its will if that is due. Deletes the session if it has expired. Does
   * nothing if a later claim has the session.
   */
  async settle(key: string, version: Version, session: StoredSession): Promise<void> {
    const now = this.parts.clock.now()
    const [isDue, isOver] = [willTimeOf(session) <= now, expiryOf(session) <= now]
    const isInformed = !isDue || (await this.table.barrier.pass()) || now - willTimeOf(session) > limits.willDoubtMs
    const row = this.table.get(key)
    if (row !== undefined && row.claim !== version.claim && compare(row, version) > 0) return
    // The client may be connected beyond a partition, and a retained will would replace its newer value for good.
    if (isDue && session.will?.subject.retain && (!isInformed || this.isCutOff())) {
      if (session.isWillSent) return
      await this.#sendWill(version, session, { retain: false })
      return this.table.write(key, version, { ...session, isWillSent: true })
    }
    if (isDue) await this.#sendWill(version, session)
    // The client's next connection waits for a session that still has its owner, and so cannot meet the deletion.
    const kept = isOver ? await this.deleteUnused(session.queues, version.claim) : []
    await this.table.write(key, version, isOver ? undefined : isDue ? { ...session, will: undefined } : session)
    // The last other member may have left at the same time.
    await this.deleteUnused(kept)
  }

  /** Whether most members of the cluster are out of reach. */
  isCutOff(): boolean {
    const { members } = this.parts
    const known = members.known().filter(({ peer }) => !members.isGone(peer))
    // The connections end some time before the presence cards expire.
    if (known.length > 2 && this.parts.sync.friends().length === 0) return true
    return 2 * known.filter(({ peer, isPresent }) => isPresent && !members.isUnreachable(peer)).length < known.length
  }

  /** Deletes the queues of shared subscriptions that have no member but the claim `leaving`. Returns the others. */
  async deleteUnused(queues: readonly string[] = [], leaving?: string): Promise<readonly string[]> {
    if (queues.length === 0 || !(await this.table.barrier.pass())) return queues
    const kept = []
    for (const queue of queues) {
      if (this.#isListed(queue, leaving)) kept.push(queue)
      else await this.parts.deleteQueue(queue as TopicName)
    }
    return kept
  }

  onEnded(session: Session): void {
    if (this.owned.get(session.key) === session) this.owned.delete(session.key)
  }

  /** Refuses further claims, and resolves when the sessions of this peer are saved. */
  async drain(): Promise<void> {
    this.#isDraining = true
    const reporting = this.parts.clock.tasks.reporting('save a session', sendErrors)
    await Promise.all([...this.owned.values()].map((session) => session.drain()?.catch(reporting)))
  }

  close(): void {
    this.#duties.close()
    this.table.follower.close()
  }

  #isListed(queue: string, except: string | undefined): boolean {
    for (const { session, claim } of this.table.rows.values())
      if (claim !== except && session?.queues?.includes(queue)) return true
    return false
  }

  /** Two peers that both refuse a second owner must not both find the id free, so they first compete for the name. */
  async #claimAlone(namespace: string, key: string, options: SessionOptions): Promise<Session | undefined> {
    const leave = options.takesOver
      ? undefined
      : await this.parts.race.enter(`session/${this.#spaceId}/${key}`, () => false)
    try {
      await this.read()
      const stored = this.table.get(key)?.session
      if (stored !== undefined) options.check?.(stored)
      const isUnwanted = () => options.isWanted?.() === false
      if (isUnwanted() || (await this.#isKept(key, options.takesOver === true)) || isUnwanted()) return undefined
      this.table.barrier.requireReadable()
      return await this.#begin(namespace, key, options)
    } finally {
      leave?.()
    }
  }

  /** Resolves when the table has all confirmed versions, or rejects with `ReadTimeout`. */
  async read(): Promise<void> {
    await this.table.barrier.require((friends) => this.#hasAskedEnough(friends))
    this.table.barrier.requireReadable()
  }

  /** A saved session is on two disks. A claim must read two disks, or it could undo a change. */
  #hasAskedEnough(friends: readonly PeerId[]): boolean {
    const { view, members, me, secondDisk } = this.parts
    if (!view.isStrict) return true
    return [me, ...friends].filter((peer) => members.disks.isEligible(peer)).length >= secondDisk.disksMin
  }

  /** Asks the current owner for the id. An owner that does not answer in time loses it. */
  async #isKept(key: string, takesOver: boolean): Promise<boolean> {
    const { me, presence, calls, clock } = this.parts
    const local = this.owned.get(key)
    if (local !== undefined) {
      if (await this.answer({ key, claim: local.claim, takesOver })) return true
      await this.table.follower.caughtUp()
    }
    const row = this.table.get(key)
    const peer = row?.session?.owner?.peer as PeerId | undefined
    if (row === undefined || peer === undefined || peer === me) return false
    if (presence.card(peer) === undefined || this.parts.members.isUnreachable(peer)) return false
    const request = { space: this.#spaceId, key, claim: row.claim, takesOver }
    const isKept = await within(clock, limits.subjectAskMs, (signal) => calls.call(peer, ownerCalls, request, signal))
    if (isKept === false) await this.table.barrier.pass()
    return isKept === true
  }

  async #begin(namespace: string, key: string, options: SessionOptions): Promise<Session> {
    const row = this.table.get(key)
    const previous = row?.session
    if (previous === undefined && this.table.rows.size >= limits.sessionsMax) {
      const sentence = `the namespace has ${limits.sessionsMax} sessions: delete some, or let them expire`
      throw new GrapevineError('QueueFull', sentence, { limitBytes: 0 })
    }
    const now = this.parts.clock.now()
    const isResumed =
      options.resumes === true && previous !== undefined && previous.expiresMs !== 0 && expiryOf(previous) > now
    // A client that resumes its session cancels only a will whose delay has not passed (MQTT 5, section 3.1.4).
    if (previous !== undefined && (!isResumed || willTimeOf({ ...previous, endedAt: previous.endedAt ?? now }) <= now))
      await this.#sendWill(row as Row, previous)
    const session = new Session(this, { namespace, key }, options, isResumed ? previous : undefined)
    this.owned.set(key, session)
    try {
      await session.save()
      // Of two claims that read again after their writes, one sees the other. The loser ends.
      if (session.isTentative) {
        await this.read()
        session.isTentative = false
        session.saveSoon()
      }
      if (!isResumed) await this.deleteUnused(previous?.queues)
    } catch (error) {
      session.will = undefined
      session.release().catch(this.parts.clock.tasks.reporting('release a session'))
      throw error
    }
    return session
  }

  /** The deduplication id lets subscribers drop the second will if two peers publish it. */
  async #sendWill(
    { claim }: Version,
    { namespace, will, isWillSent }: StoredSession,
    change?: { retain: false },
  ): Promise<void> {
    if (will === undefined) return
    const { subject, headers, expiresMs, body, user } = will
    if (user !== undefined && this.parts.isForbidden(user, namespace, subject.name)) return
    const publication = {
      subject: { ...subject, ...change, ...(isWillSent && { retry: 'logged' as const }) },
      headers,
      expiresMs,
      dedupId: `will-${claim}`,
    }
    await this.parts.publish(namespace, publication, Buffer.from(body, 'base64'))
  }
}
