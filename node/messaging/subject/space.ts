/** The subjects of one namespace on this peer. Each of its three topics is opened when it is first needed. */
import { closedError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { ReadBarrier } from './barrier.ts'
import { MessageCleanup } from './cleanup.ts'
import { type SubjectParts, topicOf } from './parts.ts'
import { Readers } from './readers.ts'
import { RetainedValues } from './retained.ts'
import { SessionBacklogs } from './session-backlog.ts'
import { Sessions } from './sessions.ts'

/** Opens something once. After a failure, the next caller tries again. */
class Lazy<T> {
  value: T | undefined
  readonly #open: () => Promise<T>
  #opening: Promise<T> | undefined

  constructor(open: () => Promise<T>) {
    this.#open = open
  }

  get(): Promise<T> {
    this.#opening ??= this.#open().then(
      (value) => {
        this.value = value
        return value
      },
      (error) => {
        this.#opening = undefined
        throw error
      },
    )
    return this.#opening
  }
}

export class Space {
  readonly parts: SubjectParts
  readonly id: string
  readonly messagesTopic: TopicName
  readonly retainedTopic: TopicName
  readonly backlogs: SessionBacklogs
  readonly #messages = new Lazy(() => this.#openMessages())
  readonly #retained = new Lazy(() => this.#openRetained())
  readonly #sessions = new Lazy(() => this.#openSessions())
  readonly #timer: Timer
  readonly #closed = Promise.withResolvers<void>()
  readonly #onClose: (() => void)[] = []
  #isClosed = false

  constructor(parts: SubjectParts, id: string) {
    this.parts = parts
    this.id = id
    this.messagesTopic = topicOf('messages', id)
    this.retainedTopic = topicOf('retained', id)
    this.backlogs = new SessionBacklogs(parts.clock)
    const cleanup = new MessageCleanup(this)
    this.#timer = parts.clock.every(limits.subjectSweepMs, () => {
      cleanup.sweep().catch(parts.clock.tasks.reporting('remove old messages of subjects', operatingErrors))
      this.#endOverfull().catch(parts.clock.tasks.reporting('end overfull sessions', operatingErrors))
    })
  }

  /** Ends each offline session whose backlog exceeds the limit that is stored with it. */
  async #endOverfull(): Promise<void> {
    const { placement, onLimit } = this.parts
    const [sessions, log] = [this.openSessions, placement.openedLog(this.messagesTopic)]
    if (sessions === undefined || log === undefined) return
    const { table } = sessions
    const limited = [...table.rows.values().filter(({ session }) => session?.backlogMax && !session.owner)]
    if (limited.length === 0) return
    await this.backlogs.update(table, log)
    const over = limited.filter((row) => (this.backlogs.of(row)?.waiting ?? 0) > (row.session?.backlogMax ?? 0))
    // The client may be connected beyond a partition.
    if (over.length === 0 || !(await table.barrier.pass()) || sessions.isCutOff()) return
    for (const row of over) {
      const { key, claim, count, session } = row
      if (session === undefined || table.get(key) !== row || sessions.isBusy(key)) continue
      await sessions.settle(key, { claim, count: count + 1 }, { ...session, expiresMs: 0 })
      const reason = `The offline session ${key} was ended, because more than ${session.backlogMax} messages waited for it. Its client gets a new session.`
      onLimit('retention', reason)()
    }
  }

  /** The offset of the oldest message that a subscriber on this peer has yet to read. */
  get oldestOffset(): number {
    return this.#messages.value?.readers.oldestOffset ?? Number.POSITIVE_INFINITY
  }

  /** Call this before removing messages below the offset that a subscriber may not have read. */
  onRemoving(offset: number): void {
    this.#messages.value?.readers.onRemoving(offset)
  }

  get retainedCount(): number {
    return this.#retained.value?.values.size ?? 0
  }

  get openSessions(): Sessions | undefined {
    return this.#sessions.value
  }

  /** With `current`, resolves when the live reader has passed every message that was confirmed before the call. */
  async readers(state: 'current' | 'open' = 'current'): Promise<Readers> {
    const { readers, barrier } = await this.#messages.get()
    if (state === 'current') await barrier.pass()
    return readers
  }

  /** Resolves when the table has every value that was confirmed before the call. */
  async retained(): Promise<RetainedValues> {
    const { values, barrier } = await this.#retained.get()
    await barrier.pass()
    barrier.requireReadable()
    return values
  }

  sessions(): Promise<Sessions> {
    return this.#sessions.get()
  }

  /** Prepares the publishing of a retained value. Returns false if this peer knows that there is no room for it. */
  admitRetained(name: string): boolean {
    // If the table cannot be opened, the value is stored anyway, and the next value tries again.
    if (this.#retained.value === undefined)
      this.#retained.get().catch(this.parts.clock.tasks.reporting('open the retained values', operatingErrors))
    return this.#retained.value?.values.hasRoomFor(name) ?? true
  }

  close(): void {
    this.#isClosed = true
    this.#closed.resolve()
    this.#timer.cancel()
    for (const close of this.#onClose) close()
  }

  async #openMessages(): Promise<{ readers: Readers; barrier: ReadBarrier }> {
    const log = await this.#fetch(this.messagesTopic)
    const readers = new Readers(log, this.parts.clock, (slice) => this.#retained.value?.values.take(log, slice))
    this.#onClose.push(() => readers.closeAll())
    return { readers, barrier: new ReadBarrier(this.parts.sync, readers.follower) }
  }

  async #openRetained(): Promise<{ values: RetainedValues; barrier: ReadBarrier }> {
    const values = new RetainedValues(await this.#fetch(this.retainedTopic, 'compacted'), this.parts.clock)
    this.#onClose.push(() => values.follower.close())
    return { values, barrier: new ReadBarrier(this.parts.sync, values.follower) }
  }

  async #openSessions(): Promise<Sessions> {
    const sessions = new Sessions(this.parts, this.id, await this.#fetch(topicOf('sessions', this.id), 'compacted'))
    this.#onClose.push(() => sessions.close())
    return sessions
  }

  /** Makes this peer a carrier of the topic, and fetches what its friends have. Rejects with `ReadTimeout`. */
  async #fetch(topic: TopicName, kind?: 'compacted'): Promise<TopicLog> {
    const { placement, topics, registry, sync, registryFetched } = this.parts
    const wasCarried = placement.isCarried(topic)
    const log = await placement.carry(topic, 'subscribed')
    try {
      await topics.fill({ log, wasCarried, ended: this.#closed.promise }).catch((error) => {
        // A peer that is cut off serves its clients with what it has, as it does for topics and queues.
        if (!isError(error, 'ReadTimeout') || sync.friends().length > 0) throw error
      })
      if (kind === 'compacted' && !registry.settings(topic).compact) {
        await registryFetched()
        if (!registry.settings(topic).compact) await registry.configure(topic, { compact: 'bytes' })
      }
      if (this.#isClosed) throw closedError()
      return log
    } catch (error) {
      placement.drop(topic, 'subscribed')
      throw error
    }
  }
}
