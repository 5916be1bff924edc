/**
 * Decides which connection in the cluster owns each client id of a namespace, and hands sessions from one owner to the
 * next. In a network partition, each side can give an id an owner. The later claim wins when the sides meet.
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
import { expiryOf, type Row, SessionTable, type StoredSession, type Version, willTimeOf } from './session-table.ts'

const ownerRequest = z.object({ space: z.string(), key: z.string(), claim: z.string(), takesOver: z.boolean() })
export type OwnerRequest = z.infer<typeof ownerRequest>

/** Asks the owner of a session to give it up, or only whether it still has it. The answer is true if it keeps it. */
export const ownerCalls: Subject<OwnerRequest, boolean> = {
  name: 'session-owner',
  request: ownerRequest,
  answer: z.boolean(),
}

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

  /** Stores an offline session, after publishing its will if that is due. Deletes the session if it has expired. */
  async settle(key: string, version: Version, session: StoredSession): Promise<void> {
    const now = this.parts.clock.now()
    const isDue = willTimeOf(session) <= now
    if (isDue) await this.#sendWill(version, session)
    const isOver = expiryOf(session) <= now
    await this.table.write(key, version, isOver ? undefined : isDue ? { ...session, will: undefined } : session)
    if (isOver) await this.deleteUnused(session.queues)
  }

  /** Deletes the queues of shared subscriptions that have no member left. */
  async deleteUnused(queues: readonly string[] = []): Promise<void> {
    if (queues.length === 0 || !(await this.table.barrier.pass())) return
    for (const queue of queues) if (!this.#isListed(queue)) await this.parts.deleteQueue(queue as TopicName)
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

  #isListed(queue: string): boolean {
    for (const { session } of this.table.rows.values()) if (session?.queues?.includes(queue)) return true
    return false
  }

  /** Two peers that both refuse a second owner must not both find the id free, so they first compete for the name. */
  async #claimAlone(namespace: string, key: string, options: SessionOptions): Promise<Session | undefined> {
    const leave = options.takesOver
      ? undefined
      : await this.parts.race.enter(`session/${this.#spaceId}/${key}`, () => false)
    try {
      await this.table.barrier.pass()
      this.table.barrier.requireReadable()
      if (await this.#isKept(key, options.takesOver === true)) return undefined
      this.table.barrier.requireReadable()
      return await this.#begin(namespace, key, options)
    } finally {
      leave?.()
    }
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
    // As in mosquitto, a client that resumes its session cancels the will of its previous connection.
    if (previous !== undefined && (!isResumed || willTimeOf(previous) <= now))
      await this.#sendWill(row as Row, previous)
    const session = new Session(this, { namespace, key }, options, isResumed ? previous : undefined)
    this.owned.set(key, session)
    try {
      await session.save()
      if (!isResumed) await this.deleteUnused(previous?.queues)
    } catch (error) {
      session.will = undefined
      session.release().catch(this.parts.clock.tasks.reporting('release a session'))
      throw error
    }
    return session
  }

  /** The deduplication id lets subscribers drop the second will if two peers publish it. */
  async #sendWill({ claim }: Version, { namespace, will }: StoredSession): Promise<void> {
    if (will === undefined) return
    const { subject, headers, expiresMs, body } = will
    const publication = {
      subject,
      headers,
      expiresMs,
      dedupId: `will-${claim}`,
    }
    await this.parts.publish(namespace, publication, Buffer.from(body, 'base64'))
  }
}
