/**
 * Decides what a leader does with each record of an append: it adds the record to a batch, recognises a duplicate, or
 * refuses the record. "Rule N" refers to docs/internals/logs.md, "Electing a leader".
 */

import { limits } from '../../../base/limits.ts'
import type { BlockHeader } from '../../../base/wire/block.ts'
import { recordSize } from '../../../base/wire/body.ts'
import type { Opening } from '../consensus/opening.ts'
import type { Append, OnOutcomes } from '../contract.ts'
import type { BlockRefusal } from '../state/producers.ts'
import { describeBlock, type StoredChain } from '../state/stored-chain.ts'
import { writerEpochIn, writerEpochRegister } from '../state/writer-epoch.ts'
import type { Answers } from './answers.ts'
import type { BatchQueue, OpenBatch } from './batch-queue.ts'
import type { TurnOrder } from './turn-order.ts'

type Item = Append['items'][number]

export interface IntakeOptions {
  readonly stored: StoredChain
  readonly isRecreated: boolean
  readonly queue: BatchQueue
  readonly answers: Answers
  readonly turns: TurnOrder
  opening(): Opening
  /** See `Lead.confirm`. */
  confirm(act: () => void): void
}

export class Intake {
  readonly #options: IntakeOptions
  readonly #queue: BatchQueue
  readonly #answers: Answers
  /** For each peer's appender, the number up to which this leader has received its records without a gap. */
  readonly #received = new Map<string, number>()

  constructor(options: IntakeOptions) {
    this.#options = options
    this.#queue = options.queue
    this.#answers = options.answers
  }

  /** Changes registers unconditionally. */
  addChanges(batch: OpenBatch, values: ReadonlyMap<string, Uint8Array>): void {
    for (const [name, value] of values) batch.addChange(this.#options.stored.registers.set(name, value), value.length)
  }

  /** Throws `RecordTooLarge`. */
  append(append: Append, onOutcomes: OnOutcomes): void {
    const { items } = append
    this.#options.stored.contents.forget(append.publisher, append.floor)
    if (append.onTaken !== undefined) this.#appendWithRegisters(append, onOutcomes)
    else if (append.hasBlocks) for (const item of items) this.#appendBlock(append, item, onOutcomes)
    // Records that follow a missed request get no response, so the publisher sends all of them again, in order.
    else if (this.#takeTurn(append, items[0]?.number ?? 0, items.at(-1)?.number ?? 0))
      this.#appendRecords(append, onOutcomes)
  }

  /** Notes the numbers from `first` to `last` as received. Returns false if an earlier number is missing. */
  #takeTurn({ publisher, floor }: Append, first: number, last: number): boolean {
    const received = this.#received.get(publisher) ?? 0
    const isNext = first <= Math.max(floor, received + 1)
    if (!isNext && this.#options.stored.contents.find(publisher, first - 1) === undefined) return false
    if (this.#received.size >= limits.logPublishersMax) this.#received.clear()
    this.#received.set(publisher, Math.max(last, received))
    return true
  }

  /** Stops at the first item that is refused, which gets no outcome if the screen has refused it. */
  #appendWithRegisters(append: Append, onOutcomes: OnOutcomes): void {
    const { items, hasBlocks, screen, onTaken } = append
    const { contents } = this.#options.stored
    const batch = this.#queue.batchFor(sizeOf(items, 0, items.length), items.length, hasBlocks ? 'blocks' : 'records')
    let count = 0
    for (const item of items) {
      const { end } = contents
      const verdict = hasBlocks ? this.#appendBlock(append, item, onOutcomes) : screen?.judge(item)
      if (hasBlocks ? contents.end === end : verdict === 'full') break
      if (!hasBlocks && verdict === undefined) {
        this.#add(append, count, count + 1, onOutcomes)
        screen?.onAdded(end, item.record)
      }
      count++
    }
    // If the records overflow, the registers come last, so that a crash can cause a duplicate but no loss.
    if (count > 0 && onTaken !== undefined) this.addChanges(this.#queue.last ?? batch, onTaken(count))
  }

  #appendRecords(append: Append, onOutcomes: OnOutcomes): void {
    const { items } = append
    for (let from = 0, to = 0; from < items.length; from = to) {
      to = from + (items[from]?.together ?? 1)
      if (append.screen !== undefined) {
        this.#addScreened(append, from, to, onOutcomes)
        continue
      }
      // Skip records that the publisher has sent before, then check the `expect` conditions of the remaining records.
      // Both checks also take uncommitted records into account (rule 8 in docs/internals/logs.md).
      let first = from
      while (first < to && this.#answerIfKnown(append, items[first] as Item, onOutcomes)) first++
      if (first < to && !this.#rejectIfConflict(items, first, to, onOutcomes)) this.#add(append, first, to, onOutcomes)
    }
  }

  #addScreened(append: Append, from: number, to: number, onOutcomes: OnOutcomes): void {
    const { items, screen } = append
    const { contents } = this.#options.stored
    // Start a batch with room for the whole group, so that the group is committed atomically.
    if (to - from > 1) this.#queue.batchFor(sizeOf(items, from, to), to - from, 'records')
    for (let at = from; at < to; at++) {
      const item = items[at] as Item
      if (this.#answerIfKnown(append, item, onOutcomes)) continue
      const [{ number, record }, verdict] = [item, screen?.judge(item)]
      if (verdict === undefined) {
        this.#add(append, at, at + 1, onOutcomes)
        screen?.onAdded(contents.end - 1, record)
      }
      // Both verdicts may rest on uncommitted records, or on the outdated log of a leader that has been replaced.
      else
        this.#options.confirm(() =>
          onOutcomes([verdict === 'full' ? { number, closure: 'backlog' } : { number, offset: verdict }]),
        )
    }
  }

  #appendBlock(append: Append, item: Item, onOutcomes: OnOutcomes): void {
    const { number, record, turn } = item
    const isInTurn = this.#takeTurn(append, number, number)
    if (this.#answerIfKnown(append, item, onOutcomes)) return
    const { stored, isRecreated } = this.#options
    const { term } = this.#options.opening()
    if (turn !== undefined && !this.#options.turns.enter(term, turn.ticket, [turn.subject])) {
      this.#options.confirm(() => onOutcomes([{ number, refusal: 'outdated' }]))
      return
    }
    const block = describeBlock(record.value, stored.hasKeyIndex)
    const verdict = this.#checkEntry(block.header, isInTurn) ?? stored.producers.check(block.header, { isRecreated })
    if (typeof verdict === 'number')
      this.#answers.insert({ end: verdict + 1, outcome: { number, offset: verdict }, onOutcomes })
    // The refusal may be based on uncommitted blocks, or on the outdated log of a leader that has been replaced.
    else if (verdict !== undefined) this.#options.confirm(() => onOutcomes([{ number, refusal: verdict }]))
    else {
      const [bytes, offset] = [recordSize(record), stored.contents.end]
      const batch = this.#queue.batchFor(bytes, 1, 'blocks')
      batch.add(append, number, record, bytes)
      batch.blocks.push(block)
      stored.hasBlocks = true
      stored.contents.addBlock(append.publisher, number, block)
      stored.addBlock({ header: block.header, keys: block.keys, offset })
      this.#answers.push({ end: offset + 1, outcome: { number, offset }, onOutcomes })
    }
  }

  /** Pulsar's entries have no consecutive sequence numbers, so the numbers of their peer keep them in order. */
  #checkEntry({ entry }: BlockHeader, isInTurn: boolean): BlockRefusal | undefined {
    if (entry === undefined) return undefined
    if (entry.writerEpoch < writerEpochIn(this.#options.stored.registers.get(writerEpochRegister))) return 'fenced'
    return isInTurn ? undefined : 'out-of-order'
  }

  #answerIfKnown({ publisher, floor }: Append, { number }: Item, onOutcomes: OnOutcomes): boolean {
    // The publisher already has the response for this number, so this request is a delayed duplicate.
    if (number < floor) return true
    const known = this.#options.stored.contents.find(publisher, number)
    if (known !== undefined) {
      this.#answers.insert({ end: known + 1, outcome: { number, offset: known }, onOutcomes })
      return true
    }
    return false
  }

  /**
   * Checks the `expect` conditions of an atomic group of records. Each check assumes that the group's earlier records
   * are already appended. If a condition fails, this method rejects the whole group and returns true.
   */
  #rejectIfConflict(items: Append['items'], from: number, to: number, onOutcomes: OnOutcomes): boolean {
    const { stored } = this.#options
    const { contents } = stored
    const offsets = to - from > 1 ? new Map<string | undefined, number>() : undefined
    for (let at = from; at < to; at++) {
      const { number, expect, record } = items[at] as Item
      const last = record.key === undefined ? contents.end - 1 : stored.lastOf(record.key)
      const before = offsets?.get(record.key) ?? last
      const expected = expect === undefined ? before : (expect ?? -1)
      offsets?.set(record.key, contents.end + at - from).set(undefined, contents.end + at - from)
      if (expected === before) continue
      // Start the response with the record whose condition failed. The publisher shows only the first rejection to the
      // application.
      const numbers = new Set([number, ...items.slice(from, to).map((item) => item.number)])
      const outcomes = [...numbers].map((each) => ({ number: each, conflict: last < 0 ? null : last }))
      // Respond only when the conflicting record is committed, because a new leader could still discard that record.
      if (last > expected) for (const outcome of outcomes) this.#answers.insert({ end: last + 1, outcome, onOutcomes })
      // In this branch, the publisher expects a record that this replica lacks. A newer leader may have appended that
      // record. So confirm that we are still the leader before we reject the append.
      else this.#options.confirm(() => onOutcomes(outcomes))
      return true
    }
    return false
  }

  /** Adds the records to a single batch, so that they are committed atomically. */
  #add(append: Append, from: number, to: number, onOutcomes: OnOutcomes): void {
    const { contents, hasKeyIndex } = this.#options.stored
    const total = sizeOf(append.items, from, to)
    const batch = this.#queue.batchFor(total, to - from, 'records')
    for (let at = from; at < to; at++) {
      const { number, record } = append.items[at] as Item
      batch.add(append, number, record, to - from === 1 ? total : recordSize(record))
      const offset = contents.end
      contents.add(append.publisher, number, hasKeyIndex ? record.key : undefined)
      this.#answers.push({ end: offset + 1, outcome: { number, offset }, onOutcomes })
    }
  }
}

function sizeOf(items: Append['items'], from: number, to: number): number {
  let total = 0
  for (let at = from; at < to; at++) total += recordSize((items[at] as Item).record)
  return total
}
