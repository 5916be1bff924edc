/** Describes the partitions that this peer stores, and the groups on them. */
import { limits } from '../../base/limits.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { isOwn } from '../../base/wire/topic.ts'
import { partitionKeyOf } from '../../messaging/coordinator/member.ts'
import { coordinatorErrors } from '../../messaging/coordinator/refusal.ts'
import type { GroupOnLog } from '../../messaging/coordinator/state.ts'
import { type LogEntry, partitionOf } from '../../messaging/log/catalog/entries.ts'
import type { Partition } from '../../messaging/log/replica/partition.ts'
import type { Logs } from '../../messaging/log-api/logs.ts'
import { shownNameOf } from '../../messaging/log-group/coordinated.ts'
import { decodeMembers, memberPrefix, peerOfMember } from '../../messaging/log-progress/members.ts'
import { Progress, progressPrefix } from '../../messaging/log-progress/progress.ts'
import { decodeRedriveList, redrivenAfter, redrivenPrefix } from '../../messaging/log-progress/redriven.ts'
import { sharingErrors } from '../../messaging/log-progress/refusal.ts'
import { describeCall } from '../../messaging/log-sharing/calls.ts'
import { countAll, type InventoryParts } from './parts.ts'
import { ageOf, type Row } from './rows.ts'

type GroupRow = Row<'subscriptions'>
type Standing = Pick<GroupRow, 'name' | 'backlog' | 'consumers'> & {
  /** Undefined if a Kafka group has no commit. It may have begun at the end, so the age of its backlog is unknown. */
  next: number | undefined
}

/** The times that the last readings have looked up, so that an offset is read from the disk only once. */
const times = new WeakMap<Partition, Map<number, number>>()

/** Returns when the batch with this offset was stored. Undefined if compaction has rewritten the batch. */
export async function storedAt(partition: Partition, offset: number): Promise<number | undefined> {
  const known = times.get(partition) ?? new Map<number, number>()
  const time = known.get(offset) ?? (await partition.batchAt(offset))?.batch.head.fields.time
  if (known.size > limits.logGroupsListedMax) known.clear()
  if (time !== undefined) times.set(partition, known.set(offset, time))
  return time
}

export function partitionRows({ logs, clock }: InventoryParts): Promise<Row<'partitions'>[]> {
  return countAll(clock, reported(logs), async ([partition]) => {
    const { topic: name, start, bytes, isLeading: isLeader } = partition
    const records = Math.max(0, partition.stored.chain.committedEnd - start)
    const oldestAgeMs = ageOf(records === 0 ? undefined : await storedAt(partition, start), clock.now())
    return { name, isLeader, records, bytes, oldestAgeMs }
  })
}

export function logGroupRows({ logs, clock }: InventoryParts): Promise<GroupRow[]> {
  const coordinated = coordinatedGroups(logs)
  return countAll(clock, reported(logs), async ([partition, entry]) => {
    const own = [...partition.stored.registers.committedNames()].filter((name) => name.startsWith(progressPrefix))
    const standings = await Promise.all(
      own.map((name) => standingOf(logs, partition, name.slice(progressPrefix.length))),
    )
    const groups = await coordinated(entry)
    const ofKafka: Standing[] = []
    for (const group of groups ?? [])
      if (isOnLog(group, entry)) ofKafka.push(await kafkaStandingOf(logs, partition, entry, group))
    const about = { kind: 'log-group', source: partition.topic, rank: Number(partition.isLeading) } as const
    const rows: GroupRow[] = []
    for (const { next, ...standing } of [...standings.flat(), ...ofKafka]) {
      const hasAge = standing.backlog > 0 && next !== undefined
      const time = hasAge ? await storedAt(partition, Math.max(next, partition.start)) : undefined
      const done = partition.stored.chain.committedEnd - standing.backlog
      rows.push({ ...about, ...standing, done, oldestAgeMs: ageOf(time, clock.now()) })
    }
    return groups ? [...rows, { ...about, name: '', backlog: 0, done: 0, consumers: [], isEnd: true }] : rows
  })
}

/** A follower reports too, because it may be the only replica that the reader can reach. */
function* reported(logs: Logs): Generator<[Partition, LogEntry]> {
  for (const [topic, partition] of logs.replicas.partitions) {
    const entry = logs.entries.ofTopic(topic)
    if (entry !== undefined && !isOwn(entry.name)) yield [partition, entry]
  }
}

/** Asks the coordinator once for all logs, and for each log only if that answer was cut short. */
function coordinatedGroups({ coordination }: Logs): (entry: LogEntry) => Promise<readonly GroupOnLog[] | undefined> {
  const answers = new Map<string, Promise<readonly GroupOnLog[] | undefined>>()
  const ask = (log: string) => {
    const asking =
      answers.get(log) ??
      coordination
        .ask('groupsOn', { log }, limits.inventoryCountMs / 2)
        .catch(expecting(...coordinatorErrors))
        .then((answer) => answer?.groups)
    answers.set(log, asking)
    return asking
  }
  return async ({ id }) => {
    const all = coordination.exists ? await ask('') : []
    return all === undefined || all.length < limits.logGroupsListedMax ? all : ask(id)
  }
}

function isOnLog({ members, offsets }: GroupOnLog, { id }: LogEntry): boolean {
  const isOfLog = (key: string): boolean => key.startsWith(id)
  return offsets.some(({ partition }) => isOfLog(partition)) || members.some((each) => each.partitions.some(isOfLog))
}

async function kafkaStandingOf(
  logs: Logs,
  { topic, start, committedEnd }: Partition,
  entry: LogEntry,
  { group, members, offsets }: GroupOnLog,
): Promise<Standing> {
  const key = partitionKeyOf(entry.id, partitionOf(topic))
  const next = offsets.find((each) => each.partition === key)?.offset
  const consumers = members
    .filter(({ partitions }) => partitions.includes(key))
    .map(({ id = '', peer, client, host }) => ({
      id,
      peer: peer as PeerId,
      protocol: 'Kafka',
      name: client,
      address: host,
    }))
  const backlog = await logs.blocks.lagBetween(topic, Math.max(start, next ?? 0), committedEnd)
  // The oldest waiting record follows the markers, which may be much older.
  return { name: shownNameOf(group), next: next === undefined ? undefined : committedEnd - backlog, backlog, consumers }
}

async function standingOf(logs: Logs, partition: Partition, name: string): Promise<Standing[]> {
  const { registers, chain } = partition.stored
  const register = registers.committed(progressPrefix + name)
  if (register === undefined) return []
  const { next, time, shared, holder, doneAfterNext, redriven } = Progress.decode(register)
  const finished = shared?.finished ?? doneAfterNext
  const from = Math.max(next, partition.start)
  const hasRecords = (await logs.blocks.lagBetween(partition.topic, from, chain.committedEnd)) > 0
  const open = time === undefined && hasRecords ? chain.committedEnd - from - finished : 0
  const untaken = redrivenAfter(decodeRedriveList(registers.committed(redrivenPrefix + name)), redriven.taken)
  const stored = { name, next, backlog: Math.max(0, open) + redriven.size + untaken.length }
  const members = shared === undefined ? [] : decodeMembers(registers.committed(memberPrefix + name)).members
  if (partition.isLeading && members.length > 0) {
    const asking = logs.sharing.ask(partition.topic, describeCall, { group: name }, limits.inventoryCountMs / 2)
    const described = await asking.catch(expecting(...operatingErrors, ...sharingErrors))
    const consumers = described?.consumers.map(({ id, peer, terms: { name, about }, credit, unacked }) => {
      const protocol = about?.protocol ?? (about?.address === undefined ? 'grapevine' : 'Pulsar')
      const prefetch = Math.max(0, credit) + unacked
      return {
        id: about?.address ? `${about.address} ${name}` : id,
        peer,
        protocol,
        name,
        address: about?.address,
        prefetch,
        unacknowledged: unacked,
      }
    })
    if (described && consumers) return [{ name, next: described.next, backlog: described.lag, consumers }]
  }
  const ids = shared === undefined && holder !== undefined ? [holder.member] : members.map(({ id }) => id)
  const consumers = ids.map((id) => ({ id, peer: peerOfMember(id), protocol: 'grapevine' }))
  return [{ ...stored, consumers: consumers.filter(({ peer }) => logs.runOf(peer) !== undefined) }]
}
