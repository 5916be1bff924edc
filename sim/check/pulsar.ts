/** Checks G9 for Pulsar clients. See docs/internals/simulator.md, "Workloads". */
import { type PulsarEntry, type PulsarMessage, pulsarTopic } from '../workload/pulsar/history.ts'
import type { Coverage } from './coverage.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { type Commit, commitCoverage, lostAt, minorityCommits } from './majority.ts'

interface Finding {
  readonly text: string
  readonly at: number
}

export class Pulsar implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return commitCoverage(this.#evidence, this.#commits())
  }

  verdict(): Violation[] {
    const { wrong, entries } = this.#evidence.history.pulsar
    const log = [...entries].sort(([a], [b]) => a - b).map(([, entry]) => entry)
    const ofProducers = [...Map.groupBy(log, ({ message }) => message.producer).values()]
    const found = [...wrong, ...ofProducers.flatMap(disordered)].filter(({ at }) => at < this.#lostAt)
    const at = found[0]?.at ?? 0
    return [
      ...minorityCommits(this.#evidence, this.#commits()),
      ...some(found, ({ text }) => text).map((text): Violation => ({ promise: 'G9', at, text, ids: [] })),
    ]
  }

  pending(): string[] {
    const { pulsar, now } = this.#evidence.history
    if (this.#lostAt <= now) return []
    const missing = pulsar.messages.filter(
      (message) => message.offset !== undefined && pulsar.entries.get(message.offset)?.message !== message,
    )
    return [
      ...[...pulsar.unfinished].map((name) => `${name} waits for receipts`),
      ...some(missing, ({ id, offset }) => `message ${id} was confirmed at offset ${offset}, and is lost or stalled`),
    ]
  }

  get #lostAt(): number {
    return lostAt(this.#evidence, pulsarTopic)
  }

  #commits(): Commit[] {
    return this.#evidence.history.pulsar.messages.flatMap(({ id, confirmedAt }) =>
      confirmedAt === undefined ? [] : { log: pulsarTopic, partition: 0, id, confirmedAt },
    )
  }
}

/** Apart from repeats, a producer's messages keep their order. No copy follows a copy from a later connection. */
function disordered(entries: readonly PulsarEntry[]): Finding[] {
  const seen = new Set<PulsarMessage>()
  let [newest, latest] = [entries[0] as PulsarEntry, entries[0] as PulsarEntry]
  return entries.flatMap((entry) => {
    const { message, connection, seenAt } = entry
    const isFirst = !seen.has(message)
    const name = `message ${message.id} of ${message.producer}`
    seen.add(message)
    if (isFirst && message.id < newest.message.id)
      return { text: `${name} is stored after message ${newest.message.id}`, at: Math.max(seenAt, newest.seenAt) }
    if (connection < latest.connection)
      return { text: `${name} has overtaken the producer's next connection`, at: Math.max(seenAt, latest.seenAt) }
    if (isFirst) newest = entry
    latest = entry
    return []
  })
}
