/**
 * A consumer of a wildcard pattern has one `TopicConsumer` for each matching topic. The `TopicConsumer` joins that
 * topic's group, and passes the records on to the pattern's consumer.
 */
import { isError } from '../../../base/errors.ts'
import type { Delivery, LoadedRecord } from '../delivery/delivery.ts'
import type { Dispatcher } from '../delivery/dispatcher.ts'
import type { LocalConsumer } from '../delivery/local-consumers.ts'
import type { Member } from '../member.ts'
import type { SharedRoom } from './shared-room.ts'

export interface TopicConsumerOwner {
  readonly room: SharedRoom<TopicConsumer>
  /** A counter that increases each time the application requests a record. */
  readonly asked: number
  onPushed(from: TopicConsumer, loaded: LoadedRecord, now: number): void
  /** Sets `delivery.heldBy`, which says whether the record is in the consumer's buffer or with the application. */
  pass(delivery: Delivery, to: Delivery['heldBy']): void
  onBeat(now: number): void
  onStalled(topic: TopicConsumer): void
  /** Called when the consumer may have free capacity for a topic that is waiting for its turn. */
  onTurnDue(): void
  leave(topic: TopicConsumer): void
  fail(error: unknown): void
  end(): void
}

export class TopicConsumer implements LocalConsumer {
  readonly #owner: TopicConsumerOwner
  readonly #member: Member
  readonly #waiting = new Set<LoadedRecord>()
  dispatcher: Dispatcher | undefined
  #hasLeft = false
  /**
   * This field is used to detect a stalled consumer. `asked` is the number of records that the application has
   * requested so far. `since` is the time at which we first saw that number. Undefined while no records are buffered.
   */
  #unasked: { since: number; asked: number } | undefined

  constructor(owner: TopicConsumerOwner, member: Member) {
    this.#owner = owner
    this.#member = member
  }

  async join(): Promise<void> {
    this.dispatcher = await this.#member.join(this)
    if (this.dispatcher === undefined && !this.#hasLeft) this.#owner.end()
  }

  get concurrency(): number {
    return (this.dispatcher?.assignedCount(this) ?? 0) + this.#owner.room.roomFor(this)
  }

  onTaken(count: number): void {
    this.#owner.room.onTaken(this, count)
  }

  onReady(): void {
    if (this.#owner.room.onReady(this)) this.#owner.onTurnDue()
  }

  push(loaded: LoadedRecord, now: number): void {
    this.#waiting.add(loaded)
    this.#owner.onPushed(this, loaded, now)
  }

  /**
   * Removes the record from the buffer, so that the application can receive it. Returns false if the dispatcher has
   * taken the record back in the meantime. The record must then not be delivered.
   */
  take(loaded: LoadedRecord): boolean {
    return this.#waiting.delete(loaded) && loaded.delivery.heldBy === 'consumer'
  }

  onRevoked(delivery: Delivery): void {
    this.#owner.pass(delivery, undefined)
    if (this.#owner.room.onReleased(this)) this.#owner.onTurnDue()
  }

  onBeat(now: number): void {
    const { asked } = this.#owner
    for (const loaded of this.#waiting) if (loaded.delivery.heldBy !== 'consumer') this.#waiting.delete(loaded)
    if (this.#waiting.size === 0) this.#unasked = undefined
    else if (this.#unasked?.asked !== asked) this.#unasked = { since: now, asked }
    this.#owner.onBeat(now)
  }

  isStalled(since: number): boolean {
    return this.#unasked !== undefined && this.#unasked.asked === this.#owner.asked && this.#unasked.since <= since
  }

  takeBack(): LoadedRecord[] {
    const unused = [...this.#waiting].filter(({ delivery }) => delivery.heldBy === 'consumer')
    for (const { delivery } of unused) this.#owner.pass(delivery, undefined)
    this.#waiting.clear()
    this.#unasked = undefined
    this.#owner.onStalled(this)
    return unused
  }

  wake(): void {
    this.#member.wake(this)
  }

  leave(): void {
    this.#hasLeft = true
    this.dispatcher?.leave(this, this.takeBack())
    this.#owner.room.leave(this)
    this.#member.leave(this)
  }

  /**
   * Handles a failure of this topic's group. If the topic was deleted, the consumer continues with the other topics.
   * Any other error ends the consumer.
   */
  fail(error: unknown): void {
    if (isError(error, 'TopicDeleted')) this.#owner.leave(this)
    else this.#owner.fail(error)
  }

  end(): void {
    this.#owner.end()
  }
}
