/**
 * Sends the acknowledgements of a named subscription. If the connection is lost before the peer confirms one, it is
 * sent again when the peer redelivers that record. See docs/internals/gateways.md, "Local API and client".
 */

import { awaitedElsewhere } from '../base/tasks.ts'
import type { FeedId } from '../base/types.ts'
import { connectionLost } from './socket.ts'
import type { Stream } from './stream.ts'

/**
 * Identifies a delivered record. The peer numbers records per connection, so `number` is valid only on `connection`.
 */
export interface DeliveredRef {
  feed: FeedId
  index: number
  number: number
  connection: number
}

interface AckBatch {
  records: DeliveredRef[]
  done: PromiseWithResolvers<void>
  /** The number of this batch's records that came over an earlier connection and have not been redelivered yet. */
  open: number
  again: Promise<void>[]
  isSettled?: boolean
}

/** If the peer redelivers nothing for this long after a reconnect, we assume that no more will follow (guess). */
const quietMs = 1_000

export class RemoteAcks {
  readonly #stream: () => Stream
  #batch: AckBatch | undefined
  #ids = 0
  readonly #sent = new Map<number, AckBatch>()
  /** The acknowledgements to send again if their records are redelivered, by record id. */
  readonly #open = new Map<string, AckBatch>()
  /** The new numbers of redelivered records that the application has not acknowledged yet, by record id. */
  readonly #numbers = new Map<string, number>()
  #quietTimer: NodeJS.Timeout | undefined
  #isSubscribed = false
  #isEnded = false

  constructor(stream: () => Stream) {
    this.#stream = stream
  }

  ack(record: DeliveredRef): Promise<void> {
    if (this.#isEnded) return Promise.reject(connectionLost())
    const stream = this.#stream()
    const key = recordKey(record)
    const number = record.connection === stream.connection ? record.number : this.#numbers.get(key)
    this.#numbers.delete(key)
    if (number !== undefined && stream.isOpen) return this.#add({ ...record, number })
    const batch = batchOf([record])
    this.#open.set(key, batch)
    this.#waitForQuiet()
    return batch.done.promise
  }

  #add(record: DeliveredRef): Promise<void> {
    if (this.#batch === undefined) {
      this.#batch = batchOf([])
      setImmediate(() => this.flush())
    }
    this.#batch.records.push(record)
    return this.#batch.done.promise
  }

  flush(): void {
    const batch = this.#batch
    this.#batch = undefined
    if (batch === undefined) return
    const id = this.#ids++
    this.#sent.set(id, batch)
    this.#stream().send({ type: 'ack', id, ranges: rangesOf(batch.records.map(({ number }) => number)) })
  }

  onAnswer(id: number, error?: unknown): void {
    const done = this.#sent.get(id)?.done
    this.#sent.delete(id)
    if (error === undefined) done?.resolve()
    else done?.reject(error)
  }

  onLost(): void {
    this.#isSubscribed = false
    clearTimeout(this.#quietTimer)
    this.#numbers.clear()
    for (const [key, { isSettled }] of this.#open) if (isSettled) this.#open.delete(key)
    if (this.#batch !== undefined) this.#sent.set(this.#ids++, this.#batch)
    this.#batch = undefined
    for (const batch of this.#sent.values()) this.#reopen(batch)
    this.#sent.clear()
  }

  #reopen(batch: AckBatch): void {
    for (const record of batch.records) this.#open.set(recordKey(record), batch)
    batch.open = batch.records.length
  }

  onReady(): void {
    this.#isSubscribed = true
    this.#waitForQuiet()
  }

  onRedelivered(record: DeliveredRef): void {
    const key = recordKey(record)
    const batch = this.#open.get(key)
    this.#waitForQuiet()
    if (batch === undefined) {
      this.#numbers.set(key, record.number)
      return
    }
    this.#open.delete(key)
    const sent = this.#add(record)
    sent.catch(awaitedElsewhere)
    batch.again.push(sent)
    if (--batch.open === 0) settle(batch)
  }

  end(error: unknown = connectionLost()): void {
    this.#isEnded = true
    clearTimeout(this.#quietTimer)
    if (this.#batch !== undefined) this.#batch.done.reject(error)
    for (const { done } of [...this.#sent.values(), ...this.#open.values()]) done.reject(error)
  }

  #waitForQuiet(): void {
    clearTimeout(this.#quietTimer)
    if (this.#isSubscribed && this.#open.size > 0) this.#quietTimer = setTimeout(() => this.#onQuiet(), quietMs)
  }

  /**
   * The peer has not redelivered these records, so it must have received their first acknowledgements. The records stay
   * in `#open` in case they are redelivered late.
   */
  #onQuiet(): void {
    for (const batch of new Set(this.#open.values())) settle(batch)
  }
}

function batchOf(records: DeliveredRef[]): AckBatch {
  return { records, done: Promise.withResolvers(), open: records.length, again: [] }
}

function settle(batch: AckBatch): void {
  batch.isSettled = true
  Promise.all(batch.again).then(() => batch.done.resolve(), batch.done.reject)
}

function recordKey({ feed, index }: DeliveredRef): string {
  return `${feed}/${index}`
}

export function rangesOf(numbers: number[]): [number, number][] {
  const ranges: [number, number][] = []
  for (const number of numbers.sort((a, b) => a - b)) {
    const last = ranges.at(-1)
    if (last && number <= last[1] + 1) last[1] = number
    else ranges.push([number, number])
  }
  return ranges
}
