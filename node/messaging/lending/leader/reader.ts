/** Reads the messages of a queue from the leader's replica. Its methods reject with `DamageError`. */

import { DamageError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { BodyBuilder } from '../../../base/wire/body.ts'
import type { RecordBatch } from '../../../base/wire/record.ts'
import type { LogPart } from '../../log/state/log-part.ts'
import type { Opened } from '../../topic/message.ts'
import type { MessageRun, Messages } from '../calls.ts'
import { encodeRun } from '../calls.ts'
import { openedOf } from '../messages.ts'
import type { QueueLeader } from './leader.ts'
import type { Note } from './queue-state.ts'

export type Visit = (offset: number, opened: Opened, at: number) => 'stop' | undefined
export type NoteOf = (offset: number) => Note | undefined

export interface Packed {
  readonly messages: Messages
  /** The messages that were packed, in the order in which they were wanted. */
  readonly offsets: readonly number[]
}

/** What the leader of a queue and the leader of a group both read. */
export type MessageReader = Pick<Reader, 'each' | 'pack'>

const nothing = new Uint8Array(0)

export class Reader {
  readonly #leader: QueueLeader

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  /** Visits the given messages, until an offset reaches `end`. Skips finished messages that the log has removed. */
  async each(offsets: Iterable<number>, end: number, visit: Visit): Promise<void> {
    let part: LogPart | undefined
    for (const offset of offsets) {
      if (offset >= end) return
      if (!part?.count || offset >= part.next || offset < part.offsetOf(0))
        part = await this.#partAt(offset, part === undefined)
      const at = part.indexFrom(offset)
      if (at < part.count && part.offsetOf(at) === offset && this.#visit(part, at, visit) === 'stop') return
    }
  }

  /** Visits all records that the log has from `from` up to `end`. */
  async scan(from: number, end: number, visit: Visit): Promise<void> {
    for (let offset = from; offset < end; ) {
      const part = await this.#partAt(offset)
      for (let at = part.indexFrom(offset); at < part.count && part.offsetOf(at) < end; at++)
        if (this.#visit(part, at, visit) === 'stop') return
      offset = part.next
    }
  }

  /** Encodes as many of the messages as fit into one response. */
  async pack(wanted: Iterable<number>, noteOf?: NoteOf): Promise<Packed> {
    const body = new BodyBuilder()
    const offsets: number[] = []
    const runs: MessageRun[] = []
    let bytes = 0
    let lastNote: Note | undefined
    await this.each(wanted, this.#leader.committedEnd, (offset, { records, head }, at) => {
      const record = records.encoded(at)
      const note = noteOf?.(offset)
      const last = runs.at(-1)
      if (noteOf !== undefined && note?.state !== 'lent') return undefined
      bytes += record.length
      if (last !== undefined && bytes > 2 * limits.queueResponseBytes) return 'stop'
      body.addValue(nothing, record, record.length + 4)
      offsets.push(offset)
      const { time } = head.fields
      const { attempt = 0, token = 0, firstAt = 0, isOvertaken = false } = note ?? {}
      if (last?.time === time && last.offset + last.count === offset && note === lastNote) last.count++
      else runs.push({ offset, count: 1, time, author: head.author, attempt, token, firstAt, isOvertaken })
      lastNote = note
      return undefined
    })
    const encoded = body.count > 0 && { data: [body.use((raw) => raw.slice())] }
    return { offsets, messages: { runs: runs.map(encodeRun), ...encoded } }
  }

  #visit(part: LogPart, at: number, visit: Visit): ReturnType<Visit> {
    // A queue's log has no blocks, so each part is a body of records.
    const records = part.records as RecordBatch
    const offset = part.offsetOf(at)
    const time = part.timeOf(at) - records.timeDelta(at)
    return visit(offset, openedOf(this.#leader.queue, { records, at, offset, time, author: part.author }), at)
  }

  /** The first read of a delivery does not yield, or the consumer's next request would miss the next batch. */
  async #partAt(offset: number, isFirst = false): Promise<LogPart> {
    const { partition, logs, queue } = this.#leader
    if (!isFirst) await logs.clock.breathe()
    const part = await partition.read(offset)
    this.#leader.assertCurrent()
    if (part !== undefined) return part
    partition.handOver()
    throw new DamageError(`a batch of queue ${queue.name} cannot be read`)
  }
}
