/**
 * Statistics for benchmark rounds. Other processes load the machine too, so each round measures every system in turn,
 * and ratios are computed only within a round.
 */
import { Rng } from '../world/random.ts'

export interface Ratio {
  median: number
  /** The bounds of the 95 % confidence interval. */
  low: number
  high: number
  rounds: number
}

const draws = 10_000
const share = 0.95

/** The order alternates between rounds, so that a machine that gradually slows down favours no system. */
export function turnsOf<Name>(names: readonly Name[], rounds: number): Name[][] {
  return Array.from({ length: rounds }, (_, round) => (round % 2 === 0 ? [...names] : [...names].reverse()))
}

export function medianOf(values: readonly number[]): number {
  return quantileOf(Float64Array.from(values).sort(), 0.5)
}

/**
 * Returns the median ratio of two series, with a bootstrap confidence interval (Efron 1979). Ignores rounds in which
 * either series has no value.
 */
export function ratioOf(one: readonly (number | null)[], other: readonly (number | null)[]): Ratio | undefined {
  const ratios = one.flatMap((figure, round) => {
    const beside = other[round]
    return figure === null || beside === null || beside === undefined ? [] : [figure / beside]
  })
  if (ratios.length === 0) return undefined
  // Use a fixed seed, so that the same measurements always give the same interval.
  const random = new Rng(ratios.length)
  const drawn = Float64Array.from({ length: draws }, () => medianOf(ratios.map(() => random.pick(ratios)))).sort()
  const low = quantileOf(drawn, (1 - share) / 2)
  const high = quantileOf(drawn, (1 + share) / 2)
  return { median: medianOf(ratios), low, high, rounds: ratios.length }
}

export function shareOf(values: Iterable<number>, at: number): number {
  return quantileOf(Float64Array.from(values).sort(), at)
}

/** Returns a quantile, using linear interpolation. Returns NaN if there are no values. */
function quantileOf(sorted: Float64Array, at: number): number {
  const place = at * (sorted.length - 1)
  const before = sorted[Math.floor(place)] ?? Number.NaN
  const after = sorted[Math.ceil(place)] ?? Number.NaN
  return before + (after - before) * (place - Math.floor(place))
}
