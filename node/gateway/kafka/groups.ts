/** The requests with which members join, keep and leave their consumer groups, in both of Kafka's protocols. */

import { limits } from '../../base/limits.ts'
import { partitionKeyOf } from '../../broker/logs.ts'
import { attempt, codes, fail, failInvalid, isFailure, ofCoordinator } from './errors.ts'
import { assignmentOf, byTopic, shareIn, subscriptionIn } from './member-data.ts'
import { type Call, each, type Handlers, logIdOf, uuidOf } from './session.ts'
import { brokerLimitOf, groupConfigOf } from './shared-configs.ts'

export const groupHandlers: Handlers<
  'joinGroup' | 'syncGroup' | 'heartbeat' | 'leaveGroup' | 'consumerGroupHeartbeat'
> = {
  async joinGroup(request, call) {
    const { session, version } = call
    const { memberId, groupInstanceId, sessionTimeoutMs: sessionMs, protocolType } = request
    const rebalanceMs = request.rebalanceTimeoutMs < 0 ? sessionMs : request.rebalanceTimeoutMs
    const joined = await attempt(() => {
      session.coordinator.require('group', request.groupId, 'read')
      const min = brokerLimitOf(session, 'group.min.session.timeout.ms', limits.kafkaSessionMsMin)
      const max = brokerLimitOf(session, 'group.max.session.timeout.ms', limits.kafkaSessionMsMax)
      if (sessionMs < min || sessionMs > max) fail('INVALID_SESSION_TIMEOUT')
      const metadata = protocolType === 'consumer' ? request.protocols[0]?.metadata : undefined
      const subscription = metadata && subscriptionIn(session, metadata)
      const join = {
        ...infoOf(call, memberId, groupInstanceId),
        newId: `${(groupInstanceId ?? call.clientId).slice(0, limits.servedNameCharsMax)}-${session.broker.randomId()}`,
        confirmsId: version >= 4,
        sessionMs,
        rebalanceMs,
        protocolType,
        protocols: request.protocols.map(({ name, metadata }) => ({ name, metadata: metadata.toString('base64') })),
        logs: subscription?.names.flatMap((name) => session.scope.logs.idOf(name) ?? []) ?? [],
        ...subscription,
      }
      return session.coordinator.forGroup(request.groupId, 'join', join, rebalanceMs + limits.coordinatorCallMs)
    }, ofCoordinator)
    if (isFailure(joined)) return { errorCode: joined.errorCode, memberId, protocolName: null }
    if (joined.generation < 0) return { errorCode: codes.MEMBER_ID_REQUIRED, memberId: joined.id, protocolName: null }
    // Before version 9, the only way to keep a returning leader from assigning is to tell it that it is not the leader.
    const hidesLeader = joined.keepsAssignment === true && version < 9
    return {
      generationId: joined.generation,
      protocolType: joined.protocolType,
      protocolName: joined.protocol,
      leader: hidesLeader ? `${joined.leader}-before` : joined.leader,
      skipAssignment: joined.keepsAssignment,
      memberId: joined.id,
      members: (hidesLeader ? [] : joined.members).map(({ id, instance, metadata }) => {
        return { memberId: id, groupInstanceId: instance, metadata: Buffer.from(metadata, 'base64') }
      }),
    }
  },

  async syncGroup(request, { session, version }) {
    const { memberId: id, groupInstanceId: instance, generationId: generation, protocolType } = request
    if (version >= 5 && (protocolType === null || request.protocolName === null))
      return { errorCode: codes.INCONSISTENT_GROUP_PROTOCOL }
    const shares = request.assignments.map((share) => {
      return {
        id: share.memberId,
        assignment: share.assignment.toString('base64'),
        ...shareIn(session, share.assignment),
      }
    })
    const sync = { id, instance, generation, protocolType, protocol: request.protocolName, shares }
    const synced = await attempt(
      () => session.coordinator.forGroup(request.groupId, 'sync', sync, limits.kafkaSessionMsMax),
      ofCoordinator,
    )
    if (isFailure(synced)) return synced
    return {
      protocolType: synced.protocolType,
      protocolName: synced.protocol,
      assignment: synced.partitions
        ? assignmentOf(session, synced.partitions)
        : Buffer.from(synced.assignment, 'base64'),
    }
  },

  heartbeat: ({ groupId, memberId: id, groupInstanceId: instance, generationId: generation }, { session }) =>
    attempt(() => session.coordinator.forGroup(groupId, 'heartbeat', { id, instance, generation }), ofCoordinator),

  async leaveGroup({ groupId, memberId, members }, { session, version }) {
    const leave = (id: string, instance: string | null) =>
      attempt(() => session.coordinator.forGroup(groupId, 'leave', { id, instance }), ofCoordinator)
    if (version < 3) return leave(memberId, null)
    if (groupId === '' && members.length === 0) return { errorCode: codes.INVALID_GROUP_ID }
    const results = await each(members, async (member) => ({
      errorCode: 0,
      ...member,
      ...(await leave(member.memberId, member.groupInstanceId)),
    }))
    const ofMembers: number[] = [0, codes.UNKNOWN_MEMBER_ID, codes.FENCED_INSTANCE_ID]
    const ofGroup = results.find(({ errorCode }) => !ofMembers.includes(errorCode))
    return ofGroup === undefined ? { members: results } : { errorCode: ofGroup.errorCode }
  },

  async consumerGroupHeartbeat(request, call) {
    const {
      coordinator,
      scope: { logs },
    } = call.session
    const { memberEpoch: generation, subscribedTopicNames: names, subscribedTopicRegex: pattern } = request
    const memberId = request.memberId || (generation === 0 && call.version === 0 ? call.session.broker.randomId() : '')
    const answer = await attempt(
      () => {
        if (memberId === '') fail('INVALID_REQUEST', 'the member id is empty')
        if (generation === 0 && (request.rebalanceTimeoutMs < 0 || (names === null && pattern === null)))
          fail('INVALID_REQUEST', 'the first heartbeat must have a rebalance timeout and a subscription')
        if (generation === 0 && request.topicPartitions?.length !== 0)
          fail('INVALID_REQUEST', 'the first heartbeat must have an empty list of partitions')
        if ([request.groupId, request.instanceId, request.rackId].includes(''))
          fail('INVALID_REQUEST', 'a group id, an instance id or a rack id is empty')
        if ([request.groupId, memberId, request.instanceId, request.rackId].some((id) => id?.trim() === ''))
          failInvalid('INVALID_REQUEST', 'a heartbeat with an id that has only spaces')
        if (generation < (request.instanceId === null ? -1 : -2)) fail('INVALID_REQUEST', 'the epoch is invalid')
        for (const name of names ?? []) logs.require(name, 'see')
        return coordinator.forGroup(request.groupId, 'beat', {
          ...infoOf(call, memberId, request.instanceId),
          generation,
          names,
          pattern,
          ...coordinator.readable,
          sessionMs: groupConfigOf(call.session, request.groupId, 'consumer.session.timeout.ms'),
          intervalMs: groupConfigOf(call.session, request.groupId, 'consumer.heartbeat.interval.ms'),
          rebalanceMs: request.rebalanceTimeoutMs < 0 ? null : request.rebalanceTimeoutMs,
          assignor: request.serverAssignor,
          owned:
            request.topicPartitions?.flatMap(({ topicId, partitions }) =>
              partitions.map((at) => partitionKeyOf(logIdOf(topicId), at)),
            ) ?? null,
        })
      },
      { ...ofCoordinator, INCONSISTENT_GROUP_PROTOCOL: 'GROUP_ID_NOT_FOUND' },
    )
    return isFailure(answer) ? answer : heartbeatOf(memberId, answer)
  },
}

/** The response to the heartbeat of a consumer group's or a share group's member. */
export function heartbeatOf(
  memberId: string,
  answer: { generation: number; intervalMs: number; partitions: readonly string[] | null },
) {
  const topicPartitions =
    answer.partitions && byTopic(answer.partitions).map(({ log, partitions }) => ({ topicId: uuidOf(log), partitions }))
  return {
    memberId,
    memberEpoch: answer.generation,
    heartbeatIntervalMs: answer.intervalMs,
    assignment: topicPartitions && { topicPartitions },
  }
}

export function infoOf({ session, clientId }: Call, id: string, instance: string | null) {
  if (Math.max(id.length, instance?.length ?? 0) > limits.kafkaNameCharsMax)
    fail('INVALID_REQUEST', 'a member id is too long')
  const client = clientId.slice(0, limits.kafkaNameCharsMax)
  return { id, instance, client, host: `/${session.client.ends.remoteHost}`, peer: session.broker.endpoints.me }
}
