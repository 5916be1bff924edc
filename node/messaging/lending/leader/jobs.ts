/**
 * Knows the messages that have a job id, and how they ended. An ending is a record of the queue's own log, which
 * precedes or joins the write that finishes the message. The log keeps its records from the oldest kept ending on, so a
 * new leader finds them all. See docs/internals/queues.md, "Jobs".
 */

import { Wakeup, waitAtMost } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import { type AsChild, asChild, childHeadersOf } from '../../../base/message/flow.ts'
import { jobEndHeader, sendHeaders } from '../../../base/message/headers.ts'
import type { DeadReason } from '../../../base/types/group.ts'
import type { JobState, JobStatus } from '../../../base/types/job.ts'
import type { Headers } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { JobAnswer, JobsRequest } from '../calls.ts'
import type { Standing } from '../index/page.ts'
import { type EndedStatus, endingOf, statusIn } from './endings.ts'
import { JobIds } from './job-ids.ts'
import type { QueueLeader } from './leader.ts'
import type { Note } from './queue-state.ts'
import { keyOf } from './recent-ids.ts'

export interface Ending {
  readonly state: 'completed' | 'failed' | 'cancelled'
  readonly reason?: DeadReason
  /** As JSON. */
  readonly result?: string
}

/** `at` is the offset of a job's message, or of its ending if it has one. `of` is the offset of its message. */
export interface JobPlace {
  readonly at: number
  readonly of: number
}

interface Ended {
  readonly state: Ending['state']
  /** The offsets of the message and of its ending. */
  readonly of: number
  readonly at: number
  readonly time: number
}

const stateOf = { ready: 'waiting', delayed: 'delayed', lent: 'active', dying: 'failed' } as const
const endStates = ['completed', 'failed', 'cancelled'] as const

export class Jobs {
  readonly #leader: QueueLeader
  /** The unfinished jobs, in both directions. A key is the hash of an id. */
  readonly #offsets = new Map<string, number>()
  readonly #keys = new Map<number, string>()
  readonly #ids = new JobIds()
  /** In the order of the log. */
  readonly #ended = new Map<string, Ended>()
  readonly #awaited = new Map<string, { changes: Wakeup; waiting: number }>()
  /** The unfinished messages that have a parent. */
  readonly #children = new Map<number, AsChild>()

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  get unfinished(): number {
    return this.#offsets.size
  }

  /** The first record that the log must keep. */
  get firstOffset(): number | undefined {
    return this.#ended.values().next().value?.at
  }

  has(offset: number): boolean {
    return this.#keys.has(offset)
  }

  /** Returns the offset of the message that was sent with this id. */
  find(id: string): number | undefined {
    const key = keyOf(id)
    return this.#offsets.get(key) ?? this.#keptOf(key)?.of
  }

  /** Whether a message that is sent again may take the id, as a dead letter does when it returns. */
  isFree(id: string): boolean {
    const key = keyOf(id)
    const offset = this.#offsets.get(key)
    if (offset !== undefined) return this.#leader.state.index.standingOf(offset) === 'dying'
    return this.#keptOf(key)?.state !== 'completed'
  }

  /** Call this in the order of the log. The newest message with an id owns it. */
  onMessage(id: string, offset: number, isFinished: boolean): void {
    const key = keyOf(id)
    this.#ended.delete(key)
    const earlier = this.#offsets.get(key) ?? -1
    this.#keys.delete(earlier)
    this.#ids.delete(earlier)
    this.#offsets.delete(key)
    if (isFinished) return
    this.#offsets.set(key, offset)
    this.#keys.set(offset, key)
    if (this.#leader.rules.keepResultsMs !== undefined) this.#ids.add(offset, id)
  }

  onChild(offset: number, child: AsChild): void {
    this.#children.set(offset, child)
  }

  /** Call this for each stored ending of a job. */
  onStored(headers: Headers, at: number, time: number, isFinished: boolean): void {
    const { state, reports } = this.#leader
    const [encoded, code, message] = String(headers[jobEndHeader]).split(' ')
    const of = Number(message)
    const ended = { state: endStates[Number(code)] as Ending['state'], of, at, time }
    const child = asChild(headers)
    this.#forget(of)
    this.#children.delete(of)
    this.#leader.families.onEnded(of, ended.state === 'failed')
    if (encoded) this.#ended.set(Buffer.from(encoded, 'base64').toString('latin1'), ended)
    state.finish(of)
    if (child === undefined || isFinished) state.finish(at)
    else reports.add(at, child)
  }

  /** Call this just before a message is finished. */
  onEnded(offset: number, ending: Ending): void {
    const { rules, state, logs, endings, reports, families } = this.#leader
    const id = this.#keys.size === 0 ? undefined : this.#ids.get(offset)
    const known = this.#forget(offset)
    const key = rules.keepResultsMs === undefined ? undefined : known
    const child = this.#children.size === 0 ? undefined : this.#children.get(offset)
    families.onEnded(offset, ending.state === 'failed')
    if ((key ?? child) === undefined) return
    const time = Math.floor(logs.clock.now())
    const { result, ...facts } = ending
    const status = { ...attemptsIn(state.index.noteOf(offset)), ...facts, endedAt: time }
    const header = [Buffer.from(key ?? '', 'latin1').toString('base64'), endStates.indexOf(ending.state), offset].join(
      ' ',
    )
    const named = id === undefined ? undefined : { [sendHeaders.job]: id }
    const headers = { [jobEndHeader]: header, ...named, ...(child && childHeadersOf(child)) }
    const at = endings.write(endingOf(status, result), headers)
    this.#children.delete(offset)
    if (at === undefined) return
    if (key !== undefined) this.#ended.set(key, { state: ending.state, of: offset, at, time })
    if (child === undefined) state.finish(at)
    else reports.add(at, child)
  }

  /** A purged job leaves no result, but its parent must not wait for it. */
  onPurged(offset: number): void {
    this.#forget(offset)
    this.onEnded(offset, { state: 'cancelled' })
  }

  /** Forgets an unfinished job, and returns its key. */
  #forget(offset: number): string | undefined {
    const key = this.#keys.size === 0 ? undefined : this.#keys.get(offset)
    if (key === undefined) return undefined
    this.#keys.delete(offset)
    this.#ids.delete(offset)
    this.#offsets.delete(key)
    this.#awaited.get(key)?.changes.wake()
    return key
  }

  async status(id: string, waitMs: number): Promise<JobAnswer> {
    const leader = this.#leader
    const key = keyOf(id)
    leader.act()
    const keepsResults = leader.rules.keepResultsMs !== undefined
    if (keepsResults && waitMs > 0 && this.#offsets.has(key)) await this.#awaitEnd(key, waitMs)
    leader.assertCurrent()
    const offset = this.#offsets.get(key)
    const open = offset === undefined ? undefined : this.#statusOf(offset)
    const ended = this.#keptOf(key)
    await leader.state.store.saved()
    const status = open ?? (ended && (await this.#read(ended)))
    return { status: status && { id, ...status }, keepsResults }
  }

  /** Returns the first jobs in a state, in the order of the log. */
  placesIn({ state, from, max }: JobsRequest): JobPlace[] {
    const isOpen = (offset: number): boolean => offset >= from && this.#stateOf(offset) === state
    const isEnded = (ended: Ended): boolean => ended.at >= from && ended.state === state && this.#isInTime(ended)
    const open = Array.from(this.#keys.keys().filter(isOpen).take(max), (at) => ({ at, of: at }))
    const ended = this.#ended.values().filter(isEnded).take(max)
    return [...open, ...ended].sort((a, b) => a.at - b.at).slice(0, max)
  }

  /** Returns undefined once the job has ended. */
  openStatusOf(offset: number): Omit<JobStatus, 'id'> | undefined {
    return this.has(offset) ? this.#statusOf(offset) : undefined
  }

  async cancel(id: string, isRepeat: boolean): Promise<boolean> {
    const { state, loans } = this.#leader
    const key = keyOf(id)
    const isCancelled = this.#leader.act(() => {
      // As for a settlement, a leader that has been replaced must not answer.
      state.store.onChanged()
      const offset = this.#offsets.get(key)
      if (offset === undefined) return isRepeat && this.#keptOf(key)?.state === 'cancelled'
      if (state.index.standingOf(offset) === 'dying' || loans.isReserved(offset)) return false
      const token = state.index.noteOf(offset)?.token
      if (token) state.revoke(offset, token)
      loans.finish(offset, { state: 'cancelled' })
      return true
    })
    await state.store.saved()
    return isCancelled
  }

  /** Forgets the endings that are too old or too many. */
  tidy(): void {
    const { rules, partition } = this.#leader
    const { keepResultsBytes = limits.jobResultsBytes } = rules
    for (const [key, ended] of this.#ended) {
      const isNeeded = this.#ended.size <= limits.jobResultsMax && this.#isInTime(ended)
      if (isNeeded && partition.bytesFrom(ended.at) <= keepResultsBytes) return
      this.#ended.delete(key)
    }
  }

  close(): void {
    for (const { changes } of this.#awaited.values()) changes.wake()
  }

  #keptOf(key: string): Ended | undefined {
    const ended = this.#ended.get(key)
    return ended !== undefined && this.#isInTime(ended) ? ended : undefined
  }

  #isInTime({ time }: Ended): boolean {
    const { now, rules } = this.#leader
    return rules.keepResultsMs !== undefined && now - time < rules.keepResultsMs
  }

  async #awaitEnd(key: string, waitMs: number): Promise<void> {
    const awaited = getOrAdd(this.#awaited, key, () => ({ changes: new Wakeup(), waiting: 0 }))
    awaited.waiting++
    await waitAtMost(this.#leader.logs.steady, Math.min(waitMs, limits.queuePollMs), awaited.changes.next())
    if (--awaited.waiting === 0) this.#awaited.delete(key)
  }

  #statusOf(offset: number): Omit<JobStatus, 'id'> {
    const { index } = this.#leader.state
    const note = index.noteOf(offset)
    const reason = index.standingOf(offset) === 'dying' && { reason: note?.state as DeadReason }
    return { state: this.#stateOf(offset), ...attemptsIn(note), ...reason }
  }

  #stateOf(offset: number): JobState {
    const standing = this.#leader.state.index.standingOf(offset) as Standing
    const isHeld = standing === 'delayed' && this.#leader.families.isWaiting(offset)
    return isHeld ? 'waiting-children' : stateOf[standing]
  }

  async #read({ at }: Ended): Promise<EndedStatus | undefined> {
    const ending = await this.#leader.endings.read(at)
    return ending === undefined ? undefined : statusIn(ending)
  }
}

function attemptsIn(note: Note | undefined): Pick<JobStatus, 'attempts' | 'errors' | 'progress'> {
  const { errors = [], progress } = note?.remarks ?? {}
  const attempts = note?.attempt ?? 0
  return { attempts, errors: [...errors], ...(progress !== undefined && { progress: JSON.parse(progress) }) }
}
