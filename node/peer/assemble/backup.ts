/** Finds what a backup of this peer would lack, and fetches it first for a backup of the whole cluster. */
import type { Readable } from 'node:stream'
import { limits } from '../../base/limits.ts'
import { expecting } from '../../base/tasks.ts'
import type { Omission, TopicName } from '../../base/types.ts'
import { isLogTopic, passingKindOf } from '../../base/wire/topic.ts'
import { parentOf } from '../../cluster/registry/topics.ts'
import { topicsOf } from '../../messaging/log/catalog/entries.ts'
import type { Modules } from './assembly.ts'

const atOnce = 50

/** Calls `snapshot` with the omissions. With `isWhole`, this peer first copies all topics and logs that it can. */
export async function backUp(
  modules: Modules,
  isWhole: boolean,
  snapshot: (missing: Omission[]) => Promise<Readable>,
): Promise<Readable> {
  const { placement, logs, members, exchange } = modules
  if (isWhole) await members.triedAll().then(() => exchange.current())
  const topics = await topicsIn(modules)
  const unfetched = new Set<TopicName>()
  const releases: (() => void)[] = []
  try {
    const all = isWhole ? [...topics, ...logs.entries.all().flatMap(topicsOf)] : []
    const fetch = async (topic: TopicName) => {
      if (!(await (isLogTopic(topic) ? fetchPartition : fetchTopic)(modules, topic, releases))) unfetched.add(topic)
    }
    for (let from = 0; from < all.length; from += atOnce) {
      const outcomes = await Promise.allSettled(all.slice(from, from + atOnce).map(fetch))
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
    }
    const has = (topic: TopicName) =>
      !unfetched.has(topic) && (isLogTopic(topic) ? logs.partition(topic) !== undefined : placement.isCarried(topic))
    return await snapshot(omissionsOf(modules, topics, has))
  } finally {
    for (const release of releases) release()
  }
}

/** Lists the topics of the cluster, including those of absent members. Requests and replies are not worth keeping. */
async function topicsIn({ placement, membership }: Modules): Promise<TopicName[]> {
  const ofMembers = (await membership.list.list([])).flatMap(({ topics }) => topics as TopicName[])
  const isLasting = (topic: TopicName) => passingKindOf(topic) === undefined || parentOf(topic) !== undefined
  return [...new Set([...placement.known(), ...ofMembers])].filter((topic) => !isLogTopic(topic) && isLasting(topic))
}

function omissionsOf({ logs, queues }: Modules, topics: TopicName[], has: (topic: TopicName) => boolean): Omission[] {
  const ofLogs = logs.entries.all().flatMap((entry): Omission[] => {
    const partitions = topicsOf(entry).flatMap((topic, number) => (has(topic) ? [] : number))
    if (partitions.length === 0) return []
    return [entry.queue ? { kind: 'queue', name: entry.queue.name } : { kind: 'log', name: entry.name, partitions }]
  })
  const lacking = topics.filter((topic) => !has(topic))
  const names = new Set(lacking.filter((topic) => parentOf(topic) === undefined && !logs.queues.has(topic)))
  const parents = new Set(lacking.flatMap((topic) => parentOf(topic) ?? []))
  return [
    ...ofLogs,
    ...[...names].map((name): Omission => ({ kind: queues.rules.catalog.has(name) ? 'queue' : 'topic', name })),
    ...[...parents].flatMap((name): Omission[] => (names.has(name) ? [] : [{ kind: 'acknowledgements', name }])),
  ].sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Resolves with false if no running peer has the topic. */
async function fetchTopic(modules: Modules, topic: TopicName, releases: (() => void)[]): Promise<boolean> {
  const { placement, topics, membership, presence } = modules
  const wasCarried = placement.isCarried(topic)
  if (!wasCarried && presence.carriersOf(topic).length === 0) return false
  await placement.carry(topic, 'carried')
  releases.push(() => placement.drop(topic, 'carried'))
  await topics.meet(topic, 'heard')
  await membership.catchUp.fetch(topic)
  return wasCarried || placement.carriers(topic).length > 0
}

/** Resolves with false if the committed records do not arrive. */
async function fetchPartition({ logs }: Modules, topic: TopicName, releases: (() => void)[]): Promise<boolean> {
  // A listener keeps the replica from being deleted.
  releases.push(logs.onChange(topic, () => undefined))
  const fetch = async () => {
    const [partition, view] = await Promise.all([logs.copyOf(topic), logs.view(topic)])
    if (view !== undefined) logs.reads.onCommitted(topic, view.end)
    await logs.reads.catchUp(partition, limits.confirmTimeoutMs)
    return true
  }
  return (await fetch().catch(expecting('ReadTimeout', 'NoLog'))) === true
}
