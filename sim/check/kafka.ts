/**
 * Checks G9 for Kafka clients. `kafka/history.ts` reports contradictions as they happen, and this judge adds the checks
 * that need the whole history. See docs/architecture/simulator.md, "How the simulator judges Kafka".
 */
import { calmFrom } from '../workload/kafka/client.ts'
import { type KafkaPartition, never, type OffsetCommit, type SentRecord } from '../workload/kafka/history.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { isLogLost } from './ordered.ts'

/** The log in which the coordinator stores groups and transactions. */
const coordinatorLog = '$coordinator'

export class Kafka implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  verdict(): Violation[] {
    if (!this.#applies()) return []
    const { wrong, partitions } = this.#evidence.history.kafka
    const all = [...wrong, ...this.#refused(), ...partitions.flatMap(disordered), ...this.#skipped(), ...this.#stale()]
    return some(all, (text) => text).map((text) => ({ promise: 'G9', at: 0, text, ids: [] }))
  }

  /** Each client must complete a round after the faults, and again after any later restart of a peer. */
  pending(): string[] {
    if (!this.#applies()) return []
    const from = calmFrom(this.#evidence)
    const late = [...this.#evidence.history.kafka.clients].filter(([, { roundAt }]) => roundAt < from)
    return some(late, ([name, { obstacle }]) => `${name} makes no progress: ${obstacle}`)
  }

  /** Transactions tie all logs together, so nothing is checked once any log has lost half of its voters. */
  #applies(): boolean {
    const { plan, history } = this.#evidence
    const names = plan.workload.kafka?.topics.map(({ name }) => name)
    return names !== undefined && ![...names, coordinatorLog].some((name) => isLogLost(history, name))
  }

  #refused(): string[] {
    return this.#evidence.history.kafka.records
      .filter(({ isRefused, offset }) => isRefused && offset !== undefined)
      .map(({ id, offset, partition }) => `record ${id} was refused, and is at offset ${offset} of ${partition.name}`)
  }

  /** Finds the records that a reader passed without receiving them. A torn transaction also shows up here. */
  #skipped(): string[] {
    const { scans, partitions } = this.#evidence.history.kafka
    const removable = new Set(partitions.flatMap(removableIn))
    return scans.flatMap(({ reader, partition, from, to, offsets, at }) =>
      Array.from({ length: to - from }, (_, step) => from + step).flatMap((offset) => {
        const record = partition.entries.get(offset)
        const text = `${reader.peer} skipped offset ${offset} of ${partition.name} at ${Math.round(at)} ms`
        if (record === undefined) return partition.isCompacted ? [] : text
        if (typeof record === 'string' || offsets.has(offset) || removable.has(record)) return []
        if (reader.isolation === 'committed' && !isCommitted(record)) return []
        return `${text}: record ${record.id}${record.transaction ? ` of ${record.transaction.name}` : ''}`
      }),
    )
  }

  /** Finds the offsets that a group read although a later commit had been confirmed before the read began. */
  #stale(): string[] {
    const { commits, offsetReads } = this.#evidence.history.kafka
    const confirmedAt = (commit: OffsetCommit) => commit.transaction?.committedAt ?? commit.confirmedAt
    return offsetReads.flatMap(({ group, partition, at, offset }) => {
      const own = commits.filter((commit) => commit.group === group && commit.partitions.includes(partition))
      const found = own.find((commit) => commit.offset === offset)
      const text = `${group} had the offset ${offset} in ${partition.name} at ${Math.round(at)} ms`
      if (found === undefined && offset !== -1) return `${text}, which it never committed`
      const later = own.find((commit) => commit.at > (found ? confirmedAt(found) : -1) && confirmedAt(commit) < at)
      return later === undefined ? [] : `${text}, but had committed ${later.offset} since`
    })
  }
}

function isCommitted({ transaction }: SentRecord): boolean {
  return transaction?.committedAt !== never
}

function recordsIn({ entries }: KafkaPartition): SentRecord[] {
  return [...entries].sort(([a], [b]) => a - b).flatMap(([, entry]) => (typeof entry === 'string' ? [] : entry))
}

/** Lists the records that compaction may remove: aborted records, and those whose key has a later committed record. */
function removableIn(partition: KafkaPartition): SentRecord[] {
  const records = partition.isCompacted ? recordsIn(partition) : []
  const newest = new Map(records.filter(isCommitted).map((record) => [record.key, record]))
  return records.filter((record) => newest.get(record.key) !== record)
}

/** Record ids increase in the order of sending, so they must also increase with the offsets of one producer. */
function disordered(partition: KafkaPartition): string[] {
  const latest = new Map<string | undefined, number>()
  return recordsIn(partition).flatMap(({ id, producer }) => {
    const before = latest.get(producer) ?? -1
    latest.set(producer, id)
    return producer !== undefined && before > id ? `record ${id} follows record ${before} in ${partition.name}` : []
  })
}
