/** Reads the messages of a group from the leader's replica of the topic. */

import type { PeerId } from '../../../base/types/common.ts'
import { expandBody } from '../../../base/wire/compress.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { Opened } from '../../topic/message.ts'
import type { LentBatch, MessageRun, RecordPlace } from '../calls.ts'
import { encodeRun } from '../calls.ts'
import type { QueueLeader } from '../leader/leader.ts'
import type { Note } from '../leader/queue-state.ts'
import type { MessageReader, NoteOf, Packed, Visit } from '../leader/reader.ts'
import type { Feeder } from './feeder.ts'
import type { Span } from './references.ts'
import { endOf } from './references.ts'

export class GroupReader implements MessageReader {
  readonly #leader: QueueLeader
  readonly #feeder: Feeder

  constructor(leader: QueueLeader, feeder: Feeder) {
    this.#leader = leader
    this.#feeder = feeder
  }

  async each(offsets: Iterable<number>, end: number, visit: Visit): Promise<void> {
    let read: { span: Span; opened: Opened | undefined } | undefined
    for (const offset of offsets) {
      if (offset >= end) return
      const span = this.#feeder.references.spanAt(offset)
      if (span === undefined) continue
      if (span !== read?.span) read = { span, opened: await this.#open(span) }
      if (read.opened !== undefined && visit(offset, read.opened, offset - span.offset) === 'stop') return
    }
  }

  /** Names the messages by their places in the topic. The consumer's peer reads them from its own replica. */
  async pack(wanted: Iterable<number>, noteOf?: NoteOf): Promise<Packed> {
    const [offsets, runs, places] = [[] as number[], [] as MessageRun[], [] as RecordPlace[]]
    let [span, lastNote]: [Span | undefined, Note | undefined] = [undefined, undefined]
    for (const offset of wanted) {
      const note = noteOf?.(offset)
      const last = runs.at(-1)
      const isInSpan = span !== undefined && offset >= span.offset && offset < endOf(span)
      if (!isInSpan) span = this.#feeder.references.spanAt(offset)
      if (note?.state !== 'lent' || span === undefined) continue
      offsets.push(offset)
      if (isInSpan && last !== undefined && last.offset + last.count === offset && note === lastNote) last.count++
      else {
        const { attempt, token, firstAt } = note
        runs.push({ offset, count: 1, time: 0, author: '' as PeerId, attempt, token, firstAt, isOvertaken: false })
        places.push([span.feed, span.seq, offset - span.offset])
      }
      lastNote = note
    }
    return { offsets, messages: { runs: runs.map(encodeRun), places } }
  }

  /** Serves a consumer whose peer lacks the batch of a message. */
  async batchAt(offset: number): Promise<LentBatch> {
    const span = this.#feeder.references.spanAt(offset)
    const opened = span && (await this.#open(span))
    if (opened === undefined) return {}
    const { author, fields } = opened.head
    const { time, firstIndex, count } = fields
    return { head: { author, time, firstIndex, count }, data: [expandBody(fields, opened.body)] }
  }

  async #open(span: Span): Promise<(Batch & Opened) | undefined> {
    await this.#leader.logs.clock.breathe()
    const batch = await this.#feeder.read(span)
    this.#leader.assertCurrent()
    if (batch === undefined) this.#leader.act(() => this.#feeder.onLacking(span))
    return batch && { ...batch, offset: 0 }
  }
}
