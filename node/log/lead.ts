/**
 * Appends to a partition while this replica leads it: checks what publishers expect, seals batches, and answers when
 * the records are committed. Its queue outlives a change of voters, for which the leader elects itself anew. Comments
 * cite the rules in docs/architecture/logs.md, "Appending".
 */
import type { FeedWriter } from '../feed/writer.ts'
import { limits } from '../limits.ts'
import type { Clock, Timer } from '../ports.ts'
import type { Recipients } from '../sync/broadcast.ts'
import type { PeerId } from '../types.ts'
import { BodyBuilder, type RecordInput, recordSize } from '../wire/body.ts'
import type { Batch } from '../wire/head.ts'
import { type BatchNotes, encodeNotes, nothingRemoved, type Removal, type Run, removesMore } from './batch-notes.ts'
import { reachedByMajority } from './majority.ts'
import type { AppendItem, AppendOutcome, RegisterRequest } from './message.ts'
import type { Opening } from './opening.ts'
import type { Position } from './position.ts'
import { QuickVoters } from './quick-voters.ts'
import type { Register, RegisterChange } from './registers.ts'
import type { ReplicaId } from './replica-id.ts'
import type { StoredChain } from './stored-chain.ts'

/** Records of one publisher, in the order of their numbers. */
export interface Append {
  readonly publisher: string
  readonly floor: number
  readonly items: readonly (AppendItem & { readonly record: Omit<RecordInput, 'time'> })[]
}

type Item = Append['items'][number]

export type OnOutcomes = (outcomes: AppendOutcome[]) => void

export interface LeadOptions {
  readonly stored: StoredChain
  readonly clock: Pick<Clock, 'after' | 'now'>
  stamp(): { time: number; tick: number }
  /** Sends a batch to others before it is written here. See `Sync`. */
  send(batch: Batch, isPatient: boolean, recipients: Recipients): ReadonlySet<PeerId>
  announce(batch: Batch, sent: ReadonlySet<PeerId>): void
  write(batch: Batch): Promise<void>
  /** The disk refused a batch, which ends the lead. */
  onFailed(error: unknown): void
  onCommitted(): void
}

interface Answer {
  /** It is sent once everything before this offset is committed. */
  readonly end: number
  readonly outcome: AppendOutcome
  readonly onOutcomes: OnOutcomes
}

class OpenBatch {
  readonly body = new BodyBuilder()
  readonly runs: Run[] = []
  readonly keys: (string | undefined)[] = []
  readonly changes: RegisterChange[] = []
  bytes = 0

  get count(): number {
    return this.keys.length
  }

  hasRoom(bytes: number, count: number): boolean {
    return (
      this.count + count < limits.batchRecordsMax && (this.count === 0 || this.bytes + bytes <= limits.batchBytesMax)
    )
  }

  add({ publisher, floor }: Append, number: number, record: Omit<RecordInput, 'time'>, bytes: number): void {
    this.body.add(record, bytes)
    this.bytes += bytes
    this.keys.push(record.key)
    const last = this.runs.at(-1)
    if (last?.publisher === publisher && last.first + last.count === number)
      this.runs[this.runs.length - 1] = { ...last, count: last.count + 1, floor }
    else this.runs.push({ publisher, first: number, count: 1, floor })
  }
}

export class Lead {
  readonly #options: LeadOptions
  #opening: Opening | undefined
  #writer: FeedWriter | undefined
  #queue: OpenBatch[] = []
  #queuedBytes = 0
  #answers: Answer[] = []
  /** Waiting for a batch of our feed to be committed. */
  #confirming: { seq: number; act: () => void }[] = []
  /** The number of batches of our feed that each replica holds. */
  #held = new Map<ReplicaId, number>()
  #quickVoters: QuickVoters | undefined
  #sealed = 0
  /** Since others were last asked to say `stored` at once. */
  #unaskedBytes = 0
  #committed = 0
  /** The committed position that the last batch told readers, and what was removed by then. */
  #told: Position | undefined
  #toldRemoval = nothingRemoved
  #writing: Promise<void> | undefined
  #telling: Timer | undefined
  #isPaused = true
  #isOver = false
  /** Replicas that have a copy and no vote: appends wait for them while they are connected. */
  standbys: readonly ReplicaId[] = []

  constructor(options: LeadOptions) {
    this.#options = options
  }

  get opening(): Opening | undefined {
    return this.#opening
  }

  /** How many batches of our feed there are. */
  get length(): number {
    return this.#sealed
  }

  get isOpenCommitted(): boolean {
    return this.#committed > 0
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Replicas that have reported what they hold. */
  get holders(): ReplicaId[] {
    return [...this.#held.keys()]
  }

  heldBy(replica: ReplicaId): number {
    return this.#held.get(replica) ?? 0
  }

  /** Whether a replica has what was sent to it, but perhaps the last batch. */
  isLevel(replica: ReplicaId): boolean {
    return this.heldBy(replica) >= Math.max(1, Math.min(this.#sealed - 1, this.#quickVoters?.level ?? 0))
  }

  /** Begins a feed behind everything that is held here (4). */
  open(opening: Opening, writer: FeedWriter): void {
    this.#opening = opening
    this.#writer = writer
    this.#held = new Map()
    this.#quickVoters = new QuickVoters(opening)
    this.#sealed = 0
    this.#committed = 0
    this.#told = undefined
    this.#isPaused = false
    this.#confirming = this.#confirming.map(({ act }) => ({ seq: 1, act }))
    this.#run()
  }

  /** Seals nothing more until `open`. Resolves when everything that was sealed is on disk here. */
  async pause(): Promise<void> {
    this.#isPaused = true
    await this.#writing
  }

  /** The publishers ask the next leader for what has no answer yet. */
  end(): void {
    this.#isOver = true
    this.#telling?.cancel()
    this.#queue = []
    this.#answers = []
    this.#confirming = []
    this.#options.stored.rollBack()
  }

  /** False if too much is waiting to be written. */
  get hasRoom(): boolean {
    return this.#queuedBytes < limits.publishQueueBytesMax
  }

  /** Throws `RecordTooLarge`. */
  append(append: Append, onOutcomes: OnOutcomes): void {
    const { items } = append
    this.#options.stored.contents.forget(append.publisher, append.floor)
    for (let from = 0, to = 0; from < items.length; from = to) {
      to = from + (items[from]?.together ?? 1)
      // First whether the records are there already, then what they expect, both in everything that is here (8).
      let first = from
      while (first < to && this.#answerIfKnown(append, items[first] as Item, onOutcomes)) first++
      if (first < to && !this.#refuse(items, first, to, onOutcomes)) this.#add(append, first, to, onOutcomes)
    }
    this.#flush()
    this.#run()
  }

  #answerIfKnown({ publisher, floor }: Append, { number }: Item, onOutcomes: OnOutcomes): boolean {
    // A publisher that was answered does not ask again, so this request was on its way for long.
    if (number < floor) return true
    const known = this.#options.stored.contents.find(publisher, number)
    if (known !== undefined) {
      this.#answer({ end: known + 1, outcome: { number, offset: known }, onOutcomes })
      return true
    }
    return false
  }

  /** Refuses all of the records if one of them expects something else. Each record comes behind those before it. */
  #refuse(items: Append['items'], from: number, to: number, onOutcomes: OnOutcomes): boolean {
    const { contents } = this.#options.stored
    const offsets = to - from > 1 ? new Map<string | undefined, number>() : undefined
    for (let at = from; at < to; at++) {
      const { number, expect, record } = items[at] as Item
      const last = (record.key === undefined ? contents.end - 1 : contents.last(record.key)) ?? -1
      const before = offsets?.get(record.key) ?? last
      const expected = expect === undefined ? before : (expect ?? -1)
      offsets?.set(record.key, contents.end + at - from).set(undefined, contents.end + at - from)
      if (expected === before) continue
      // The record with the conflict comes first, because the publisher reports the first refusal.
      const numbers = new Set([number, ...items.slice(from, to).map((item) => item.number)])
      const outcomes = [...numbers].map((each) => ({ number: each, conflict: last < 0 ? null : last }))
      // Refused only once the reason is committed: another leader might not have it.
      if (last > expected) for (const outcome of outcomes) this.#answer({ end: last + 1, outcome, onOutcomes })
      // The publisher knows of a later record. Perhaps another replica leads by now, and has it.
      else this.confirm(() => onOutcomes(outcomes))
      return true
    }
    return false
  }

  /** Puts the records into one batch, which is committed as a whole. */
  #add(append: Append, from: number, to: number, onOutcomes: OnOutcomes): void {
    const { contents } = this.#options.stored
    let total = 0
    for (let at = from; at < to; at++) total += recordSize((append.items[at] as Item).record)
    const batch = this.#batchFor(total, to - from)
    this.#queuedBytes += total
    for (let at = from; at < to; at++) {
      const { number, record } = append.items[at] as Item
      batch.add(append, number, record, to - from === 1 ? total : recordSize(record))
      const offset = contents.end
      contents.add(append.publisher, number, record.key)
      this.#answers.push({ end: offset + 1, outcome: { number, offset }, onOutcomes })
    }
  }

  /** Tells what the register has then, once that is committed. */
  setRegister({ name, expect, value }: RegisterRequest, onCommitted: (register: Register | undefined) => void): void {
    const { registers } = this.#options.stored
    const known = registers.get(name)
    const hasRoom = known !== undefined || registers.size < limits.logRegistersMax
    if (expect !== (known?.version ?? 0) || !hasRoom) {
      this.confirm(() => onCommitted(known))
      return
    }
    const batch = this.#batchFor(value.length)
    const change = registers.set(name, value)
    batch.changes.push(change)
    batch.bytes += value.length
    this.#queuedBytes += value.length
    this.confirm(() => onCommitted(value.length > 0 ? change : undefined))
  }

  remove(removal: Removal): void {
    this.#options.stored.contents.remove(removal)
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    this.#run()
  }

  /** Calls `act` once it is certain that no other replica led when this was called. */
  confirm(act: () => void): void {
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    this.#confirming.push({ seq: this.#sealed + this.#queue.length, act })
    this.#run()
  }

  onHeld(replica: ReplicaId, seq: number): void {
    if (seq <= this.heldBy(replica)) return
    this.#held.set(replica, seq)
    this.#quickVoters?.onHeld(replica, seq)
    this.recount()
  }

  /** Call this also when a standby is gone. */
  recount(): void {
    const opening = this.#opening
    if (opening === undefined || this.#isOver) return
    const { voters, before, term } = opening
    const heldBy = (replica: ReplicaId) => this.heldBy(replica)
    // Copies of older feeds do not count, only batches of our own (6). The opening needs the voters before as well
    // (9).
    if (this.#committed === 0 && reachedByMajority(before, heldBy) === 0) return
    const { stored } = this.#options
    // Others may have a batch before it is on disk here.
    const here = stored.chain.lengthOf(term)
    const seq = Math.min(here, reachedByMajority(voters, heldBy), ...this.standbys.map(heldBy))
    if (seq <= this.#committed) return
    const isFirst = this.#committed === 0
    this.#committed = seq
    stored.commit({ term, seq })
    this.#flush()
    this.#options.onCommitted()
    // New voters need those before until they know that these have agreed.
    if (isFirst) this.#tell()
    else this.#tellSoon()
  }

  #batchFor(bytes: number, count = 1): OpenBatch {
    const last = this.#queue.at(-1)
    if (last?.hasRoom(bytes, count)) return last
    const batch = new OpenBatch()
    this.#queue.push(batch)
    return batch
  }

  /** Keeps the order by offset: most answers belong at the end. */
  #answer(answer: Answer): void {
    let at = this.#answers.length
    while (at > 0 && (this.#answers[at - 1] as Answer).end > answer.end) at--
    this.#answers.splice(at, 0, answer)
  }

  #flush(): void {
    const { committedEnd } = this.#options.stored.chain
    const due = new Map<OnOutcomes, AppendOutcome[]>()
    let count = 0
    for (const { end, outcome, onOutcomes } of this.#answers) {
      if (end > committedEnd) break
      count++
      const outcomes = due.get(onOutcomes)
      if (outcomes === undefined) due.set(onOutcomes, [outcome])
      else outcomes.push(outcome)
    }
    if (count > 0) this.#answers = this.#answers.slice(count)
    for (const [onOutcomes, outcomes] of due) onOutcomes(outcomes)
    const confirmed = this.#confirming.filter(({ seq }) => seq <= this.#committed)
    if (confirmed.length === 0) return
    this.#confirming = this.#confirming.filter(({ seq }) => seq > this.#committed)
    for (const { act } of confirmed) act()
  }

  /** Readers hear of the last commit with the next batch, or soon with one that has no records (7). */
  #tellSoon(): void {
    if (this.#telling !== undefined) return
    this.#telling = this.#options.clock.after(limits.logTellMs, () => {
      this.#telling = undefined
      this.#tell()
    })
  }

  #tell(): void {
    if (this.#isOver || this.#isPaused || !this.hasNews) return
    if (this.#queue.length === 0) this.#queue.push(new OpenBatch())
    this.#run()
  }

  /** Whether records, their removal or an opening were committed since the last batch. */
  get hasNews(): boolean {
    const { chain, contents } = this.#options.stored
    const told = this.#told
    if (removesMore(contents.removal, this.#toldRemoval)) return true
    return told?.term !== chain.committed.term || chain.endOf(told) < chain.committedEnd
  }

  #run(): void {
    if (this.#writing !== undefined || this.#isPaused || this.#isOver) return
    if (this.#sealed > 0 && this.#queue.length === 0) return
    this.#writing = this.#write()
  }

  async #write(): Promise<void> {
    // Records that are appended in the same turn go into one batch.
    await null
    try {
      while (!this.#isOver && !this.#isPaused && (this.#sealed === 0 || this.#queue.length > 0)) await this.#writeNext()
    } catch (error) {
      if (!this.#isOver) this.#options.onFailed(error)
    }
    this.#writing = undefined
  }

  async #writeNext(): Promise<void> {
    const { stored, send, write, announce, stamp } = this.#options
    const isFirst = this.#sealed === 0
    const next = (isFirst ? undefined : this.#queue.shift()) ?? new OpenBatch()
    this.#queuedBytes -= next.bytes
    const opening = this.#opening as Opening
    const notes: BatchNotes = {
      term: opening.term,
      committed: stored.chain.committed,
      removal: stored.contents.newestRemoval,
      runs: next.runs,
      changes: next.changes,
      ...(isFirst && { opening }),
    }
    const record = { value: encodeNotes(notes) }
    next.body.add(record, recordSize(record))
    const writer = this.#writer as FeedWriter
    const batch = next.body.use((raw) => writer.seal(raw, next.count + 1, stamp()))
    this.#sealed++
    this.#told = notes.committed
    this.#toldRemoval = stored.contents.removal
    stored.foretell(batch, { notes, keys: next.keys.some((key) => key !== undefined) ? next.keys : undefined })
    const sent = send(batch, this.#isPatient(batch), this.#recipients(batch, next))
    await write(batch)
    announce(batch, sent)
  }

  /** Voters say that they hold a batch in any case. `stored` only makes room for more bodies on their way. */
  #isPatient({ body }: Batch): boolean {
    this.#unaskedBytes += body.length
    if (this.#unaskedBytes < limits.gatherAskBytes) return true
    this.#unaskedBytes = 0
    return false
  }

  /** A batch without records tells others something. */
  #recipients({ head, body }: Batch, { count, changes }: OpenBatch): Recipients {
    const isNews = count === 0 || changes.length > 0
    const isUrgent = isNews || body.length >= limits.gatherBytesMax || this.standbys.length > 0
    const voters = this.#quickVoters as QuickVoters
    return { first: voters.choose(head.fields.seq, isUrgent, this.#options.clock.now()), sure: voters.peers }
  }
}
