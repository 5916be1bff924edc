/** Binary search. Returns the first index from `from` for which `isBefore` is false, or `to` if there is none. */
export function bisect(from: number, to: number, isBefore: (index: number) => boolean): number {
  let low = from
  for (let high = to; low < high; ) {
    const middle = Math.floor((low + high) / 2)
    if (isBefore(middle)) low = middle + 1
    else high = middle
  }
  return low
}
