/** Divides the partitions of logs among the members of a group. This file does no IO. */
import { type PartitionKey, partitionKeyOf, placeOf } from './member.ts'

export interface Subscriber {
  readonly id: string
  /** The number of partitions of each log that the member reads, by the log's id. */
  readonly logs: ReadonlyMap<string, number>
  /** The member's share in the previous assignment. */
  readonly had: readonly PartitionKey[]
}

export type Assignment = Map<string, PartitionKey[]>

export const assignors = { uniform, range } as const

/** Gives all members about the same number of partitions, and moves as few partitions as possible. */
function uniform(members: readonly Subscriber[]): Assignment {
  const shares = members.map((member) => ({ ...member, own: [] as PartitionKey[] }))
  const free = new Set(members.flatMap(({ logs }) => [...logs].flatMap(([log, count]) => keysOf(log, 0, count))))
  for (const { logs, had, own } of shares)
    own.push(...had.filter((key) => logs.has(placeOf(key).log) && free.delete(key)))
  const poorestFor = (key: PartitionKey) => {
    const { log } = placeOf(key)
    return shares.filter(({ logs }) => logs.has(log)).reduce((a, b) => (b.own.length < a.own.length ? b : a))
  }
  for (const key of free) poorestFor(key).own.push(key)
  for (let hasMoved = true; hasMoved; ) {
    hasMoved = false
    for (const { own } of shares.toSorted((a, b) => b.own.length - a.own.length)) {
      const at = own.findLastIndex((key) => poorestFor(key).own.length + 1 < own.length)
      if (at < 0) continue
      poorestFor(own[at] as PartitionKey).own.push(...own.splice(at, 1))
      hasMoved = true
    }
  }
  return new Map(shares.map(({ id, own }) => [id, own.sort()]))
}

/** Gives each member a consecutive range of each log, so that a member gets the same partitions of equal logs. */
function range(members: readonly Subscriber[]): Assignment {
  const assignment: Assignment = new Map(members.map(({ id }) => [id, []]))
  for (const [log, count] of new Map(members.flatMap(({ logs }) => [...logs]))) {
    const readers = members.filter(({ logs }) => logs.has(log))
    const startOf = (at: number) => at * Math.floor(count / readers.length) + Math.min(at, count % readers.length)
    for (const [at, { id }] of readers.entries()) assignment.get(id)?.push(...keysOf(log, startOf(at), startOf(at + 1)))
  }
  return assignment
}

function keysOf(log: string, from: number, to: number): PartitionKey[] {
  return Array.from({ length: to - from }, (_, at) => partitionKeyOf(log, from + at))
}
