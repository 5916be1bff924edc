/**
 * Tracks the idempotent and transactional producers of one partition. The leader uses this state to recognise a block
 * that a producer sends again, even through another peer. Readers use it to hide transactions that are open or were
 * aborted. This file does no IO. See docs/internals/logs.md, "Producers".
 */
import { limits } from '../../../base/limits.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import type { BlockHeader, EntryHeader } from '../../../base/wire/block.ts'

/** Why a leader refuses a block. */
export const blockRefusals = [
  /** A producer with the same id and a later epoch has written to the partition. */
  'fenced',
  /** The block does not continue the producer's sequence numbers. */
  'out-of-order',
  /** The block's transaction has ended, or the block is outside the producer's open transaction. */
  'transaction-state',
  /** The partition already has the Pulsar entry, or a later entry of the same producer. */
  'duplicate',
] as const
export type BlockRefusal = (typeof blockRefusals)[number]

export interface ProducerState {
  readonly producer: number
  readonly epoch: number
  /** The producer's latest blocks in this epoch, oldest first. */
  readonly recent: readonly (readonly [sequence: number, span: number, offset: number])[]
  /** The first offset of the producer's open transaction. */
  readonly open?: number | undefined
  /** The number of the last transaction that a marker has ended. */
  readonly ended: number
  /** The first offset and the latest record time of the producer's last block. */
  readonly offset: number
  readonly time: number
  /** The highest sequence id of a deduplicated Pulsar producer, in decimal. */
  readonly sequenceId?: string | undefined
}

export interface AbortedRange {
  readonly producer: number
  readonly first: number
  /** The offset of the marker. */
  readonly last: number
  /** Every transaction that was aborted later begins at or after this offset. */
  readonly laterFrom: number
}

/** The state of the producers, in the form in which a base snapshot stores it. */
export interface ProducersBase {
  readonly states: readonly ProducerState[]
  readonly hasForgotten: boolean
}

/** Kafka's producers send up to this many batches before they wait for a response. */
const recentMax = 5
const sequenceCount = 2 ** 31

export class Producers {
  /** The committed states. The producer that wrote least recently comes first. */
  readonly #committed = new Map<number, ProducerState>()
  /** The states that uncommitted blocks have changed. Only a leader has any. */
  readonly #uncommitted = new Map<number, ProducerState>()
  /** For each producer with an open transaction, the transaction's first offset. Ordered by that offset. */
  readonly #open = new Map<number, number>()
  /** Ordered by `last`. */
  #aborted: AbortedRange[]
  #hasForgotten = false
  #hasMarkers = false

  constructor(base?: ProducersBase, aborted: readonly AbortedRange[] = []) {
    this.#aborted = [...aborted]
    if (base === undefined) return
    this.#hasForgotten = base.hasForgotten
    this.#hasMarkers = base.hasForgotten || base.states.some(({ ended }) => ended > 0)
    for (const state of base.states) this.#committed.set(state.producer, state)
    for (const { producer, open } of base.states.toSorted((a, b) => (a.open ?? 0) - (b.open ?? 0)))
      if (open !== undefined) this.#open.set(producer, open)
  }

  get base(): ProducersBase {
    return { states: [...this.#committed.values()], hasForgotten: this.#hasForgotten }
  }

  /** False if no transaction has ended in the partition. */
  get hasMarkers(): boolean {
    return this.#hasMarkers
  }

  get aborted(): readonly AbortedRange[] {
    return this.#aborted
  }

  /** The first offset of the oldest open transaction, or undefined if no transaction is open. */
  get firstOpen(): number | undefined {
    return this.#open.values().next().value
  }

  /**
   * Decides whether the leader may append a block. Returns undefined if it may. Returns an offset if the log has the
   * block already.
   */
  check(block: BlockHeader, { isRecreated = false } = {}): BlockRefusal | number | undefined {
    if (block.producer < 0) return undefined
    const state = this.#newest(block.producer)
    const isOver = state !== undefined && block.isTransactional && block.transaction <= state.ended
    if (block.marker !== undefined) return isOver ? state.offset : undefined
    if (state !== undefined && block.epoch < state.epoch) return 'fenced'
    if (block.entry !== undefined && block.isTransactional) {
      const { writer } = block.entry
      if (isOver) return 'transaction-state'
      return writer === undefined ? undefined : this.#checkEntry(block.entry, this.#newest(writer))
    }
    if (block.entry !== undefined) return this.#checkEntry(block.entry, state)
    const recent = block.epoch === state?.epoch ? state.recent : []
    const repeated = recent.find(([sequence, span]) => sequence === block.sequence && span === block.span)
    if (repeated !== undefined) return repeated[2]
    if (isOver || (!block.isTransactional && state?.open !== undefined)) return 'transaction-state'
    const last = recent.at(-1)
    // A producer that was idle for long may have been forgotten, and then continues with any sequence number.
    if (last === undefined && this.#hasForgotten) return undefined
    // A producer that wrote to a deleted log with the same name continues its sequence numbers in the new log.
    if (state === undefined && isRecreated) return undefined
    return block.sequence === (last === undefined ? 0 : (last[0] + last[1]) % sequenceCount)
      ? undefined
      : 'out-of-order'
  }

  /**
   * Sequence ids may have gaps, so each entry names its predecessor. If an entry were accepted before its predecessor,
   * the predecessor would later be dropped as a duplicate.
   */
  #checkEntry({ sequence, after }: EntryHeader, state: ProducerState | undefined): BlockRefusal | undefined {
    if (state === undefined && this.#hasForgotten) return undefined
    const last = BigInt(state?.sequenceId ?? -1)
    if (sequence <= last) return 'duplicate'
    return after > last ? 'out-of-order' : undefined
  }

  /** Returns a producer's committed state. */
  stateOf(producer: number): ProducerState | undefined {
    return this.#committed.get(producer)
  }

  /** Applies an uncommitted block at `offset`. */
  add(block: BlockHeader, offset: number): void {
    if (block.producer >= 0) this.#uncommitted.set(block.producer, after(this.#newest(block.producer), block, offset))
    if (block.entry?.writer !== undefined) this.add(ofWriter(block, block.entry), offset)
  }

  /** Applies a committed block at `offset`. */
  commit(block: BlockHeader, offset: number): void {
    const { producer, marker } = block
    if (producer < 0) return
    this.#hasMarkers ||= marker !== undefined
    const before = this.#committed.get(producer)
    const state = after(before, block, offset)
    this.#committed.delete(producer)
    this.#committed.set(producer, state)
    if (this.#uncommitted.get(producer)?.offset === offset) this.#uncommitted.delete(producer)
    if (state.open === undefined) this.#open.delete(producer)
    else this.#open.set(producer, state.open)
    if (marker === 'abort' && before?.open !== undefined)
      this.#aborted.push({ producer, first: before.open, last: offset, laterFrom: this.firstOpen ?? offset })
    if (this.#committed.size > limits.logProducersMax) this.#forgetOldest()
    if (block.entry?.writer !== undefined) this.commit(ofWriter(block, block.entry), offset)
  }

  rollBack(): void {
    this.#uncommitted.clear()
  }

  /** Returns the aborted transactions that overlap the offsets from `from` up to `to`. */
  abortedIn(from: number, to: number): AbortedRange[] {
    const low = bisect(0, this.#aborted.length, (at) => (this.#aborted[at] as AbortedRange).last < from)
    const found: AbortedRange[] = []
    for (let at = low; at < this.#aborted.length; at++) {
      const range = this.#aborted[at] as AbortedRange
      if (range.first < to) found.push(range)
      if (range.laterFrom >= to) break
    }
    return found
  }

  /** Whether readers must skip the block at `offset`, because it is a marker or its transaction was aborted. */
  isHidden({ marker, isTransactional, producer }: BlockHeader, offset: number): boolean {
    if (marker !== undefined) return true
    return isTransactional && this.abortedIn(offset, offset + 1).some((range) => range.producer === producer)
  }

  /** Drops the aborted transactions that end before `offset`. */
  startAt(offset: number): void {
    this.#aborted = this.#aborted.filter(({ last }) => last >= offset)
  }

  #newest(producer: number): ProducerState | undefined {
    return this.#uncommitted.get(producer) ?? this.#committed.get(producer)
  }

  #forgetOldest(): void {
    for (const { producer, open } of this.#committed.values()) {
      if (open !== undefined) continue
      this.#committed.delete(producer)
      this.#hasForgotten = true
      return
    }
  }
}

/** A deduplicated entry of a transaction also counts for its own producer. As in Pulsar, an abort keeps that. */
function ofWriter(block: BlockHeader, { writer = -1, ...entry }: EntryHeader): BlockHeader {
  return { ...block, producer: writer, epoch: 0, isTransactional: false, entry }
}

function after(state: ProducerState | undefined, block: BlockHeader, offset: number): ProducerState {
  const { producer, sequence, span, timeMax: time } = block
  const epoch = Math.max(block.epoch, state?.epoch ?? 0)
  const recent = epoch === state?.epoch ? state.recent : []
  if (block.marker !== undefined) return { producer, epoch, recent, ended: block.transaction, offset, time }
  const open = block.isTransactional ? (state?.open ?? offset) : undefined
  const added = [...recent.slice(1 - recentMax), [sequence, span, offset] as const]
  const next = { producer, epoch, recent: added, open, ended: state?.ended ?? 0, offset, time }
  return block.entry === undefined ? next : { ...next, recent: [], sequenceId: String(block.entry.sequence) }
}
