/** The messages that wait in a temporary queue: by priority, and then in the order of arrival. */

export interface WaitingMessage {
  /** Its number in the queue, in the order of arrival. */
  readonly number: number
  readonly priority: number
  readonly value: Uint8Array
}

/** Places of delivered messages that may stay at the front of a line. */
const compactAt = 1_024

/** The messages of one priority. */
class Line<M extends WaitingMessage> {
  /** New messages from `#first` on. */
  #fresh: (M | undefined)[] = []
  #first = 0
  /** Messages that came back. All of them are older than `#fresh`; the oldest is the last once sorted. */
  readonly #returned: M[] = []
  #isSorted = true

  get next(): M | undefined {
    if (!this.#isSorted) this.#returned.sort((a, b) => b.number - a.number)
    this.#isSorted = true
    return this.#returned.at(-1) ?? this.#fresh[this.#first]
  }

  add(message: M): void {
    this.#fresh.push(message)
  }

  putBack(message: M): void {
    this.#returned.push(message)
    this.#isSorted = false
  }

  /** `message`: the next one, or the last one that was added. */
  remove(message: M): void {
    if (this.#returned.at(-1) === message) this.#returned.pop()
    else if (this.#fresh[this.#first] === message) this.#fresh[this.#first++] = undefined
    else this.#fresh.pop()
    if (this.#first === this.#fresh.length) {
      this.#fresh = []
      this.#first = 0
    } else if (this.#first >= compactAt && this.#first * 2 > this.#fresh.length) {
      this.#fresh = this.#fresh.slice(this.#first)
      this.#first = 0
    }
  }
}

export class WaitingMessages<M extends WaitingMessage> {
  readonly #lines: (Line<M> | undefined)[] = []
  /** No line above this one has a message. */
  #highest = 0
  length = 0
  /** Of the values. */
  bytes = 0

  get next(): M | undefined {
    for (; ; this.#highest--) {
      const next = this.#lines[this.#highest]?.next
      if (next !== undefined || this.#highest === 0) return next
    }
  }

  add(message: M): void {
    this.#lineFor(message).add(message)
  }

  /** The message takes its old place. */
  putBack(message: M): void {
    this.#lineFor(message).putBack(message)
  }

  /** `message`: the next one, or the last one that was added. */
  remove(message: M): void {
    this.length--
    this.bytes -= message.value.length
    this.#lines[message.priority]?.remove(message)
  }

  #lineFor({ priority, value }: M): Line<M> {
    this.length++
    this.bytes += value.length
    this.#highest = Math.max(this.#highest, priority)
    this.#lines[priority] ??= new Line()
    return this.#lines[priority]
  }
}
