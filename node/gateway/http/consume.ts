/** Serves `/v1/consume`. See docs/internals/gateways.md, "Local API and client". */

import type { WebSocket } from 'ws'
import type { z } from 'zod'
import { Wakeup } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { ConsumeOptions } from '../../base/types.ts'
import type { Connected } from '../../broker/consumer.ts'
import type { Connection } from '../served.ts'
import {
  type ApiBroker,
  type BrokerGroup,
  type BrokerRecord,
  type Deliveries,
  groupOf,
  returnUnused,
} from './broker.ts'
import { Channel } from './channel.ts'
import { fencingTokensOf, packDelivery } from './delivery-frame.ts'
import { badRequest, failureOf } from './failures.ts'
import { type ConsumerMessage, consumeOpening, consumerMessage, largeBytes, parseJson } from './frame.ts'
import { RecordBatcher } from './record-batcher.ts'
import { type Suspects, suspectsOf } from './suspects.ts'

/**
 * Serves one consumer over a WebSocket. If the URL has the query parameter `batches`, one WebSocket message may contain
 * several records.
 */
export function serveConsume(
  socket: WebSocket,
  broker: ApiBroker,
  query: object,
  connection: Connection,
  client: Connected,
): void {
  const session = new ConsumerSession(socket, broker, 'batches' in query, client)
  connection.holds(() => session.heldCount)
  connection.wait(1)
}

type Consumable = Pick<BrokerGroup, 'consume'>
type AcksMessage = Extract<ConsumerMessage, { type: 'acks' }>
type SettleMessage = Exclude<Extract<ConsumerMessage, { id: number }>, AcksMessage>

interface HeldRecord {
  record: BrokerRecord
  taken: boolean
  /** The time at which the visibility timeout of the record ends, by this peer's clock. */
  until: number
}

class ConsumerSession {
  readonly #socket: WebSocket
  readonly #channel: Channel
  readonly #broker: ApiBroker
  readonly #client: Connected
  readonly #takesBatches: boolean
  readonly #suspects: Suspects
  readonly #batcher = new RecordBatcher((records) => this.#send(records))
  readonly #held = new Map<number, HeldRecord>()
  #group: Consumable | undefined
  #topic = ''
  #unlist: (() => void) | undefined
  #asked: ConsumeOptions = {}
  /**
   * True if the group delivers records in order. If so, a nack also requeues every record that the client has not yet
   * passed to its application.
   */
  #isInOrder = false
  #visibilityMs: number = limits.groupLeaseMs
  /** The iterator over the group's deliveries. Undefined while the consumer is suspended. */
  #records: Deliveries | undefined
  #sent = 0
  /**
   * The time since which we have been waiting for the client to pass a record to its application. It is reset when the
   * client sends `taken`, and when we send a record to a client that has no other records waiting.
   */
  #takenAt = 0
  /**
   * The time of the client's last message or pong. A pong proves that the client's process is not stuck on a record.
   */
  #aliveAt = Date.now()
  /**
   * A client sends `taken` when its application has received a record. This function requeues a record for which no
   * `taken` has arrived.
   *
   * The delivery does not count as an attempt if the client accepts batches or has sent `taken` before. For any other
   * client the delivery counts, because some clients never send `taken`.
   */
  #returnUntaken: (record: BrokerRecord) => void
  #settlingCount = 0
  readonly #settled = new Wakeup()
  #ending = false
  #renewal: NodeJS.Timeout | undefined

  constructor(socket: WebSocket, broker: ApiBroker, takesBatches: boolean, client: Connected) {
    this.#client = client
    this.#socket = socket
    this.#broker = broker
    this.#takesBatches = takesBatches
    this.#suspects = suspectsOf(broker)
    this.#returnUntaken = takesBatches ? (record) => this.#returnSuspect(record) : this.#returnTried
    socket.on('pong', () => {
      this.#aliveAt = Date.now()
    })
    this.#channel = new Channel(socket, {
      onText: (text) => this.#onText(text),
      onFrame: () => this.#fail(badRequest('a consumer sends no records')),
      onClose: () => this.#onClosed(),
    })
    if (takesBatches) this.#channel.send({ type: 'batches' })
  }

  get heldCount(): number {
    return this.#held.size
  }

  #onText(text: string): void {
    try {
      if (this.#group) this.#onMessage(parseJson(text, consumerMessage))
      else this.#begin(parseJson(text, consumeOpening))
    } catch (error) {
      this.#fail(error)
    }
  }

  #begin({ concurrency = 1, where, ...opening }: z.infer<typeof consumeOpening>): void {
    const { topic, group, options, log = false } = opening
    this.#group = log ? this.#broker.log(topic).group(group, options) : groupOf(this.#broker, opening)
    this.#topic = topic
    this.#asked = { concurrency, ...(where !== undefined && { where }) }
    this.#isInOrder = log
    this.#consume(this.#group)
    this.#setVisibility(options.visibilityMs ?? options.leaseMs ?? limits.groupLeaseMs)
    if (opening.queue) this.#list(concurrency)
  }

  #list(prefetch: number): void {
    const holding = () => ({ connection: this.#client, prefetch, unacknowledged: this.#held.size })
    const listed = { queue: this.#topic, sink: { holding } }
    this.#broker.consumers.add(listed)
    this.#unlist = () => this.#broker.consumers.delete(listed)
  }

  /**
   * Sets the visibility timeout, and starts the renewal timer. That timer extends the timeout of each record that the
   * client has not yet passed to its application.
   *
   * Each delivery calls this method again, because the group's actual timeout can change. It can also differ from the
   * timeout that the client requested.
   */
  #setVisibility(visibilityMs: number): void {
    if (this.#ending || (visibilityMs === this.#visibilityMs && this.#renewal !== undefined)) return
    this.#visibilityMs = visibilityMs
    // Records that are waiting at the client still have the old timeout, so renew them now.
    if (this.#renewal !== undefined) {
      this.#takenAt = Date.now()
      this.#renew()
    }
    clearInterval(this.#renewal)
    this.#renewal = setInterval(() => this.#renew(), Math.min(visibilityMs, limits.apiSilenceMs) / 3)
  }

  #consume(group: Consumable): void {
    const records: Deliveries = group.consume(this.#asked)[Symbol.asyncIterator]()
    this.#records = records
    this.#deliver(records).catch(this.#fail)
  }

  async #deliver(records: Deliveries): Promise<void> {
    for (let next = await records.next(); !next.done; next = await records.next()) {
      let record: BrokerRecord | undefined = next.value
      while (record !== undefined && this.#records === records) {
        const room = this.#add(record)
        if (room !== undefined) await room
        record = this.#records === records ? records.nextReady?.() : undefined
      }
      if (record !== undefined) returnUnused(record)
    }
    if (this.#records === records) this.#end()
  }

  /**
   * Adds a record to the next WebSocket message. Returns undefined if the caller may add more records immediately.
   * Otherwise returns a promise that resolves when the caller may continue.
   */
  #add(record: BrokerRecord): Promise<void> | undefined {
    const isAlone = !this.#takesBatches || record.value.length > largeBytes || this.#isSuspect(record)
    const room = this.#batcher.add(record, isAlone)
    return this.#settlingCount < limits.apiSettlingMax ? room : this.#fewerSettling(room)
  }

  /** Whether the record may have crashed an earlier client. See `suspects.ts`. */
  #isSuspect(record: BrokerRecord): boolean {
    return record.attempt > 1 || this.#suspects.has(record)
  }

  async #fewerSettling(room: Promise<void> | undefined): Promise<void> {
    await room
    while (this.#settlingCount >= limits.apiSettlingMax && !this.#ending) await this.#settled.next()
  }

  #send(records: BrokerRecord[]): Promise<void> {
    const [{ attempt, fencingToken, visibilityMs, isOrdered, keepsResults }] = records as [BrokerRecord]
    if (isOrdered) this.#isInOrder = true
    const now = Date.now()
    this.#setVisibility(visibilityMs ?? this.#visibilityMs)
    if (!this.#isAnyWaiting()) this.#takenAt = now
    const first = this.#sent
    for (const record of records)
      this.#held.set(this.#sent++, { record, taken: false, until: now + this.#visibilityMs })
    const isSuspect = this.#takesBatches && this.#isSuspect(records[0] as BrokerRecord)
    const more = {
      attempt,
      fencingToken,
      fencingTokens: fencingTokensOf(records),
      visibilityMs,
      ...(isSuspect && { isSuspect }),
      ...(keepsResults && { keepsResults }),
    }
    return this.#channel.sendFrame(packDelivery(records, first, this.#topic, more))
  }

  #onMessage(message: ConsumerMessage): void {
    this.#aliveAt = Date.now()
    switch (message.type) {
      case 'taken':
        this.#onTaken(message.numbers)
        return
      case 'ask':
        if (this.#records === undefined && this.#group !== undefined && !this.#ending) this.#consume(this.#group)
        return
      case 'end':
        // Before the client sends `end`, it reports every record that it has passed to the application. The application
        // has therefore not seen the remaining records, and their delivery does not count as an attempt.
        this.#end(returnUnused)
        return
      case 'acks':
        this.#ackAll(message).catch(this.#fail)
        return
      default:
        this.#settle(message).catch(this.#fail)
    }
  }

  #onTaken(numbers: readonly number[]): void {
    const now = Date.now()
    this.#takenAt = now
    if (!this.#takesBatches) this.#returnUntaken = returnUnused
    for (const number of numbers) {
      const held = this.#held.get(number)
      if (held === undefined) continue
      held.taken = true
      // The application has the record now, so restart the visibility timeout. Skip this if the timeout has barely
      // begun.
      if (held.until - now < 0.9 * this.#visibilityMs)
        this.#extend(held, this.#visibilityMs).catch(this.#broker.reporting('extend a delivery'))
    }
  }

  async #settle(message: SettleMessage): Promise<void> {
    const { id, number } = message
    const held = this.#held.get(number)
    this.#settlingCount++
    try {
      if (held !== undefined) await this.#apply(held, message)
      if (message.type !== 'extend' && message.type !== 'take') this.#held.delete(number)
      this.#channel.send({ type: held === undefined ? 'gone' : 'done', id })
    } catch (error) {
      // If the request had an invalid argument, keep the record in `#held`, so that the client can try again.
      if (!isError(error, 'InvalidOption')) this.#held.delete(number)
      this.#channel.send({ type: 'failed', id, failure: failureOf(error) })
    }
    this.#onAnswered(1)
  }

  /**
   * Acknowledges ranges of records. Replies with one `unacked` message for each record whose acknowledgement failed,
   * and then with a single `done` message that covers all other records.
   */
  async #ackAll({ id, ranges, mayWait }: AcksMessage): Promise<void> {
    const count = ranges.reduce((sum, [from, to]) => sum + 1 + to - from, 0)
    this.#settlingCount += count
    // Group the records by the promise that `ack()` returns. Acknowledgements that are written together share a
    // promise.
    const writes = new Map<Promise<void>, number[]>()
    for (const [from, to] of ranges)
      for (let number = from; number <= to; number++) {
        const held = this.#held.get(number)
        if (held === undefined) {
          this.#channel.send({ type: 'unacked', id, number })
          continue
        }
        held.taken = true
        const write = ack(held.record, mayWait)
        const others = writes.get(write)
        if (others === undefined) writes.set(write, [number])
        else others.push(number)
      }
    const finish = async (write: Promise<void>, written: number[]) => {
      try {
        await write
      } catch (error) {
        for (const number of written) this.#channel.send({ type: 'unacked', id, number, failure: failureOf(error) })
      }
      for (const number of written) this.#held.delete(number)
    }
    await Promise.all(Array.from(writes, ([write, written]) => finish(write, written)))
    this.#channel.send({ type: 'done', id })
    this.#onAnswered(count)
  }

  #onAnswered(count: number): void {
    this.#settlingCount -= count
    this.#settled.wake()
    if (this.#ending) this.#closeWhenSettled()
  }

  async #apply(held: HeldRecord, message: SettleMessage): Promise<void> {
    held.taken = true
    if (message.type === 'take') this.#onTaken([message.number])
    else if (message.type === 'ack') await ack(held.record, message.mayWait, { result: message.result })
    else if (message.type === 'reject') await held.record.reject({ reason: message.reason })
    else if (message.type === 'extend') await this.#extend(held, message.ms, message.progress)
    else {
      const { delayMs, backoffMs, pauseMs, reason } = message
      if (this.#isInOrder || pauseMs) this.#returnWaiting(returnUnused)
      await held.record.nack({ delayMs, backoffMs, pauseMs, reason })
    }
  }

  async #extend(held: HeldRecord, ms: number, progress?: unknown): Promise<void> {
    await held.record.extend(ms, { progress })
    held.until = Date.now() + ms
  }

  /**
   * Whether the client has a record that it has not yet passed to the application. This check runs for every delivery,
   * so it avoids allocating an array.
   */
  #isAnyWaiting(): boolean {
    for (const { taken } of this.#held.values()) if (!taken) return true
    return false
  }

  #waiting(): [number, HeldRecord][] {
    return [...this.#held].filter(([, { taken }]) => !taken)
  }

  #renew(): void {
    const now = Date.now()
    for (const [number, { taken, until }] of this.#held) if (taken && until <= now) this.#held.delete(number)
    if (this.#ending) this.#closeWhenSettled()
    this.#socket.ping()
    const waiting = this.#waiting()
    const isStuck = waiting.length > 0 && now - this.#takenAt >= 2 * this.#visibilityMs
    // Other clients may not read their socket while they work.
    const isSilent = this.#takesBatches && this.#records !== undefined && now - this.#aliveAt >= limits.apiSilenceMs
    if (isStuck || isSilent) this.#suspend()
    else
      for (const [number, held] of waiting)
        this.#extend(held, this.#visibilityMs).catch((error) => {
          this.#broker.reporting('extend a delivery')(error)
          this.#returnRecords([number])
        })
  }

  /**
   * Stops delivering to the client, and requeues the records that the client has not passed to its application. Called
   * when the client is silent, or when its application has taken no record for two visibility timeouts.
   */
  #suspend(): void {
    this.#leave()
    const isWorking = Date.now() - this.#aliveAt < Math.min(this.#visibilityMs, limits.apiSilenceMs)
    this.#returnWaiting(isWorking ? returnUnused : this.#returnUntaken)
    this.#channel.send({ type: 'left' })
  }

  #returnWaiting(back: (record: BrokerRecord) => void): void {
    for (const record of this.#batcher.takeBack()) returnUnused(record)
    this.#returnRecords(
      this.#waiting().map(([number]) => number),
      back,
    )
  }

  /**
   * Requeues a record without counting the delivery, and remembers that the record may have crashed the client. The
   * client may have read the record and then crashed before it could send `taken`.
   */
  #returnSuspect(record: BrokerRecord): void {
    this.#suspects.add(record)
    returnUnused(record)
  }

  #returnRecords(numbers: readonly number[], back = this.#returnUntaken): void {
    for (const number of numbers) {
      const held = this.#held.get(number)
      if (held !== undefined) back(held.record)
      this.#held.delete(number)
    }
    this.#channel.send({ type: 'back', numbers })
  }

  #end(back = this.#returnUntaken): void {
    if (this.#ending) return
    this.#ending = true
    this.#settled.wake()
    this.#leave()
    this.#returnWaiting(back)
    this.#channel.send({ type: 'end' })
    this.#closeWhenSettled()
  }

  #closeWhenSettled(): void {
    if (this.#held.size === 0 && this.#settlingCount === 0) this.#channel.close()
  }

  readonly #fail = (error: unknown): void => {
    this.#channel.fail(error)
    this.#onClosed()
  }

  #onClosed(): void {
    this.#ending = true
    this.#settled.wake()
    clearInterval(this.#renewal)
    this.#unlist?.()
    this.#leave()
    for (const record of this.#batcher.takeBack()) returnUnused(record)
    for (const { record, taken } of this.#held.values()) (taken ? this.#returnTried : this.#returnUntaken)(record)
    this.#held.clear()
  }

  #leave(): void {
    this.#records?.return?.().catch(this.#broker.reporting('end a consumer'))
    this.#records = undefined
  }

  /** Requeues a record, and counts the delivery as an attempt. */
  readonly #returnTried = (record: BrokerRecord): void => {
    record.nack().catch(this.#broker.reporting('return a record'))
  }
}

function ack(record: BrokerRecord, mayWait: boolean | undefined, options?: { result: unknown }): Promise<void> {
  return mayWait && record.complete !== undefined ? record.complete(options) : record.ack(options)
}
