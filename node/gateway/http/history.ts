/**
 * Keeps one hour of history for the web console: rates, lag, queue depth and events. Only the topics, queues and groups
 * that this peer already stores are sampled. The peer spends at most 5% of its time on sampling.
 */
import { limits } from '../../base/limits.ts'
import type { PeerEvent } from '../../base/types.ts'
import type { HistoryJson, LogsJson } from './api/page.ts'
import type { ApiBroker } from './broker.ts'
import { Samples } from './samples.ts'

/** The maximum fraction of its time that the peer spends on sampling. */
const shareMax = 1 / 20
const totalNames = ['published', 'sent', 'appended', 'queued', 'lag', 'logLag']

export class History {
  readonly #broker: ApiBroker
  readonly #samples = new Samples()
  readonly #rates = new Rates()
  readonly #logRates = new Rates()
  #sampledAt = 0
  readonly #recent: PeerEvent[] = []
  readonly #watching: AsyncIterator<PeerEvent>
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(broker: ApiBroker) {
    this.#broker = broker
    // Create the series for the totals first. The number of series is limited by `limits.historySeriesMax`, and the
    // topics alone could use up that limit.
    for (const name of totalNames) this.#samples.add('total', name, Number.NaN, Date.now())
    this.#watching = broker.watch()[Symbol.asyncIterator]()
    this.#watch().catch(broker.reporting('record events'))
    this.#sampleIn(0)
  }

  get events(): readonly PeerEvent[] {
    return this.#recent
  }

  of(subject: string): HistoryJson {
    const time = this.#sampledAt
    return { everyMs: limits.historyEveryMs, time, values: this.#samples.of(subject, time) }
  }

  /**
   * Adds samples for the ordered logs. Called whenever a client has requested the status of the logs. Logs are not
   * sampled periodically, because reading their status requires requests to other peers.
   */
  addLogs({ logs, groups }: LogsJson): void {
    const now = Date.now()
    if (now - this.#logRates.at < limits.historyEveryMs / 3) return
    const rateOf = this.#logRates.next(now)
    let [appended, logLag] = [0, 0]
    for (const { name, state } of logs) {
      // A partition shows no voters if all of its replicas are unreachable. Its end offset then shows as 0, which would
      // make the sum wrong. Skip such a log.
      if (state.some(({ voters }) => voters.length === 0)) continue
      const end = state.reduce((sum, partition) => sum + partition.end, 0)
      appended += this.#add(`log/${name}`, 'appended', rateOf(name, end), now)
    }
    for (const { log, name, lag } of groups) logLag += this.#add(`log/${log}/${name}`, 'lag', lag, now)
    for (const [name, total] of Object.entries({ appended, logLag })) this.#add('total', name, total, now)
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#watching.return?.().catch(this.#broker.reporting('stop recording events'))
  }

  async #watch(): Promise<void> {
    for (let next = await this.#watching.next(); !next.done; next = await this.#watching.next()) {
      this.#recent.push(next.value)
      if (this.#recent.length > limits.historyEventsMax) this.#recent.shift()
    }
  }

  #sampleIn(ms: number): void {
    if (this.#isClosed) return
    this.#timer = setTimeout(() => {
      const began = performance.now()
      this.#sample()
        .catch(this.#broker.reporting('sample the history'))
        .finally(() => {
          const tookMs = performance.now() - began
          this.#sampleIn(Math.max(limits.historyEveryMs - tookMs, tookMs / shareMax))
        })
    }, ms).unref()
  }

  async #sample(): Promise<void> {
    const { peer } = this.#broker
    const [{ bytes }, topics, { groups, queues, queueEnds }] = await Promise.all([
      peer.status(),
      peer.topics(),
      this.#broker.kept(),
    ])
    const now = Date.now()
    this.#sampledAt = now
    const totals = { published: 0, sent: 0, queued: 0, lag: 0 }
    const add = (subject: string, name: string, value: number | undefined) => this.#add(subject, name, value, now)
    const rateOf = this.#rates.next(now)
    add('peer', 'sent', rateOf('sent', bytes.sent))
    add('peer', 'received', rateOf('received', bytes.received))
    const queueNames = new Set<string>(queues.map(({ name }) => name))
    for (const { name, held, endOffset } of topics) {
      if (held !== 'carry' || queueEnds?.has(name)) continue
      totals[queueNames.has(name) ? 'sent' : 'published'] += add(
        `topic/${name}`,
        'published',
        rateOf(`topic/${name}`, endOffset),
      )
    }
    for (const [name, end] of queueEnds ?? [])
      totals.sent += add(`topic/${name}`, 'published', rateOf(`queue/${name}`, end))
    for (const { topic, name, lag, inFlight } of groups) {
      totals.lag += add(`group/${topic}/${name}`, 'lag', lag)
      add(`group/${topic}/${name}`, 'inFlight', inFlight)
    }
    for (const { name, records = 0, ready, inFlight, delayed, dead } of queues) {
      totals.queued += records
      for (const [value, count] of Object.entries({ ready, inFlight, delayed, dead }))
        add(`queue/${name}`, value, count)
    }
    for (const [name, total] of Object.entries(totals)) add('total', name, total)
    this.#samples.forgetOld(now)
  }

  /** Stores `value` as a sample and returns it. If `value` is undefined, stores nothing and returns 0. */
  #add(subject: string, name: string, value: number | undefined, now: number): number {
    if (value !== undefined) this.#samples.add(subject, name, value, now)
    return value ?? 0
  }
}

/** Computes per-second rates from cumulative counters. */
class Rates {
  #counters = new Map<string, number>()
  at = 0

  /**
   * Starts a round of samples. Returns a function that takes a counter's current value, and returns the counter's rate
   * since the previous round. The rate is undefined if the previous round did not include that counter.
   */
  next(now: number): (key: string, counter: number) => number | undefined {
    const [before, seconds] = [this.#counters, (now - this.at) / 1_000]
    this.#counters = new Map()
    this.at = now
    return (key, counter) => {
      const last = before.get(key)
      this.#counters.set(key, counter)
      return last === undefined ? undefined : Math.max(0, counter - last) / seconds
    }
  }
}
