/**
 * A session that this peer owns, from the claim of its client id until the client leaves or another claim takes over.
 * It saves the session's state, one write at a time. `session-reading.ts` has the part that receives messages.
 */
import { closedError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import { awaitedElsewhere, sendErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { dedupIdOf } from './seen.ts'
import type { SessionReading } from './session-reading.ts'
import { compare, noVersion, type Row, type StoredSession, type Version, type Will } from './session-table.ts'
import type { Sessions } from './sessions.ts'

export interface SessionOptions {
  readonly user?: string | undefined
  /** Throws if the claim may neither continue nor replace the stored session. */
  check?(stored: StoredSession): void
  /** Asked after each wait. If it returns false, the claim fails, because its client may have connected elsewhere. */
  readonly isWanted?: (() => boolean) | undefined
  /** If true, the claim takes the id from its current owner. Otherwise the claim fails if the id has an owner. */
  readonly takesOver?: boolean | undefined
  /** If true, the session continues the stored session with this id, if there is one. */
  readonly resumes?: boolean | undefined
  /** For how long the session outlives its connection. Default: 0. */
  readonly expiresMs?: number | undefined
  /** The session ends while it is offline, if more messages than this wait for it. */
  readonly backlogMax?: number | undefined
  /** The message to publish if the connection or its peer fails. */
  readonly will?: Will | undefined
  /**
   * Called when the connection must end. With `taken`, another claim has the id, and the session has ended. With
   * `will-sent`, another peer has published the will, and the owner must release the session.
   */
  onLost(reason: 'taken' | 'will-sent'): void
  /** Called when the peer drains. Resolves when the session is released. Without this, the session is only saved. */
  readonly onDrain?: (() => Promise<void>) | undefined
}

/** The owner's versions are this far apart, so that its next version also wins against the duties of other peers. */
const countStep = 1_000

export class Session {
  /** The stored session that this session continues. Undefined if the session is new. */
  resumed: StoredSession | undefined
  expiresMs: number
  will: Will | undefined
  reading: SessionReading | undefined
  /** Returns the gateway's data, which is saved with the session. */
  describe: (() => unknown) | undefined
  /** True until the claim is stored and has met no rival. Writes name their `base` meanwhile. */
  isTentative: boolean
  readonly claim: string
  readonly key: string
  readonly #namespace: string
  readonly #user: string | undefined
  readonly #backlogMax: number | undefined
  readonly #sessions: Sessions
  readonly #onLost: SessionOptions['onLost']
  readonly #onDrain: SessionOptions['onDrain']
  #queues: readonly string[]
  /** The version of the latest write. */
  #version: Version
  #published = 0
  #writing: Promise<unknown> | undefined
  /** The queued write, which has not started yet. */
  #next: Promise<void> | undefined
  #timer: Timer | undefined
  #ending: Promise<void> | undefined

  constructor(
    sessions: Sessions,
    id: { namespace: string; key: string },
    options: SessionOptions,
    resumed?: StoredSession,
  ) {
    this.#sessions = sessions
    this.#namespace = id.namespace
    this.key = id.key
    this.#user = options.user
    this.#backlogMax = options.backlogMax
    this.#onLost = options.onLost
    this.#onDrain = options.onDrain
    this.claim = sessions.table.nextClaim(id.key)
    this.resumed = resumed
    this.expiresMs = options.expiresMs ?? 0
    this.will = options.will
    this.#queues = resumed?.queues ?? []
    this.isTentative = sessions.parts.view.isStrict && this.expiresMs > 0
    const found = sessions.table.get(id.key) ?? noVersion
    const { claim, count } = found.base ?? found
    this.#version = { claim: this.claim, count: 0, base: this.isTentative ? { claim, count } : undefined }
  }

  /** Defined once the session has begun to end. Resolves when its last state is saved, and never rejects. */
  get ending(): Promise<void> | undefined {
    return this.#ending
  }

  /** Returns the deduplication id for the client's next message. */
  nextDedupId(): string {
    return dedupIdOf(this.claim, ++this.#published)
  }

  /** Resolves when the session's current state would survive the loss of this peer. */
  save(): Promise<void> {
    if (this.#ending !== undefined) return Promise.reject(closedError())
    this.#timer?.cancel()
    this.#timer = undefined
    const askedAt = this.#sessions.parts.clock.now()
    this.#next ??= Promise.resolve(this.#writing).then(() => {
      this.#next = undefined
      if (this.#ending !== undefined) throw closedError()
      const written = this.#write(this.#stored()).then(() => this.#confirmOwner(askedAt))
      this.#writing = written.catch(awaitedElsewhere)
      return written
    })
    return this.#next
  }

  /** Like `save`, but does nothing for a session that ends with its connection. */
  saveIfDurable(): Promise<void> | undefined {
    return this.expiresMs === 0 ? undefined : this.save()
  }

  /** Saves the session within `limits.sessionSaveMs`. A failure only causes redeliveries. */
  saveSoon(): void {
    if (this.expiresMs === 0 || this.#ending !== undefined) return
    this.#timer ??= this.#sessions.parts.clock.after(
      limits.sessionSaveMs,
      () => void this.save().catch(this.#reporting),
    )
  }

  /** Registers the session as a member of a shared subscription. Create the queue only after this has resolved. */
  joinQueue(queue: TopicName): Promise<void> {
    if (!this.#queues.includes(queue)) this.#queues = this.#queues.concat(queue)
    return this.save()
  }

  async leaveQueue(queue: TopicName): Promise<void> {
    this.#queues = this.#queues.filter((each) => each !== queue)
    await this.save()
    await this.#sessions.deleteUnused([queue])
  }

  /** Ends the ownership. The will is published, now or after its delay, unless it was removed first. */
  release(): Promise<void> {
    return this.#end(async (stored) => {
      const { owner: _, ...rest } = stored
      const offline = { ...rest, endedAt: this.#sessions.parts.clock.now() }
      await this.#sessions.settle(this.key, this.#nextVersion(), offline)
    })
  }

  drain(): Promise<void> | undefined {
    return this.#ending ?? this.#onDrain?.() ?? this.saveIfDurable()
  }

  /** Ends the ownership for a new claim, and saves the state for it. The new owner decides what happens to the will. */
  surrender(): Promise<void> {
    if (this.#ending !== undefined) return this.#ending
    const ending = this.#end((stored) => this.#write(stored))
    this.#onLost('taken')
    return ending
  }

  /** Handles a new record of this session. */
  onRow(row: Row): void {
    if (this.#ending !== undefined || compare(row, this.#version) <= 0) return
    if (row.claim !== this.claim) {
      this.#end(() => Promise.resolve()).catch(this.#reporting)
      this.#onLost('taken')
      return
    }
    // Another peer took this peer for dead, as happens in a network partition.
    this.#version = { ...this.#version, count: row.count }
    if (this.will === undefined || (row.session?.will !== undefined && !row.session.isWillSent)) {
      this.save().catch(this.#reporting)
      return
    }
    // A client announces itself only when it connects, so it would stay "offline" for its subscribers.
    this.will = undefined
    this.#onLost('will-sent')
  }

  /** A slow write may have been cut off, and another peer may have taken the session without asking. */
  async #confirmOwner(askedAt: number): Promise<void> {
    const { view, clock } = this.#sessions.parts
    if (!view.isStrict || this.isTentative || clock.now() - askedAt < limits.subjectAskMs / 2) return
    await this.#sessions.read()
    if (this.#ending !== undefined) throw closedError()
  }

  /** If the last write fails, the session still names this peer as its owner, and `duties.ts` finishes the work. */
  #end(finish: (stored: StoredSession) => Promise<void>): Promise<void> {
    if (this.#ending !== undefined) return this.#ending
    const stored = structuredClone(this.#stored())
    this.#timer?.cancel()
    this.reading?.subscription.close()
    this.#ending = finish(stored)
      .catch(this.#reporting)
      .then(() => this.#sessions.onEnded(this))
    return this.#ending
  }

  #nextVersion(): Version {
    const { claim, count, base } = this.#version
    return { claim, count: count + countStep, base: this.isTentative ? base : undefined }
  }

  get #reporting(): (error: unknown) => undefined {
    return this.#sessions.parts.clock.tasks.reporting('save a session', sendErrors)
  }

  #write(stored: StoredSession): Promise<void> {
    this.#version = this.#nextVersion()
    return this.#sessions.table.write(this.key, this.#version, stored)
  }

  #stored(): StoredSession {
    const { me, presence } = this.#sessions.parts
    const isDurable = this.expiresMs > 0
    return {
      ...(isDurable && (this.reading?.stored() ?? this.resumed)),
      namespace: this.#namespace,
      user: this.#user,
      owner: { peer: me, run: presence.self().run },
      endedAt: undefined,
      expiresMs: Number.isFinite(this.expiresMs) ? this.expiresMs : null,
      backlogMax: this.#backlogMax,
      will: this.will,
      isWillSent: undefined,
      queues: this.#queues.length > 0 ? [...this.#queues] : undefined,
      state: !isDurable ? undefined : this.describe === undefined ? this.resumed?.state : this.describe(),
    }
  }
}
