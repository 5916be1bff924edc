/**
 * The history of the `names` workload, in which services on all peers create and delete logs with the same names.
 * Records what the services did, and which logs appeared in the registries of the peers.
 */
import type { Entry } from '../../../node/cluster/registry/entry.ts'

export interface NamedLog {
  readonly name: string
  readonly id: string
  /** When the log, and later its deletion, first appeared in the registry of any peer. */
  publishedAt: number
  deletedAt: number
  /** True if an operator forced a recovery, so that the log continued without its former voters. */
  isRecovered: boolean
}

export interface NamedAppend {
  /** The value of the record. */
  readonly value: number
  readonly peer: string
  /** The id of the log. */
  readonly log: string
  readonly offset: number
  /** True for a conditional append that required its key to be unused. */
  readonly isClaim: boolean
  readonly at: number
  readonly confirmedAt: number
}

/** The values that a service read from a log, from the beginning up to the record that it appended at time `at`. */
export interface Audit {
  readonly peer: string
  readonly name: string
  readonly log: string
  readonly at: number
  readonly endedAt: number
  readonly values: readonly number[]
}

export class NameHistory {
  readonly logs = new Map<string, NamedLog>()
  readonly appends: NamedAppend[] = []
  readonly audits: Audit[] = []
  /** Reads that missed a confirmed append. */
  readonly staleReads: { text: string; append: NamedAppend; at: number }[] = []
  /** For each peer, the times at which it first learned of each cluster member. */
  readonly met = new Map<string, number[]>()
  /** The last error of each service, by peer and log name. */
  readonly failures = new Map<string, string>()
  values = 0
  readonly #members = new Set<string>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  learn(peer: string, { name: entry, value }: Entry): void {
    const [kind, name = '', id = ''] = entry.split('/')
    if (kind === 'member' && !this.#members.has(`${peer} ${name}`)) {
      this.#members.add(`${peer} ${name}`)
      this.met.set(peer, [...(this.met.get(peer) ?? []), this.#now()])
    }
    if (kind !== 'log') return
    const never = Number.POSITIVE_INFINITY
    const log = this.logs.get(id) ?? { name, id, publishedAt: this.#now(), deletedAt: never, isRecovered: false }
    if (value === '') log.deletedAt = Math.min(log.deletedAt, this.#now())
    this.logs.set(id, log)
  }
}
