/** A Prometheus histogram of durations. Recording a duration must be cheap, because it happens on every write. */

/** The bucket bounds in seconds. They range from a write to a fast disk to the longest wait for a confirmation. */
const bounds = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30]

export class Histogram {
  readonly #name: string
  readonly #help: string
  /** One count for each bound, and one more for longer durations. */
  readonly #counts: number[] = Array(bounds.length + 1).fill(0)
  #sum = 0

  constructor(name: string, help: string) {
    this.#name = name
    this.#help = help
  }

  observe(ms: number): void {
    const seconds = ms / 1000
    let bucket = 0
    while (bucket < bounds.length && seconds > (bounds[bucket] as number)) bucket++
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1
    this.#sum += seconds
  }

  /** Renders the Prometheus text format, in which each bucket also counts all shorter durations. */
  text(): string {
    let count = 0
    const buckets = this.#counts.map((added, at) => {
      count += added
      return `${this.#name}_bucket{le="${bounds[at] ?? '+Inf'}"} ${count}\n`
    })
    const head = `# HELP ${this.#name} ${this.#help}\n# TYPE ${this.#name} histogram\n`
    return `${head}${buckets.join('')}${this.#name}_sum ${this.#sum}\n${this.#name}_count ${count}\n`
  }
}
