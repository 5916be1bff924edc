/** Describes the queues that this peer leads, and the consumers of queues on this peer. */

import { limits } from '../../base/limits.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { Partition } from '../../messaging/log/replica/partition.ts'
import { storedAt } from './logs.ts'
import { countAll, type InventoryParts } from './parts.ts'
import { ageOf, type Row } from './rows.ts'

/** The object that a polling client passes to `receive` as its holder. */
export interface Poller {
  readonly consumer?: Pick<Row<'queueConsumers'>, 'protocol' | 'name' | 'address' | 'user'>
}

export function queueRows(parts: InventoryParts): Promise<Row<'queues'>[]> {
  const { logs, clock } = parts
  const counts: (() => Promise<Row<'queues'> | []>)[] = []
  for (const [topic, { name }] of logs.queues.catalog.byTopic) {
    const partition = logs.partition(topic)
    if (partition === undefined || isOwn(name)) continue
    if (partition.isLeading || partition.voters.every((voter) => voter === logs.me))
      counts.push(() => rowOf(parts, name, partition))
  }
  return countAll<(typeof counts)[number], Row<'queues'>>(clock, counts, (count) => count())
}

async function rowOf(parts: InventoryParts, name: TopicName, partition: Partition): Promise<Row<'queues'> | []> {
  const { logs, clock } = parts
  // A sole voter leads a moment after its start.
  if (!partition.isLeading)
    await logs.queues
      .open(name)
      ?.counts(limits.queueCountMs)
      .catch(expecting(...operatingErrors))
  const leader = logs.queues.leaderOf(partition)
  await leader?.loaded
  if (!leader?.isCurrent) return []
  const { ready, inFlight, delayed, dying } = await leader.count()
  const { index } = leader.state
  const isDue = (offset: number) => index.standingOf(offset) !== 'delayed'
  const oldest = ready + inFlight === 0 ? undefined : index.offsets().take(limits.inventoryDelayedMax).find(isDue)
  const oldestAgeMs = ageOf(oldest === undefined ? undefined : await storedAt(partition, oldest), clock.now())
  const { deadLetter, maxLength } = leader.settings
  const counts = { ready, inFlight, delayed: delayed + dying, bytes: partition.bytes }
  return { name, rank: 3, ...counts, oldestAgeMs, deadLetter, maxLength: maxLength || undefined }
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
