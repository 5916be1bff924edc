/**
 * The state of a queue on its leader: the index of its messages, and a note for each message that was delivered. Every
 * change goes through this class, which stores it with the progress. The register `loans/FIRST` has the notes of
 * one page of the index, and the register `queue` has the facts about the whole queue. Both are JSON.
 */

import { limits } from '../../../base/limits.ts'
import type { DeadReason, FeedId, PeerId } from '../../../base/types.ts'
import { getOrAdd, memoized } from '../../../base/wire/maps.ts'
import { peerOf } from '../../log/consensus/replica-id.ts'
import type { LogContext } from '../../log/context.ts'
import type { Replica } from '../../log/contract.ts'
import { type Attachment, ProgressStore } from '../../log-progress/progress-store.ts'
import type { ClientDefaults, Holder } from '../calls.ts'
import { pageSpan, type Standing } from '../index/page.ts'
import { QueueIndex } from '../index/queue-index.ts'
import { jsonIn, registerValueOf } from '../registers.ts'
import { skewOf } from '../sender-clock.ts'
import { queueGroup } from '../settings.ts'

/** Messages that were lent together share one note. */
export interface Note {
  /** `lapsed` means that the visibility timeout has ended, or that the holder's peer is gone. */
  readonly state: 'lent' | 'lapsed' | 'returned' | DeadReason
  readonly attempt: number
  /** Identifies the latest delivery, and grows with each delivery of the message. */
  readonly token: number
  readonly firstAt: number
  /** The end of the visibility timeout, or of the delay before the next delivery. */
  readonly until: number
  readonly holder?: Holder | undefined
  readonly number?: number | undefined
  /** The commit for which the message is reserved. Only that commit, or the end of `until`, ends the loan. */
  readonly commit?: string | undefined
  /** See `MessageRun`. */
  readonly isOvertaken?: true | undefined
  /** The defaults of the client that had the message last. */
  readonly defaults?: ClientDefaults | undefined
  readonly remarks?: Remarks | undefined
}

/** What consumers have said about a message. */
export interface Remarks {
  readonly errors?: readonly string[] | undefined
  /** As JSON. */
  readonly progress?: string | undefined
}

export interface Facts {
  /** The exclusive consumer, or the single active consumer. */
  readonly sole?: { readonly holder: Holder; readonly isExclusive: boolean } | undefined
  /** The latest purges, newest last. A repeated call must not remove the messages that were sent meanwhile. */
  readonly purges?: readonly { readonly id: Holder; readonly end: number; readonly removed: number }[]
  /** For each feed of the queue's topic, the index up to which its messages have moved into the log. */
  readonly absorbed?: Readonly<Record<FeedId, number>>
  readonly isMigrated?: boolean
  /** The latest loans that have lost their messages without being settled, newest last. */
  readonly revoked?: readonly (readonly [token: number, from: number, to: number])[]
  /** All fencing tokens are above this one. */
  readonly tokenBase?: number
  /** The offset up to which the messages were copied to the queue's topic, and whether the topic has readers. */
  readonly mirrored?: number
  readonly isRead?: boolean
  /** The end of the pause that a consumer has asked for. */
  readonly pausedUntil?: number
  /** Under a rate limit: the time of the latest delivery on the leader `by`, and the deliveries of its period. */
  readonly rated?: { readonly at: number; readonly by: PeerId; readonly count: number }
}

/** `time` is the clock of the leader `by` at the write. A stored page may lack both. */
type StoredPage = { notes: Note[]; runs: [at: number, count: number, note: number][]; time?: number; by?: PeerId }

const factsRegister = 'queue'
const pagePrefix = 'loans/'
const pageNameOf = memoized((first: number): string => pagePrefix + first)
/** A forgotten loan only lets a late acknowledgement of a finished message succeed. */
const revokedKept = 100

export class QueueState implements Attachment {
  readonly index = new QueueIndex<Note>()
  readonly store: ProgressStore
  /** The messages that each holder has in flight, in the order of their delivery. */
  readonly held = new Map<Holder, Set<number>>()
  /** Further registers that must not be stored later than the notes and the progress. */
  companion: (Pick<Attachment, 'changes'> & { onWritten(): void }) | undefined
  readonly #partition: Replica
  readonly #logs: LogContext
  readonly #changedPages = new Set<number>()
  /** The pages in the latest result of `changes`. */
  #writtenPages: number[] = []
  #facts: Facts
  #hasNewFacts = false
  /** Acknowledgements mostly come in order, so the progress store gets them as ranges. */
  #finished: { from: number; to: number }[] = []
  #loaded: { first: number; notes: Note[] } | undefined

  constructor(partition: Replica, logs: LogContext) {
    this.#logs = logs
    this.#partition = partition
    this.store = ProgressStore.load(partition, queueGroup) ?? ProgressStore.start(partition, queueGroup, 0, false)
    this.store.attachment = this
    this.#facts = jsonIn<Facts>(partition.registers, factsRegister) ?? {}
  }

  get facts(): Facts {
    return this.#facts
  }

  get purgedEnd(): number {
    return this.#facts.purges?.at(-1)?.end ?? 0
  }

  learn(facts: Facts): void {
    this.#facts = { ...this.#facts, ...facts }
    this.#hasNewFacts = true
    this.store.onChanged()
  }

  raiseTokens(tokenBase: number): void {
    if (tokenBase > (this.#facts.tokenBase ?? 0)) this.learn({ tokenBase })
  }

  /** Lets any leader tell a late consumer that its loan had ended, even after the message is finished. */
  revoke(offset: number, token: number): void {
    const { revoked = [] } = this.#facts
    const [lastToken, from = 0, to] = revoked.at(-1) ?? []
    if (lastToken === token && to === offset) this.learn({ revoked: revoked.with(-1, [token, from, offset + 1]) })
    else this.learn({ revoked: [...revoked.slice(1 - revokedKept), [token, offset, offset + 1]] })
  }

  isRevoked(offset: number, token: number): boolean {
    return this.#facts.revoked?.some(([its, from, to]) => its === token && offset >= from && offset < to) === true
  }

  /** Returns the note that an earlier leader has stored. Call this with ascending offsets. */
  storedNoteOf(offset: number): Note | undefined {
    const first = offset - (offset % pageSpan)
    if (this.#loaded?.first !== first) {
      const page = jsonIn<StoredPage>(this.#partition.registers, pageNameOf(first))
      const { notes: stored = [], runs = [], time = 0, by } = page ?? {}
      // The timeouts keep their lengths, whatever the clock of the earlier leader has shown.
      const skewMs = by === undefined ? 0 : skewOf(time, this.#logs.clock.now(), this.#logs.topics.behindMs(by))
      const notes = stored.map((note) => ({
        ...note,
        until: note.until && Math.max(0, Math.ceil(note.until + skewMs)),
      }))
      this.#loaded = { first, notes: new Array(pageSpan) }
      for (const [at, count, note] of runs) this.#loaded.notes.fill(notes[note] as Note, at, at + count)
    }
    return this.#loaded.notes[offset - first]
  }

  /** Deletes the pages whose messages were finished just before an earlier leader stopped. Call this after loading. */
  dropUnusedPages(): void {
    this.#loaded = undefined
    for (const name of this.#partition.registers.committedNames()) {
      const first = name.startsWith(pagePrefix) ? Number(name.slice(pagePrefix.length)) : undefined
      if (first !== undefined && this.index.notesOf(first) === undefined) this.#touch(first)
    }
  }

  /** Gives a message its note without storing the note. */
  restore(offset: number, note: Note | undefined): void {
    const before = this.index.noteOf(offset)?.holder
    const after = note?.holder
    this.index.setNote(offset, note)
    if (before === after) return
    const held = before && this.held.get(before)
    if (held?.delete(offset) && held.size === 0) this.held.delete(before as Holder)
    if (after !== undefined) getOrAdd(this.held, after, () => new Set()).add(offset)
  }

  change(offset: number, standing: Standing, note: Note | undefined, until = note?.until): void {
    this.restore(offset, note)
    this.index.move(offset, standing, until)
    this.#touch(offset)
  }

  finish(offset: number): void {
    if (this.index.noteOf(offset) !== undefined) {
      this.restore(offset, undefined)
      this.#touch(offset)
    }
    if (this.index.standingOf(offset) !== undefined) this.index.move(offset, undefined)
    const last = this.#finished.at(-1)
    if (last?.to === offset) last.to++
    else this.#finished.push({ from: offset, to: offset + 1 })
    this.store.onChanged()
  }

  beforeWrite(): void {
    if (this.#finished.length === 0) return
    this.store.finish(this.#finished.map(({ from, to }) => [from, to]))
    this.#finished = []
  }

  changes(): ReturnType<Attachment['changes']> {
    const changes: [string, Uint8Array][] = []
    let bytes = 0
    this.#writtenPages = []
    for (const first of this.#changedPages) {
      if (changes.length === limits.queuePagesPerWriteMax || bytes >= limits.queuePageBytesPerWriteMax) break
      const page = this.#encode(first)
      changes.push([pageNameOf(first), page])
      this.#writtenPages.push(first)
      bytes += page.length
    }
    if (this.#hasNewFacts) changes.push([factsRegister, registerValueOf(this.#facts)])
    return [...changes, ...(this.companion?.changes() ?? [])]
  }

  onWritten(): { hasMore: boolean } {
    for (const first of this.#writtenPages) this.#changedPages.delete(first)
    this.#hasNewFacts = false
    this.companion?.onWritten()
    return { hasMore: this.#changedPages.size > 0 }
  }

  #touch(offset: number): void {
    this.#changedPages.add(offset - (offset % pageSpan))
    this.store.onChanged()
  }

  #encode(first: number): Uint8Array {
    const { notes: all = [], notesFrom = 0, notesTo = 0 } = this.index.notesOf(first) ?? {}
    const numbers = new Map<Note, number>()
    const runs: StoredPage['runs'] = []
    for (let at = notesFrom, end = at + 1; at < notesTo; at = end++) {
      const note = all[at]
      while (end < notesTo && all[end] === note) end++
      if (note !== undefined) runs.push([at, end - at, getOrAdd(numbers, note, () => numbers.size)])
    }
    const time = Math.floor(this.#logs.clock.now())
    const by = peerOf(this.#logs.me)
    return registerValueOf(runs.length === 0 ? undefined : { notes: [...numbers.keys()], runs, time, by })
  }
}
