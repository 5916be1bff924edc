/** The requests that commit, fetch and delete the offsets of groups. */

import { limits } from '../../base/limits.ts'
import { type CommittedOffset, placeOf } from '../../broker/logs.ts'
import type { Request } from './codec.ts'
import { attempt, codes, type Failure, fail, failureOf, isFailure, ofCoordinator, type Replacements } from './errors.ts'
import { byTopic } from './member-data.ts'
import { each, type Handlers, partitionOf, type Session, topicOf } from './session.ts'
import { meantTransactionOf, ofTransactions } from './transactions.ts'

type Asked = readonly { name: string; partitionIndexes: readonly number[] }[]
type Asker = Request<'offsetFetch'>['groups'][number]

/** From this version on, committing offsets adds them to the producer's transaction (KIP-890). */
const implicitAddFrom = 5

interface Stability {
  /** Whether to refuse a partition for which an open transaction has an offset. */
  readonly requireStable: boolean
  /** The offset that accompanies this refusal. */
  readonly unstableOffset: number
}

/**
 * If its assignment changes during an `OffsetFetch`, librdkafka uses the offset that accompanies the error
 * `UNSTABLE_OFFSET_COMMIT`. It takes Kafka's -1 for "nothing is committed", and reads the partition again or skips to
 * its end. This value is librdkafka's own constant for "fetch the committed offset".
 */
const librdkafkaAsksAgain = -1_000

export const offsetHandlers: Handlers<'offsetCommit' | 'txnOffsetCommit' | 'offsetFetch' | 'offsetDelete'> = {
  offsetCommit({ groupId, topics, ...request }, { session, version }) {
    const member = {
      id: request.memberId,
      instance: request.groupInstanceId,
      generation: request.generationIdOrMemberEpoch,
    }
    const replacements: Replacements = {
      ...ofCoordinator,
      ...(version < 9 && { STALE_MEMBER_EPOCH: 'UNSUPPORTED_VERSION' }),
    }
    const store = async (offsets: CommittedOffset[]) => {
      const { coordinator } = session
      try {
        return await coordinator.forGroup(groupId, 'commit', { member, offsets })
      } catch (error) {
        // From version 9, a group that does not exist has its own error, which `describe` throws.
        if (version >= 9 && failureOf(error).errorCode === codes.ILLEGAL_GENERATION)
          await coordinator.forGroup(groupId, 'describe', {})
        throw error
      }
    }
    return commit(session, topics, (offsets) => attempt(() => store(offsets), replacements))
  },

  txnOffsetCommit({ groupId, topics, transactionalId, ...request }, call) {
    const { session, version } = call
    const member = { id: request.memberId, instance: request.groupInstanceId, generation: request.generationId }
    const sent = {
      member,
      producer: request.producerId,
      epoch: request.producerEpoch,
      adds: version >= implicitAddFrom,
    }
    return commit(session, topics, (offsets) => {
      const act = async () => {
        const transaction = sent.adds ? undefined : await meantTransactionOf(transactionalId, call)
        return session.coordinator.commitInTransaction(transactionalId, groupId, {
          ...sent,
          transaction,
          offsets,
        })
      }
      return attempt(act, { ...ofTransactions(false), CONCURRENT_TRANSACTIONS: 'COORDINATOR_NOT_AVAILABLE' })
    })
  },

  async offsetFetch({ groupId, topics, groups, requireStable }, { session, version, software = '' }) {
    const unstableOffset = /rdkafka|^confluent-kafka/.test(software) ? librdkafkaAsksAgain : -1
    const fetchOf = (group: string, asked: Asked | null, member?: Asker) =>
      attempt(async () => {
        if (member !== undefined) await checkMember(session, member)
        return committedOf(session, group, asked, { requireStable, unstableOffset })
      }, ofCoordinator)
    if (version >= 8)
      return {
        groups: await each(groups, async (group) => ({
          groupId: group.groupId,
          ...(await fetchOf(group.groupId, group.topics, group)),
        })),
      }
    const found = await fetchOf(groupId, topics)
    if (!isFailure(found) || version >= 2) return found
    // Version 1 has no error for the whole group.
    const partitionsOf = (numbers: readonly number[]) =>
      numbers.map((partitionIndex) => ({ ...found, partitionIndex, committedOffset: -1 }))
    return {
      topics: topics?.map(({ name, partitionIndexes }) => ({ name, partitions: partitionsOf(partitionIndexes) })),
    }
  },

  offsetDelete: ({ groupId, topics }, { session }) =>
    attempt(async () => {
      const found = await each(topics, ({ name, partitions }) =>
        each(partitions, ({ partitionIndex }) =>
          attempt(() => partitionOf(topicOf(session, { name }, 'read'), partitionIndex)),
        ),
      )
      const partitions = found.flat().flatMap((partition) => (isFailure(partition) ? [] : partition.key))
      const { inUse } = await session.coordinator.forGroup(groupId, 'deleteOffsets', { partitions })
      const codeOf = (partition: { key: string } | Failure) =>
        isFailure(partition)
          ? partition.errorCode
          : inUse.includes(placeOf(partition.key).log)
            ? codes.GROUP_SUBSCRIBED_TO_TOPIC
            : 0
      return {
        topics: topics.map(({ name, partitions }, topic) => ({
          name,
          partitions: partitions.map(({ partitionIndex }, at) => ({
            partitionIndex,
            errorCode: codeOf(found[topic]?.[at] as Failure),
          })),
        })),
      }
    }, ofCoordinator),
}

/** Validates each offset, stores the valid offsets together, and returns the result for each partition. */
async function commit(
  session: Session,
  topics: Request<'txnOffsetCommit'>['topics'],
  store: (offsets: CommittedOffset[]) => Promise<object>,
) {
  const checked = await each(topics, ({ name, partitions }) =>
    each(partitions, ({ partitionIndex, committedOffset: offset, committedMetadata, committedLeaderEpoch: epoch }) =>
      attempt((): CommittedOffset => {
        const { key } = partitionOf(topicOf(session, { name }, 'read'), partitionIndex)
        return { partition: key, offset, metadata: committedMetadata ?? '', ...(epoch >= 0 && { epoch }) }
      }),
    ),
  )
  const known = checked.flat().filter((offset): offset is CommittedOffset => !isFailure(offset))
  const fits = ({ metadata }: CommittedOffset) => metadata.length <= limits.kafkaOffsetMetadataMax
  const valid = new Map(known.filter(fits).map((offset) => [offset.partition, offset]))
  const stored = known.length === 0 ? {} : await store([...valid.values()])
  const codeOf = (offset: CommittedOffset | Failure) => {
    if (isFailure(offset)) return offset.errorCode
    if (isFailure(stored)) return stored.errorCode
    return fits(offset) ? 0 : codes.OFFSET_METADATA_TOO_LARGE
  }
  return {
    topics: topics.map(({ name, partitions }, topic) => ({
      name,
      partitions: partitions.map(({ partitionIndex }, at) => {
        return { partitionIndex, errorCode: codeOf(checked[topic]?.[at] as CommittedOffset | Failure) }
      }),
    })),
  }
}

/** A member of a KIP-848 group names itself, so that it does not start reading with an outdated assignment. */
async function checkMember({ scope }: Session, { groupId, memberId, memberEpoch }: Asker): Promise<void> {
  if (memberId === null && memberEpoch < 0) return
  const group = await scope.coordinator.forGroup(groupId, 'describe', {}).catch((error) => {
    if (failureOf(error).errorCode !== codes.GROUP_ID_NOT_FOUND) throw error
  })
  if (group?.type !== 'consumer') return
  const member = group.members.find(({ id }) => id === memberId) ?? fail('UNKNOWN_MEMBER_ID')
  if (member.generation !== memberEpoch) fail('STALE_MEMBER_EPOCH')
}

/** `asked` null means all partitions for which the group has offsets. */
async function committedOf(
  session: Session,
  group: string,
  asked: Asked | null,
  { requireStable, unstableOffset }: Stability,
) {
  const { logs, coordinator } = session.scope
  const keyOf = (name: string, number: number) => `${logs.idOf(name)}.${number}`
  const partitions = asked && [
    ...new Set(asked.flatMap(({ name, partitionIndexes }) => partitionIndexes.map((number) => keyOf(name, number)))),
  ]
  const answer = await coordinator.forGroup(group, 'offsets', { partitions })
  const offsets = new Map(answer.offsets.map((each) => [each.partition, each]))
  const pending = new Set(requireStable ? answer.pending : [])
  const all = () =>
    byTopic([...offsets.keys()]).flatMap(({ log, partitions: partitionIndexes }) => {
      const name = logs.nameOf(log)
      return name === undefined ? [] : [{ name, partitionIndexes }]
    })
  const topics = await each(asked ?? all(), async ({ name, partitionIndexes }) => {
    const allowed = await attempt(() => {
      logs.require(name, 'see')
      return {}
    })
    const partitionOf = (partitionIndex: number) => {
      const key = keyOf(name, partitionIndex)
      const errorCode = isFailure(allowed) ? allowed.errorCode : pending.has(key) ? codes.UNSTABLE_OFFSET_COMMIT : 0
      const none = errorCode === codes.UNSTABLE_OFFSET_COMMIT ? unstableOffset : -1
      const { offset = none, metadata = '', epoch = -1 } = (errorCode === 0 && offsets.get(key)) || {}
      return { partitionIndex, committedOffset: offset, committedLeaderEpoch: epoch, metadata, errorCode }
    }
    return { name, partitions: partitionIndexes.map(partitionOf) }
  })
  return { topics }
}
