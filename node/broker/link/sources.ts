/** Creates the objects of a link's flows, and opens, counts and forgets the sources in this cluster. */

import { waitAtMost } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { linkHeaders, ownPrefix, sendHeaders } from '../../base/message/headers.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { ClusterInventory, TopicName } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { storedNameOf } from '../../base/wire/namespace.ts'
import type { Source } from '../../messaging/forward/forwarder.ts'
import { type LogSourceRecord, openLogSource } from '../../messaging/forward/log-source.ts'
import type { Content } from '../../messaging/forward/parcel.ts'
import { openQueueSource } from '../../messaging/forward/queue-source.ts'
import { openTopicSource } from '../../messaging/forward/topic-source.ts'
import { type LogEntry, topicsOf } from '../../messaging/log/catalog/entries.ts'
import type { Partition } from '../../messaging/log/replica/partition.ts'
import { PublicLogGroup } from '../../messaging/log-group/group.ts'
import { codecOf } from '../../messaging/topic/codec.ts'
import type { ForwardParts } from '../forward/parts.ts'
import { forgetSubjects, openSubjectSource, prepareSubjects, type SubjectCursor } from '../forward/subject-source.ts'
import { addToBookmark, bookmarkOf } from './bookmarks.ts'
import { type Channel, filterCovers } from './flows.ts'
import type { ChannelReport } from './frames.ts'
import { createLog } from './layout.ts'
import { countMissed, lossesOf, removedIn, sentOf } from './topic-progress.ts'

/** One end of a channel. */
export interface End {
  readonly link: string
  readonly namespace: string
  readonly channel: Channel
}

/** The name of a link's subscriptions and groups. */
const cursorOf = ({ link }: End) => `link-${link}`
const sessionOf = ({ link }: End) => `link/${link}`

export function storedOf({ namespace, channel }: End): TopicName {
  return storedNameOf(namespace, channel.names[0] as string) as TopicName
}

/** Whether the flow names a queue that lends no messages. A link copies such a stream as it copies a log. */
function isStream({ queues }: ForwardParts, end: End): boolean {
  return end.channel.kind === 'queue' && queues.rules.catalog.rulesOf(storedOf(end))?.isStream === true
}

function isReadByGroup(parts: ForwardParts, end: End): boolean {
  return end.channel.kind === 'log' || isStream(parts, end)
}

/** Returns the log of a log or a queue. */
function logOf({ logs }: ForwardParts, end: End): LogEntry | undefined {
  const name = storedOf(end)
  return end.channel.kind === 'log' ? logs.entries.find(name) : logs.queues.catalog.find(name)?.entry
}

/** Creates a missing queue or log. A source queue has no limit on deliveries. */
export async function create(parts: ForwardParts, end: End, role: 'source' | 'destination'): Promise<void> {
  const { queues, logs, view } = parts
  const [{ kind }, name] = [end.channel, storedOf(end)]
  const isMissing = () =>
    kind === 'queue' ? !queues.rules.catalog.has(name) : kind === 'log' && !logs.entries.find(name)
  if (isMissing()) await view.lookUp()
  if (!isMissing()) return
  if (kind === 'log') return createLog(parts, name)
  queues.requireDurable(name)
  const queue = await queues.create(name, { isFifo: name.endsWith('.fifo') })
  if (role === 'source') await queues.change(queue, { maxReceives: 0 })
}

/** Makes the source keep its messages for the link. `wanted` returns the channel's present filters. */
export async function prepareSource(parts: ForwardParts, end: End, wanted: () => readonly string[]): Promise<void> {
  const { logs } = parts
  const { kind } = end.channel
  await create(parts, end, 'source')
  if (kind === 'subject') return prepareSubjects(parts, subjectCursorOf(end, wanted))
  if (kind === 'topic') return prepareTopic(parts, end)
  const log = logOf(parts, end)
  // A backup must have the names of the records, even if it is taken before the first connection.
  await Promise.all((log ? topicsOf(log) : []).map((topic) => logs.origins.upTo(topic, -1)))
  if (isReadByGroup(parts, end) && log !== undefined) await beginGroup(parts, end, log)
}

async function prepareTopic(parts: ForwardParts, end: End): Promise<void> {
  const { topics } = parts
  const name = storedOf(end)
  const isNew = bookmarkOf(parts, end) === undefined && !(await topics.cursors(name)).has(cursorOf(end))
  const source = await openTopicSource(topics, name, cursorOf(end)).catch(expecting('SubscriptionInUse'))
  try {
    const removed = isNew ? await removedIn(parts, name) : undefined
    if (removed?.size) await addToBookmark(parts, end, { removed: Object.fromEntries(removed) })
  } finally {
    await source?.close()
  }
}

function beginGroup(parts: ForwardParts, end: End, log: LogEntry): Promise<void> {
  const marked = bookmarkOf(parts, end)?.log
  return groupOf(parts, end).begin(topicsOf(log), marked?.id === log.id ? marked.next : [])
}

/** Makes the source send its copies again, for a site that has none of them. The backlog of subjects stays. */
export async function rewindSource(parts: ForwardParts, end: End, wanted: () => readonly string[]): Promise<void> {
  const { kind } = end.channel
  if (kind === 'subject') return prepareSubjects(parts, { ...subjectCursorOf(end, wanted), retainedFor: 'all' })
  if (kind === 'topic') await forgetSource(parts, end)
  await prepareSource(parts, end, wanted)
  if (isReadByGroup(parts, end)) await groupOf(parts, end).seek('earliest')
}

export async function openSource(
  parts: ForwardParts,
  end: End,
  wanted: () => readonly string[],
  run: AbortController,
): Promise<Source> {
  const { logs, topics, queues, steady: clock, leases } = parts
  const [{ kind }, name] = [end.channel, storedOf(end)]
  const { origins } = logs
  const openGroup = async (log: LogEntry, contentOf: (record: LogSourceRecord) => Content): Promise<Source> => {
    // The peer that has added the flow again may not have begun the group yet.
    if (bookmarkOf(parts, end) !== undefined) await beginGroup(parts, end, log)
    const partitioning = () => (kind === 'log' ? logs.entries.find(name) : undefined)
    return openLogSource({ id: log.id, group: groupOf(parts, end), origins, contentOf, partitioning })
  }
  await create(parts, end, 'source')
  switch (kind) {
    case 'subject':
      return openSubjectSource(parts, subjectCursorOf(end, wanted), run)
    case 'topic':
      return openTopicSource(topics, name, cursorOf(end), bookmarkOf(parts, end)?.sent)
    case 'log':
      return openGroup(await logs.naming.lookUp(name), contentOf)
    case 'queue': {
      const log = isStream(parts, end) ? logOf(parts, end) : undefined
      if (log !== undefined) return openGroup(log, streamContentOf)
      const open = (queue: TopicName) => queues.openWithCurrentSettings(queue)
      const own = { clock, leases, origins, catalog: logs.queues.catalog, open, isStream: () => isStream(parts, end) }
      return openQueueSource(own, { name, flow: `${end.link}/${name}` }, run)
    }
  }
}

/** Ends a source whose flow may return. */
export async function parkSource(parts: ForwardParts, end: End, wanted: () => readonly string[]): Promise<void> {
  if (end.channel.kind === 'subject') {
    await prepareSubjects(parts, subjectCursorOf(end, wanted))
    return addToBookmark(parts, end, { session: { namespace: end.namespace, key: sessionOf(end) } })
  }
  try {
    await bookmarkSource(parts, end)
  } finally {
    await forgetSource(parts, end)
  }
}

async function bookmarkSource(parts: ForwardParts, end: End): Promise<void> {
  if (end.channel.kind === 'topic') {
    const cursor = (await parts.topics.cursors(storedOf(end))).get(cursorOf(end))
    if (cursor !== undefined) await addToBookmark(parts, end, { sent: sentOf(cursor, bookmarkOf(parts, end)) })
    return
  }
  const log = isReadByGroup(parts, end) ? logOf(parts, end) : undefined
  if (log === undefined) return
  const { partitions } = await groupOf(parts, end).status()
  const next = partitions.map((partition) => partition.next ?? 0)
  if (next.some((offset) => offset > 0)) await addToBookmark(parts, end, { log: { id: log.id, next } })
}

export async function forgetSource(parts: ForwardParts, end: End): Promise<void> {
  const [{ kind }, name] = [end.channel, storedOf(end)]
  if (kind === 'subject') await forgetSubjects(parts, end.namespace, sessionOf(end))
  else if (kind === 'topic') await parts.topics.topic(name, codecOf('bytes')).deleteSubscription(cursorOf(end))
  else if (isReadByGroup(parts, end) && logOf(parts, end) !== undefined) await groupOf(parts, end).delete()
}

type Backlogs = Pick<ClusterInventory, 'queues' | 'subscriptions' | 'sessions'>

/** Returns a function that finds the backlog of a source. */
export function backlogsIn(
  parts: ForwardParts,
  { queues, subscriptions, sessions }: Backlogs,
): (end: End) => Promise<ChannelReport> {
  const all = new Map<string, { backlog: number | undefined; oldestAgeMs: number | undefined }>([
    ...queues.map((each) => [`queue ${each.storedName}`, each] as const),
    ...subscriptions.map(
      (each) => [`${each.kind === 'log-group' ? 'log' : 'topic'} ${each.storedSource} ${each.name}`, each] as const,
    ),
    ...sessions.map((each) => [`subject ${each.namespace} ${each.name}`, each] as const),
  ])
  // Many links can share a topic.
  const losses = new Map<TopicName, ReturnType<typeof lossesOf>>()
  const missedInTopic = async (end: End): Promise<number | undefined> => {
    const { removed, cursors } = await getOrAdd(losses, storedOf(end), () => lossesOf(parts, storedOf(end)))
    const cursor = cursors?.get(cursorOf(end))
    return cursor && countMissed(removed, cursor, bookmarkOf(parts, end))
  }
  return async (end) => {
    const { kind, id: channel } = end.channel
    const place = kind === 'subject' ? `${end.namespace} ${sessionOf(end)}` : storedOf(end)
    const listed = all.get(`${kind} ${place}${kind === 'topic' || kind === 'log' ? ` ${cursorOf(end)}` : ''}`)
    // A stream also counts the messages that the link has sent.
    const { backlog, oldestAgeMs } = (isStream(parts, end) ? undefined : listed) ?? {}
    const group = isReadByGroup(parts, end) ? groupOf(parts, end) : undefined
    const asking = group?.status().catch(expecting(...operatingErrors))
    const status = asking && (await waitAtMost(parts.steady, limits.forwardSlowMs, asking))
    const missed =
      kind === 'topic' ? await missedInTopic(end) : status?.partitions.reduce((sum, { missed }) => sum + missed, 0)
    return { channel, backlog: backlog ?? status?.lag, oldestAgeMs, missed: missed || undefined }
  }
}

function groupOf(parts: ForwardParts, end: End): PublicLogGroup<Uint8Array> {
  const { logs } = parts
  const name = storedOf(end)
  const options = { maxReceives: 0, leaseMs: limits.forwardLeaseMs, from: 'earliest' } as const
  if (end.channel.kind === 'log') return logs.log<Uint8Array>(name, { codec: 'bytes' }).group(cursorOf(end), options)
  const find = async (): Promise<LogEntry> => {
    const log = logOf(parts, end)
    if (log === undefined) throw new GrapevineError('NoLog', `stream ${name} was deleted`, { log: name })
    return log
  }
  const startOf = (copy: Partition, time: Date): Promise<number> => logs.reads.startOf(copy, time)
  return new PublicLogGroup(name, cursorOf(end), options, { logs, codec: codecOf('bytes'), find, startOf })
}

/** A wider filter stays in the session after the flow was narrowed, because the backlog belongs to that filter. */
function subjectCursorOf(end: End, wanted: () => readonly string[]): SubjectCursor {
  return {
    namespace: end.namespace,
    key: sessionOf(end),
    deadLetter: storedNameOf(end.namespace, `${cursorOf(end)}.dead`) as string,
    retainedFor: 'new',
    expiresMs: () => (wanted().length > 0 ? Number.POSITIVE_INFINITY : limits.meshLinkParkedMs),
    filters(had) {
      if (wanted().length === 0) return had.map((filter) => ({ filter }))
      const isRelated = (old: string) => wanted().some((each) => filterCovers(old, each) || filterCovers(each, old))
      const kept = had.filter(isRelated)
      const added = wanted().filter((each) => !kept.some((old) => filterCovers(old, each)))
      return [...kept, ...added].map((filter) => ({ filter }))
    },
  }
}

/** Grapevine's own headers travel as text, and all other parts of a Kafka record as bytes. A birth travels apart. */
function contentOf(record: LogSourceRecord): Content {
  const { value, exact, partition } = record
  const time = Math.max(-1, Math.floor(record.time))
  if (exact === undefined) return { value, key: record.key, headers: record.headers, time, partition }
  const textOf = (bytes: Uint8Array | null) => bytes && buffer(bytes).toString('latin1')
  const all = exact.headers.map(([name, text]): [string, string | null] => [textOf(name) as string, textOf(text)])
  const hasOwn = all.some(([name]) => name.startsWith(ownPrefix))
  const own = hasOwn ? Object.entries(record.headers).filter(([name]) => name.startsWith(ownPrefix)) : []
  const kept = {
    key: textOf(exact.key),
    isNull: exact.value === null,
    headers: all.filter(([name]) => name !== linkHeaders.birth),
  }
  return { value, headers: hasOwn ? Object.fromEntries(own) : noHeaders, time, partition, exact: kept }
}

/** A message of a stream expires only by the stream's retention, and the destination has its own. */
function streamContentOf({ value, key, headers }: LogSourceRecord): Content {
  const { [sendHeaders.expires]: expires, ...others } = headers
  return { value, key, headers: expires === undefined ? headers : others }
}

const noHeaders = {}
