/** Tracks the messages that a client has received but not yet acknowledged or rejected. Delivery tags identify them. */

import { brokerErrors } from '../../broker/errors.ts'
import type { Clock } from '../contract.ts'
import { Pending } from './pending.ts'

export interface Tagged {
  /** The delivery tag, which increases with each delivery. */
  readonly tag: number
  /** The time at which the message's current visibility timeout began, in ms. */
  since: number
}

export interface Renewal<T> {
  /** Returns the visibility timeout, or undefined if the message has none and needs no renewal. */
  visibilityMsOf(item: T): number | undefined
  extend(item: T, ms: number): Promise<void> | void
}

/** A visibility timeout is renewed when this fraction of it has passed. */
const renewedAfter = 1 / 3

export class Unsettled<T extends Tagged> {
  /** The unsettled messages, in tag order. */
  #items = new Map<number, T>()
  /**
   * The messages that the client has acknowledged or rejected inside an uncommitted transaction. Their delivery tags
   * are no longer valid, but we still renew their visibility timeouts.
   */
  readonly #aside = new Set<T>()
  #lastTag = 0
  /** The settlements in progress. A failure only means that the message is redelivered. */
  readonly settling: Pending

  constructor(clock: Clock) {
    this.settling = new Pending(clock.tasks.reporting('settle a message', brokerErrors))
  }

  get size(): number {
    return this.#items.size + this.#aside.size
  }

  values(): Iterable<T> {
    return this.#items.values()
  }

  nextTag(): number {
    return ++this.#lastTag
  }

  add(item: T): void {
    this.#items.set(item.tag, item)
  }

  /**
   * Removes and returns the message with this tag. With `multiple`, also removes all earlier messages, and tag 0 means
   * all messages. Returns undefined if the tag is unknown.
   */
  take(tag: number, multiple: boolean): T[] | undefined {
    const one = this.#items.get(tag)
    if (one === undefined && !(multiple && tag === 0)) return undefined
    if (!multiple && one !== undefined) {
      this.#items.delete(tag)
      return [one]
    }
    const taken: T[] = []
    for (const [each, item] of this.#items) {
      if (tag !== 0 && each > tag) break
      taken.push(item)
      this.#items.delete(each)
    }
    return taken
  }

  /**
   * Call this for messages that the client has settled inside an uncommitted transaction. We keep renewing their
   * visibility timeouts until the messages are passed to `forget` or `restore`.
   */
  setAside(items: readonly T[]): void {
    for (const item of items) this.#aside.add(item)
  }

  forget(items: readonly T[]): void {
    for (const item of items) this.#aside.delete(item)
  }

  /** Makes the delivery tags of these messages valid again, after the messages were passed to `setAside`. */
  restore(items: readonly T[]): void {
    if (items.length === 0) return
    this.forget(items)
    const all = [...this.#items.values(), ...items].sort((a, b) => a.tag - b.tag)
    this.#items = new Map(all.map((item) => [item.tag, item]))
  }

  /** Extends visibility timeouts, so that a message stays with its client for as long as the connection lasts. */
  renew(now: number, { visibilityMsOf, extend }: Renewal<T>): void {
    for (const items of [this.#items.values(), this.#aside]) {
      for (const item of items) {
        const ms = visibilityMsOf(item)
        if (ms === undefined || now - item.since < ms * renewedAfter) continue
        item.since = now
        this.settling.add(extend(item, ms))
      }
    }
  }
}
