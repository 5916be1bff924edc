/** What services did with logs whose names they all create and delete, and which logs the registries have shown. */
import type { Entry } from '../node/registry/entry.ts'

export interface NamedLog {
  readonly name: string
  readonly id: string
  /** When the first peer learned of the log, and of its deletion. */
  publishedAt: number
  deletedAt: number
  /** An operator had the log go on without its voters. */
  isRecovered: boolean
}

export interface NamedAppend {
  /** The value of the record. */
  readonly value: number
  readonly peer: string
  /** The id of the log. */
  readonly log: string
  readonly offset: number
  /** The record expected that its key was unused. */
  readonly isClaim: boolean
  /** The fewest voters that the log had just before or after. */
  readonly voters: number
  readonly at: number
  readonly confirmedAt: number
}

/** A service has read a log from its beginning up to a record that it appended at `at`. */
export interface Audit {
  readonly peer: string
  readonly name: string
  readonly log: string
  readonly at: number
  readonly values: readonly number[]
}

export class NameHistory {
  readonly logs = new Map<string, NamedLog>()
  readonly appends: NamedAppend[] = []
  readonly audits: Audit[] = []
  /** Reads that missed a confirmed append. */
  readonly staleReads: { text: string; append: NamedAppend }[] = []
  /** When each peer first knew of each member. */
  readonly met = new Map<string, number[]>()
  /** The last error of each service, by peer and name. */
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
