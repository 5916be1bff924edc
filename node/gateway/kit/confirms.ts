/**
 * Sends publisher confirms, and combines several into one where possible. Messages that go to different queues may be
 * stored, and therefore confirmed, in a different order than they were published.
 */

export interface ConfirmsOptions {
  ack(tag: number, multiple: boolean): void
  nack(tag: number): void
}

/** A range of consecutive tags, including `from` and excluding `to`. */
interface Run {
  from: number
  to: number
}

export class Confirms {
  readonly isConfirmed = true
  readonly #options: ConfirmsOptions
  #next = 1
  /** The tags of the unconfirmed messages, as ranges, oldest first. */
  readonly #unconfirmed: Run[] = []
  /** For each message that was routed to several queues, the number of queues that have yet to store it. */
  readonly #queues = new Map<number, number>()
  #stored: Run[] = []

  constructor(options: ConfirmsOptions) {
    this.#options = options
  }

  get unconfirmed(): number {
    return this.#unconfirmed.reduce((sum, { from, to }) => sum + to - from, 0)
  }

  onRouted(queues: number, count = 1): number {
    const tag = this.#next
    this.#next += count
    const last = this.#unconfirmed.at(-1)
    if (last?.to === tag) last.to = this.#next
    else this.#unconfirmed.push({ from: tag, to: this.#next })
    if (queues > 1) this.#queues.set(tag, queues)
    if (queues === 0) this.#onStored(tag, count)
    return tag
  }

  onStored(tag: number, count = 1): void {
    const left = this.#queues.get(tag)
    if (left === undefined) this.#onStored(tag, count)
    else if (left > 1) this.#queues.set(tag, left - 1)
    else {
      this.#queues.delete(tag)
      this.#onStored(tag, 1)
    }
  }

  onFailed(tag: number): void {
    // Send the pending confirms first, so that no cumulative confirm covers the failed message.
    this.#sendConfirms()
    this.#queues.delete(tag)
    if (this.#removeUnconfirmed(tag, 1)) this.#options.nack(tag)
  }

  #onStored(tag: number, count: number): void {
    if (!this.#removeUnconfirmed(tag, count)) return
    const last = this.#stored.at(-1)
    if (last?.to === tag) last.to += count
    else this.#stored.push({ from: tag, to: tag + count })
    if (this.#stored.length === 1 && last === undefined) process.nextTick(() => this.#sendConfirms())
  }

  /**
   * Removes `count` tags, starting at `from`, from the unconfirmed ranges. Returns false if the tags were already
   * removed. For example, a message is routed to two queues. The first queue fails, so we nack the message and remove
   * its tag. When the second queue stores the message, the tag is already gone.
   */
  #removeUnconfirmed(from: number, count: number): boolean {
    const to = from + count
    const at = this.#unconfirmed.findIndex((run) => run.to > from)
    const run = this.#unconfirmed[at]
    if (run === undefined || run.from > from) return false
    const rest = { from: to, to: run.to }
    run.to = from
    const left = [run, rest].filter((part) => part.from < part.to)
    this.#unconfirmed.splice(at, 1, ...left)
    return true
  }

  #sendConfirms(): void {
    const stored = this.#stored
    if (stored.length === 0) return
    this.#stored = []
    const oldestUnconfirmed = this.#unconfirmed[0]?.from ?? Number.POSITIVE_INFINITY
    let [upTo, count] = [0, 0]
    for (const { from, to } of stored) {
      if (from > oldestUnconfirmed) for (let tag = from; tag < to; tag++) this.#options.ack(tag, false)
      else {
        upTo = Math.max(upTo, to - 1)
        count += to - from
      }
    }
    if (upTo > 0) this.#options.ack(upTo, count > 1)
  }
}
