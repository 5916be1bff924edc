/**
 * Confirms published messages, as many as possible with one answer. Messages go to different queues, so their
 * confirmations can come in another order.
 */

export interface ConfirmsOptions {
  ack(tag: number, multiple: boolean): void
  nack(tag: number): void
}

/** Messages from one tag up to another, without it. */
interface Run {
  from: number
  to: number
}

export class Confirms {
  readonly isConfirmed = true
  readonly #options: ConfirmsOptions
  #next = 1
  /** Unconfirmed messages, the oldest first. Neighbours share a run. */
  readonly #open: Run[] = []
  /** The queues that have yet to store a message, where there are several. */
  readonly #queues = new Map<number, number>()
  #stored: Run[] = []

  constructor(options: ConfirmsOptions) {
    this.#options = options
  }

  onRouted(queues: number, count = 1): number {
    const tag = this.#next
    this.#next += count
    const last = this.#open.at(-1)
    if (last?.to === tag) last.to = this.#next
    else this.#open.push({ from: tag, to: this.#next })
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
    // The answer for others must not include it.
    this.#answer()
    this.#queues.delete(tag)
    if (this.#close(tag, 1)) this.#options.nack(tag)
  }

  #onStored(tag: number, count: number): void {
    if (!this.#close(tag, count)) return
    const last = this.#stored.at(-1)
    if (last?.to === tag) last.to += count
    else this.#stored.push({ from: tag, to: tag + count })
    if (this.#stored.length === 1 && last === undefined) process.nextTick(() => this.#answer())
  }

  /** False if they are not open: one queue may fail to store a message that another has. */
  #close(from: number, count: number): boolean {
    const to = from + count
    const at = this.#open.findIndex((run) => run.to > from)
    const run = this.#open[at]
    if (run === undefined || run.from > from) return false
    const rest = { from: to, to: run.to }
    run.to = from
    const left = [run, rest].filter((part) => part.from < part.to)
    this.#open.splice(at, 1, ...left)
    return true
  }

  #answer(): void {
    const stored = this.#stored
    if (stored.length === 0) return
    this.#stored = []
    const oldestOpen = this.#open[0]?.from ?? Number.POSITIVE_INFINITY
    let [upTo, count] = [0, 0]
    for (const { from, to } of stored) {
      if (from > oldestOpen) for (let tag = from; tag < to; tag++) this.#options.ack(tag, false)
      else {
        upTo = Math.max(upTo, to - 1)
        count += to - from
      }
    }
    if (upTo > 0) this.#options.ack(upTo, count > 1)
  }
}
