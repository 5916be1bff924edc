/** Records when each pair of peers was connected. */
import { type ConnectionSpan, roundedMs } from './recording.ts'

/** About 2 MB in a report. */
const spansMax = 100_000

interface Span {
  from: string
  to: string
  openedAt: number
  closedAt?: number
}

export class ConnectionLog {
  leftOut = 0
  readonly #spans: Span[] = []
  /** The functions that close the pairs of the latest sample. */
  #sampled = new Map<string, (at: number) => void>()

  /** Returns the function that notes the connection's end. Only its first call counts. */
  open(from: string, to: string, openedAt: number): (at: number) => void {
    const span: Span = { from, to, openedAt }
    if (this.#spans.length < spansMax) this.#spans.push(span)
    else this.leftOut++
    return (at) => {
      span.closedAt ??= at
    }
  }

  /** Notes all open connections, for a network that does not report its changes. */
  sample(pairs: readonly [string, string][], at: number): void {
    const before = this.#sampled
    this.#sampled = new Map()
    for (const [from, to] of pairs) {
      const key = `${from} ${to}`
      if (!this.#sampled.has(key)) this.#sampled.set(key, before.get(key) ?? this.open(from, to, at))
    }
    for (const [key, close] of before) if (!this.#sampled.has(key)) close(at)
  }

  spans(peers: readonly string[]): ConnectionSpan[] {
    const numbers = new Map(peers.map((name, number) => [name, number]))
    return this.#spans.map(({ from, to, openedAt, closedAt }) => {
      const span: ConnectionSpan = [numbers.get(from) ?? -1, numbers.get(to) ?? -1, roundedMs(openedAt)]
      if (closedAt !== undefined) span.push(roundedMs(closedAt))
      return span
    })
  }
}
