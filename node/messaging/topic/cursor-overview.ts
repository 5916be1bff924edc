/** Lists a topic's named subscriptions from their shared cursors, without opening any subscription. */
import type { FeedId, TopicName } from '../../base/types.ts'
import type { FeedRange, TopicLog } from '../../storage/store/topic-log.ts'
import type { Cursor } from './cursor.ts'
import { cursorIn, statesIn } from './cursor-log.ts'
import { controlTopicOf } from './subscription-start.ts'
import type { Topics, TopicsOptions } from './topics.ts'

export interface SubscriptionSummary {
  name: string
  /** The approximate number of unacknowledged records. Undefined if this peer does not store the topic. */
  lag: number | undefined
  /** When the oldest of those records was published. */
  oldestAt?: number | undefined
}

interface Parts extends Pick<TopicsOptions, 'registry' | 'placement' | 'clock'> {
  topics: Topics
}

export async function subscriptionsOf(
  topic: TopicName,
  parts: Parts,
  withAges = false,
): Promise<SubscriptionSummary[]> {
  const { placement, topics } = parts
  const cursors = await cursorsOf(topic, parts)
  if (cursors.size === 0) return []
  const records = placement.isCarried(topic) ? await placement.openLog(topic) : undefined
  const summaries: SubscriptionSummary[] = []
  for (const [name, cursor] of cursors) {
    const { lag, oldestAt } = (records && (await lagOf(cursor, records, topics.latestBy))) ?? {}
    summaries.push({ name, lag, ...(withAges && { oldestAt }) })
  }
  return summaries.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Returns the shared cursors of the topic's subscriptions, by name. Rejects with `ReadTimeout`. */
export async function cursorsOf(topic: TopicName, parts: Parts): Promise<Map<string, Cursor>> {
  const { placement, topics } = parts
  const control = controlTopicOf(topic)
  const cursors = new Map<string, Cursor>()
  if (!placement.known().has(control)) return cursors
  const wasCarried = placement.isCarried(control)
  const log = await placement.carry(control, 'subscribed')
  try {
    // Fetch everything that friends have first, or the list could be incomplete.
    await topics.fill({ log, wasCarried, ended: new Promise(() => undefined) })
    await readCursors(log, cursors, { ...parts, topic })
  } finally {
    placement.drop(control, 'subscribed')
  }
  return cursors
}

async function readCursors(
  log: TopicLog,
  cursors: Map<string, Cursor>,
  { topic, registry, clock }: Parts & { topic: TopicName },
): Promise<void> {
  for (let offset = log.startOffset; ; ) {
    await clock.breathe()
    const at = await log.at(offset)
    if (at === undefined) return
    offset = at.nextOffset
    if ('damaged' in at) continue
    const { time } = at.batch.head.fields
    for (const [name, state] of statesIn(at.batch))
      if (time > registry.subscriptionDeletedAt(topic, name)) cursorIn(cursors, name).merge(state)
  }
}

type LatestBy = Topics['latestBy']

async function lagOf(
  cursor: Cursor,
  log: TopicLog,
  latestBy: LatestBy,
): Promise<{ lag: number; oldestAt: number | undefined }> {
  let lag = 0
  let oldestAt: number | undefined
  for (const [feed, range] of log.feeds) {
    const acks = cursor.state([feed]).feeds[feed]
    if (acks !== undefined && acks.low >= range.nextIndex) continue
    const first = await firstWanted(cursor, log, feed, range, latestBy)
    if (first === undefined) continue
    const done = (acks?.ranges ?? []).reduce((sum, [from, to]) => sum + Math.max(0, to - Math.max(from, first)), 0)
    const next = Math.max(first, acks?.low ?? 0)
    if (range.nextIndex - next <= done) continue
    lag += range.nextIndex - next - done
    const time = await timeOf(log, feed, range, next)
    if (time !== undefined) oldestAt = Math.min(oldestAt ?? time, time)
  }
  return { lag, oldestAt }
}

/** Finds by binary search the time of the batch that has the record with this index. */
async function timeOf(log: TopicLog, feed: FeedId, { base, last }: FeedRange, index: number) {
  let [from, to] = [base, last]
  while (from < to) {
    const middle = Math.floor((from + to) / 2)
    const head = (await log.head(feed, middle))?.fields
    if (head === undefined || head.firstIndex + head.count <= index) from = middle + 1
    else to = middle
  }
  return (await log.head(feed, from))?.fields.time
}

/** Finds by binary search the feed's first batch that the subscription wants, and returns its first record index. */
async function firstWanted(
  cursor: Cursor,
  log: TopicLog,
  feed: FeedId,
  { base, last, author }: FeedRange,
  latestBy: LatestBy,
): Promise<number | undefined> {
  let [from, to] = [base, last + 1]
  let first: number | undefined
  while (from < to) {
    const middle = Math.floor((from + to) / 2)
    const head = (await log.head(feed, middle))?.fields
    const since = cursor.wantedSince(feed, middle, (time) => latestBy(author, time))
    if (head !== undefined && head.time >= since) {
      first = head.firstIndex
      to = middle
    } else from = middle + 1
  }
  return first
}
