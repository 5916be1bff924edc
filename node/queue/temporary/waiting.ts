/** The ready messages of a temporary queue, ordered by priority and then by arrival. */

export interface WaitingMessage {
  /** The sequence number of the message in its queue, in arrival order. */
  readonly number: number
  readonly priority: number
  readonly value: Uint8Array
}

/** The array of messages is compacted only after this many entries at its front have been emptied. */
const compactAt = 1_024

/** The messages of one priority level. */
class PriorityLevel<M extends WaitingMessage> {
  /** The messages that have never been delivered. The array entries before the index `#first` are empty. */
  #fresh: (M | undefined)[] = []
  #first = 0
  /** The requeued messages, which are all older than those in `#fresh`. After sorting, the oldest message is last. */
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

  /** `message` must be either the next message or the most recently added message. */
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
  readonly #levels: (PriorityLevel<M> | undefined)[] = []
  /** All priority levels above this one are empty. */
  #highest = 0
  length = 0
  /** The total size of the values. */
  bytes = 0

  get next(): M | undefined {
    for (; ; this.#highest--) {
      const next = this.#levels[this.#highest]?.next
      if (next !== undefined || this.#highest === 0) return next
    }
  }

  add(message: M): void {
    this.#levelFor(message).add(message)
  }

  /** Requeues a message at its original position. */
  putBack(message: M): void {
    this.#levelFor(message).putBack(message)
  }

  /** `message` must be either the next message or the most recently added message. */
  remove(message: M): void {
    this.length--
    this.bytes -= message.value.length
    this.#levels[message.priority]?.remove(message)
  }

  #levelFor({ priority, value }: M): PriorityLevel<M> {
    this.length++
    this.bytes += value.length
    this.#highest = Math.max(this.#highest, priority)
    this.#levels[priority] ??= new PriorityLevel()
    return this.#levels[priority]
  }
}
