/** The history of the `metadata` workload, in which bindings and permissions change while messages depend on them. */
import type { Entry } from '../../../node/cluster/registry/entry.ts'

/** `binding` binds the queue to the exchange, `subject` binds it to a subject, and `right` lets a user send to it. */
export type RuleKind = 'binding' | 'subject' | 'right'

export interface Change {
  readonly isOn: boolean
  readonly peer: string
  readonly at: number
  confirmedAt?: number
}

/** One binding or permission. Its changes come one at a time, from any peer, and end with the first that fails. */
export interface Rule {
  readonly kind: RuleKind
  /** Appears in the rule's routing key, subject or user name. */
  readonly key: string
  readonly changes: Change[]
  /** The name of the registry entry of a binding. */
  entry?: string
}

export interface Probe {
  readonly id: number
  readonly peer: string
  readonly rule: Rule
  readonly through: string
  readonly at: number
  endedAt?: number
  isConfirmed: boolean
  isReceived: boolean
}

export class MetadataHistory {
  readonly rules: Rule[] = []
  readonly probes: Probe[] = []
  /** The peers that have confirmed a change and a message after the faults. */
  readonly finished = new Set<string>()
  readonly failures = new Map<string, string>()
  /** When the consumer last found the queue empty. */
  emptyAt = 0

  learn({ name, value }: Entry): void {
    const key = name.includes('binding/') ? /rule\d+/.exec(value)?.[0] : undefined
    const rule = key === undefined ? undefined : this.rules.find((each) => each.key === key)
    if (rule !== undefined) rule.entry = name
  }
}
