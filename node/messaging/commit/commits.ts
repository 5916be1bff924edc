/**
 * Atomic commits of sends and acknowledgements over several queues. A commit is first written to the journal, a
 * replicated topic, and is then applied. See docs/internals/queues.md.
 *
 * - `format.ts` defines the journal's records, and `journal.ts` reads them.
 * - `effects.ts` applies a commit.
 * - `finisher.ts` applies the commits of peers that have stopped.
 */

import { waitAtMost } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { flowHeaders } from '../../base/message/headers.ts'
import type { Random, Timer } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import { checkTexts } from '../../base/validate.ts'
import { recordSize } from '../../base/wire/body.ts'
import { commitsTopic } from '../../base/wire/topic.ts'
import type { Joining } from '../../cluster/members/joining.ts'
import { Effects, type EffectsOptions, isLent } from './effects.ts'
import { Finisher, type FinisherOptions } from './finisher.ts'
import {
  type Commit,
  type CommitId,
  type Finished,
  finishedRecordOf,
  partsOf,
  type QueueReceipt,
  textOf,
  type Write,
  withDedupIds,
} from './format.ts'
import { addFinished } from './journal.ts'

export type { QueueReceipt, Write }

/** A message that the committing client has received. */
export interface CommitAck {
  /** Undefined for a message of a temporary queue, which no other peer could acknowledge. */
  readonly receipt: QueueReceipt | undefined
  /** Whether the client still holds the message. */
  isHeld(): boolean
  ack(): Promise<void> | void
}

export interface CommitsOptions extends EffectsOptions, Omit<FinisherOptions, 'effects' | 'isApplying' | 'onFinished'> {
  random: Random
  isMemory: boolean
  joining: Pick<Joining, 'refusal'>
}

export class Commits {
  readonly #options: CommitsOptions
  readonly #effects: Effects
  readonly #applying = new Set<number>()
  /** The finished commits that the journal does not list yet. */
  #unrecorded: Finished = new Map()
  #recording: Timer | undefined
  #finisher: Finisher | undefined
  #recovery: Promise<void> | undefined
  #run: string | undefined
  #count = 0
  #isRunning = false

  constructor(options: CommitsOptions) {
    this.#options = options
    this.#effects = new Effects(options)
  }

  /** Call this once the peer has opened its stored topics. */
  start(): void {
    this.#isRunning = true
    this.onStored()
    const recovered = this.#finisher?.recovered
    if (recovered !== undefined) this.#recovery = waitAtMost(this.#options.clock, limits.commitRecoveryMs, recovered)
  }

  /** An import waits for this promise, so that it takes over no message that a commit has acknowledged. */
  get recovery(): Promise<void> | undefined {
    return this.#recovery
  }

  /** Call this when the peer has begun or ceased to store the journal. */
  onStored(): void {
    const log = this.#isRunning ? this.#options.placement.openedLog(commitsTopic) : undefined
    if (log === this.#finisher?.journal.log) return
    this.#finisher?.close()
    this.#finisher =
      log &&
      new Finisher(log, {
        ...this.#options,
        effects: this.#effects,
        isApplying: ({ run, number }) => run === this.#run && this.#applying.has(number),
        onFinished: (id) => this.#onFinished(id),
      })
  }

  /**
   * Stores the writes and acknowledges the messages, either all or none. Rejects with `CommitUnknown` if the commit may
   * have happened. After any other error, such as `TransactionAborted` or `RecordTooLarge`, nothing has happened.
   */
  async commit(writes: readonly Write[], acks: readonly CommitAck[]): Promise<void> {
    const { joining } = this.#options
    if (joining.refusal !== undefined) throw joining.refusal
    for (const write of writes) {
      checkTexts(write)
      recordSize(write)
    }
    if (!acks.every((each) => each.isHeld())) throw aborted()
    const isReserved = ({ receipt }: CommitAck) => receipt !== undefined && isLent(receipt)
    const own = acks.filter((each) => !isReserved(each))
    const commit = { writes, acks: receiptsOf(own), reserved: receiptsOf(acks.filter(isReserved)) }
    const applying = this.#applyDirectly(commit, own) ?? this.#applyThroughJournal(commit, own)
    const hasHappened = await applying.catch((cause) => {
      const why = joining.refusal === undefined ? '' : ` (${joining.refusal.message})`
      const sentence = `the commit was not confirmed${why}: either all or none of the transaction takes effect`
      throw new GrapevineError('CommitUnknown', sentence, { id: '' }, cause)
    })
    if (!hasHappened) throw aborted()
  }

  async close(): Promise<void> {
    this.#isRunning = false
    this.onStored()
    await this.#record().catch(this.#options.clock.tasks.reporting('record finished commits', operatingErrors))
  }

  /** Returns undefined unless the commit is atomic by itself, because it needs only one batch or one call. */
  #applyDirectly({ writes, acks, reserved }: Commit, own: readonly CommitAck[]): Promise<boolean> | undefined {
    const ackAll = () => Promise.all(own.map((each) => each.ack())).then(() => true)
    const [write] = writes
    const receipts = [...acks, ...reserved]
    if (write === undefined) {
      if (receipts.length > limits.logLoansMax || new Set(receipts.map(({ queue }) => queue)).size > 1) return undefined
      if (reserved.length === 0) return ackAll()
      return this.#effects.step(this.#nextId(), 'ack', reserved).then((isAcked) => isAcked && ackAll())
    }
    if (receipts.length > 0 || writes.some(({ topic }) => topic !== write.topic)) return undefined
    if (writes.some(({ headers }) => headers[flowHeaders.children] !== undefined)) return undefined
    return this.#effects.topic(write.topic).publishTogether(writes)?.then(ackAll)
  }

  /** `own` are the messages that need no reservation. Resolves with false if a leader has refused the others. */
  async #applyThroughJournal(commit: Commit, own: readonly CommitAck[]): Promise<boolean> {
    const { writes, reserved } = commit
    const id = this.#nextId()
    const effects = this.#effects
    const beganAt = this.#options.clock.now()
    this.#applying.add(id.number)
    try {
      try {
        // Until the commit is applied, only the journal has its messages.
        await effects.topic(commitsTopic).publishMany(partsOf(id, commit))
      } catch (error) {
        // A commit that reached our own disk and needs no leader will be finished, so its messages must not return.
        if (reserved.length === 0 && (await this.#isStored(id)))
          await Promise.allSettled(own.map(async (each) => each.ack()))
        throw error
      } finally {
        this.onStored()
      }
      if (!(await effects.reserve(id, reserved))) {
        this.#onFinished(id)
        // A leader also refuses a commit that another peer has finished, and no peer finishes a commit this young.
        if (this.#options.clock.now() - beganAt < limits.commitAckMs) return false
        throw new Error('another peer may have finished the commit')
      }
      // The commit has happened. If applying it fails, the finisher tries again.
      const applying = [effects.write(withDedupIds(id, writes)), ...own.map(async (each) => each.ack())]
      if ((await isDone(applying)) && (await isDone([effects.acknowledge(reserved)]))) this.#onFinished(id)
      return true
    } finally {
      this.#applying.delete(id.number)
    }
  }

  #nextId(): CommitId {
    this.#run ??= Buffer.from(this.#options.random.bytes(8)).toString('hex')
    return { run: this.#run, number: this.#count++ }
  }

  async #isStored(id: CommitId): Promise<boolean> {
    this.onStored()
    const journal = this.#finisher?.journal
    await journal?.read()
    const commit = journal?.open.get(textOf(id))
    return commit !== undefined && commit.offsets.size === commit.parts
  }

  #onFinished(id: CommitId): void {
    this.#finisher?.journal.onFinished(id)
    addFinished(this.#unrecorded, id)
    if (this.#isRunning)
      this.#recording ??= this.#options.clock.after(limits.commitRecordMs, () => {
        this.#options.clock.tasks.run('record finished commits', this.#record(), operatingErrors)
      })
  }

  /** If this write fails, another peer checks the commits again, and finds nothing left to do. */
  async #record(): Promise<void> {
    const finished = this.#unrecorded
    this.#unrecorded = new Map()
    this.#recording?.cancel()
    this.#recording = undefined
    if (finished.size === 0) return
    await this.#effects.topic(commitsTopic).publishMany([finishedRecordOf(finished)], { confirm: 0 })
  }
}

function receiptsOf(acks: readonly CommitAck[]): QueueReceipt[] {
  return acks.flatMap(({ receipt }) => receipt ?? [])
}

async function isDone(steps: readonly Promise<unknown>[]): Promise<boolean> {
  return (await Promise.allSettled(steps)).every(({ status }) => status === 'fulfilled')
}

function aborted(): GrapevineError<'TransactionAborted'> {
  const sentence = 'a message of the transaction has timed out or was redelivered: receive it again, and retry'
  return new GrapevineError('TransactionAborted', sentence, { id: '' })
}
