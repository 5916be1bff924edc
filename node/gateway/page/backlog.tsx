/** Shows on the overview page which messages have waited longest in the whole cluster, why, and who holds them. */
import { useState } from 'preact/hooks'
import { sourcesOf } from '../../base/diagnosis/link-backlog.ts'
import type {
  ClusterInventory,
  InventoryConsumer,
  InventoryItem,
  InventoryQueue,
  LinkSummary,
} from '../../base/types.ts'
import { findIn, linkTo } from './address.ts'
import { Holders, sourceLinkOf } from './consumers.tsx'
import { NamespaceTag } from './parts.tsx'
import { Table } from './table.tsx'
import { count, duration, rate, sum } from './text.ts'

export interface Backlog extends Pick<InventoryItem, 'name' | 'namespace' | 'oldestAgeMs'> {
  kind: 'queue' | 'topic group' | 'log group' | 'subscription' | 'session'
  link: string
  /** Undefined if no peer that stores the records has answered. */
  records: number | undefined
  why: string
  consumers: InventoryConsumer[]
}

const listedMax = 10
const kinds = { group: 'topic group', 'log-group': 'log group', subscription: 'subscription' } as const

export function backlogsOf({ queues, subscriptions, sessions }: ClusterInventory, links?: LinkSummary[]): Backlog[] {
  const { ofQueue, ofSubscription, ofSession } = sourcesOf(links)
  const forLink = (name: string | undefined) =>
    name === undefined ? undefined : { link: linkTo('links', name), why: `Waiting for link ${name}`, consumers: [] }
  return [
    ...queues.map((queue): Backlog => {
      const link = linkTo('queues', queue.storedName)
      return {
        ...queue,
        kind: 'queue',
        link,
        records: queue.backlog,
        why: stateOf(queue),
        ...(!queue.isPaused && forLink(ofQueue(queue))),
      }
    }),
    ...subscriptions.map(
      (each): Backlog => ({
        ...each,
        kind: kinds[each.kind],
        name: `${each.name} on ${each.source}`,
        link: sourceLinkOf(each),
        records: each.backlog,
        why: each.kind === 'subscription' ? 'Not yet read' : progressOf(each.consumers, each.acknowledgedPerSecond),
        ...forLink(ofSubscription(each)),
      }),
    ),
    ...sessions.map(
      (session): Backlog => ({
        ...session,
        kind: 'session',
        link: findIn('subjects', session.name),
        records: session.backlog,
        why: session.offlineMs === undefined ? 'Connected' : `Offline for ${duration(session.offlineMs)}`,
        consumers: [],
        ...forLink(ofSession(session)),
      }),
    ),
  ]
}

function stateOf({ isOffline, isPaused, holdsDeadLetters, consumers, rates, ...counts }: InventoryQueue): string {
  if (isOffline) return 'No majority of replicas'
  if (counts.backlog === undefined) return 'No replica has answered'
  if (isPaused) return 'Paused'
  if (counts.delayed === counts.backlog) return 'Delayed'
  if (holdsDeadLetters && consumers.length === 0) return 'Dead letters'
  if (rates.acknowledged > 0 && rates.stored > 1.1 * rates.acknowledged)
    return `Falling behind: ${rate(rates.stored)}/s in, ${rate(rates.acknowledged)}/s out`
  return progressOf(consumers, rates.acknowledged)
}

function progressOf(consumers: readonly InventoryConsumer[], acknowledged = 0): string {
  if (acknowledged > 0) return `Moving at ${rate(acknowledged)}/s`
  if (consumers.length === 0) return 'No consumer'
  if (consumers.every(({ prefetch, unacknowledged = 0 }) => prefetch && unacknowledged >= prefetch))
    return 'Prefetch full, nothing acknowledged'
  return sum(consumers.map(({ unacknowledged }) => unacknowledged)) > 0 ? 'Nothing acknowledged' : 'Nothing taken'
}

export function BacklogTable({ backlogs }: { backlogs: Backlog[] }) {
  // Held messages come first, because thousands of queues without a consumer would hide the one that hangs.
  const isHeld = ({ consumers, why }: Backlog) => Number(consumers.length > 0 && !why.startsWith('Moving'))
  const minutesOf = ({ oldestAgeMs = 0 }: Backlog) => Math.floor(oldestAgeMs / 60_000)
  const [limit, setLimit] = useState(listedMax)
  const waiting = backlogs
    .filter(({ records }) => records !== 0)
    .sort((a, b) => isHeld(b) - isHeld(a) || minutesOf(b) - minutesOf(a) || (b.records ?? 0) - (a.records ?? 0))
  if (waiting.length === 0) return null
  return (
    <section>
      <h2>Waiting messages</h2>
      <Table
        label="Waiting messages"
        rows={waiting.slice(0, limit)}
        keyOf={({ kind, namespace, name }) => `${kind} ${namespace} ${name}`}
        columns={[
          {
            head: 'Where',
            cell: ({ name, namespace, link, kind }) => (
              <>
                <a href={link}>{name}</a>
                <NamespaceTag namespace={namespace} /> <small>{kind}</small>
              </>
            ),
          },
          { head: 'Backlog', by: ({ records }) => records },
          ageColumn,
          { head: 'Why', cell: ({ why }) => why },
          { head: 'Held by', cell: ({ consumers }) => (consumers.length === 0 ? '–' : <Holders of={consumers} />) },
        ]}
      />
      {waiting.length > limit && (
        <button type="button" onClick={() => setLimit(Number.POSITIVE_INFINITY)}>
          Show all {count(waiting.length)} backlogs
        </button>
      )}
    </section>
  )
}

export const ageColumn = {
  head: 'Oldest',
  by: ({ oldestAgeMs }: { oldestAgeMs?: number | undefined }) => oldestAgeMs,
  cell: ({ oldestAgeMs }: { oldestAgeMs?: number | undefined }) =>
    oldestAgeMs === undefined ? '–' : duration(oldestAgeMs),
}
