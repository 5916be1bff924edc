/**
 * Forwards the dead letters of a queue at least once. The leader commits that a message is dying, writes the dead
 * letter, and finishes the message only when the destination has confirmed it.
 */
import { limits } from '../../../base/limits.ts'
import { sendErrors } from '../../../base/tasks.ts'
import type { DeadReason } from '../../../base/types.ts'
import { asOriginal, withoutCopyHeader } from '../../topic/compaction-copy.ts'
import type { Opened } from '../../topic/message.ts'
import { moveToDeadLetters } from '../dead-letter.ts'
import { Heap } from '../index/heap.ts'
import { queueGroup } from '../settings.ts'
import type { QueueLeader } from './leader.ts'

export class DeadLetters {
  /** Resolves when the current attempts have ended. */
  running: Promise<void> | undefined
  readonly #leader: QueueLeader
  readonly #next = new Heap()
  /** These messages get their next attempt when all others have had theirs. */
  #failed: number[] = []
  #pausedUntil = 0
  #retryAt = 0

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  add(offset: number): void {
    this.#next.add(offset)
  }

  /** The next leader would repeat a dead letter that is on its way. Returns false if there is one. */
  pauseForTransfer(): boolean {
    if (this.running !== undefined) return false
    this.#pausedUntil = this.#leader.logs.steady.now() + limits.logVoteMs
    return true
  }

  forward(): void {
    const { steadyNow } = this.#leader
    if (this.running !== undefined || steadyNow < this.#pausedUntil) return
    if (this.#failed.length > 0 && this.#next.first === undefined && steadyNow >= this.#retryAt)
      for (const offset of this.#failed.splice(0)) this.#next.add(offset)
    if (this.#next.first === undefined) return
    this.running = this.#leader.attempt('forward dead letters', this.#forwardAll()).finally(() => {
      this.running = undefined
    })
  }

  async #forwardAll(): Promise<void> {
    const { state, logs } = this.#leader
    while (this.#next.first !== undefined && logs.steady.now() >= this.#pausedUntil) {
      const offsets: number[] = []
      for (let bytes = 0; offsets.length < limits.groupConcurrencyMax && bytes < limits.queueResponseBytes; ) {
        const offset = this.#next.take()
        if (offset === undefined) break
        offsets.push(offset)
        bytes += state.index.bytesOf(offset)
      }
      await this.#leader.attempt('forward dead letters', this.#forwardSome(offsets))
      this.#leader.assertCurrent()
      const failed = offsets.filter((offset) => state.index.standingOf(offset) === 'dying')
      this.#failed.push(...failed)
      if (failed.length > 0) this.#retryAt = logs.steady.now() + limits.queueDeadRetryMs
      if (failed.length === offsets.length) this.#pausedUntil = this.#retryAt
      await state.store.saved()
    }
  }

  async #forwardSome(offsets: readonly number[]): Promise<void> {
    const { state, reader, logs } = this.#leader
    const sending: Promise<void>[] = []
    await state.store.saved()
    await reader.each(offsets, this.#leader.committedEnd, (offset, opened, at) => {
      const onFailed = logs.clock.tasks.reporting('forward a dead letter', sendErrors)
      sending.push(this.#send(offset, asOriginal(opened, at), at).catch(onFailed))
    })
    await Promise.all(sending)
  }

  async #send(offset: number, batch: Opened, at: number): Promise<void> {
    const { state, queue, host, events, loans } = this.#leader
    const note = state.index.noteOf(offset)
    if (note === undefined) return
    const reason = note.state as DeadReason
    const delivery = { feed: batch.head.feed, index: batch.head.fields.firstIndex + at }
    await moveToDeadLetters(
      { batch, at, delivery },
      {
        topic: queue.group?.topic ?? queue.name,
        group: queue.group?.name ?? queueGroup,
        reason,
        attempts: note.attempt,
        error: note.remarks?.errors?.at(-1),
        send: ({ headers = {}, ...letter }) =>
          host.sendDeadLetter(queue, { ...letter, headers: withoutCopyHeader(headers) }, reason),
      },
    )
    loans.finish(offset, { state: 'failed', reason })
    const id = `${delivery.feed}/${delivery.index}`
    events.add({ type: 'dead-letter', id, reason })
  }
}
