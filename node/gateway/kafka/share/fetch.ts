/** The requests with which the members of share groups acquire and acknowledge records. */
import { limits } from '../../../base/limits.ts'
import type { Request } from '../codec.ts'
import { attempt, type Failure, fail, isFailure } from '../errors.ts'
import { type Call, each, type Handlers, type Session } from '../session.ts'
import { type AckBatch, acksIn, ackTypes } from './locks.ts'
import { keyOf, type Outcome, ofShares, type Place, type ShareSession } from './session.ts'
import { type MemberName, ShareSessions } from './sessions.ts'
import { requireShareGroup } from './settings.ts'

type Acknowledging = Request<'shareAcknowledge'>
type Asked = Place & { readonly batches: readonly AckBatch[] }

const [opens, closes] = [0, -1]
const recordLimit = 1
/** The length of a UUID. */
const memberIdCharsMax = 36
/** Any peer can answer, so no response sends the client to another broker. */
const noLeader = { currentLeader: { leaderId: -1, leaderEpoch: -1 } }

export const shareFetchHandlers: Handlers<'shareFetch' | 'shareAcknowledge'> = {
  shareFetch: (request, call) =>
    attempt(async () => {
      const { shareSessionEpoch: epoch, maxRecords, maxBytes, maxWaitMs, isRenewAck } = request
      const asked = askedIn(request)
      const { session } = call
      const member = memberIn(request, session)
      if (isRenewAck && [maxRecords, maxBytes, maxWaitMs, request.minBytes].some((limit) => limit !== 0))
        fail('INVALID_REQUEST', 'A request that renews locks cannot fetch records.')
      if (epoch === opens && asked.some(({ batches }) => batches.length > 0))
        fail('INVALID_REQUEST', 'The first request of a share session cannot have acknowledgements.')
      const share = epoch === opens ? ShareSessions.of(session).open(member, call) : resume(member, request, call)
      if (epoch !== closes) changePartitions(share, asked, request)
      const settling = settle(share, asked, request, session)
      const isExact = request.shareAcquireMode === recordLimit
      const room = { records: maxRecords, bytes: Math.min(maxBytes, limits.kafkaFetchBytesMax), isExact }
      const isFetching = epoch !== closes && room.records > 0 && room.bytes > 0
      const fetching = isFetching ? share.fetch(session, room, maxWaitMs, settling) : []
      const [settled, fetched] = await Promise.all([settling, fetching])
      if (epoch === closes) await ShareSessions.of(session).close(member, share)
      const listed = epoch === opens ? asked : []
      return { acquisitionLockTimeoutMs: share.settings.lockMs, responses: byTopic(merged(listed, settled, fetched)) }
    }),

  shareAcknowledge: (request, call) =>
    attempt(async () => {
      const member = memberIn(request, call.session)
      if (request.shareSessionEpoch === opens)
        fail('INVALID_SHARE_SESSION_EPOCH', 'Only a fetch opens a share session.')
      const share = resume(member, request, call)
      const settled = await settle(share, askedIn(request), request, call.session)
      if (request.shareSessionEpoch === closes) await ShareSessions.of(call.session).close(member, share)
      const responses = byTopic(settled.map((result) => ({ ...result, ...noLeader })))
      return { acquisitionLockTimeoutMs: share.settings.lockMs, responses }
    }),
}

function memberIn({ groupId, memberId, shareSessionEpoch }: Acknowledging, session: Session): MemberName {
  if (groupId === null) fail('INVALID_REQUEST', 'The group id is missing.')
  if (groupId === '')
    fail(shareSessionEpoch === opens ? 'INVALID_REQUEST' : 'SHARE_SESSION_NOT_FOUND', 'The group id is empty.')
  requireShareGroup(session, groupId)
  if (!memberId || memberId.length > memberIdCharsMax) fail('INVALID_REQUEST', 'The member id is invalid.')
  return { groupId, memberId }
}

function resume(member: MemberName, { shareSessionEpoch: epoch }: Acknowledging, { session }: Call): ShareSession {
  const share = ShareSessions.of(session).resume(member, session)
  if (epoch !== closes && epoch !== share.epoch) fail('INVALID_SHARE_SESSION_EPOCH')
  share.advance()
  return share
}

function askedIn({ topics }: Acknowledging): Asked[] {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partitionIndex, acknowledgementBatches: batches }) => ({ topicId, partitionIndex, batches })),
  )
}

function changePartitions(share: ShareSession, asked: readonly Asked[], request: Request<'shareFetch'>): void {
  const added = asked.filter((place) => !share.has(place)).length
  ShareSessions.of(share.session).requireRoom(share.session, added)
  for (const { topicId, partitionIndex } of asked) share.add({ topicId, partitionIndex })
  for (const { topicId, partitions } of request.forgottenTopicsData)
    share.forget(partitions.map((partitionIndex) => ({ topicId, partitionIndex })))
}

function settle(
  share: ShareSession,
  asked: readonly Asked[],
  { isRenewAck }: Acknowledging,
  asking: Session,
): Promise<(Place & Partial<Failure>)[]> {
  return each(
    asked.filter(({ batches }) => batches.length > 0),
    async ({ batches, ...place }) => {
      const settled = await attempt(async () => {
        const acks = acksIn(batches, isRenewAck)
        if (!share.settings.mayRenew && acks.some(({ type }) => type === ackTypes.renew))
          fail('INVALID_RECORD_STATE', 'The group does not allow renewing locks.')
        await share.acknowledge(asking, place, acks)
        return {}
      }, ofShares)
      return { ...place, ...settled }
    },
  )
}

/** Returns one result for each partition that is listed, or has an acknowledgement, records or an error. */
function merged(listed: readonly Place[], settled: readonly (Place & Partial<Failure>)[], fetched: readonly Outcome[]) {
  const results = new Map<string, Place>()
  const note = ({ topicId, partitionIndex }: Place, fields: object) => {
    const place = { topicId, partitionIndex }
    results.set(keyOf(place), { ...noLeader, ...results.get(keyOf(place)), ...place, ...fields })
  }
  for (const place of listed) note(place, {})
  for (const result of settled)
    note(result, { acknowledgeErrorCode: result.errorCode, acknowledgeErrorMessage: result.errorMessage })
  for (const outcome of fetched) {
    if (isFailure(outcome)) note(outcome, outcome)
    else {
      const acquiredRecords = outcome.acquired.map(({ range: [from, to], deliveries }) => {
        return { firstOffset: from, lastOffset: to - 1, deliveryCount: deliveries }
      })
      note(outcome, { records: outcome.data, acquiredRecords })
    }
  }
  return [...results.values()]
}

function byTopic<P extends Place>(results: readonly P[]): { topicId: string; partitions: P[] }[] {
  return [...Map.groupBy(results, ({ topicId }) => topicId)].map(([topicId, partitions]) => ({ topicId, partitions }))
}
