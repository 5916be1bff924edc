/**
 * A group's member list, including the assignment of partitions to members. The log's first partition stores the list
 * under the name `members/GROUP`, as a register: a small named value that is replicated and committed like a record.
 * This file does no IO.
 */
import { z } from 'zod'
import type { LogGroupMode, PeerId } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'

export interface GroupMemberEntry {
  /** The member's peer id plus a random id, so that a restarted member counts as a new member. */
  readonly id: string
  /** How long the member may go without a heartbeat before its partitions are reassigned, in ms. */
  readonly leaseMs: number
  readonly partitions: readonly number[]
}

export interface MemberList {
  /** The list's version, which increases with each change. 0 means that no member has ever joined. */
  readonly version: number
  readonly members: readonly GroupMemberEntry[]
  /** Set for a shared group, which has a member list in each partition. See `sharing/`. */
  readonly mode?: Exclude<LogGroupMode, 'partitions'> | undefined
}

const stored = z.object({
  members: z.array(z.object({ id: z.string(), leaseMs: z.number(), partitions: z.array(z.number()) })),
  mode: z.enum(['shared', 'keys', 'exclusive', 'failover']).optional(),
})

/** The prefix of Kafka's share groups, which are shared groups. */
export const sharePrefix = 'share:'

export const memberPrefix = 'members/'

/**
 * Returns the names of the groups that have a member list. `registers` holds the names of a partition's registers. A
 * register is a small named value, and each member list is stored in one.
 */
export function groupsIn(registers: Iterable<string>): string[] {
  return [...registers].flatMap((name) => (name.startsWith(memberPrefix) ? [name.slice(memberPrefix.length)] : []))
}

export function memberIdOf(peer: PeerId, run: Uint8Array): string {
  return `${peer}/${Buffer.from(run).toString('hex')}`
}

export function peerOfMember(id: string): PeerId {
  return id.slice(0, id.indexOf('/')) as PeerId
}

/**
 * Encodes a member list. `after` is the version of the stored list that is being replaced. Including that version makes
 * each encoded value unique. A writer can therefore recognise its own value when it reads the list back.
 */
export function encodeMembers(
  members: readonly GroupMemberEntry[],
  after: number,
  mode?: MemberList['mode'],
): Uint8Array {
  return Buffer.from(JSON.stringify({ after, members, mode }))
}

export function decodeMembers(register: { version: number; value: Uint8Array } | undefined): MemberList {
  if (register === undefined) return { version: 0, members: [] }
  const { version, value } = register
  // Treat an unreadable list as empty.
  return { version, members: [], ...jsonOf(value, stored) }
}

/**
 * Assigns the partitions evenly, so that the members' shares differ by at most one. The assignment is sticky: members
 * keep their current partitions where possible.
 */
export function assign(members: readonly GroupMemberEntry[], partitions: number): GroupMemberEntry[] {
  const free = new Set(Array(partitions).keys())
  const kept = members.map((member) => ({ member, own: member.partitions.filter((number) => free.delete(number)) }))
  // The members that already have the most partitions get the larger shares, so that fewer partitions move.
  const byShare = kept.toSorted((a, b) => b.own.length - a.own.length)
  const shareOf = (at: number) => Math.floor(partitions / members.length) + (at < partitions % members.length ? 1 : 0)
  for (const [at, { own }] of byShare.entries()) for (const number of own.splice(shareOf(at))) free.add(number)
  const left = [...free].sort((a, b) => a - b)
  for (const [at, { own }] of byShare.entries()) own.push(...left.splice(0, shareOf(at) - own.length))
  return kept.map(({ member, own }) => ({ ...member, partitions: own.sort((a, b) => a - b) }))
}
