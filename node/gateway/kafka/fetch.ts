/** The requests that read records and look up offsets. */

import { limits } from '../../base/limits.ts'
import type { BrokerPartition } from '../../broker/logs.ts'
import type { Request, Response } from './codec.ts'
import { attempt, codes, type Failure, fail, failInvalid, isFailure } from './errors.ts'
import { each, type Handlers, onlinePartitionOf, type Session, topicOf } from './session.ts'

type Fetched = NonNullable<NonNullable<Response<'fetch'>['responses']>[number]['partitions']>[number]

interface Wanted {
  readonly offset: number
  readonly bytesMax: number
  readonly partition: BrokerPartition | Failure
}

const readCommitted = 1
/** The special times of `ListOffsets`. All records are local, so the earliest local offset is the earliest offset. */
const times = { latest: -1, earliest: -2, latestTime: -3, earliestLocal: -4 } as const
/** The first version that has each special time, from -1 downwards. */
const timesFrom = [1, 1, 7, 8, 9, 11]
/** The number of partitions of one request that are read at the same time. */
const readsAtOnce = 8
const failed = { highWatermark: -1, abortedTransactions: null, records: [] } as const

export const fetchHandlers: Handlers<'fetch' | 'listOffsets'> = {
  async fetch(request, { session }) {
    // The peer creates no fetch sessions, so clients always send their whole list of partitions.
    if (request.sessionEpoch > 0) return { errorCode: codes.FETCH_SESSION_ID_NOT_FOUND }
    const wanted: Wanted[] = []
    for (const { topic: name, topicId, partitions } of request.topics)
      for (const { partition: number, fetchOffset: offset, partitionMaxBytes: bytesMax } of partitions) {
        const partition = await attempt(() => {
          checkIsolation(request.isolationLevel)
          return onlinePartitionOf(topicOf(session, { name, topicId }, 'read'), number)
        })
        wanted.push({ offset, bytesMax, partition })
      }
    const results = await fetchUntilEnough(session, request, await withEnds(session, wanted))
    let at = 0
    return {
      responses: request.topics.map(({ topic, topicId, partitions }) => {
        return {
          topic,
          topicId,
          partitions: partitions.map(({ partition }) => ({ ...results[at++], partitionIndex: partition })),
        }
      }),
    }
  },

  listOffsets: async ({ topics, isolationLevel }, { session, version }) => ({
    topics: await each(topics, async ({ name, partitions }) => {
      const mentions = Map.groupBy(partitions, ({ partitionIndex }) => partitionIndex)
      const find = (number: number, time: number) => {
        checkIsolation(isolationLevel)
        if (mentions.get(number)?.length !== 1)
          failInvalid('INVALID_REQUEST', 'listing the offsets of a partition twice')
        if (time < 0 && version < (timesFrom[-time - 1] ?? Number.POSITIVE_INFINITY))
          failInvalid('UNSUPPORTED_VERSION', 'a special timestamp that the version of the request lacks')
        return offsetOf(onlinePartitionOf(topicOf(session, { name }, 'see'), number), time, isolationLevel)
      }
      const found = await each(partitions, async ({ partitionIndex, timestamp }) => {
        return { partitionIndex, ...(await attempt(() => find(partitionIndex, timestamp))) }
      })
      return { name, partitions: found }
    }),
  }),
}

function checkIsolation(level: number): void {
  if (level < 0 || level > readCommitted) failInvalid('UNKNOWN_SERVER_ERROR', 'an unknown isolation level')
}

async function offsetOf(
  partition: BrokerPartition,
  time: number,
  isolation: number,
): Promise<{ offset?: number; timestamp?: number }> {
  const visible = isolation === readCommitted ? 'stable' : 'end'
  if (time === times.latest) return { offset: (await partition.bounds())[visible] }
  if (time === times.earliest || time === times.earliestLocal) return { offset: (await partition.bounds()).start }
  if (time < 0 && time !== times.latestTime) return {}
  const { found, ...bounds } = await partition.findByTime(time === times.latestTime ? 'latest' : time)
  return found === null || found.offset >= bounds[visible] ? {} : { offset: found.offset, timestamp: found.time }
}

/**
 * Asks the leaders where the partitions end, the first time that a connection fetches them. Otherwise a lagging replica
 * would tell a new consumer that it has read everything.
 */
function withEnds({ ends }: Session, wanted: readonly Wanted[]): Promise<Wanted[]> {
  if (ends.size > limits.kafkaEndsMax) ends.clear()
  return each(wanted, async (one) => {
    const { partition } = one
    if (isFailure(partition) || ends.has(partition.key)) return one
    const bounds = await attempt(() => partition.bounds(limits.kafkaLeaderMs))
    if (isFailure(bounds)) return { ...one, partition: bounds }
    ends.set(partition.key, bounds.end)
    return one
  })
}

/** Reads until the response has the client's minimum size, a partition has an error, or the client's time is up. */
async function fetchUntilEnough(
  session: Session,
  request: Request<'fetch'>,
  wanted: readonly Wanted[],
): Promise<Fetched[]> {
  const { clock } = session.scope
  const isStableOnly = request.isolationLevel === readCommitted
  const endsAt = clock.now() + Math.min(request.maxWaitMs, limits.logWaitMsMax)
  for (let isLate = false; ; ) {
    const { results, bytes, isFull } = await readAll(session, wanted, { isStableOnly, bytesMax: request.maxBytes })
    const ms = Math.min(endsAt - clock.now(), limits.logWaitMsMax)
    const isEnough = isFull || bytes >= request.minBytes || results.some(isFailure) || wanted.length === 0
    if (isEnough || isLate || ms <= 0 || session.closed.aborted) return results
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const wake = () => resolve(false)
    const timer = clock.after(ms, () => resolve(true))
    const stops = wanted.map(({ partition, offset }, at) => {
      const { highWatermark = 0, lastStableOffset = 0 } = results[at] ?? {}
      const from = Math.max(offset, isStableOnly ? lastStableOffset : highWatermark)
      return isFailure(partition) ? undefined : partition.watch({ offset: from, isStableOnly, ms }, wake)
    })
    session.closed.addEventListener('abort', wake)
    isLate = await promise
    session.closed.removeEventListener('abort', wake)
    timer.cancel()
    for (const stop of stops) stop?.()
  }
}

async function readAll(
  session: Session,
  wanted: readonly Wanted[],
  { isStableOnly, bytesMax }: { isStableOnly: boolean; bytesMax: number },
): Promise<{ results: Fetched[]; bytes: number; isFull: boolean }> {
  const { budget, outbox } = session.client
  const limit = Math.min(bytesMax, limits.kafkaFetchBytesMax)
  const results: Fetched[] = []
  let [next, bytes, parts, isFull] = [0, 0, 0, false]
  let previous: Promise<unknown> | undefined
  const readNext = async () => {
    for (let at = next++; at < wanted.length; at = next++) {
      const one = wanted[at] as Wanted
      const room = isFull ? 0 : Math.min(one.bytesMax, limit - bytes)
      // The first batch of a response may exceed the limits, so that the consumer can always make progress.
      const reading = readOne(session, one, { isStableOnly, bytesMax: bytes === 0 ? Math.max(1, room) : room })
      // Partitions get room in the order of the request. Otherwise a partition that is slow to read could starve.
      const inTurn = Promise.all([reading, previous]).then(([read]) => read)
      previous = inTurn
      const { size, ...result } = await inTurn
      const fits = bytes === 0 || (size <= one.bytesMax && bytes + size <= limit)
      results[at] = fits ? result : { ...result, records: [], abortedTransactions: null }
      if (fits) bytes += size
      if (fits) budget.hold(size)
      parts += result.records?.length ?? 0
      const isLong = parts >= limits.kafkaFetchPartsMax || session.closed.aborted
      isFull ||= bytes > 0 && (!fits || bytes >= limit || isLong || outbox.isFull)
    }
  }
  await Promise.all(Array.from({ length: readsAtOnce }, readNext)).finally(() => budget.hold(-bytes))
  // A partition whose read has stopped early has more records, so the client must not wait for its minimum size.
  return { results, bytes, isFull: isFull || parts >= limits.logFetchBatchesMax }
}

async function readOne(
  { ends }: Session,
  { partition, offset }: Wanted,
  query: { isStableOnly: boolean; bytesMax: number },
): Promise<Fetched & { size: number }> {
  if (isFailure(partition)) return { ...failed, errorCode: partition.errorCode, size: 0 }
  const result = await attempt(
    async () => {
      const range = await partition.read(
        { ...query, offset },
        { endMin: ends.get(partition.key) ?? 0, timeoutMs: limits.kafkaLeaderMs },
      )
      if (offset < range.start || offset > range.end) {
        // This error makes the consumer skip or repeat records, so a majority must confirm the bounds.
        const { start, end } = await partition.bounds(limits.kafkaLeaderMs, true)
        fail(offset < start || offset > end ? 'OFFSET_OUT_OF_RANGE' : 'NOT_LEADER_OR_FOLLOWER')
      }
      const aborted = range.aborted.map(({ producer, first }) => ({ producerId: producer, firstOffset: first }))
      return {
        highWatermark: range.end,
        lastStableOffset: range.stable,
        logStartOffset: range.start,
        abortedTransactions: query.isStableOnly ? aborted : null,
        records: range.data,
        size: range.data.reduce((sum, part) => sum + part.length, 0),
      }
    },
    { REQUEST_TIMED_OUT: 'NOT_LEADER_OR_FOLLOWER' },
  )
  return isFailure(result) ? { ...failed, errorCode: result.errorCode, size: 0 } : result
}
