/** Compares and copies the committed offsets of consumer groups. */
import { inParallel } from '../../../node/base/async.ts'
import type { Cluster } from './cluster.ts'
import { accepted, codeOf, Setback } from './failure.ts'
import type { Ends, Sink } from './sink.ts'
import { width } from './topics.ts'

interface Committed {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly metadata: string
}

export interface Group {
  readonly name: string
  /** Whether the group has members at the source. */
  readonly isActive: boolean
  /** The translated offsets that the destination lacks. `found` is the offset that it has instead. */
  readonly stale: readonly (Committed & { readonly found: number | undefined })[]
  /** Whether the group has an offset in a partition whose sink is not open. */
  readonly isWaiting: boolean
}

export interface GroupQuery {
  /** The open sinks, by the labels of their partitions. */
  readonly sinks: ReadonlyMap<string, Sink>
  /** The topics that are copied. */
  readonly topics: ReadonlySet<string>
}

export async function listGroups(cluster: Cluster): Promise<{ name: string; isActive: boolean; isShare: boolean }[]> {
  const answers = await Promise.all(cluster.nodes.map((node) => cluster.toNode(node, 'listGroups', {})))
  const groups = answers.flatMap((answer) => accepted(answer, `${cluster.name} cannot list its groups`).groups)
  return groups.map(({ groupId, groupState, protocolType }) => ({
    name: groupId,
    isActive: !['Empty', 'Dead'].includes(groupState),
    isShare: protocolType === 'share',
  }))
}

/** Returns the groups that have offsets in the copied topics. */
export async function compareGroups({ source, destination }: Ends, { sinks, topics }: GroupQuery): Promise<Group[]> {
  const groups: Group[] = []
  const listed = (await listGroups(source)).filter(({ isShare }) => !isShare)
  await inParallel(listed, width, async ({ name, isActive }) => {
    const offsets = [...(await committedBy(source, name))].filter(([, { topic }]) => topics.has(topic))
    if (offsets.length === 0) return
    const copies = await committedBy(destination, name)
    const stale = offsets.flatMap(([label, committed]) => {
      const offset = sinks.get(label)?.translate(committed.offset)
      const copy = copies.get(label)
      const isCopied = copy !== undefined && copy.offset === offset && copy.metadata === committed.metadata
      return offset === undefined || isCopied ? [] : [{ ...committed, offset, found: copy?.offset }]
    })
    groups.push({ name, isActive, stale, isWaiting: offsets.some(([label]) => !sinks.has(label)) })
  })
  return groups.sort((a, b) => a.name.localeCompare(b.name))
}

/** Leaves out the leader epochs, which mean nothing at the destination. */
export async function commit(cluster: Cluster, { name: groupId, stale }: Group): Promise<void> {
  const topics = Array.from(
    Map.groupBy(stale, ({ topic }) => topic),
    ([name, offsets]) => ({
      name,
      partitions: offsets.map(({ partition, offset, metadata }) => ({
        partitionIndex: partition,
        committedOffset: offset,
        committedMetadata: metadata,
      })),
    }),
  )
  const response = await cluster.toCoordinator(groupId, 'offsetCommit', { groupId, topics })
  for (const answer of response.topics.flatMap(({ partitions }) => partitions)) {
    if (codeOf(answer) === 'UNKNOWN_MEMBER_ID')
      throw new Setback(`group ${groupId} has consumers in ${cluster.name} already: stop them`)
    accepted(answer, `${cluster.name} cannot store the offsets of group ${groupId}`)
  }
}

/** Returns the offsets by the labels of their partitions. */
async function committedBy(cluster: Cluster, groupId: string): Promise<Map<string, Committed>> {
  const failed = `${cluster.name} cannot list the offsets of group ${groupId}`
  const response = await cluster.toCoordinator(groupId, 'offsetFetch', { groupId, topics: null })
  const offsets = new Map<string, Committed>()
  for (const { name: topic, partitions } of accepted(response, failed).topics)
    for (const answer of partitions) {
      const { partitionIndex: partition, committedOffset: offset, metadata } = accepted(answer, failed)
      if (offset >= 0) offsets.set(`${topic}/${partition}`, { topic, partition, offset, metadata: metadata ?? '' })
    }
  return offsets
}
