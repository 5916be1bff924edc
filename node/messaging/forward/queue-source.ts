/** Takes the messages of a queue. Two forwarders would mix up the order, so the source holds a lease. */
import { hurry, waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { awaitedElsewhere, settleErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { isLogFeed } from '../../base/wire/topic.ts'
import type { QueueLogs } from '../lending/catalog.ts'
import type { DeliveredRecord } from '../lending/client/delivered-record.ts'
import type { PublicQueue } from '../queue/queue.ts'
import { FlowBlocked, FlowInterrupted, pause, type Source } from './forwarder.ts'
import type { Origins } from './origins.ts'
import type { Parcel } from './parcel.ts'
import type { Leases } from './task-leases.ts'

export interface QueueSourceParts {
  readonly clock: Clock
  readonly leases: Leases
  readonly origins: Origins
  readonly catalog: QueueLogs
  open(name: TopicName): Promise<PublicQueue<Uint8Array>>
  /** A queue's settings can arrive after its log, and a stream would never hand out a message. */
  isStream(): boolean
}

type Delivered = DeliveredRecord<Uint8Array>
type Taken = Parcel & { readonly record: Delivered }
const lookMs = 250

/** `flow` names the lease. */
export async function openQueueSource(
  parts: QueueSourceParts,
  { name, flow }: { name: TopicName; flow: string },
  run: AbortController,
): Promise<Source> {
  const release = await parts.leases.take(`forward/${flow}`, run)
  if (release === undefined) throw new FlowBlocked(`another connection still forwards queue ${name}`)
  try {
    const queue = await parts.open(name)
    await awaitReturns(parts.clock, queue, run.signal)
    return new QueueSource(parts, queue, run, release)
  } catch (error) {
    await release()
    throw error
  }
}

/**
 * Waits until the messages that an earlier forwarder had in flight are back in the queue. The wait ends if the backlog
 * shrinks, because the messages then belong to another consumer.
 */
async function awaitReturns(clock: Clock, queue: PublicQueue<Uint8Array>, signal: AbortSignal): Promise<void> {
  const until = clock.now() + limits.forwardTakeoverMs
  for (let before = 0; !signal.aborted && clock.now() < until; await pause(clock, lookMs, signal)) {
    const { records, inFlight } = await queue.backend.counts()
    if (inFlight === 0 || records < before) return
    before = records
  }
}

class QueueSource implements Source<Taken> {
  readonly #parts: QueueSourceParts
  readonly #queue: PublicQueue<Uint8Array>
  readonly #run: AbortController
  readonly #release: () => Promise<void>
  /** The unsettled messages, each with the time at which its visibility timeout began. */
  readonly #held = new Map<Delivered, number>()
  #extending: Timer | undefined
  #receiving: Promise<unknown> | undefined

  constructor(
    parts: QueueSourceParts,
    queue: PublicQueue<Uint8Array>,
    run: AbortController,
    release: () => Promise<void>,
  ) {
    this.#parts = parts
    this.#queue = queue
    this.#run = run
    this.#release = release
  }

  async take(max: number): Promise<Taken[]> {
    if (this.#parts.isStream()) throw new FlowInterrupted('the queue has become a stream')
    const receiving = this.#receive(max)
    this.#receiving = receiving.catch(awaitedElsewhere)
    const records = await receiving
    const log = this.#parts.catalog.find(this.#queue.name)
    // An imported message keeps its feed.
    const last = records.reduce((most, { feed, index }) => (feed === log?.feed ? Math.max(most, index) : most), -1)
    const originOf = log === undefined || last < 0 ? undefined : await this.#parts.origins.upTo(log.topic, last)
    return records.map((record) => {
      const { feed, index: position, value, key, headers } = record
      if (originOf === undefined && isLogFeed(feed)) throw new FlowBlocked(`queue ${record.topic} was deleted`)
      const origin = originOf && feed === log?.feed ? originOf(position) : feed
      return { origin, position, value, key, headers, record }
    })
  }

  ack(parcels: readonly Taken[]): Promise<unknown> {
    // These share one promise for each write. A message whose delivery has ended is forwarded again, and skipped.
    const writes = new Set(parcels.map((parcel) => this.#settled(parcel).ackPatiently()))
    for (const write of writes) hurry(write)
    return Promise.all(writes)
  }

  reject(parcel: Taken, reason: string): Promise<unknown> {
    return this.#settled(parcel).reject({ reason })
  }

  async close(): Promise<void> {
    await waitAtMost(this.#parts.clock, limits.forwardPatienceMs, this.#receiving ?? Promise.resolve())
    this.#extending?.cancel()
    for (const record of this.#held.keys()) record.returnUnused()
    this.#held.clear()
    await this.#release()
  }

  async #receive(max: number): Promise<Delivered[]> {
    const { clock } = this.#parts
    const { signal } = this.#run
    const records = await this.#queue.receive({ max, runs: true, waitMs: limits.queuePollMs, signal })
    const now = clock.now()
    for (const record of records) this.#held.set(record, now)
    if (records.length > 0) this.#extendLater()
    return records
  }

  #settled({ record }: Taken): Delivered {
    this.#held.delete(record)
    return record
  }

  /** A slow link must neither use up the attempts of a message nor let later messages pass it. */
  #extendLater(): void {
    const { clock } = this.#parts
    const { visibilityMs } = this.#queue.backend.settings
    if (this.#run.signal.aborted) return
    this.#extending ??= clock.after(visibilityMs / 4, () => {
      const now = clock.now()
      this.#extending = undefined
      for (const [record, since] of this.#held) {
        if (now - since < visibilityMs / 4) continue
        this.#held.set(record, now)
        record.extend(visibilityMs).catch((error) => {
          clock.tasks.report('extend a forwarded message', error, settleErrors)
          if (this.#held.has(record)) this.#run.abort(error)
        })
      }
      if (this.#held.size > 0) this.#extendLater()
    })
  }
}
