/** A subscriber as a gateway uses it. It delivers the retained values of a new filter before any further message. */

import { operatingErrors } from '../../base/tasks.ts'
import type { SubjectFilter } from './address.ts'
import type { SubjectMessage } from './message.ts'
import type { Readers } from './readers.ts'
import type { RetainedValues } from './retained.ts'
import { type SubjectSink, Subscriber } from './subscriber.ts'

export interface SubscriptionParts {
  readers: Readers
  sink: SubjectSink
  mayRead(name: string): boolean
  offset: number
}

interface RetainedRun {
  readonly filter: SubjectFilter
  readonly values: RetainedValues
  readonly names: Iterator<string>
  /** The value that was read last, if the sink had no room for it. */
  next?: SubjectMessage | undefined
}

export class SubjectSubscription {
  readonly subscriber: Subscriber
  readonly #parts: SubscriptionParts
  /** The filters whose retained values have yet to be delivered. */
  #runs: Map<string, RetainedRun> | undefined
  #isSendingRetained = false

  constructor(parts: SubscriptionParts) {
    const { readers, sink, mayRead, offset } = parts
    this.#parts = parts
    const hasRoom = () => this.#runs === undefined && sink.hasRoom()
    this.subscriber = new Subscriber(
      offset,
      { hasRoom, onMessage: (...delivery) => sink.onMessage(...delivery), onMissed: () => sink.onMissed?.() },
      mayRead,
      readers.retries,
    )
    readers.open(this.subscriber)
  }

  /** Adds or replaces the filter with this key. With `values`, the matching retained values are delivered too. */
  set(key: string, filter: SubjectFilter, values?: RetainedValues): void {
    this.#parts.readers.setFilter(this.subscriber, key, filter)
    if (values === undefined || values.names(filter.filter).next().done) return
    this.#runs ??= new Map()
    this.#runs.set(key, { filter, values, names: values.names(filter.filter) })
  }

  delete(key: string): boolean {
    this.#runs?.delete(key)
    return this.#parts.readers.deleteFilter(this.subscriber, key)
  }

  /** Whether retained values of the filter with this key are still waiting to be delivered. */
  owesRetained(key: string): boolean {
    return this.#runs?.has(key) ?? false
  }

  /** Starts or continues the deliveries. Call it after `set`, and whenever the sink has room again. */
  resume(): void {
    if (this.#runs === undefined) this.#parts.readers.resume(this.subscriber)
    else if (!this.#isSendingRetained)
      this.#sendRetained(this.#runs).catch(this.#parts.readers.clock.tasks.reporting('deliver retained values'))
  }

  close(): void {
    this.#parts.readers.close(this.subscriber)
  }

  async #sendRetained(runs: Map<string, RetainedRun>): Promise<void> {
    const { sink, mayRead } = this.#parts
    this.#isSendingRetained = true
    for (let [first] = runs; first !== undefined && !this.subscriber.isClosed; [first] = runs) {
      const [key, run] = first
      if (run.next !== undefined) {
        if (!sink.hasRoom()) break
        sink.onMessage(run.next, [run.filter])
        run.next = undefined
      }
      const { done, value: name } = run.names.next()
      if (done) runs.delete(key)
      else if (mayRead(name)) {
        // A value that cannot be read from the disk is skipped, and the store reports the damage.
        const message = await run.values
          .get(name)
          .catch(this.#parts.readers.clock.tasks.reporting('read a retained value', operatingErrors))
        if (message !== undefined && (run.filter.selector?.matches(message) ?? true)) run.next = message
      }
    }
    this.#isSendingRetained = false
    if (runs.size > 0) return
    this.#runs = undefined
    this.resume()
  }
}
