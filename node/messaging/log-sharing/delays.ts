/** The offsets that must not be delivered yet, in a binary heap that is ordered by time. */
import type { OffsetRange } from '../log-progress/offset-set.ts'

type Delay = readonly [time: number, from: number, to: number]

export class Delays {
  readonly #heap: Delay[] = []
  /** The number of offsets. */
  size = 0

  get rangeCount(): number {
    return this.#heap.length
  }

  /** The earliest time, or `Infinity`. */
  get firstTime(): number {
    return this.#timeAt(0)
  }

  add(time: number, [from, to]: OffsetRange): void {
    const heap = this.#heap
    let at = heap.length
    for (; at > 0 && this.#timeAt((at - 1) >> 1) > time; at = (at - 1) >> 1) heap[at] = heap[(at - 1) >> 1] as Delay
    heap[at] = [time, from, to]
    this.size += to - from
  }

  /** Replaces each range by the parts that `openIn` returns. */
  narrow(openIn: (range: OffsetRange) => readonly OffsetRange[]): void {
    this.size = 0
    for (const [time, from, to] of this.#heap.splice(0)) for (const range of openIn([from, to])) this.add(time, range)
  }

  takeDue(now: number): OffsetRange[] {
    const due: OffsetRange[] = []
    while (this.#timeAt(0) <= now) {
      const [, from, to] = this.#takeFirst()
      this.size -= to - from
      due.push([from, to])
    }
    return due.sort((a, b) => a[0] - b[0])
  }

  #takeFirst(): Delay {
    const heap = this.#heap
    const [first, last] = [heap[0] as Delay, heap.pop() as Delay]
    if (heap.length === 0) return first
    let at = 0
    for (;;) {
      const child = this.#timeAt(2 * at + 2) < this.#timeAt(2 * at + 1) ? 2 * at + 2 : 2 * at + 1
      if (this.#timeAt(child) >= last[0]) break
      heap[at] = heap[child] as Delay
      at = child
    }
    heap[at] = last
    return first
  }

  #timeAt(at: number): number {
    return this.#heap[at]?.[0] ?? Number.POSITIVE_INFINITY
  }
}
