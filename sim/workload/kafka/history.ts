/** The history of what Kafka clients sent, and of what they were told. */
import type { KafkaReaderPlan } from './draw.ts'

/** The time of an event that has not happened. */
export const never = Number.POSITIVE_INFINITY

export interface KafkaPartition {
  readonly topic: string
  readonly index: number
  /** `TOPIC/INDEX`. */
  readonly name: string
  readonly isCompacted: boolean
  /** What any client has learned about each offset, from an acknowledgement or by reading. */
  readonly entries: Map<number, SentRecord | 'commit' | 'abort'>
  /** The offset that follows the last of `entries`. */
  end: number
  /** The highest offsets before which a deletion of records was requested, and was confirmed. */
  trimAsked: number
  trimmed: number
}

export interface SentRecord {
  readonly id: number
  readonly key: string
  readonly partition: KafkaPartition
  /** The producer, if it guarantees the order of its records. */
  readonly producer: string | undefined
  readonly transaction: SentTransaction | undefined
  offset?: number
  /** When a client first learned of `offset`. */
  placedAt?: number
  confirmedAt?: number
  /** Set if the producer gave up after every attempt had failed with a definite error. */
  isRefused?: boolean
}

export interface SentTransaction {
  readonly name: string
  /** When the producer asked for a commit that was allowed to succeed. Any other transaction must be aborted. */
  askedAt: number
  /** When a client first saw that the transaction is committed. */
  committedAt: number
}

/** One partition of a response to `Fetch`: the consumer moved from `from` to `to`, and received `offsets`. */
export interface Scan {
  readonly reader: KafkaReaderPlan
  readonly partition: KafkaPartition
  readonly from: number
  readonly to: number
  readonly offsets: ReadonlySet<number>
  readonly at: number
}

/** A commit of a group's offsets. Each commit has an offset of its own, which is its index in `commits`. */
export interface OffsetCommit {
  readonly offset: number
  readonly group: string
  readonly partitions: readonly KafkaPartition[]
  readonly at: number
  readonly transaction: SentTransaction | undefined
  /** The id of the member, which makes one commit at a time, and gives up a commit before it makes the next. */
  member?: string
  confirmedAt: number
}

export interface OffsetRead {
  readonly group: string
  readonly partition: KafkaPartition
  /** When the request was sent. */
  readonly at: number
  readonly offset: number
}

export interface KafkaFinding {
  readonly text: string
  readonly at: number
  /** A finding without a partition and a transaction can involve any partition. */
  readonly partition?: KafkaPartition | undefined
  readonly transaction?: SentTransaction | undefined
}

export class KafkaHistory {
  /** The partitions whose creation has been confirmed. */
  readonly partitions: KafkaPartition[] = []
  readonly topicIds = new Map<string, string>()
  readonly records: SentRecord[] = []
  readonly scans: Scan[] = []
  readonly commits: OffsetCommit[] = []
  readonly offsetReads: OffsetRead[] = []
  /** The records that each share group has finished. The value is the reason why one is not judged. */
  readonly shared = new Map<string, string | undefined>()
  /** The violations that a client noticed immediately. */
  readonly wrong: KafkaFinding[] = []
  /** For each client, when its last successful round began, and what the client last waited for. */
  readonly clients = new Map<string, { roundAt: number; obstacle: string }>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  report(text: string, about: Pick<KafkaFinding, 'partition' | 'transaction'> = {}): void {
    const at = this.#now()
    this.wrong.push({ text: `${text} (at ${Math.round(at)} ms)`, at, ...about })
  }

  addPartition(topic: string, index: number, isCompacted: boolean): void {
    const empty = { entries: new Map(), end: 0, trimAsked: 0, trimmed: 0 }
    this.partitions.push({ topic, index, name: `${topic}/${index}`, isCompacted, ...empty })
  }

  send(sent: Omit<SentRecord, 'id'>): SentRecord {
    const record = { ...sent, id: this.records.length }
    this.records.push(record)
    return record
  }

  commit(group: string, partitions: readonly KafkaPartition[], transaction?: SentTransaction): OffsetCommit {
    const commit = { offset: this.commits.length, group, partitions, at: this.#now(), transaction, confirmedAt: never }
    this.commits.push(commit)
    return commit
  }

  /** Notes what an offset holds, and reports any contradiction with what a client learned earlier. */
  place(partition: KafkaPartition, offset: number, entry: SentRecord | 'commit' | 'abort'): void {
    const known = partition.entries.get(offset) ?? entry
    const where = `offset ${offset} of ${partition.name}`
    if (known !== entry) this.report(`${where} held ${nameOf(known)}, and now holds ${nameOf(entry)}`, { partition })
    partition.entries.set(offset, entry)
    partition.end = Math.max(partition.end, offset + 1)
    if (typeof entry === 'string') return
    if (entry.partition !== partition || (entry.offset ?? offset) !== offset)
      this.report(`${nameOf(entry)} is at ${where}, and at offset ${entry.offset} of ${entry.partition.name}`, {
        partition,
      })
    if (entry.offset !== offset) entry.placedAt = this.#now()
    entry.offset = offset
  }

  /** Notes that a client has seen an effect of the transaction, which is therefore committed. */
  onVisible(transaction: SentTransaction | undefined, what: string): void {
    if (transaction === undefined) return
    if (transaction.askedAt === never)
      this.report(`${what}, although ${transaction.name} is open or aborted`, { transaction })
    else transaction.committedAt = Math.min(transaction.committedAt, this.#now())
  }
}

function nameOf(entry: SentRecord | string): string {
  return typeof entry === 'string' ? `the marker "${entry}"` : `record ${entry.id}`
}
