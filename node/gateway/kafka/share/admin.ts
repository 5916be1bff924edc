/** The requests that show, move and delete the positions of share groups, which the partitions' leaders hold. */
import { SharingRefused } from '../../../broker/log-groups.ts'
import type { BrokerLog } from '../../../broker/logs.ts'
import { anybody } from '../../../broker/permissions.ts'
import { attempt, codes, fail, failureOf, isFailure, ofCoordinator } from '../errors.ts'
import { each, type Handlers, partitionOf, type Session, topicOf, uuidOf } from '../session.ts'
import { requireShareGroup } from './settings.ts'

const noPosition = { startOffset: -1, leaderEpoch: -1, lag: -1 }

export const shareAdminHandlers: Handlers<
  'describeShareGroupOffsets' | 'alterShareGroupOffsets' | 'deleteShareGroupOffsets'
> = {
  describeShareGroupOffsets: async ({ groups }, { session }) => ({
    groups: await each(
      [...new Map(groups.map(({ groupId, topics }) => [groupId, topics]))],
      async ([groupId, asked]) => {
        const described = await attempt(async () => {
          session.coordinator.require('group', groupId, 'describe')
          const topics = await each(asked ?? (await topicsOf(session, groupId)), ({ topicName, partitions }) =>
            positionsIn(session, groupId, topicName, partitions),
          )
          return { topics }
        }, ofCoordinator)
        return { groupId, ...described }
      },
    ),
  }),

  alterShareGroupOffsets: ({ groupId, topics }, { session }) =>
    attempt(async () => {
      requireShareGroup(session, groupId)
      const found = await each(topics, ({ topicName: name }) => attempt(() => topicOf(session, { name }, 'read')))
      const logs = found.flatMap((log) => (isFailure(log) ? [] : log.id))
      await session.coordinator.forGroup(groupId, 'addShared', { logs })
      const responses = await each([...topics.entries()], async ([at, { topicName, partitions }]) => {
        const log = found[at] as (typeof found)[number]
        return {
          topicName,
          topicId: isFailure(log) ? undefined : uuidOf(log.id),
          partitions: await each(partitions, async ({ partitionIndex, startOffset: offset }) => ({
            partitionIndex,
            ...(isFailure(log) ? log : await attempt(() => move(log, partitionIndex, groupId, offset), ofCoordinator)),
          })),
        }
      })
      return { responses }
    }, ofCoordinator),

  deleteShareGroupOffsets: ({ groupId, topics }, { session }) =>
    attempt(async () => {
      const known = new Set(await logsOfEmpty(session, groupId))
      const responses = await each(topics, async ({ topicName: name }) => {
        const deleted = await attempt(async () => {
          const log = topicOf(session, { name }, 'read')
          if (!known.has(log.id)) fail('UNKNOWN_TOPIC_OR_PARTITION', 'There is no offset information to delete.')
          await deleteIn(log, groupId)
          await session.coordinator.forGroup(groupId, 'forgetShared', { logs: [log.id], isDeleted: false })
          return { topicId: uuidOf(log.id) }
        }, ofCoordinator)
        return { topicName: name, ...deleted }
      })
      return { responses }
    }, ofCoordinator),
}

/** Deletes the positions first, so that repeating a request that has failed completes the deletion. */
export async function deleteShareGroup(session: Session, group: string): Promise<object> {
  const logs = await logsOfEmpty(session, group)
  await each(logs, (id) => {
    const log = uncheckedLogOf(session, id)
    return log && deleteIn(log, group)
  })
  return session.coordinator.forGroup(group, 'forgetShared', { logs, isDeleted: true })
}

/** Returns the ids of the logs in which a group has positions, if the user may delete those positions now. */
async function logsOfEmpty({ coordinator }: Session, group: string): Promise<readonly string[]> {
  coordinator.require('group', group, 'delete')
  const { members, logs } = await coordinator.forGroup(group, 'describeShare', {})
  return members.length === 0 ? logs : fail('NON_EMPTY_GROUP', 'The group has members.')
}

/** As in Kafka, the right to delete a group needs no right on its topics. */
function uncheckedLogOf({ broker, scope }: Session, id: string): BrokerLog | undefined {
  return broker.enter(anybody, scope.namespace).logs.byId(id, 'read')
}

function deleteIn(log: BrokerLog, group: string): Promise<unknown> {
  return each(numbersOf(log), (number) => unlessMissing(partitionOf(log, number).shareGroups.delete(group, true)))
}

async function move(log: BrokerLog, number: number, group: string, offset: number): Promise<object> {
  const { shareGroups } = partitionOf(log, number)
  if (!(await shareGroups.create(group, { start: { offset } }))) await shareGroups.seek(group, { offset })
  return {}
}

async function topicsOf({ scope }: Session, group: string): Promise<{ topicName: string; partitions: number[] }[]> {
  const described = await scope.coordinator.forGroup(group, 'describeShare', {}).catch((error) => {
    if (failureOf(error).errorCode !== codes.GROUP_ID_NOT_FOUND) throw error
  })
  return (described?.logs ?? []).flatMap((id) => {
    const log = scope.logs.nameOf(id) === undefined ? undefined : scope.logs.byId(id, 'see')
    return log === undefined ? [] : [{ topicName: log.name, partitions: numbersOf(log) }]
  })
}

async function positionsIn(session: Session, group: string, topicName: string, numbers: readonly number[]) {
  const log = await attempt(() => ({ found: session.scope.logs.find(topicName, 'see') }))
  const found = isFailure(log) ? undefined : log.found
  const positionAt = async (number: number) => {
    const describing = found?.partition(number)?.shareGroups.describe(group)
    const described = describing && (await unlessMissing(describing))
    return described === undefined ? {} : { startOffset: described.next, lag: described.lag }
  }
  const partitions = await each([...new Set(numbers)], async (partitionIndex) => ({
    partitionIndex,
    ...noPosition,
    ...(isFailure(log) ? log : await attempt(() => positionAt(partitionIndex), ofCoordinator)),
  }))
  return { topicName, topicId: found && uuidOf(found.id), partitions }
}

function numbersOf({ partitions }: BrokerLog): number[] {
  return [...Array(partitions).keys()]
}

function unlessMissing<R>(asking: Promise<R>): Promise<R | undefined> {
  return asking.catch((error) => {
    if (error instanceof SharingRefused && error.refusal === 'no-group') return undefined
    throw error
  })
}
