/** The ready messages of a temporary queue, ordered by priority and then by arrival. */
import { bisect } from '../../../base/wire/bisect.ts'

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
  /** The requeued messages, kept apart so that requeuing is cheap. After sorting, the oldest message is last. */
  readonly #returned: M[] = []
  #isSorted = true

  get next(): M | undefined {
    if (!this.#isSorted) this.#returned.sort((a, b) => b.number - a.number)
    this.#isSorted = true
    const [returned, fresh] = [this.#returned.at(-1), this.#fresh[this.#first]]
    // A requeued message is the younger one only if a consumer with a selector took it out of turn.
    return returned === undefined || (fresh !== undefined && fresh.number < returned.number) ? fresh : returned
  }

  add(message: M): void {
    this.#fresh.push(message)
  }

  putBack(message: M): void {
    this.#returned.push(message)
    this.#isSorted = false
  }

  all(): M[] {
    return [...this.#returned, ...(this.#fresh.slice(this.#first) as M[])]
  }

  /** Returns false if the message is not here. */
  remove(message: M): boolean {
    if (this.#returned.at(-1) === message) this.#returned.pop()
    else if (this.#fresh[this.#first] === message) this.#fresh[this.#first++] = undefined
    else if (!this.#removeInside(message)) return false
    if (this.#first === this.#fresh.length) {
      this.#fresh = []
      this.#first = 0
    } else if (this.#first >= compactAt && this.#first * 2 > this.#fresh.length) {
      this.#fresh = this.#fresh.slice(this.#first)
      this.#first = 0
    }
    return true
  }

  #removeInside(message: M): boolean {
    const low = bisect(this.#first, this.#fresh.length, (at) => (this.#fresh[at] as M).number < message.number)
    const isFresh = this.#fresh[low] === message
    const [list, at] = isFresh ? [this.#fresh, low] : [this.#returned, this.#returned.lastIndexOf(message)]
    if (at >= 0) list.splice(at, 1)
    return at >= 0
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

  /** Returns the messages in arrival order. */
  all(): M[] {
    return this.#levels.flatMap((level) => level?.all() ?? []).sort((a, b) => a.number - b.number)
  }

  /** Does nothing if the message is not here. */
  remove(message: M): void {
    if (!this.#levels[message.priority]?.remove(message)) return
    this.length--
    this.bytes -= message.value.length
  }

  #levelFor({ priority, value }: M): PriorityLevel<M> {
    this.length++
    this.bytes += value.length
    this.#highest = Math.max(this.#highest, priority)
    this.#levels[priority] ??= new PriorityLevel()
    return this.#levels[priority]
  }
}
