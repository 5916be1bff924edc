/** Finds the applications' messages in a stored batch. Each message begins with its id, or has the header `id`. */
import { commitOf, decodeNotes, openBatch, recordsOfBlock } from '../../node/streams.ts'
import type { History } from '../history.ts'
import { payloadId } from '../payload.ts'
import { markOf, type StoredBatch } from './history.ts'
import { StoredPartition } from './partitions.ts'

type Batch = Parameters<typeof openBatch>[0]
type Records = NonNullable<ReturnType<typeof openBatch>>

/** Returns the batch's entry in the history, which has no copies yet. */
export function noteBatch(history: History, batch: Batch): StoredBatch {
  const {
    feed,
    author,
    fields: { topic, seq },
  } = batch.head
  const stored: StoredBatch = { topic, feed, author, seq, term: 0, copies: [] }
  const records = openBatch(batch)
  if (records === undefined) return stored
  if (topic.startsWith('$logs.')) return noteInLog(history, stored, records)
  history.disks.mark(markOf(feed, seq), stored)
  for (let at = 0; at < records.count; at++) {
    const value = records.value(at)
    const id = idIn(topic === '$commits' ? commitOf([value])?.writes[0]?.value : value)
    if (id >= 0) history.disks.mark(markOf(topic.startsWith('$subjects.') ? '$subjects' : topic, id), stored)
  }
  return stored
}

/** The last record of a log's batch has the leader's notes. The marks have the log's id, or its queue's name. */
function noteInLog({ disks, partitions, groups, now }: History, batch: StoredBatch, records: Records): StoredBatch {
  const { term, committed, opening, hasBlocks } = decodeNotes(records.value(records.count - 1))
  const stored = { ...batch, term }
  const partition = partitions.get(batch.topic) ?? new StoredPartition(disks.endedReplicas)
  const peersOf = (replicas: readonly string[]) => replicas.map((replica) => replica.split('/')[0] as string)
  partitions.set(batch.topic, partition)
  partition.batches.push(stored)
  partition.committedTerm = Math.max(partition.committedTerm, committed.term)
  if (opening) {
    const { voters, before } = opening
    const replicas = [...voters, ...before]
    partition.terms.push({ term, at: now, voters: peersOf(voters), before: peersOf(before), replicas })
  }
  const [, log = ''] = batch.topic.split('.')
  for (let at = 0; at < records.count - 1; at++) {
    const ids = hasBlocks
      ? Array.from(recordsOfBlock(Buffer.from(records.value(at))), ({ value }) => idIn(value))
      : [Number(records.headers(at).id ?? payloadId(records.value(at)) ?? idIn(records.value(at)))]
    for (const id of ids) if (id >= 0) disks.mark(markOf(groups.queues.get(log) ?? log, id), stored)
  }
  return stored
}

function idIn(value: Uint8Array | null | undefined): number {
  return Number.parseInt(String.fromCharCode(...(value?.subarray(0, 10) ?? [])), 10)
}
