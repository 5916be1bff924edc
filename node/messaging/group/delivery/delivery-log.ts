/**
 * Announces delivery attempts and acknowledgements to the other members. While one message is being written, new
 * entries are batched into the next message, so that a busy member writes few messages. See
 * docs/internals/queues.md, "Delivery to consumers".
 */
import { lingering } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock, Timer } from '../../../base/ports.ts'
import { awaitedElsewhere, operatingErrors } from '../../../base/tasks.ts'
import type { FeedId } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { DeliveriesMessage, FeedDeliveries } from '../journal/message.ts'
import { bySlot, Indexes } from '../progress/indexes.ts'
import type { Ack, Progress } from '../progress/progress.ts'
import type { Delivery } from './delivery.ts'
import { afterLinger } from './linger.ts'

export interface DeliveryLogOptions {
  progress: Progress
  clock: Clock
  wallTime(): number
  write(message: DeliveriesMessage): Written
}

export interface Written {
  /**
   * Resolves with true if enough members have stored the message, and with false otherwise. Rejects if the write
   * failed.
   */
  replicated: Promise<boolean>
  /** Resolves when the acknowledgements in the message are synced to disk, and confirmed like a publish. */
  synced: Promise<void>
}

/**
 * A callback that adds entries to the next control message. If it returns a promise, it may add entries until that
 * promise resolves.
 */
type Contribute = () => Promise<unknown> | undefined

export interface LogWrite {
  /**
   * Resolves with true if enough members have stored the message, and with false otherwise. Rejects if the write
   * failed.
   */
  confirmed: Promise<boolean>
  /** Resolves when the message is replicated and its acknowledgements are confirmed. */
  written: Promise<void>
}

interface NextWrite extends LogWrite {
  resolve(written: Written): void
}

export class DeliveryLog {
  readonly #options: DeliveryLogOptions
  #attempts: Delivery[] = []
  #acks: Ack[] = []
  #contributors: Contribute[] = []
  #next: NextWrite | undefined
  #last: NextWrite | undefined
  #timer: Timer | undefined
  /** True if no caller is waiting for the pending message, so that the message may be delayed to batch more entries. */
  #isPatient = false
  /** True while the pending message has only acknowledgements, which wait for any other entry. */
  #isHeldBack = false
  #writesInFlight = 0
  #isBusy = false
  #seekCount = 0

  constructor(options: DeliveryLogOptions) {
    this.#options = options
  }

  get isCollecting(): boolean {
    return this.#next !== undefined && !this.#isHeldBack
  }

  /** Whether writes are so rare that `holdBack` saves one. */
  get isQuiet(): boolean {
    return !this.#isBusy && !this.isCollecting
  }

  /**
   * Schedules a write, and calls `contribute` just before the write. `isPatient` is true if no caller waits for the
   * write.
   */
  beforeNextWrite(contribute: Contribute, isPatient = false): void {
    this.#contributors.push(contribute)
    this.#collect(isPatient)
  }

  /** Whether a write is pending and no caller is waiting for it. */
  get isPatient(): boolean {
    return this.isCollecting && this.#isPatient
  }

  /** Shortens the batching delay of the pending write, because a caller is now waiting for it. */
  hurry(): void {
    if (this.#isHeldBack) this.#collect()
    if (!this.#isPatient) return
    this.#isPatient = false
    if (this.#timer !== undefined && this.#writesInFlight === 0) this.#finishIn(limits.groupCollectSoonMs)
  }

  /**
   * Schedules a write that no caller waits for. The write gets the full batching delay, even if the member is not busy.
   */
  linger(): void {
    this.#collect(true, true)
  }

  /** Resolves when the latest write, pending or under way, has succeeded or failed. */
  async written(): Promise<void> {
    this.hurry()
    await (this.#next ?? this.#last)?.confirmed.catch(awaitedElsewhere)
  }

  contributed(): Promise<void> {
    return new Promise((resolve) => this.beforeNextWrite(() => void resolve()))
  }

  logAttempts(deliveries: readonly Delivery[]): LogWrite {
    this.#attempts = this.#attempts.concat(deliveries)
    return this.#collect()
  }

  /**
   * Adds an acknowledgement to the next control message. Pass true for `isPatient` if no caller waits for the write. A
   * busy member then delays the write for longer, to batch more entries.
   */
  logAck(ack: Ack, isPatient = false): LogWrite {
    this.#addAck(ack)
    return this.#collect(isPatient)
  }

  /** Like `logAck`, but starts no write for a while. Call it only while `isQuiet`. */
  holdBack(ack: Ack): Promise<void> {
    this.#addAck(ack)
    if (this.#next !== undefined) return this.#next.written
    this.#next = nextWrite()
    this.#isHeldBack = true
    this.#timer?.cancel()
    this.#timer = afterLinger(this.#options.clock, () => this.#finish())
    return lingering(this.#next.written, () => this.hurry())
  }

  /** Writes a message without entries, and resolves with whether enough members have stored it. */
  probe(): Promise<boolean> {
    return this.#options.write({ type: 'work', feeds: [] }).replicated
  }

  /**
   * Writes all pending acknowledgements immediately, including any whose earlier write failed. Call this before
   * releasing a slot, so that the slot's next holder does not redeliver acknowledged records.
   */
  writeAcksNow(): void {
    if (this.#acks.length === 0) return
    this.#timer?.cancel()
    this.#timer = undefined
    this.#writeNext()
  }

  onSeek(): void {
    this.#seekCount++
    this.#attempts = []
    this.#acks = []
  }

  #addAck(ack: Ack): void {
    this.#options.progress.addAck(ack)
    this.#acks.push(ack)
  }

  #collect(isPatient = false, lingers = false): LogWrite {
    if (this.#next !== undefined && !this.#isHeldBack) {
      if (!isPatient) this.hurry()
      return this.#next
    }
    this.#next ??= nextWrite()
    this.#isPatient = isPatient
    this.#isHeldBack = false
    this.#timer?.cancel()
    this.#timer = undefined
    if (this.#writesInFlight > 0 || (this.#isBusy && isPatient) || lingers) this.#finishIn(limits.groupCollectMs)
    else if (this.#isBusy) this.#finishIn(limits.groupCollectSoonMs)
    else queueMicrotask(() => this.#finish())
    return this.#next
  }

  #finishIn(ms: number): void {
    this.#timer?.cancel()
    this.#timer = this.#options.clock.after(ms, () => this.#finish())
  }

  #finish(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    const contributions = this.#contributors.splice(0).flatMap((contribute) => contribute() ?? [])
    if (contributions.length === 0) {
      this.#writeNext()
      return
    }
    const own = this.#next
    const write = () => {
      deadline.cancel()
      if (this.#next === own) this.#writeNext()
    }
    const deadline = this.#options.clock.after(limits.groupCollectMs, write)
    Promise.all(contributions)
      .finally(write)
      .catch(this.#options.clock.tasks.reporting('log deliveries', operatingErrors))
  }

  #writeNext(): void {
    const next = this.#next
    this.#last = next
    this.#next = undefined
    this.#isHeldBack = false
    this.#writesInFlight++
    this.#isBusy = this.#attempts.length + this.#acks.length >= limits.groupBusyRecords
    const flushed = this.#flush()
    next?.resolve(flushed)
    const onWritten = () => {
      this.#writesInFlight--
      if (this.#writesInFlight > 0 || this.#timer === undefined || this.#isHeldBack) return
      if (this.#isBusy && this.#isPatient) return
      // A busy member delays the next write briefly. Consumers usually acknowledge records within that time, so the
      // write can include their acknowledgements.
      if (this.#isBusy) this.#finishIn(limits.groupCollectSoonMs)
      else this.#finish()
    }
    flushed.replicated.then(onWritten, onWritten)
    if (this.#contributors.length > 0) this.#collect()
  }

  #flush(): Written {
    const writes: Written[] = []
    this.#attempts = this.#attempts.filter(({ assignedTo }) => assignedTo !== undefined)
    const now = this.#options.clock.now()
    for (const delivery of this.#attempts) delivery.announcedAt = now
    while (this.#attempts.length > 0 || this.#acks.length > 0) {
      const attempts = this.#attempts.splice(0, limits.groupWorkMax)
      const acks = this.#acks.splice(0, limits.groupWorkMax)
      writes.push(this.#write(feedsOf(attempts, acks, this.#options.progress), acks))
    }
    const replicated = Promise.all(writes.map((write) => write.replicated)).then((all) =>
      all.every((isReplicated) => isReplicated),
    )
    const synced = Promise.all(writes.map((write) => write.synced)).then(() => undefined)
    synced.catch(awaitedElsewhere)
    return { replicated, synced }
  }

  #write(feeds: FeedDeliveries[], acks: readonly Ack[]): Written {
    const { replicated, synced } = this.#options.write({ type: 'work', feeds })
    return { replicated: this.#onReplicated(replicated, feeds, acks), synced }
  }

  async #onReplicated(replicated: Promise<boolean>, feeds: FeedDeliveries[], acks: readonly Ack[]): Promise<boolean> {
    const seekCount = this.#seekCount
    try {
      const isConfirmed = await replicated
      // Add the attempts to the group's progress only now, after the write has succeeded. If the write fails, no
      // consumer receives the records.
      if (this.#seekCount === seekCount)
        for (const [feed, attempts] of feeds)
          for (const [slot, count, indexes] of attempts)
            this.#options.progress.addAttempts(slot, feed, indexes, count, count === 1 ? this.#options.wallTime() : 0)
      return isConfirmed
    } catch (error) {
      if (this.#seekCount === seekCount && this.#acks.length < limits.groupBacklogMax) this.#acks.push(...acks)
      throw error
    }
  }
}

function nextWrite(): NextWrite {
  const { promise, resolve } = Promise.withResolvers<Written>()
  const confirmed = promise.then(({ replicated }) => replicated)
  const written = promise.then(async ({ replicated, synced }) => {
    await replicated
    await synced
  })
  for (const each of [confirmed, written]) each.catch(awaitedElsewhere)
  return { confirmed, written, resolve }
}

/**
 * Encodes the attempts and acknowledgements, grouped by feed.
 *
 * Also stores the announced attempt number in each delivery's `announcedAttempt`. That number is needed to withdraw an
 * attempt that no application received, which can happen before the write has ended.
 */
function feedsOf(attempts: readonly Delivery[], acks: readonly Ack[], progress: Progress): FeedDeliveries[] {
  const feeds = new Map<FeedId, FeedDeliveries>()
  const deliveriesOf = (feed: FeedId) => getOrAdd(feeds, feed, (): FeedDeliveries => [feed, [], []])
  for (const some of bySlot(attempts)) {
    const { feed, slot } = some[0] as Delivery
    const runs = deliveriesOf(feed)[1]
    for (let i = 0; i < some.length; i++) {
      const delivery = some[i] as Delivery
      const { attempt, index } = delivery
      const announced = attempt + progress.unusedAttempts(feed, index)
      delivery.announcedAttempt = announced
      const run = runs.at(-1)
      if (run?.[0] !== slot || run[1] !== announced || !run[2].grow(index))
        runs.push([slot, announced, new Indexes(index)])
    }
  }
  for (const some of bySlot(acks)) {
    const { feed, slot } = some[0] as Ack
    const runs = deliveriesOf(feed)[2]
    for (let i = 0; i < some.length; i++) {
      const { from, index } = some[i] as Ack
      const run = runs.at(-1)
      if (run?.[0] !== slot || run[2].last !== from - 1 || !run[2].grow(index))
        runs.push([slot, from, new Indexes(index)])
    }
  }
  return [...feeds.values()]
}
