/** The messages that a client has received and not settled, by their delivery tags. */

export interface Tagged {
  /** Rises with each delivery. */
  readonly tag: number
  /** When the visibility timeout of the message began, ms. */
  since: number
}

export interface Renewal<T> {
  /** Undefined for a message that stays with its client anyway. */
  visibilityMsOf(item: T): number | undefined
  extend(item: T, ms: number): Promise<void> | void
}

/** The part of the visibility timeout after which it begins anew. */
const renewedAfter = 1 / 3

export class Unsettled<T extends Tagged> {
  /** In the order of their tags. */
  #items = new Map<number, T>()
  /** Messages that an open transaction has settled. Their tags are no longer valid, and they are still renewed. */
  readonly #aside = new Set<T>()
  #lastTag = 0
  #settling = 0
  /** Neighbours mostly share a promise. */
  #lastSettled: Promise<void> | undefined
  readonly #waiting: (() => void)[] = []

  get size(): number {
    return this.#items.size + this.#aside.size
  }

  nextTag(): number {
    return ++this.#lastTag
  }

  add(item: T): void {
    this.#items.set(item.tag, item)
  }

  /** Takes out one message, or all up to it; with 0 all. Undefined for an unknown tag. */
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

  /** Keeps taken messages until `forget` or `restore`. */
  setAside(items: readonly T[]): void {
    for (const item of items) this.#aside.add(item)
  }

  forget(items: readonly T[]): void {
    for (const item of items) this.#aside.delete(item)
  }

  /** Makes the tags of messages that were set aside valid again. */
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
        this.track(extend(item, ms))
      }
    }
  }

  /** Lets `settled` wait for a settlement. A failure is ignored: another receiver has the message by then. */
  track(settled: Promise<void> | void): void {
    if (!(settled instanceof Promise) || settled === this.#lastSettled) return
    this.#lastSettled = settled
    this.#settling++
    settled.then(this.#onSettled, this.#onSettled)
  }

  /** Resolves when all tracked settlements are done; undefined if they are. */
  settled(): Promise<void> | undefined {
    return this.#settling === 0 ? undefined : new Promise((resolve) => this.#waiting.push(resolve))
  }

  readonly #onSettled = () => {
    if (--this.#settling === 0) for (const resolve of this.#waiting.splice(0)) resolve()
  }
}
