/** Stores the samples of the last hour, in one ring buffer for each series. Callers pass in the current time. */
import { limits } from '../../base/limits.ts'

const samplesMax = limits.historyMs / limits.historyEveryMs

interface Series {
  samples: Float32Array
  /** The time of the newest sample, measured in sampling intervals since 1970. */
  last: number
}

export class Samples {
  /** All series. The outer key is the subject, such as `topic/orders`. The inner key is the name of the metric. */
  readonly #series = new Map<string, Map<string, Series>>()
  #count = 0

  /** Adds a sample to its series. A missing series is created, unless there are too many series already. */
  add(subject: string, name: string, value: number, now: number): void {
    const number = numberOf(now)
    const series = this.#series.get(subject)?.get(name) ?? this.#create(subject, name, number)
    if (series === undefined) return
    for (let missed = Math.max(series.last + 1, number - samplesMax); missed < number; missed++)
      series.samples[missed % samplesMax] = Number.NaN
    series.samples[number % samplesMax] = value
    series.last = number
  }

  /** Returns all series of a subject, oldest sample first. A missing sample is null. */
  of(subject: string, now: number): Record<string, (number | null)[]> {
    const first = numberOf(now) - samplesMax + 1
    const values: Record<string, (number | null)[]> = {}
    for (const [name, { samples, last }] of this.#series.get(subject) ?? [])
      values[name] = Array.from({ length: samplesMax }, (_, i) => {
        const number = first + i
        const value = samples[number % samplesMax] as number
        return number > last || number <= last - samplesMax || Number.isNaN(value) ? null : value
      })
    return values
  }

  forgetOld(now: number): void {
    const oldest = numberOf(now) - samplesMax
    for (const [subject, values] of this.#series) {
      for (const [name, { last }] of values) if (last <= oldest && values.delete(name)) this.#count--
      if (values.size === 0) this.#series.delete(subject)
    }
  }

  #create(subject: string, name: string, number: number): Series | undefined {
    if (this.#count >= limits.historySeriesMax) return undefined
    const series = { samples: new Float32Array(samplesMax).fill(Number.NaN), last: number - 1 }
    const values = this.#series.get(subject) ?? new Map<string, Series>()
    this.#series.set(subject, values.set(name, series))
    this.#count++
    return series
  }
}

function numberOf(time: number): number {
  return Math.floor(time / limits.historyEveryMs)
}
