/** Describes the groups and named subscriptions of the topics that this peer stores, and the sessions of subjects. */

import { limits } from '../../base/limits.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { QueueLeader } from '../../messaging/lending/leader/leader.ts'
import { topicOf } from '../../messaging/subject/parts.ts'
import { expiryOf } from '../../messaging/subject/session-table.ts'
import type { Space } from '../../messaging/subject/space.ts'
import { controlTopicOf } from '../../messaging/topic/subscription-start.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { subscriberNameOf } from '../local-subjects.ts'
import { countAll, type InventoryParts } from './parts.ts'
import { ageOf, type Row } from './rows.ts'

const filtersMax = 20

export function topicGroupRows(parts: InventoryParts): Promise<Row<'subscriptions'>[]> {
  const { placement, logs, clock } = parts
  const counts: (() => Promise<Row<'subscriptions'>[]>)[] = []
  for (const { name, group } of logs.queues.catalog.all()) {
    const leader = group && logs.queues.leaderNamed(name)
    if (leader !== undefined) counts.push(() => groupRows(parts, leader))
  }
  for (const [topic, { log }] of placement.held())
    if (!isOwn(topic) && placement.isCarried(topic) && placement.has(controlTopicOf(topic)))
      counts.push(() => namedRows(parts, log))
  return countAll(clock, counts, (count) => count())
}

async function groupRows({ clock }: InventoryParts, leader: QueueLeader): Promise<Row<'subscriptions'>[]> {
  const { feeder, queue } = leader
  await leader.loaded
  if (feeder === undefined || queue.group === undefined || !leader.isCurrent) return []
  const { lag: backlog, oldestAt, members, isEstimate } = await leader.countGroup(feeder)
  const consumers = members.map(({ peer, inFlight }) => ({
    id: peer,
    peer,
    protocol: 'grapevine',
    unacknowledged: inFlight,
  }))
  const counts = { backlog, done: feeder.log.endOffset - backlog, oldestAgeMs: ageOf(oldestAt, clock.now()) }
  const about = { kind: 'group' as const, source: queue.group.topic, name: queue.group.name, rank: 1, consumers }
  return [{ ...about, ...counts, ...(isEstimate && { isEstimate }) }]
}

async function namedRows({ topics, clock }: InventoryParts, log: TopicLog): Promise<Row<'subscriptions'>[]> {
  return (await topics.subscriptions(log.topic, true)).map(({ name, lag: backlog = 0, oldestAt }) => {
    const counts = { backlog, done: log.endOffset - backlog, oldestAgeMs: ageOf(oldestAt, clock.now()) }
    return { kind: 'subscription', source: log.topic, name, rank: 0, consumers: [], ...counts }
  })
}

export async function sessionRows(parts: InventoryParts): Promise<Row<'sessions'>[]> {
  const known = parts.placement.known()
  const spaces = [...parts.subjects.spaces()].filter(({ id }) => known.has(topicOf('sessions', id)))
  const rows = await countAll(parts.clock, spaces, (space) => sessionsIn(parts, space))
  return rows.sort((a, b) => (b.backlog ?? 0) - (a.backlog ?? 0)).slice(0, limits.inventorySessionsMax)
}

async function sessionsIn(
  { placement, presence, members, clock }: InventoryParts,
  space: Space,
): Promise<Row<'sessions'>[]> {
  const log = placement.isCarried(space.messagesTopic) ? placement.openedLog(space.messagesTopic) : undefined
  const table = (log === undefined ? space.openSessions : await space.sessions())?.table
  if (table === undefined) return []
  if (log !== undefined) await space.backlogs.update(table, log)
  const carriers = [members.me, ...presence.carriersOf(table.follower.log.topic)]
  const [now, copies] = [clock.now(), carriers.filter((peer) => members.disks.counts(peer)).length]
  return [...table.rows.values()].flatMap((row) => {
    const { session } = row
    if (session === undefined || session.expiresMs === 0) return []
    const { namespace, filters = [], held = [], owner, endedAt } = session
    const [counted, expiresAt] = [log && space.backlogs.of(row), expiryOf(session)]
    return {
      namespace,
      name: subscriberNameOf(row.key),
      filters: filters.slice(0, filtersMax).map(({ filter }) => filter),
      owner: owner?.peer,
      offlineMs: ageOf(endedAt, now),
      expiresAt: Number.isFinite(expiresAt) ? expiresAt : undefined,
      backlog: counted && counted.waiting + held.length,
      inFlight: held.length,
      oldestAgeMs: ageOf(counted?.oldestAt, now),
      copies,
    }
  })
}
