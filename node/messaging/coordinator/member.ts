/** What the two kinds of group have in common. */

/** Names a partition as `ID.NUMBER`, where `ID` is the id of the log. */
export type PartitionKey = string

export function partitionKeyOf(log: string, partition: number): PartitionKey {
  return `${log}.${partition}`
}

export function placeOf(key: PartitionKey): { log: string; partition: number } {
  const [log = '', partition] = key.split('.')
  return { log, partition: Number(partition) }
}

export interface MemberInfo {
  readonly id: string
  /** The id of a static member, which keeps its partitions across a restart. */
  readonly instance: string | null
  /** The name that the client gave itself, its address, and the peer that it joined through. */
  readonly client: string
  readonly host: string
  readonly peer: string
}

/** Identifies the member that sends a request. Without a member, `id` is empty and `generation` is -1. */
export interface MemberRef {
  readonly id: string
  readonly instance: string | null
  readonly generation: number
}

/** Says which logs a member's regular expression may select. */
export interface Readable {
  /** The pattern of the user's read permission. Undefined if the user may read everything. */
  readonly readable?: string | undefined
  /** The names that ACLs allow and deny. A name that ends with `*` is a prefix. */
  readonly acls?: { readonly allowed: readonly string[]; readonly denied: readonly string[] } | undefined
}

export interface GroupParts {
  /** Returns the time on a monotonic clock. */
  now(): number
  /** Writes the group's current state to the journal. */
  save(): void
}
