/**
 * Maps a record's times to the seconds of its animation. Hops take milliseconds and a repair can take minutes, so a
 * long wait between two arrivals is cut short.
 */
import type { Tree } from './tree.ts'

/** The last peer has the record after `spreadSeconds`. The picture then stands still until `playSeconds`. */
export const spreadSeconds = 5
export const playSeconds = 8

export class Pace {
  /** The arrival times in ms, ascending, and the second at which the animation shows each. */
  readonly #times: number[]
  readonly #seconds: number[]

  constructor(tree: Tree) {
    const reached = tree.filter(({ isMissed }) => !isMissed)
    const times = [...new Set(reached.map(({ afterMs = 0 }) => Math.max(0, afterMs)))].sort((a, b) => a - b)
    const waitMaxMs = Math.min(100, times[times.length >> 1] ?? 0)
    let sumMs = 0
    const sums = times.map((ms, at) => {
      sumMs += Math.min(waitMaxMs, ms - (times[at - 1] ?? 0))
      return sumMs
    })
    this.#times = times
    this.#seconds = sums.map((ms) => (spreadSeconds * ms) / (sumMs || 1))
  }

  secondOf(ms = 0): number {
    return interpolated(ms, this.#times, this.#seconds)
  }

  msOf(second: number): number {
    return interpolated(second, this.#seconds, this.#times)
  }
}

function interpolated(value: number, from: readonly number[], to: readonly number[]): number {
  const next = from.findIndex((each) => each > value)
  if (next <= 0) return to.at(next) ?? 0
  const [low, high] = from.slice(next - 1, next + 1) as [number, number]
  const [start, end] = to.slice(next - 1, next + 1) as [number, number]
  return start + ((end - start) * (value - low)) / (high - low)
}
