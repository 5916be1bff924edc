/** Describes the queues that this peer stores or leads, and the consumers of queues on this peer. */
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { isOwn } from '../../base/wire/topic.ts'
import { controlOf } from '../../messaging/group/control-topic.ts'
import { queueGroup } from '../../messaging/group/settings.ts'
import type { Partition } from '../../messaging/log/replica/partition.ts'
import { countsOf, sharesOf } from '../../messaging/queue/classic/classic.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { storedAt } from './logs.ts'
import { countAll, type InventoryParts } from './parts.ts'
import { ageOf, type Row } from './rows.ts'

/** The object that a polling client passes to `receive` as its holder. */
export interface Poller {
  readonly consumer?: Pick<Row<'queueConsumers'>, 'protocol' | 'name' | 'address' | 'user'>
}

export function queueRows(parts: InventoryParts): Promise<Row<'queues'>[]> {
  const { placement, queues, logs, clock } = parts
  const known = placement.known()
  const counts: (() => Promise<Row<'queues'> | []>)[] = []
  for (const topic of logs.queues.catalog.byTopic.keys()) {
    const partition = logs.partition(topic)
    if (partition?.isLeading) counts.push(() => onLog(parts, partition))
  }
  for (const [name, { log }] of placement.held()) {
    if (isOwn(name) || logs.queues.has(name) || queues.rules.catalog.kindsOf(name).length === 0) continue
    const isOpened = queues.memberOf(name)?.isOpen || known.has(controlOf(name, queueGroup))
    if (placement.isCarried(name) || log.records > 0) counts.push(() => classic(parts, log, isOpened))
  }
  return countAll<(typeof counts)[number], Row<'queues'>>(clock, counts, (count) => count())
}

async function classic(parts: InventoryParts, log: TopicLog, isOpened: boolean): Promise<Row<'queues'>> {
  const { queues, groups, placement, clock } = parts
  const { topic: name, bytes } = log
  const place = { topic: name, group: queueGroup, control: controlOf(name, queueGroup) }
  const attributesOf = queues.rules.catalog.attributesFor(name)
  const count = log.records === 0 ? undefined : await groups.backlogs.of({ ...place, attributesOf }, log, isOpened)
  const member = queues.memberOf(name)?.isOpen ? queues.memberOf(name) : undefined
  const { backlog = 0, inFlight = 0, delayed = 0, settings = member?.options.settings } = count ?? {}
  const shares = member?.queue.counts() ?? { out: inFlight, delayed }
  // Such a queue keeps messages in flight after their consumer has left, and only a member knows which.
  const isLingering = backlog > 0 && !count?.isEstimate && settings?.keepInFlight && member?.queue.hasDelivered
  const counts = isLingering
    ? await countsOf(name, member)
    : sharesOf(backlog, shares.out, Math.max(delayed, shares.delayed))
  return {
    name,
    // A peer that is no replica has only the messages that were sent through it.
    rank: placement.isCarried(name) ? 1 + Number(member !== undefined) : 0,
    ready: counts.ready,
    inFlight: counts.inFlight,
    delayed: counts.delayed,
    bytes,
    oldestAgeMs: ageOf(count?.oldestAt, clock.now()),
    ...(count?.isEstimate && { isEstimate: true }),
    deadLetter: settings?.deadLetter,
    maxLength: settings?.maxLength || undefined,
  }
}

async function onLog({ logs, queues, clock }: InventoryParts, partition: Partition): Promise<Row<'queues'> | []> {
  const leader = logs.queues.leaderOf(partition)
  await leader?.loaded
  if (!leader?.isCurrent) return []
  const { name, isFifo } = leader.queue
  const { ready, inFlight, delayed, dying } = await leader.count()
  const { index } = leader.state
  const isDue = (offset: number) => index.standingOf(offset) !== 'delayed'
  const oldest = ready + inFlight === 0 ? undefined : index.offsets().take(limits.inventoryDelayedMax).find(isDue)
  const oldestAgeMs = ageOf(oldest === undefined ? undefined : await storedAt(partition, oldest), clock.now())
  const { deadLetter, maxLength } = queues.engines.settingsOf(name, isFifo)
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
