/** Describes the queues that this peer leads, and the consumers of queues on this peer. */

import { limits } from '../../base/limits.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { QueueDepth } from '../../messaging/lending/leader/leader.ts'
import type { Partition } from '../../messaging/log/replica/partition.ts'
import type { Connected } from '../consumer.ts'
import { storedAt } from './logs.ts'
import { countAll, type InventoryParts } from './parts.ts'
import { ageOf, type Row } from './rows.ts'

/** The object that a polling client passes to `receive` as its holder. */
export interface Poller {
  readonly consumer?: Pick<Row<'queueConsumers'>, 'protocol' | 'name' | 'address' | 'user'>
}

const pollers = new WeakMap<Connected, Poller>()

/** Returns the same holder for all polls of a connection, so that its messages add up. */
export function pollerOf(connection: Connected): Poller {
  return getOrAdd(pollers, connection, () => {
    const { protocol, remoteHost, remotePort, user } = connection.describe()
    return { consumer: { protocol, address: `${remoteHost}:${remotePort}`, user } }
  })
}

export async function queueRows(parts: InventoryParts): Promise<Row<'queues'>[]> {
  const { logs, clock } = parts
  const counts: (() => Promise<Row<'queues'> | []>)[] = []
  // The replicas of a peer that has just started are still opening.
  await logs.replicas.opened()
  for (const [topic, { name }] of logs.queues.catalog.byTopic) {
    const partition = logs.partition(topic)
    if (partition === undefined || isOwn(name)) continue
    if (partition.isLeading || partition.voters.every((voter) => voter === logs.me))
      counts.push(() => rowOf(parts, name, partition))
  }
  return countAll<(typeof counts)[number], Row<'queues'>>(clock, counts, (count) => count())
}

async function rowOf(parts: InventoryParts, name: TopicName, partition: Partition): Promise<Row<'queues'> | []> {
  const { logs, queues, clock } = parts
  // A sole voter leads a moment after its start.
  if (!partition.isLeading)
    await logs.queues
      .open(name)
      ?.counts(limits.queueCountMs)
      .catch(expecting(...operatingErrors))
  const depth = logs.queues.leaders.depthOf(partition) ?? (await depthOf(parts, partition))
  if (depth === undefined) return []
  const { oldest, ...records } = depth
  const oldestAgeMs = ageOf(oldest === undefined ? undefined : await storedAt(partition, oldest), clock.now())
  const { deadLetter, maxLength } = queues.settingsNamed(name)
  const counts = { ...records, bytes: partition.bytes }
  return { name, rank: 3, ...counts, oldestAgeMs, deadLetter, maxLength: maxLength || undefined }
}

/** A listing is no use of the queue, so it does not keep the leader loaded. */
async function depthOf({ logs }: InventoryParts, partition: Partition): Promise<QueueDepth | undefined> {
  const leader = logs.queues.leaders.get(partition.topic) ?? logs.queues.leaderOf(partition)
  await leader?.loaded
  if (!leader?.isCurrent) return undefined
  await leader.count()
  return leader.depth()
}

export function* consumerRows({ connections, queues }: InventoryParts): Generator<Row<'queueConsumers'>> {
  const ofClients = new Map<string, number>()
  for (const { queue, sink } of connections.consumers) {
    const { connection, prefetch, ...holding } = sink.holding?.() ?? {}
    if (connection === undefined) continue
    const { protocol, remoteHost, remotePort, user } = connection.describe()
    ofClients.set(queue, (ofClients.get(queue) ?? 0) + 1)
    const limit = prefetch && Number.isFinite(prefetch) ? prefetch : undefined
    yield { queue, protocol, address: `${remoteHost}:${remotePort}`, user, prefetch: limit, ...holding }
  }
  for (const [queue, consumers] of queues.rules.usage.consumed())
    for (let n = ofClients.get(queue) ?? 0; n < consumers; n++) yield { queue, protocol: 'grapevine' }
  for (const [queue, held] of queues.heldByQueue() as Iterable<[TopicName, Map<Poller, number>]>)
    for (const [{ consumer }, unacknowledged] of held)
      yield { queue, protocol: 'grapevine', ...consumer, unacknowledged }
}
