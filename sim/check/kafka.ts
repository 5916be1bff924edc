/**
 * Checks G9 for Kafka clients. `kafka/history.ts` reports contradictions as they happen, and this judge adds the checks
 * that need the whole history. See docs/internals/simulator.md, "Workloads".
 */

import { calmFrom } from '../workload/kafka/client.ts'
import {
  type KafkaFinding,
  type KafkaPartition,
  never,
  type OffsetCommit,
  type SentRecord,
} from '../workload/kafka/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { type Commit, commitCoverage, lostAt, minorityCommits } from './majority.ts'

/** The log in which the coordinator stores groups and transactions. */
const coordinatorLog = '$coordinator'

export class Kafka implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const { kafka, now } = this.#evidence.history
    const ofCommits = commitCoverage(this.#evidence, this.#commits(), ({ id }) =>
      this.#isExcused({ ...kafka.records[id], at: now })
        ? 'its transaction or the coordinator lost a partition'
        : undefined,
    )
    if (kafka.shared.size === 0) return ofCommits
    return [...ofCommits, tally('G9', 'share groups deliver each record', [...kafka.shared.values()], (each) => each)]
  }

  verdict(): Violation[] {
    const { wrong, partitions } = this.#evidence.history.kafka
    const all = [...wrong, ...this.#refused(), ...partitions.flatMap(disordered), ...this.#skipped(), ...this.#stale()]
    const texts = [...new Set(all.filter((finding) => !this.#isExcused(finding)).map(({ text }) => text))]
    return [
      ...minorityCommits(this.#evidence, this.#commits()),
      ...some(texts, (text) => text).map((text): Violation => ({ promise: 'G9', at: 0, text, ids: [] })),
    ]
  }

  /** Each client must complete a round after the faults, and again after any later restart of a peer. */
  pending(): string[] {
    // Every client uses all partitions.
    if (this.#isExcused({ at: this.#evidence.history.now })) return []
    const from = calmFrom(this.#evidence)
    const late = [...this.#evidence.history.kafka.clients].filter(([, { roundAt }]) => roundAt < from)
    return some(late, ([name, { obstacle }]) => `${name} makes no progress: ${obstacle}`)
  }

  /**
   * Whether half of the voters had lost data in a partition that the finding depends on. Every finding depends on the
   * coordinator, which issues the ids of producers.
   */
  #isExcused({ at, partition, transaction }: Omit<KafkaFinding, 'text'>): boolean {
    const { plan, history } = this.#evidence
    const isLost = (log: string, index?: number) => lostAt(this.#evidence, log, index) < at
    if (isLost(coordinatorLog)) return true
    if (!plan.workload.kafka?.topics.some(({ name }) => isLost(name))) return false
    const written = history.kafka.records.filter((record) => transaction && record.transaction === transaction)
    const involved = [...(partition ? [partition] : []), ...written.map((record) => record.partition)]
    return involved.length === 0 || involved.some(({ topic, index }) => isLost(topic, index))
  }

  #commits(): Commit[] {
    return this.#evidence.history.kafka.records.flatMap(({ id, partition: { topic, index }, confirmedAt }) =>
      confirmedAt === undefined ? [] : { log: topic, partition: index, id, confirmedAt },
    )
  }

  #refused(): KafkaFinding[] {
    const { kafka, now } = this.#evidence.history
    return kafka.records
      .filter(({ isRefused, offset }) => isRefused && offset !== undefined)
      .map(({ id, offset, partition, placedAt: at = now }) => ({
        at,
        partition,
        text: `record ${id} was refused, and is at offset ${offset} of ${partition.name}`,
      }))
  }

  /** Finds the records that a reader passed without receiving them. A torn transaction also shows up here. */
  #skipped(): KafkaFinding[] {
    const { scans, partitions } = this.#evidence.history.kafka
    const removable = new Set(partitions.flatMap(removableIn))
    return scans.flatMap(({ reader, partition, from, to, offsets, at }) =>
      Array.from({ length: to - from }, (_, step) => from + step).flatMap((offset): KafkaFinding | [] => {
        const record = partition.entries.get(offset)
        const text = `${reader.peer} skipped offset ${offset} of ${partition.name} at ${Math.round(at)} ms`
        if (record === undefined) return partition.isCompacted ? [] : { text, at, partition }
        if (typeof record === 'string' || offsets.has(offset) || removable.has(record)) return []
        if (reader.isolation === 'committed' && !isCommitted(record)) return []
        const { id, transaction, placedAt = at } = record
        return {
          text: `${text}: record ${id}${transaction ? ` of ${transaction.name}` : ''}`,
          at: Math.max(at, placedAt),
          partition,
          transaction,
        }
      }),
    )
  }

  /** Finds the offsets that a group read although a later commit had been confirmed before the read began. */
  #stale(): KafkaFinding[] {
    const { commits, offsetReads } = this.#evidence.history.kafka
    const confirmedAt = (commit: OffsetCommit) => commit.transaction?.committedAt ?? commit.confirmedAt
    return offsetReads.flatMap(({ group, partition, at, offset }) => {
      const own = commits.filter((commit) => commit.group === group && commit.partitions.includes(partition))
      const found = own.find((commit) => commit.offset === offset)
      const text = `${group} had the offset ${offset} in ${partition.name} at ${Math.round(at)} ms`
      if (found === undefined && offset !== -1) return { at, partition, text: `${text}, which it never committed` }
      const follows = (commit: OffsetCommit) =>
        commit.at > (found ? confirmedAt(found) : -1) ||
        (commit.member !== undefined && commit.member === found?.member && commit.offset > offset)
      const later = own.find((commit) => follows(commit) && confirmedAt(commit) < at)
      return later === undefined
        ? []
        : { at, partition, transaction: later.transaction, text: `${text}, but had committed ${later.offset} since` }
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
function disordered(partition: KafkaPartition): KafkaFinding[] {
  const latest = new Map<string | undefined, SentRecord>()
  return recordsIn(partition).flatMap((record) => {
    const { id, producer, placedAt = 0 } = record
    const before = latest.get(producer) ?? record
    latest.set(producer, record)
    if (producer === undefined || before.id <= id) return []
    const at = Math.max(placedAt, before.placedAt ?? 0)
    return { at, partition, text: `record ${id} follows record ${before.id} in ${partition.name}` }
  })
}
