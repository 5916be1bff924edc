/**
 * Divides the capacity (room) of one consumer among several topics. The topics take turns at assigning records to the
 * consumer, so that a busy topic does not starve the other topics. This file does no I/O and reads no clock.
 */

/**
 * In its turn, a topic may fill at least this fraction of the consumer's capacity, if that much is free. Without a
 * minimum there would be many small turns, which are less efficient. The value is an estimate.
 */
const turnShare = 1 / 8

export class SharedRoom<T> {
  /** The total number of records that may be assigned to the consumer. */
  size: number
  /** The topics that have ready records and are waiting for capacity, in the order of their turns. */
  readonly #waiting = new Set<T>()
  #used = 0
  #turn: T | undefined
  #hasTaken = false

  constructor(size: number) {
    this.size = size
  }

  /** Returns how many more records the topic may assign to the consumer now. */
  roomFor(topic: T): number {
    const free = this.size - this.#used
    if (topic === this.#turn)
      return Math.min(free, Math.max(Math.ceil(free / (1 + this.#waiting.size)), Math.ceil(this.size * turnShare)))
    return this.#turn === undefined && this.#others(topic) === 0 ? free : 0
  }

  #others(topic: T): number {
    return this.#waiting.size - Number(this.#waiting.has(topic))
  }

  onTaken(topic: T, count: number): void {
    this.#used += count
    if (topic === this.#turn) this.#hasTaken = true
  }

  /**
   * Call this when the topic has ready records that it could not assign to the consumer. If the result is true, the
   * consumer has free capacity, and the caller should call `nextTurn`.
   */
  onReady(topic: T): boolean {
    // Queue the topic for a turn, unless it has the current turn and has assigned no records in that turn. In that
    // case, something other than the consumer's capacity blocks the topic, so another turn would not help.
    if (topic !== this.#turn || this.#hasTaken) this.#waiting.add(topic)
    return this.#used < this.size
  }

  /**
   * Call this when a record of `topic` is settled, to free the capacity that the record used. Returns true if other
   * topics are waiting for capacity. The caller should then call `nextTurn`. If the result is false, `topic` can reuse
   * the capacity immediately.
   */
  onReleased(topic: T): boolean {
    this.#used--
    return this.#others(topic) > 0
  }

  /**
   * Ends the current turn. Returns the topic whose turn is next, or undefined if no topic is waiting or no capacity is
   * free.
   */
  nextTurn(): T | undefined {
    this.#turn = undefined
    this.#hasTaken = false
    if (this.#used < this.size) [this.#turn] = this.#waiting
    if (this.#turn !== undefined) this.#waiting.delete(this.#turn)
    return this.#turn
  }

  leave(topic: T): void {
    this.#waiting.delete(topic)
  }
}
