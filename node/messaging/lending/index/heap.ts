/** A binary heap of numbers, smallest first. Adding numbers in ascending order takes constant time. */
export class Heap {
  readonly #items: number[] = []

  get first(): number | undefined {
    return this.#items[0]
  }

  add(item: number): void {
    const items = this.#items
    let at = items.length
    for (; at > 0 && (items[(at - 1) >> 1] as number) > item; at = (at - 1) >> 1)
      items[at] = items[(at - 1) >> 1] as number
    items[at] = item
  }

  take(): number | undefined {
    const items = this.#items
    const first = items[0]
    const last = items.pop() as number
    if (items.length === 0) return first
    let at = 0
    for (let child = 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && (items[child + 1] as number) < (items[child] as number)) child++
      if ((items[child] as number) >= last) break
      items[at] = items[child] as number
      at = child
    }
    items[at] = last
    return first
  }
}
