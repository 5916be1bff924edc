/** Finds consumer groups by name. Topics and logs both have groups, and a topic and a log may share a name. */

import {
  GrapevineError,
  type Group,
  type GroupOptions,
  type GroupSummary,
  isError,
  type LogGroup,
  type Peer,
} from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { discover, notFound } from '../noun/existing.ts'
import { note } from '../output.ts'

export interface GroupArguments extends PlaceOptions {
  kind?: 'topic' | 'log'
}

export type FoundGroup =
  | { kind: 'topic'; summary: GroupSummary; open(change?: GroupOptions): Group<Uint8Array> }
  | { kind: 'log'; open(): LogGroup<Uint8Array> }

/** Whether a group on a log belongs to Kafka clients. Only those clients can join it. */
export function isKafkaGroup(name: string): boolean {
  return /^(kafka|share):/.test(name)
}

/**
 * Returns the number of consumers that the deletion of a group would stop. A Kafka group is never deleted while its
 * consumers read the log, so there is nothing to confirm.
 */
export function stoppedConsumers(name: string, members: readonly object[]): number {
  return isKafkaGroup(name) ? 0 : members.length
}

/** Returns the group settings among a command's options. Options that were not given are left out. */
export function groupOptionsOf(options: GroupOptions): GroupOptions {
  const { type, from, where, maxReceives, deadLetter, leaseMs } = options
  const given = { type, from, where, maxReceives, deadLetter, leaseMs }
  return Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
}

/** Returns the names of the groups on a log. Empty if there is no such log. */
export async function logGroupNames(peer: Peer, log: string): Promise<string[]> {
  if (!(await peer.logs()).some(({ name }) => name === log)) return []
  try {
    const { groups, lacksKafkaGroups } = await peer.log(log).status()
    if (lacksKafkaGroups) note(`The Kafka groups of ${log} are not shown, because their coordinator does not respond.`)
    return groups
  } catch (error) {
    if (isError(error, 'NoLog')) return []
    throw error
  }
}

/** Creates nothing. Throws `InvalidOption` if both a topic and a log have the group and `kind` is undefined. */
export async function findGroup(
  peer: Peer,
  source: string,
  name: string,
  kind: GroupArguments['kind'],
): Promise<FoundGroup | undefined> {
  const summary = kind === 'log' ? undefined : (await peer.groups(source)).find((group) => group.name === name)
  const isOnLog = kind !== 'topic' && (await logGroupNames(peer, source)).includes(name)
  if (summary !== undefined && isOnLog) {
    const sentence = `the topic ${source} and the log ${source} both have a group ${name}: add --kind topic or --kind log`
    throw new GrapevineError('InvalidOption', sentence, { option: 'kind' })
  }
  if (isOnLog) return { kind: 'log', open: () => peer.log<Uint8Array>(source, { codec: 'bytes' }).group(name) }
  if (summary === undefined) return undefined
  const topic = peer.topic<Uint8Array>(source, { codec: 'bytes' })
  return { kind: 'topic', summary, open: (change) => topic.group(name, change) }
}

/** Runs `act` with an existing group. Throws `InvalidOption` if the group does not exist. */
export function withGroup<R>(
  source: string,
  name: string,
  options: GroupArguments,
  act: (group: FoundGroup, peer: Peer, stop: AbortSignal) => Promise<R>,
): Promise<R> {
  return withPeer(options, async ({ peer }, stop) => {
    const found = await discover(() => findGroup(peer, source, name, options.kind), stop)
    if (found === undefined) throw notFound('group', `${name} on ${source}`)
    return act(found, peer, stop)
  })
}
