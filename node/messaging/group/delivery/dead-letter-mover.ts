/**
 * Moves records to the dead letters, or discards them if the settings say so. See docs/internals/queues.md, "Dead
 * letters".
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { diskErrors, expecting, sendErrors, settleErrors } from '../../../base/tasks.ts'
import type { DeadReason, FeedId, GroupSettings } from '../../../base/types.ts'
import { receivesMaxOf } from '../settings.ts'
import { isKept } from './dead-letter.ts'
import type { Delivery, LoadedRecord, Recipient } from './delivery.ts'
import type { DispatcherOptions } from './dispatcher.ts'
import type { RecordLoader } from './record-loader.ts'

export interface DeadLetterMoverOptions
  extends Pick<DispatcherOptions, 'backlog' | 'deliveryLog' | 'ackTermOf' | 'moveToDeadLetters'> {
  clock: Clock
  loader: RecordLoader
  settings: Readonly<Pick<GroupSettings, 'maxReceives' | 'dropDead' | 'keepDropped'>>
  attemptsOf(slot: number, feed: FeedId, index: number): number
  /**
   * Whether the loaded record can still be used. If not, this function also does any cleanup, such as removing or
   * requeuing the record.
   */
  isDeliverable(delivery: Delivery, loaded: LoadedRecord | 'gone' | undefined): loaded is LoadedRecord
  finish(delivery: Delivery): Promise<void>
  requeue(delivery: Delivery, delayMs: number): void
}

export class DeadLetterMover {
  readonly #options: DeadLetterMoverOptions
  readonly moving = new Set<Delivery>()
  readonly #recipient: Recipient = {
    target: { concurrency: 0, push: () => undefined, onRevoked: () => undefined },
    count: 0,
    lateUntil: 0,
    announcing: new Set(),
  }
  #maxReceives = Number.POSITIVE_INFINITY

  constructor(options: DeadLetterMoverOptions) {
    this.#options = options
  }

  isMoving(slot: number): boolean {
    return [...this.moving].some((delivery) => delivery.slot === slot)
  }

  /**
   * Moves records to the dead letters if they were rejected, have expired, or have reached the delivery limit. Returns
   * a promise that resolves when the move has ended, or undefined if there are no such records.
   */
  moveDead(): Promise<unknown> | undefined {
    const { backlog, settings, clock, ackTermOf, attemptsOf } = this.#options
    const now = clock.now()
    const maxReceives = receivesMaxOf(settings)
    if (maxReceives < this.#maxReceives) backlog.recheckExhausted()
    this.#maxReceives = maxReceives
    const dead = backlog.takeDead(maxReceives, (slot) => ackTermOf(slot, now), attemptsOf)
    if (dead.length === 0) return undefined
    return Promise.all(
      dead.map((delivery) => {
        delivery.assignedTo = this.#recipient
        this.#recipient.count++
        this.moving.add(delivery)
        return this.#loadAndMove(delivery).finally(() => this.moving.delete(delivery))
      }),
    )
  }

  async move(loaded: LoadedRecord, reason: DeadReason, attempts: number): Promise<void> {
    const { backlog, deliveryLog, ackTermOf, moveToDeadLetters, finish, requeue } = this.#options
    const { delivery } = loaded
    this.moving.add(delivery)
    try {
      await moveToDeadLetters(loaded, reason, attempts).finally(() => this.moving.delete(delivery))
      if (delivery.assignedTo !== undefined && ackTermOf(delivery.slot) === delivery.term) await finish(delivery)
      // We have lost the slot. Write the acknowledgement anyway, so that the new holder does not create a second dead
      // letter. But skip the write if a seek has happened since the delivery. An acknowledgement covers a range of
      // indexes, so it could also cover records that the group must receive again after the seek.
      else if (!backlog.isFromBeforeSeek(delivery)) await deliveryLog.logAck(delivery).written
    } catch (error) {
      this.#options.clock.tasks.report('move a dead letter', error, sendErrors)
      requeue(delivery, limits.groupRetryMs)
    }
  }

  async #loadAndMove(delivery: Delivery): Promise<void> {
    const { loader, settings, isDeliverable, finish } = this.#options
    const reason = delivery.queued?.deadReason ?? 'max-receives'
    if (!isKept(settings, reason)) return finish(delivery).catch(expecting(...settleErrors))
    const loaded = loader.loaded(delivery) ?? (await loader.load(delivery).catch(expecting(...diskErrors)))
    if (isDeliverable(delivery, loaded)) await this.move(loaded, reason, delivery.attempt - 1)
  }
}
