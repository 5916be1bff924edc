/**
 * One request for messages. A response can be held up by the network or by a pause of this process, while the leader
 * gives its messages to another consumer. The messages of a late response are therefore returned unseen.
 */

import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types/common.ts'
import type { Opened } from '../../topic/message.ts'
import type { MessageRun } from '../calls.ts'
import { decodeRun, type Taken, type TakeRequest, takeCall } from '../calls.ts'
import type { QueueLog } from '../catalog.ts'
import { titleOf } from '../catalog.ts'
import { unpack } from '../messages.ts'
import { queueGroup } from '../settings.ts'
import type { GroupBatches } from './group-batches.ts'
import type { Lent, Loan } from './loans.ts'
import type { LogQueue } from './queue.ts'

type Wanted = Omit<TakeRequest, 'isRepeat' | 'sentAt'>

export class Take {
  /** Resolves with undefined if the response was late. Rejects with `GroupInUse`, and for a poll with `NoMajority`. */
  readonly result: Promise<Lent[] | undefined>
  /** The messages must reach the application before this time. */
  freshUntil = 0
  /** Answers a request that peeks. */
  isReady = false
  readonly #queue: LogQueue
  readonly #wanted: Wanted
  #endsAt: number
  #sends = 0
  #isCancelled = false
  #isOver = false

  /** The request is sent when `after` has resolved. */
  constructor(queue: LogQueue, wanted: Wanted, after: Promise<void> | undefined) {
    this.#queue = queue
    this.#wanted = wanted
    this.#endsAt = queue.logs.steady.now() + wanted.waitMs
    this.result = this.#run(after)
  }

  /** Ends the wait for messages. */
  hurry(): void {
    const { holder, number } = this.#wanted
    if (this.#sends > 0 && this.#endsAt > 0 && !this.#isOver) this.#queue.settler.hurry(holder, number)
    this.#endsAt = 0
  }

  /** Ends the wait, and gives back any messages that still arrive. */
  cancel(): void {
    this.#isCancelled = true
    this.hurry()
  }

  async #run(after: Promise<void> | undefined): Promise<Lent[] | undefined> {
    const queue = this.#queue
    await after
    const taken = await this.#ask()
    this.#isOver = true
    queue.onInFlight(taken.inFlight)
    if (taken.skipped !== undefined) queue.onSkipped(taken.skipped)
    this.isReady = taken.isReady === true
    if (taken.rival !== undefined) throw inUse(queue.log, taken.rival)
    const answeredAt = queue.logs.steady.now()
    const lent = queue.batches === undefined ? this.#open(taken) : await this.#find(taken, queue.batches)
    if (lent === undefined) return undefined
    if (lent.length === 0) return lent
    if (!this.#isFresh(taken) || this.#isCancelled) {
      for (const { delivery } of lent) queue.loans.returnUnused(delivery)
      return undefined
    }
    const waitedMs = queue.logs.steady.now() - answeredAt
    for (const { delivery } of lent) queue.loans.renew(delivery, waitedMs, taken.visibilityMs)
    return lent
  }

  async #ask(): Promise<Taken> {
    const queue = this.#queue
    const wanted = this.#wanted
    const request = (): TakeRequest => {
      const sentAt = queue.logs.steady.now()
      const max = this.#isCancelled ? 0 : wanted.max
      const waitMs = Math.max(0, this.#endsAt - sentAt)
      return { ...wanted, max, waitMs, sentAt, isRepeat: this.#sends++ > 0 }
    }
    for (;;) {
      try {
        return await queue.ask(takeCall, request, wanted.waitMs + limits.coordinatorCallMs)
      } catch (error) {
        if (!queue.mayRetry(error) || wanted.seat === undefined || wanted.waitMs === 0) throw error
      }
    }
  }

  /** On a slow link every response is late, so the allowance follows the responses, at most doubling each time. */
  #isFresh({ asOf, visibilityMs }: Taken): boolean {
    const queue = this.#queue
    const usualMs = Math.min(limits.queueFreshMs, Math.max(limits.queueFreshMs / 4, visibilityMs / 4))
    const allowedMs = Math.max(usualMs, queue.transitMs)
    const tookMs = queue.logs.steady.now() - asOf
    queue.transitMs = 2 * Math.min(allowedMs, tookMs)
    this.freshUntil = asOf + allowedMs
    return tookMs < allowedMs
  }

  #open(taken: Taken): Lent[] {
    return unpack(this.#queue.log, taken, (batch, at, run) => ({
      batch,
      at,
      delivery: this.#loanOf(taken, run, batch.offset + at),
    }))
  }

  /** If a batch is missing, all messages go back, so that no later message passes an earlier one. */
  async #find(taken: Taken, batches: GroupBatches): Promise<Lent[] | undefined> {
    if (taken.runs.length === 0) return []
    const found = await batches.open(taken)
    const lent: Lent[] = []
    for (const [number, run] of taken.runs.map(decodeRun).entries()) {
      const batch = found[number] as Opened
      const first = taken.places?.[number]?.[2] ?? 0
      for (let at = 0; at < run.count; at++)
        lent.push({ batch, at: first + at, delivery: this.#loanOf(taken, run, run.offset + at) })
    }
    if (!found.includes(undefined)) return lent
    for (const { delivery } of lent) this.#queue.loans.returnUnused(delivery)
    return undefined
  }

  #loanOf({ asOf, visibilityMs }: Taken, run: MessageRun, index: number): Loan {
    const { attempt, token: term, firstAt, isOvertaken } = run
    const { feed } = this.#queue.log
    const until = asOf + visibilityMs
    return { feed, index, attempt, term, firstAt, isOvertaken, until, isSettled: false, owner: undefined }
  }
}

export function inUse(log: Pick<QueueLog, 'name' | 'group'>, holder: PeerId): GrapevineError<'GroupInUse'> {
  const { topic = log.name, name: group = queueGroup } = log.group ?? {}
  const message = `${titleOf(log)} is in exclusive use: wait until its consumers have left`
  return new GrapevineError('GroupInUse', message, { topic, group, holder })
}
