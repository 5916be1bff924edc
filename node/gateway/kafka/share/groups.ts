/** The requests with which members join, keep and leave share groups, and the request that describes the members. */
import { attempt, fail, isFailure, ofCoordinator } from '../errors.ts'
import { operationsOn } from '../group-admin.ts'
import { heartbeatOf, infoOf } from '../groups.ts'
import { each, type Handlers, uuidOf } from '../session.ts'
import { groupConfigOf } from '../shared-configs.ts'
import { requireShareGroup } from './settings.ts'

export const shareGroupHandlers: Handlers<'shareGroupHeartbeat' | 'shareGroupDescribe'> = {
  async shareGroupHeartbeat({ groupId, memberId, memberEpoch, rackId, subscribedTopicNames: names }, call) {
    const { session } = call
    const answer = await attempt(() => {
      if ([groupId, memberId, rackId].some((text) => text?.trim() === ''))
        fail('INVALID_REQUEST', 'a group id, a member id or a rack id is empty')
      requireShareGroup(session, groupId)
      for (const name of names ?? []) session.scope.logs.require(name, 'see')
      if (memberEpoch === 0 && !names?.length) fail('INVALID_REQUEST', 'the first heartbeat must have a subscription')
      if (memberEpoch < -1) fail('INVALID_REQUEST', 'the epoch is invalid')
      return session.coordinator.forGroup(groupId, 'shareBeat', {
        ...infoOf(call, memberId, null),
        generation: memberEpoch,
        names,
        sessionMs: groupConfigOf(session, groupId, 'share.session.timeout.ms'),
        intervalMs: groupConfigOf(session, groupId, 'share.heartbeat.interval.ms'),
      })
    }, ofCoordinator)
    return isFailure(answer) ? answer : heartbeatOf(memberId, answer)
  },

  shareGroupDescribe: async ({ groupIds, includeAuthorizedOperations }, { session }) => ({
    groups: await each([...new Set(groupIds)], async (groupId) => {
      const { coordinator, logs } = session.scope
      const group = await attempt(async () => {
        const found = await coordinator.forGroup(groupId, 'describeShare', {})
        if (found.members.some(({ assigned }) => assigned.some(([log]) => logs.isHidden(log))))
          fail('TOPIC_AUTHORIZATION_FAILED', 'The group reads topics that the user may not describe.')
        return found
      }, ofCoordinator)
      if (isFailure(group)) return { groupId, ...group }
      return {
        groupId,
        groupState: group.members.length === 0 ? 'Empty' : 'Stable',
        groupEpoch: group.generation,
        assignmentEpoch: group.generation,
        assignorName: 'simple',
        authorizedOperations: includeAuthorizedOperations ? operationsOn(session, groupId) : undefined,
        members: group.members.map(({ id, generation, client, host, names, assigned }) => ({
          memberId: id,
          memberEpoch: generation,
          clientId: client,
          clientHost: host,
          subscribedTopicNames: names,
          assignment: {
            topicPartitions: assigned.flatMap(([log, count]) => {
              const [topicName, partitions] = [logs.nameOf(log), [...Array(count).keys()]]
              return topicName === undefined ? [] : [{ topicId: uuidOf(log), topicName, partitions }]
            }),
          },
        })),
      }
    }),
  }),
}
