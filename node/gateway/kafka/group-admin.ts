/** The requests that list, describe and delete consumer groups. */
import { clusterName } from '../../broker/acls.ts'
import { attempt, codes, fail, failInvalid, isFailure, ofCoordinator } from './errors.ts'
import { byTopic } from './member-data.ts'
import { bitsOf, each, type Handlers, ifCoordinator, type Session, uuidOf } from './session.ts'
import { deleteShareGroup } from './share/admin.ts'

const memberTypes = { classic: 0, consumer: 1 } as const

export const groupAdminHandlers: Handlers<'listGroups' | 'describeGroups' | 'consumerGroupDescribe' | 'deleteGroups'> =
  {
    listGroups: ({ statesFilter, typesFilter }, { session }) =>
      attempt(async () => {
        const [states, types] = [statesFilter, typesFilter].map(
          (filter) => new Set(filter.map((each) => each.toLowerCase())),
        )
        const isIn = (filter: Set<string> | undefined, value: string) =>
          !filter?.size || filter.has(value.toLowerCase())
        const isAll = session.login.user.acls?.on(session.scope.namespace, 'describe', 'cluster', clusterName)
        const groups = (await ifCoordinator(session, await session.coordinator.groups(isAll))).filter(
          ({ state, type }) => isIn(states, state) && isIn(types, type),
        )
        return {
          groups: groups.map(({ group, state, type, protocolType }) => ({
            groupId: group,
            groupState: state,
            groupType: type,
            protocolType,
          })),
        }
      }, ofCoordinator),

    describeGroups: async ({ groups, includeAuthorizedOperations }, { session, version }) => ({
      groups: await each([...new Set(groups)], async (groupId) => {
        const group = await attempt(async () => {
          const found = await session.coordinator.forGroup(groupId, 'describe', {})
          return found.type === 'classic'
            ? found
            : fail('GROUP_ID_NOT_FOUND', `Group ${groupId} is not a classic group.`)
        }, ofCoordinator)
        if (isFailure(group)) {
          const isMissing = group.errorCode === codes.GROUP_ID_NOT_FOUND
          return { groupId, groupState: isMissing ? 'Dead' : '', ...(!(isMissing && version < 6) && group) }
        }
        const isStable = group.state === 'Stable'
        const bytesOf = (text = '') => Buffer.from(isStable ? text : '', 'base64')
        return {
          groupId,
          groupState: group.state,
          protocolType: group.protocolType,
          protocolData: isStable ? group.protocol : '',
          authorizedOperations: includeAuthorizedOperations ? operationsOn(session, groupId) : undefined,
          members: group.members.map(({ id, instance, client, host, protocols, assignment }) => ({
            memberId: id,
            groupInstanceId: instance,
            clientId: client,
            clientHost: host,
            memberMetadata: bytesOf(protocols.find(({ name }) => name === group.protocol)?.metadata),
            memberAssignment: bytesOf(assignment),
          })),
        }
      }),
    }),

    consumerGroupDescribe: async ({ groupIds, includeAuthorizedOperations }, { session }) => ({
      groups: await each([...new Set(groupIds)], async (groupId) => {
        const { coordinator, logs } = session.scope
        const group = await attempt(async () => {
          coordinator.require('group', groupId, 'describe')
          const found = await coordinator.forGroup(groupId, 'describe', {})
          if (found.type !== 'consumer') fail('GROUP_ID_NOT_FOUND', `Group ${groupId} is not a consumer group.`)
          const keys = found.members.flatMap(({ partitions, target }) => [...partitions, ...target])
          if (byTopic(keys).some(({ log }) => logs.isHidden(log)))
            failInvalid('TOPIC_AUTHORIZATION_FAILED', 'describing a group that reads a forbidden topic')
          return found
        }, ofCoordinator)
        if (isFailure(group)) return { groupId, ...group }
        const assignmentOf = (keys: readonly string[]) => ({
          topicPartitions: byTopic(keys).flatMap(({ log, partitions }) => {
            const topicName = logs.nameOf(log)
            return topicName === undefined ? [] : [{ topicId: uuidOf(log), topicName, partitions }]
          }),
        })
        return {
          groupId,
          groupState: group.state,
          groupEpoch: group.generation,
          assignmentEpoch: group.generation,
          assignorName: group.assignor,
          authorizedOperations: includeAuthorizedOperations ? operationsOn(session, groupId) : undefined,
          members: group.members.map((member) => ({
            memberId: member.id,
            instanceId: member.instance,
            memberEpoch: member.generation,
            clientId: member.client,
            clientHost: member.host,
            subscribedTopicNames: member.names,
            subscribedTopicRegex: member.pattern || null,
            assignment: assignmentOf(member.partitions),
            targetAssignment: assignmentOf(member.target),
            memberType: member.classic ? memberTypes.classic : memberTypes.consumer,
          })),
        }
      }),
    }),

    deleteGroups: async ({ groupsNames }, { session }) => ({
      results: await each([...new Set(groupsNames)], async (groupId) => {
        const deleted = await attempt(() => session.coordinator.forGroup(groupId, 'deleteGroup', {}), ofCoordinator)
        const isShared = isFailure(deleted) && deleted.errorCode === codes.INCONSISTENT_GROUP_PROTOCOL
        return {
          groupId,
          ...(isShared ? await attempt(() => deleteShareGroup(session, groupId), ofCoordinator) : deleted),
        }
      }),
    }),
  }

export function operationsOn({ scope }: Session, group: string): number {
  return bitsOf(
    ...(['read', 'describe', 'delete'] as const).filter((each) => scope.coordinator.may('group', group, each)),
  )
}
