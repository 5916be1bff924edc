/**
 * A subscription passes the messages of its sources to a gateway's sink, within the client's credit. A source is one
 * queue, one set of topics or one browser. A composite or wildcard destination has several sources.
 */
import { limits } from '../../base/limits.ts'
import { setRecent } from '../../base/wire/maps.ts'
import type { Clock } from '../contract.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Destination } from './destination.ts'
import type { Holdings, Offered } from './holdings.ts'
import { messageOf, originIn } from './message.ts'
import type { JmsMessage, JmsSink, JmsSubscription } from './types.ts'

export interface Source {
  /** Called when the subscription may have room again, or its credit has changed. */
  resume(): void
  drained(): Promise<void>
  /** Must stop delivering at once. Never rejects. */
  close(): Promise<void>
}

export interface SubscriptionParts {
  connection: Pick<ClientConnection, 'outbox' | 'budget' | 'clock' | 'describe'>
  holdings: Holdings
  sink: JmsSink
  credit: number
  newId(): string
  onClosed(): void
}

export class Subscription implements JmsSubscription {
  readonly #parts: SubscriptionParts
  readonly #sources = new Set<Source>()
  credit: number
  unsettled = 0
  #state: 'opening' | 'running' | 'closed' = 'opening'
  #ending: 'browsed' | 'gone' | undefined
  /** True if `hasRoom` has returned false, so that a source waits for `resume`. */
  #isAwaited = false
  #willResume = false
  #groups: Map<string, true> | undefined
  #closing: Promise<void> | undefined

  constructor(parts: SubscriptionParts) {
    this.#parts = parts
    this.credit = parts.credit
  }

  get clock(): Clock {
    return this.#parts.connection.clock
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  holding() {
    return { connection: this.#parts.connection, prefetch: this.credit, unacknowledged: this.unsettled }
  }

  add(source: Source): void {
    if (this.isClosed) source.close().catch(this.clock.tasks.reporting('close a subscription'))
    else this.#sources.add(source)
  }

  remove(source: Source): void {
    this.#sources.delete(source)
  }

  hasRoom(): boolean {
    const { connection, sink } = this.#parts
    const hasRoom =
      this.#state === 'running' &&
      this.unsettled < this.credit &&
      sink.hasRoom() &&
      !connection.outbox.isFull &&
      connection.budget.takesUnsettled()
    this.#isAwaited ||= !hasRoom
    return hasRoom
  }

  /** `queue` is the queue that lends the record, if any. */
  deliver(record: Offered, destination: Destination, queue?: string): void {
    const { holdings, sink, newId } = this.#parts
    // The ids of a log begin again when its queue is deleted and created.
    const key = queue === undefined || record.id === undefined ? undefined : `${record.id} ${record.time} ${queue}`
    if (key !== undefined && holdings.adopt(record, key)) return
    const { attempt = 1, headers } = record
    const message = messageOf(record, newId)
    const originalDestination = destination.kind === 'queue' ? originIn(headers) : undefined
    this.unsettled++
    sink.onDelivery({
      message,
      destination,
      originalDestination,
      streamOffset: record.streamOffset,
      attempt: holdings.parts.redeliveries.attemptOf(
        record,
        record.isOvertaken && !sink.countsOnlyFailures ? 2 : attempt,
      ),
      isFirstOfGroup: destination.kind === 'queue' && this.#startsGroup(destination.name, message),
      held: holdings.hold(record, key, this.#onSettled),
    })
  }

  /** Called by a source that will deliver no more messages. */
  end(reason: 'browsed' | 'gone'): void {
    if (this.#ending !== undefined) return
    this.#ending = reason
    if (this.#state === 'running') this.#parts.sink.onEnded(reason)
  }

  start(): void {
    if (this.#state !== 'opening') return
    this.#state = 'running'
    if (this.#ending !== undefined) this.#parts.sink.onEnded(this.#ending)
    this.#resumeSources()
  }

  grant(credit: number): void {
    if (credit === this.credit) return
    this.credit = credit
    this.#resumeSoon()
  }

  resume(): void {
    if (this.#isAwaited) this.#resumeSoon()
  }

  async drained(): Promise<void> {
    await Promise.all(Array.from(this.#sources, (source) => source.drained()))
  }

  close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing
    this.#state = 'closed'
    this.#closing = Promise.all(Array.from(this.#sources, (source) => source.close())).then(this.#parts.onClosed)
    return this.#closing
  }

  #startsGroup(queue: string, { groupId, groupSequence = 0 }: JmsMessage): boolean {
    if (groupId === undefined) return false
    this.#groups ??= new Map()
    const key = `${queue}\n${groupId}`
    const isNew = !this.#groups.has(key)
    if (groupSequence < 0) this.#groups.delete(key)
    else setRecent(this.#groups, key, true, limits.jmsGroupsMax)
    return isNew
  }

  readonly #onSettled = () => {
    this.unsettled--
    this.resume()
  }

  /** Waits for a microtask, because a gateway settles and grants many times for one frame. */
  #resumeSoon(): void {
    if (this.#willResume) return
    this.#willResume = true
    queueMicrotask(() => {
      this.#willResume = false
      this.#resumeSources()
    })
  }

  #resumeSources(): void {
    if (this.#state !== 'running') return
    this.#isAwaited = false
    for (const source of this.#sources) source.resume()
  }
}
