/** Commits and reads the offsets of groups. */
import { byTopic, type Client, ofPartitions } from './client.ts'
import type { OffsetCommit } from './history.ts'

/** Returns the field `topics` of a request that makes this commit. */
export function topicsOf({ partitions, offset }: OffsetCommit) {
  return byTopic(partitions, ({ index }) => ({ partitionIndex: index, committedOffset: offset, committedMetadata: '' }))
}

/** Reads the group's offsets in all partitions, as a consumer does that waits for open transactions. */
export async function readOffsets(client: Client, group: string): Promise<boolean> {
  const { history, now: at } = client
  const asked = byTopic(history.partitions, ({ index }) => index)
  const topics = asked.map(({ name, partitions }) => ({ name, partitionIndexes: partitions }))
  const { code, response } = await client.call(
    ['offsetFetch', 7],
    { groupId: group, topics, requireStable: true },
    (response) => [response, ...ofPartitions(response)],
  )
  if (!client.isOk('offsetFetch', code)) {
    client.disconnect()
    return false
  }
  for (const { name, partitions } of response?.topics ?? [])
    for (const { partitionIndex, committedOffset: offset } of partitions) {
      const partition = history.partitions.find(({ topic, index }) => topic === name && index === partitionIndex)
      if (partition !== undefined) history.offsetReads.push({ group, partition, at, offset })
      history.onVisible(history.commits[offset]?.transaction, `${group} has the offset ${offset}`)
    }
  return true
}
